// Package turnstile admits new clients only as fast as a node can serve them.
//
// A [Turnstile] works like TCP's congestion control. It admits a window of clients and then sends
// a probe through the queues that hold their work. When the probe has returned, those clients have
// been served, and others may take their turns. The window grows while the probe's delay stays
// low, and shrinks when the delay rises. See "Admission" in ../DESIGN.md.
//
// # Goroutines
//
// One goroutine sends the probes. It starts when half of the window is in use, so an idle node has
// no goroutine or timer, and a lone client never waits. [Turnstile.Close] waits for it.
//
// # Limits
//
//	resource               limit           when the limit is reached
//	waiting clients        MaxWaiting      the oldest client of the longest line is Displaced
//	time in a line         set by New      the client has Expired, up to patienceFactor times later on a slow node
//	duration of a probe    probeTimeout    the window falls to its minimum, which is admitted
//
// The package knows nothing about sockets or requests. Package admission decides who needs a turn.
package turnstile
