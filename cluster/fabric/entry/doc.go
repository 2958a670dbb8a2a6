// Package entry receives what backends publish on NATS, and passes each message to package live or to its stream.
// Backends therefore need not know which channels have history.
//
// Invariant: each message is handled by at most one node, in the order of its connection. That node is the
// one whose server the backend uses, so the failure of another node cannot affect it.
//
// # The path of a message
//
//  1. The embedded server maps the message's subject to one that only its own node subscribes to
//     (mapping.go). It makes an exception for the messages that need no node, because the additional hop
//     costs more than the rest of their path.
//  2. The node reads it from a connection that slows the backends down instead of dropping messages (port.go).
//  3. The channel's class decides where it goes (route.go).
//
// No mapping applies on external NATS, or to a message that JetStream itself republishes. One forwarding node
// subscribes to those of these messages that need help, and applies step 3 to them (forwarder.go). With embedded
// servers, it receives regular traffic only on the destinations of republishing streams (subjects.go).
//
// A stray is a publication on hw.fire for a channel with history, or on hw.pub for a channel without.
//
// A message that cannot be passed on is reported to its backend and to the log (drops.go).
//
// # Goroutines
//
// The owner runs [Router.ForwardLoop], and [Router.Serve] for as long as the node has a server. It waits for both.
// The control connection has a goroutine for the acknowledgements that pass through the node (acks.go).
//
// # Limits
//
//	resource             limit              behavior at the limit
//	mapped messages      portBacklog        the node stops reading, and NATS slows the backends down
//	unmapped messages    Config.MaxPending  new messages are dropped and logged
//	acknowledgements     those of nats.go   new ones are dropped and logged
//	error responses      maxRefusalRate     the backend's request times out
//
// The server treats the node like any other slow consumer. If the node falls about 10 seconds behind its
// backends, the connection closes, and the node reports the waiting messages as lost.
package entry
