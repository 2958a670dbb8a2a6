// Package mailbox runs an actor on the goroutines that send events to it, one event at a
// time. The package does not start any goroutines, and an idle mailbox does not use any
// heap memory.
package mailbox
