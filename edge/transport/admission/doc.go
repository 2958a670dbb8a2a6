// Package admission decides which sockets become connections: by the limits, before a
// byte is read; by the request; and it has the answer for those that do not.
//
// A socket comes with Enter, which counts it in or has a Refusal. Route reads its
// request. Refuse is the last that a refused client gets: an HTTP answer, or for a page,
// from which the browser hides those, a WebSocket that says why and ends.
//
// The engines of package edge own the sockets: nothing here starts a goroutine, and only
// ReadProxy and RefuseAtOnce read from a socket.
//
// # Limits and their overflows
//
// deploy/manual/reference/configuration.md has the limits that are configuration keys. Beside them:
//
//	open files                           all but a quarter of the process's limit, 1000 at most  full, 503
//	refused sockets whose request is awaited  2000, and edge.accept_rate a second   a fixed answer, unread
//	short requests above the limits      2000; per address, its limit plus 16   full or per_ip
//	refused origins in the log           20 an hour           one line says that there are more
//
// # Invariants
//
//   - Each socket that Enter or EnterRelayed counts in gets one Leave, and each that
//     Enter holds gets one Release.
//   - What a client sends is logged quoted and short.
package admission
