// Package raw holds WebSocket connections that speak an application's own protocol. It sends each
// message of a client to the message hook, and applies the response to the connection. It
// sends a path's heartbeat and automatic replies itself, so they continue while the backend is down.
//
// A link is the state of one connection. It has a queue only while messages are waiting. A message
// leaves the queue in the same step of the connection's actor that sends its replies and stores the
// context. An in-place upgrade therefore either carries those results or repeats the call with the
// same ID, and the client never receives a reply twice.
//
// # Goroutines
//
// Each queue has one goroutine, which exits when the queue is empty. Service.Close waits for them.
// An idle connection has none.
//
// The package compares payloads with fixed messages, but never parses them.
package raw
