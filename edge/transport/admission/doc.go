// Package admission decides which sockets become client connections, and builds the
// responses for those that are refused.
//
// An engine calls [Admission.Enter] for each new socket, which applies the connection and
// rate limits before any bytes are read. It then calls [Admission.Route] to parse and
// validate the HTTP request. If either step fails, [Admission.Refuse] builds the response.
//
// A refusal is usually an HTTP error. Browsers hide the HTTP response of a failed handshake
// from scripts, so for some refusals a browser gets a WebSocket that sends the reason and
// closes.
//
// The engines own the sockets. This package starts no goroutines, and only
// [Admission.RefuseImmediately] reads from a socket.
//
// # Limits
//
// The configurable limits are described in deploy/manual/reference/configuration.md. These
// limits are fixed:
//
//   - A quarter of the process's open file limit, but at most 1000 descriptors, is reserved
//     for other uses. Further clients are refused with "full".
//   - Up to 2000 refused sockets are held open until their request arrives, at a rate of at
//     most edge.accept_rate per second. Other refused sockets get an immediate response.
//   - Short requests, such as event stream commands, may exceed the connection limit by
//     2000. They may exceed the per-IP limit by the value of that limit plus 16.
//   - Up to 20 rejected origins are logged per hour, followed by one notice that logging is
//     paused.
//
// # Invariants
//
//   - Each socket that Enter or EnterRelayed counts gets exactly one call to Leave. Each
//     socket that Enter holds gets exactly one call to Release.
//   - Text from clients is truncated and escaped before it is logged.
package admission
