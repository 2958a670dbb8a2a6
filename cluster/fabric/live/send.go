package live

import (
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
)

// Publish queues the message o, which must encode the publication p, and passes p to the other regions. It
// does not block.
func (d *Delivery) Publish(tenant string, p *clientv1.Publication, o bus.Outgoing) *status.Error {
	d.noteActivity()
	if !d.cfg.Export.selects(p.Channel) {
		return d.endpoint.Publisher.Push(o)
	}
	o.AddHeader(headerExported, "1")
	err := d.endpoint.Publisher.Push(o)
	if err == nil {
		d.cfg.Export.Send(tenant, p)
	}
	return err
}

// Enter makes this node the origin of a backend's message, whose subject must be that of a channel without history, a
// user or a session. It takes ownership of m, and may block on the socket.
func (d *Delivery) Enter(m *nats.Msg) error {
	d.NoteSource(m)
	if d.export(m) {
		setHeader(m, headerExported, "1")
	}
	if d.sender == nil {
		return d.endpoint.Publisher.Write(m)
	}
	if !d.endpoint.Subjects.IsDirect(m.Subject) {
		d.noteActivity()
	}
	err := route{d}.Send(m)
	d.endpoint.Publisher.Count(err)
	return err
}

// ReportEntryLoss tells all nodes that messages of backends were lost before they reached Enter.
func (d *Delivery) ReportEntryLoss() {
	if d.sender != nil {
		d.sender.ReportLoss()
	} else {
		d.RecordLossOfAll()
	}
}

// Err returns nil while the node can confirm messages.
func (d *Delivery) Err() *status.Error {
	switch {
	case !d.endpoint.Control.IsConnected():
		return status.ErrDown
	case d.sender != nil && d.cfg.Peers.Err() != nil:
		return status.ErrOutOfTouch
	}
	return nil
}

// MayRecover reports whether the node can expect a failure of its NATS server to end soon. A client node can use
// another core node, and a node on external NATS another server of that cluster.
func (d *Delivery) MayRecover() bool {
	last := time.Duration(d.acceptedAt.Load())
	hasAlternative := d.cfg.Server.IsClient() || d.cfg.Failover.HasAlternative()
	return hasAlternative && d.ctx.Err() == nil && last != 0 && time.Since(d.endpoint.Start)-last < maxSwitchWait
}

func setHeader(m *nats.Msg, name, value string) {
	if m.Header == nil {
		m.Header = nats.Header{}
	}
	m.Header[name] = []string{value}
}

// A route connects the catchup.Sender to the publish queue and the control connection.
type route struct{ *Delivery }

// Dials implements catchup.Link.
func (r route) Dials() uint64 { return r.endpoint.Control.Dials.Load() }

// RouteResets implements catchup.Link.
func (r route) RouteResets() uint64 { return r.cfg.Server.RouteResets() }

// IsAccepting implements catchup.Link.
func (r route) IsAccepting() bool { return r.cfg.Peers.Err() == nil }

// Bypass implements catchup.Link.
func (r route) Bypass(subject string) string { return r.endpoint.Publisher.Bypass(subject) }

// Carries implements bus.LiveRoute.
func (r route) Carries(subject string) bool { return r.stamps.Carries(subject) }

// MayWait implements bus.LiveRoute.
func (r route) MayWait() bool { return r.MayRecover() }

// Send implements bus.LiveRoute.
func (r route) Send(m *nats.Msg) error {
	if r.endpoint.Subjects.IsDirect(m.Subject) && r.relayFor(m) != nil {
		setHeader(m, headerInRegion, r.endpoint.Process)
	}
	return r.sender.Send(m)
}
