// Package ebpf learns from the kernel what broke TCP connections of clients, also after
// their node has closed them. It is for what edge/transport/tcpend cannot see, as that looks at a
// socket once, before the close.
//
// Three eBPF programs are attached to tracepoints that the kernel passes when a
// connection breaks: a reset that comes, a reset that it sends, an error of a socket. An
// ordinary connection passes none of them, and so costs nothing. The programs are
// assembled here for the running kernel, whose own type information (BTF) has the
// places of the fields. So there is no compiler, and no file beside the program. They
// need Linux 5.14, CAP_BPF and CAP_PERFMON.
//
// # Vocabulary
//
//   - Socket: the name that the kernel gives one for its life, SO_COOKIE.
//   - Break: what broke a connection, cause.Break.
//   - Account: whatever the caller knows a connection by.
//
// # How a break finds its connection
//
// The node says which socket it is about to close, for which account. The kernel's events
// come through a ring that is read every period. Both sides wait for each other for
// patience, whichever comes first. So no close waits for anything, and a living
// connection takes no memory.
//
// # Goroutines
//
// run reads the ring, and calls what Config has. Close joins it. Watch may be called from
// any goroutine.
//
// # Limits and their overflows
//
//	events in the ring  ringBytes   lost, and counted: Probe.Lost
//	sockets waited for  maxSockets  the same
//
// A break that is lost leaves the account as it is without this package.
package ebpf
