package streams

import (
	"context"
	"encoding/json"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/status"
)

// Read sends a Query on the given subject and blocks until the response is complete or
// ctx is done. The query must have a batch size. The messages lack their publishers' headers.
func Read(ctx context.Context, connection *nats.Conn, subject string, q Query) Response {
	body, _ := json.Marshal(q)                   // a Query can always be encoded
	replies := make(chan *nats.Msg, 2*q.Batch+1) // a message takes at most two chunks of a Page
	sub, err := connection.ChanSubscribe(connection.NewInbox(), replies)
	if err != nil {
		return Response{Err: status.ErrDown}
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only if the NATS connection is closed
	if err := connection.PublishRequest(subject, sub.Subject, body); err != nil {
		return Response{Err: status.OfPublish(err)}
	}
	var builder ResponseBuilder
	for {
		select {
		case <-ctx.Done():
			return Response{Err: status.ErrReadTimeout}
		case m := <-replies:
			if response, whole := builder.Add(m); whole {
				return response
			}
		}
	}
}
