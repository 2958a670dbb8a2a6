package live

import (
	"encoding/json"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
)

// headerInRegion marks a direct message that at most one node may relay. Its value is that node's process, or "1" if
// the message came from another region or has already been relayed.
const headerInRegion = "Hw-In-Region"

// DirectRelay carries the direct messages of NATS backends to other regions. Its methods must not block.
type DirectRelay interface {
	// IsLinked reports whether there is another region.
	IsLinked() bool
	// Relay sends d to the other regions and does not retain d.Data. Unless done is nil, Relay calls
	// it once, when a region has delivered the message or when no region could deliver it.
	Relay(d Direct, done func(sessions int, unreached []string))
}

// SetRelay makes each direct message reach the DirectRelay of one node, which is its arbiter. A message that has no
// origin and expects no response is relayed by the node that calls PassToRegions, which keeps each backend's order.
func (d *Delivery) SetRelay(r DirectRelay) { d.relay.Store(&r) }

// HasRelay reports whether SetRelay has been called.
func (d *Delivery) HasRelay() bool { return d.relay.Load() != nil }

// SendInRegion is like SendDirect, but the message is not relayed. If done is nil, the
// message is not sent as a request, and errors are only counted.
func (d *Delivery) SendInRegion(direct Direct, done func(sessions int, err error)) {
	o, err := d.buildDirect(direct)
	o.AddHeader(headerInRegion, "1")
	switch {
	case err == nil && done == nil:
		_ = d.endpoint.Publisher.Push(o)
	case err == nil:
		d.request(o, done)
	case done != nil:
		done(0, err)
	}
}

// relayFor returns the DirectRelay for m, or nil if this node must not relay m.
func (d *Delivery) relayFor(m *nats.Msg) DirectRelay {
	r := d.relay.Load()
	if r == nil || !(*r).IsLinked() {
		return nil
	}
	if relayer := m.Header.Get(headerInRegion); relayer != "" && relayer != d.endpoint.Process {
		return nil
	}
	return *r
}

// PassToRegions is called on one node of the cluster. It exports or relays a message that no origin has passed to
// the other regions. It reports whether m is a direct message or a correctly addressed publication on an
// exported channel.
func (d *Delivery) PassToRegions(m *nats.Msg) bool {
	subjects := &d.endpoint.Subjects
	kind, tenant, name := subjects.Parse(m.Subject)
	if !subjects.IsDirect(m.Subject) {
		d.export(m)
		return kind == bus.KindFire && d.cfg.Export.selects(name)
	}
	r := d.relayFor(m)
	if r != nil && kind != bus.KindForeign && !subjects.CanReply(m.Reply) && m.Header.Get(headerInRegion) == "" {
		r.Relay(directTo(kind, tenant, name, m.Data), nil)
	}
	return true
}

// relayRequest relays a backend's request and responds to it. It runs on the arbiter, and responds
// "gone" only after this region's verdict, when all other regions have reported that they have no recipient.
func (d *Delivery) relayRequest(r DirectRelay, request string, direct Direct) {
	var (
		reply     = d.stamps.ReplyOf(request)
		mu        sync.Mutex
		parts     = 2 // outstanding results: one from this region and one from the relay
		responded bool
		unreached []string
	)
	finish := func(delivered bool, missed []string) {
		mu.Lock()
		defer mu.Unlock()
		parts, responded, unreached = parts-1, responded || delivered, append(unreached, missed...)
		switch {
		case parts > 0 || responded:
		case len(unreached) == 0:
			d.verdicts.gone.Add(1)
			d.endpoint.Respond(reply, responseGone)
		default:
			regions, _ := json.Marshal(unreached) // encoding strings cannot fail
			d.endpoint.Respond(reply, `{"status":"unreached","regions":`+string(regions)+`}`)
		}
	}
	d.verdicts.await(request, time.Now(), func(answered bool) { finish(answered, nil) })
	r.Relay(direct, func(sessions int, missed []string) {
		if sessions > 0 {
			d.endpoint.Respond(reply, ResponseDelivered(sessions))
		}
		finish(sessions > 0, missed)
	})
}
