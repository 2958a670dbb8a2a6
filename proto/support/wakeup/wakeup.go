// Package wakeup tells a goroutine that it has work to do.
package wakeup

// Send signals the receiver of c without blocking. With a capacity of 1, the channel merges all
// signals that arrive before the receiver reads it, and the last signal is never lost.
func Send(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
