package fabric

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/writes"
	"hawser/proto/names"
)

// A Publisher acts as a backend and publishes to channels over its own NATS connection,
// independently of any node. It is used by "hawser bench". Store is the only method that is
// safe for concurrent use. Close stops the goroutines started by nats.go.
type Publisher struct {
	// Immutable after DialPublisher.
	connection *nats.Conn
	subjects   bus.Subjects
}

// DialPublisher connects to the NATS server at url, which may include either a token or a
// user and password. If prefix is empty, DefaultPrefix is used. DialPublisher tries each
// address for up to 2s and fails if no server is reachable.
func DialPublisher(url, prefix string) (*Publisher, error) {
	if prefix == "" {
		prefix = DefaultPrefix
	}
	connection, err := nats.Connect(url, nats.Name("hawser publisher"), nats.NoReconnect(),
		nats.Timeout(bus.DialTimeout))
	if err != nil {
		return nil, fmt.Errorf("fabric: cannot connect publisher: %w", err)
	}
	return &Publisher{connection: connection, subjects: bus.NewSubjects(prefix, "")}, nil
}

// Publish buffers a publication for a channel without history. It may block if the socket
// is stalled. Call Flush to wait until the server has received the publication.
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

// Store publishes to a channel with history and waits for the stream's acknowledgement. If
// ctx is done first, the publication may or may not have been stored. Errors from the
// stream are of type *status.Error.
func (p *Publisher) Store(ctx context.Context, tenant, channel string, data []byte) error {
	subject, bad := bus.ChannelSubject(p.subjects.Pub, tenant, channel)
	if bad != nil {
		return bad
	}
	answer, err := p.connection.RequestWithContext(ctx, subject, data)
	switch {
	case errors.Is(err, nats.ErrNoResponders):
		return status.ErrNoStream
	case err != nil:
		return fmt.Errorf("fabric: cannot store publication in %s: %w", names.Clip(channel), err)
	}
	_, err = writes.ReadAck(&p.subjects, answer.Data, nil)
	return err
}

// Flush waits until the NATS server has received all publications, or until ctx is done.
// ctx must have a deadline.
func (p *Publisher) Flush(ctx context.Context) error {
	if err := p.connection.FlushWithContext(ctx); err != nil {
		return fmt.Errorf("fabric: cannot flush publisher: %w", err)
	}
	return nil
}

// Close closes the connection. Publications that have not been flushed may be lost.
func (p *Publisher) Close() { p.connection.Close() }
