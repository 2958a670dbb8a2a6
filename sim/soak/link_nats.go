package soak

import (
	"context"

	"github.com/nats-io/nats.go"

	appv1 "hawser/proto/app/v1"
	"hawser/proto/codec"
)

func (l *link) dialNATS() (*nats.Conn, error) {
	options := []nats.Option{
		nats.NoReconnect(),
		nats.Timeout(attemptTimeout),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}), // the default prints the error
	}
	if l.natsTLS != nil {
		options = append(options, nats.Secure(l.natsTLS))
	}
	if l.secret != noPassword {
		options = append(options, nats.UserInfo(l.tenant, l.secret))
	}
	return nats.Connect(l.node.NATS, options...)
}

// natsConn returns the link's connection, and replaces it if it has been closed.
func (l *link) natsConn() (*nats.Conn, error) {
	l.mu.Lock()
	conn := l.nats
	l.mu.Unlock()
	if conn != nil && !conn.IsClosed() {
		return conn, nil
	}
	conn, err := l.dialNATS() // without the lock, so that publishers do not wait for each other's timeouts
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.nats != nil && !l.nats.IsClosed() {
		conn.Close()
	} else {
		l.nats = conn
	}
	return l.nats, nil
}

func (l *link) requestNATS(ctx context.Context, m *nats.Msg) error {
	conn, err := l.natsConn()
	if err != nil {
		return err
	}
	response, err := conn.RequestMsgWithContext(ctx, m)
	if err != nil {
		return err
	}
	return errorIn(response.Data)
}

func (l *link) sendNATSCall(ctx context.Context, c call) error {
	return l.requestNATS(ctx, &nats.Msg{
		Subject: "hw.app." + c.tenant + "." + c.method,
		Data:    codec.AppendMessage(nil, c.request),
	})
}

func (l *link) sendNATSStored(ctx context.Context, c call) error {
	p := c.request.(*appv1.PublishRequest)
	m := natsPublication("hw.pub.", p)
	if p.IdempotencyKey != "" {
		m.Header.Set("Nats-Msg-Id", p.Tenant+"/"+p.IdempotencyKey)
	}
	return l.requestNATS(ctx, m)
}

// sendNATSFire logs in for each publication. The subject has no acknowledgment, and P15 promises only that a
// node refuses the login while it cannot deliver.
func (l *link) sendNATSFire(ctx context.Context, c call) error {
	conn, err := l.dialNATS()
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.PublishMsg(natsPublication("hw.fire.", c.request.(*appv1.PublishRequest))); err != nil {
		return err
	}
	if err := conn.FlushWithContext(ctx); err != nil {
		return err
	}
	return conn.LastError()
}

func natsPublication(prefix string, p *appv1.PublishRequest) *nats.Msg {
	return &nats.Msg{
		Subject: prefix + p.Tenant + "." + p.Channel,
		Data:    p.Data,
		Header:  nats.Header{"Hw-Event": {p.Event}, "Hw-Tags": {encodeTags(p.Tags)}},
	}
}
