// Package ebpf uses kernel tracing to find out why client TCP connections failed. It
// complements tcp.ClassifyEnd, which inspects a socket only once and cannot see events
// after the close.
//
// Three eBPF programs attach to the tracepoints for received resets, sent resets and socket
// errors. Healthy connections never reach these tracepoints, so they incur no overhead. The
// programs are assembled at run time, using field offsets from the kernel's type
// information (BTF). No compiler or object file is needed. The package requires Linux 5.14,
// CAP_BPF and CAP_PERFMON.
//
// # Matching failures to connections
//
// A socket is identified by its SO_COOKIE value, and a failure is described by a
// cause.Break. Before the node closes a socket, it calls [Probe.Watch] with the cookie and
// an account, which is any value that identifies the connection to the caller.
//
// Kernel events arrive through a ring buffer that is polled periodically. A Watch call and
// an event can arrive in either order. They are matched if they occur within matchWindow of
// each other. Closing a socket therefore never waits, and open connections do not use memory in
// this package.
//
// # Goroutines
//
// One goroutine reads the ring buffer and calls the callbacks in [Config]. [Probe.Close]
// waits for it to exit. Watch may be called from any goroutine.
//
// # Limits
//
// The ring buffer holds ringBytes of events, and at most maxSockets sockets wait for a
// match. Anything beyond these limits is dropped and counted by [Probe.Lost]. A connection
// whose event is dropped keeps the cause that was determined without eBPF.
package ebpf
