// Package admission decides which sockets become client connections, and builds the
// responses for those that are refused.
//
// An engine calls [Admission.Enter] for each new socket, which applies the connection and
// rate limits before any bytes are read. It then calls [Admission.Route] to parse and
// validate the HTTP request. If either step fails, [Admission.Refuse] builds the response.
//
// A new client must also take a turn at the node's turnstile. With TLS, the engine calls
// [Admission.AwaitTLSTurn] before the handshake. It always calls [Admission.TryTurn] after Route.
//
// A refusal is usually an HTTP error. Browsers hide the HTTP response of a failed handshake
// from scripts. For some refusals, the server therefore completes a browser's handshake,
// sends the reason over the WebSocket, and closes it.
//
// The engines own the sockets. The only goroutine is that of the turnstile, which [Admission.Drain]
// stops. Only [Admission.RefuseImmediately] reads from a socket.
//
// # Limits
//
// The configurable limits are described in deploy/manual/reference/configuration.md. These
// limits are fixed:
//
//   - A quarter of the process's open file limit, but at most 1000 descriptors, is reserved
//     for other uses. Further clients are refused with "full".
//   - Up to 2000 refused sockets are held open until their request arrives. Other refused
//     sockets receive an immediate response.
//   - 10 refused sockets per second get a TLS handshake. The others are closed before it.
//   - What a TLS caller has asked for is remembered for 8192 to 16,384 callers.
//   - Short requests, such as event stream commands, may exceed the connection limit by
//     2000. For these requests, the per-IP limit is twice its configured value plus 16.
//   - A backend's requests share that allowance. They are exempt from the per-IP limit and the
//     accept rate.
//   - A registered tenant's limits apply as soon as the request has arrived. See
//     Admission.admitTenant for how a flood for one tenant is kept from affecting the others.
//   - Refusals are logged by the rule of package refusals.
//
// # Invariants
//
//   - Leave is called exactly once for each socket counted by Enter or EnterRelayed. Release
//     is called exactly once for each socket that Enter holds open.
//   - Text from clients is truncated and escaped before it is logged.
package admission
