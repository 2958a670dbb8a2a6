package fabric

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/proto/names"
)

// Publisher publishes to channels as an application does: from outside of any
// node, over a NATS connection of its own. `hawser bench` uses it. Store may be
// called from several goroutines, the rest not. Its only goroutines are those of nats.go; Close ends them.
type Publisher struct {
	// Immutable after DialPublisher.
	connection *nats.Conn
	subjects   bus.Subjects
}

// DialPublisher connects to the NATS server at url, which may carry a user and
// password or a token. An empty prefix means DefaultPrefix. A server that
// cannot be reached is an error, after 2s an address.
func DialPublisher(url, prefix string) (*Publisher, error) {
	if prefix == "" {
		prefix = DefaultPrefix
	}
	connection, err := nats.Connect(url, nats.Name("hawser publisher"), nats.NoReconnect(), nats.Timeout(bus.DialTimeout))
	if err != nil {
		return nil, fmt.Errorf("fabric: connect publisher: %w", err)
	}
	return &Publisher{connection: connection, subjects: bus.NewSubjects(prefix, "")}, nil
}

// Publish queues data for the subscribers of a channel, without history. It
// may block while the socket is stuck. Flush sends what is queued.
func (p *Publisher) Publish(tenant, channel string, data []byte) error {
	subject, bad := p.subjects.FireSubject(tenant, channel)
	if bad != nil {
		return bad
	}
	if err := p.connection.Publish(subject, data); err != nil {
		return status.OfPublish(err)
	}
	return nil
}

// Store publishes to a channel with history and returns when its stream has
// the data, or ctx ends; then it may have it or not. Errors of the stream are
// of type *Error.
func (p *Publisher) Store(ctx context.Context, tenant, channel string, data []byte) error {
	subject, bad := bus.JoinSubject(p.subjects.Pub, tenant, channel, names.CheckChannel)
	if bad != nil {
		return bad
	}
	answer, err := p.connection.RequestWithContext(ctx, subject, data)
	switch {
	case errors.Is(err, nats.ErrNoResponders):
		return status.ErrNoStream
	case err != nil:
		return fmt.Errorf("fabric: store in %s: %w", names.Clip(channel), err)
	}
	return ackError(&p.subjects, answer.Data, nil)
}

// Flush returns when the NATS server has all that was published, or ctx ends.
// ctx must have a deadline.
func (p *Publisher) Flush(ctx context.Context) error {
	if err := p.connection.FlushWithContext(ctx); err != nil {
		return fmt.Errorf("fabric: flush publisher: %w", err)
	}
	return nil
}

// Close ends the connection. What was not flushed is lost.
func (p *Publisher) Close() { p.connection.Close() }
