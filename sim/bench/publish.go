package bench

import (
	"context"
	"fmt"
	"net/url"
	"strings"

	"hawser/cluster/fabric"
	"hawser/edge/frame"
)

// publisher sends the messages of the fanout scenario.
type publisher interface {
	// publish queues one message.
	publish(data []byte) error
	// flush sends the queued messages.
	flush(ctx context.Context) error
	close()
}

// natsPublisher publishes through NATS, as a backend does.
type natsPublisher struct {
	*fabric.Publisher
	tenant, channel string
}

func dialNATS(address, prefix string, u *url.URL, channel string) (publisher, error) {
	p, err := fabric.DialPublisher(address, prefix)
	if err != nil {
		return nil, err
	}
	return natsPublisher{p, strings.TrimPrefix(u.Path, "/ws/"), channel}, nil
}

func (p natsPublisher) publish(data []byte) error       { return p.Publish(p.tenant, p.channel, data) }
func (p natsPublisher) flush(ctx context.Context) error { return p.Flush(ctx) }
func (p natsPublisher) close()                          { p.Close() }

// socketPublisher publishes over a dedicated WebSocket connection and is used for servers
// without NATS. The connection is the only peer of its own swarm, which reads its replies and
// responds to pings.
type socketPublisher struct {
	swarm   *swarm
	channel string
	out     []byte // queued frames
}

func dialSocket(ctx context.Context, c swarmConfig, channel string) (publisher, error) {
	s, err := newSwarm(c)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, socketTimeout)
	defer cancel()
	if _, err := s.join(ctx, 1, sameChannel("bench.publisher")); err != nil {
		s.close()
		return nil, fmt.Errorf("bench: publisher: %w", err)
	}
	return &socketPublisher{swarm: s, channel: channel}, nil
}

// publish queues one frame. It uses an all-zero masking key, which is valid and cheap to apply.
func (p *socketPublisher) publish(data []byte) error {
	l := p.swarm.loops[0]
	p.out = frame.AppendMasked(p.out, l.opcode, p.swarm.dialect.appendPublish(nil, p.channel, data), [4]byte{})
	return nil
}

func (p *socketPublisher) flush(context.Context) error {
	l := p.swarm.loops[0]
	l.mu.Lock()
	defer l.mu.Unlock()
	l.write(l.peers[0], p.out)
	p.out = p.out[:0]
	return l.tally.firstError
}

func (p *socketPublisher) close() { p.swarm.close() }
