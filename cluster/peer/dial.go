package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// open connects to the node at addr and waits for its welcome message.
func (p *Port) open(ctx context.Context, node, addr, protocol string) (*Conn, error) {
	c, err := p.tryOpen(ctx, node, addr, protocol)
	if err != nil {
		p.counters.dialFails.Add(1)
		var refused *RefusedError
		if errors.As(err, &refused) {
			return nil, err
		}
		return nil, fmt.Errorf("peer: dial %s at %s: %w", node, addr, err)
	}
	p.counters.dialed.Add(1)
	return c, nil
}

func (p *Port) tryOpen(ctx context.Context, node, addr, protocol string) (*Conn, error) {
	raw, err := p.dial(ctx, "tcp", addr)
	if err != nil {
		return nil, causeOr(ctx, err)
	}
	// The handshake honors only deadlines, so expire the deadline when ctx is done.
	stop := context.AfterFunc(ctx, func() { raw.SetDeadline(time.Unix(1, 0)) })
	c, err := p.clientHandshake(ctx, raw, node, protocol)
	if !stop() && err == nil {
		err = context.Cause(ctx) // the AfterFunc callback has started and may still interrupt the connection
	}
	if err != nil {
		raw.Close()
		return nil, causeOr(ctx, err)
	}
	return c, nil
}

// causeOr returns context.Cause(ctx) if ctx is done, because err is then only a consequence
// of the cancellation. Otherwise, it returns err.
func causeOr(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// clientHandshake sends this node's identity and reads the welcome message.
func (p *Port) clientHandshake(ctx context.Context, raw net.Conn, node, protocol string) (*Conn, error) {
	conn := raw
	if p.certs != nil {
		secure := tls.Client(raw, p.certs.clientConfig(node, protocol))
		if err := secure.HandshakeContext(ctx); err != nil {
			return nil, fmt.Errorf("TLS handshake: %w", err)
		}
		conn = secure
	} else if err := writeMessage(raw, p.newHello(node, protocol)); err != nil {
		return nil, err
	}
	var w clusterv1.PeerWelcome
	switch err := readMessage(conn, &w); {
	case errors.Is(err, io.EOF):
		return nil, errors.New("connection closed during the handshake; check that the address is a peer port and that both nodes use the same TLS setting")
	case err != nil:
		return nil, fmt.Errorf("read welcome message: %w", err)
	case w.Refused != "":
		return nil, &RefusedError{w.Node, Reason(w.Refused), w.Message}
	case w.Node != node || w.ClusterId != p.config.ClusterID:
		return nil, fmt.Errorf("reached node %s of cluster %s, but expected node %s of cluster %s", w.Node, w.ClusterId, node, p.config.ClusterID)
	}
	return &Conn{conn, node}, nil
}

func (p *Port) newHello(to, protocol string) *clusterv1.PeerHello {
	return &clusterv1.PeerHello{ClusterId: p.config.ClusterID, Node: p.config.NodeID, Incarnation: p.Incarnation(),
		Protocol: protocol, To: to}
}
