package fabric

import "context"

// Tell sends data to the nodes that listen on subject. An internal prefix is added to the
// subject, so "ring.delta" becomes "_hw.ring.delta". Tell copies data and never blocks. A
// nil error indicates only that the message has been queued. The message can still be lost
// if the control connection fails.
//
// Errors are of type *status.Error and have one of these codes:
//
//   - 400: the subject is invalid.
//   - 413: the data exceeds the server's max_payload.
//   - 503: NATS is down or the publish queue is full.
func (f *Fabric) Tell(subject string, data []byte) error { return f.endpoint.Nodes.Tell(subject, data) }

// Ask sends a request to the nodes that listen on subject and returns the first response.
// It blocks until a response arrives, ctx is done, or the fabric is closed.
//
// Ask can fail with the same errors as Tell. It also returns code 503 if no node is
// listening or this node is stopping. It returns code 504 if ctx is done first. After a
// timeout the other node may still process the request, so requests must be idempotent.
func (f *Fabric) Ask(ctx context.Context, subject string, data []byte) ([]byte, error) {
	return f.endpoint.Nodes.Ask(ctx, subject, data)
}

// Listen calls fn for each message on subject. In the subject, "*" matches one token, and a
// final ">" matches all remaining tokens. If queue is not empty, each message goes to only
// one of the listeners with that queue name.
//
// The listener survives reconnects and runs until the stop function is called. That
// function may be called more than once and from any goroutine. One call to fn may still be
// running after it returns.
//
// All listeners are called on a single goroutine in order of arrival, so fn must not block.
// Messages are dropped if more than 8192 are waiting. fn receives the subject without the
// prefix and may retain data.
//
// The reply function sends the response to an Ask call, and does nothing if the message
// came from Tell. It may be called once, at any time and from any goroutine. It copies its
// argument and never blocks.
//
// Listen may block for up to 5s if the socket is stalled. Errors are of type *status.Error,
// with code 400 for an invalid subject or queue name and code 503 after Close. If NATS
// permissions deny access to the subject, the error is logged, and the listener does not
// receive any messages.
func (f *Fabric) Listen(
	subject, queue string,
	fn func(subject string, data []byte, reply func(data []byte)),
) (stop func(), err error) {
	return f.endpoint.Nodes.Listen(subject, queue, fn)
}

// Connected reports whether the control connection, which Tell and Ask use, is up. An
// unresponsive connection can appear connected for up to 15s. Ready detects an unresponsive connection
// sooner.
func (f *Fabric) Connected() bool { return f.endpoint.Control.IsConnected() }
