// Package host looks at what an operator has to maintain on the machine of a node:
// certificates, clock and disks. Each part has a log line when something is wrong and
// when it is over, a metric, and Troubles, which heartbeats take to all voters for
// `hawser doctor`. Losses watches the journal for clients that are lost in the same way.
// Failures reports requests that keep failing, such as API calls with a wrong key. Rejections
// reports clients that are rejected, closed or lost, and Ports has other nodes probe the listeners.
// History reports whether streams are unavailable on all nodes or only on this one.
//
// The Run of a part owns all of its goroutines. The other methods return what it found, so
// that a file system that hangs keeps neither heartbeats nor metrics waiting.
package host
