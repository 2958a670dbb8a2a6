// Package mailbox runs an actor on the goroutines that send events to it, one event at a
// time. It starts no goroutines, and an idle mailbox holds no heap memory.
package mailbox
