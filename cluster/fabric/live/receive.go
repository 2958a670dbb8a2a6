package live

import (
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/live/catchup"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/trace"
)

// A LateReceiver is a Receiver that handles messages differently if a fault has delayed them. Its methods replace
// those of the Receiver for a message that was sent at least the given time ago. A client that has connected since
// then may have received it on another node.
type LateReceiver interface {
	// DeliverLate is called only for publications without history.
	DeliverLate(tenant string, p *clientv1.Publication, delay time.Duration)
	// DeliverDirectLate returns the number of sessions that have received the message.
	DeliverDirectLate(d Direct, delay time.Duration) (sessions int)
}

// CheckQueue must be called after each read from a lane's queue. Nothing else reads from it, so a queue that has
// been full is now still nearly full. The callback of nats.go would report a drop too late.
func (d *Delivery) CheckQueue(index int) {
	if d.lanes == nil {
		return
	}
	if l := d.lanes[index]; len(l.In) >= cap(l.In)-1 {
		l.overflows++
	}
}

// Admit reports whether a lane must handle m now. If m has been fetched, it also returns a lower bound for
// its age. Like CheckQueue, it must be called on the lane's dispatch goroutine.
func (d *Delivery) Admit(index int, m *nats.Msg) (isNext bool, age time.Duration) {
	d.RemoveForeignStamp(m)
	if d.lanes == nil || IsForArbiter(m) {
		return true, 0
	}
	l := d.lanes[index]
	if d.stamps.Carries(m.Subject) {
		d.NoteSource(m)
	} else if !l.tracker.Handles(m.Subject) {
		return true, 0
	}
	now := time.Now()
	isNext, age = l.tracker.Receive(m, now)
	if isNext && l.merge != nil {
		l.merge.hold(m, age, now)
		return false, 0
	}
	return isNext, age
}

// Deliver passes an admitted message to the Receiver. The other arguments are the parts of its subject, and its age.
func (d *Delivery) Deliver(m *nats.Msg, kind bus.Kind, tenant, name string, age time.Duration) {
	delay := max(age, d.delayOf(m.Reply))
	if kind != bus.KindFire {
		d.handleDirect(m, directTo(kind, tenant, name, m.Data), delay)
		return
	}
	d.endpoint.CountIn(m)
	p := d.readPublication(name, m)
	p.TimeMs = uint64(time.Now().UnixMilli())
	if r, ok := d.cfg.Receiver.(LateReceiver); ok && delay > 0 {
		r.DeliverLate(tenant, p, delay)
		return
	}
	d.cfg.Receiver.Deliver(tenant, p)
}

// readPublication converts a message on hw.fire.
func (d *Delivery) readPublication(channel string, m *nats.Msg) *clientv1.Publication {
	p := &clientv1.Publication{Channel: channel, FromClient: bus.IsFromClient(m.Header), Data: m.Data}
	if p.FromClient && len(m.Header) == 1 { // the usual publication of a client has no other header
		return p
	}
	p.Traceparent, p.Tracestate = trace.Split(bus.ReadTrace(m.Header))
	p.Sender, p.Tags = bus.ReadHeaders(m.Header, d.endpoint.Log)
	p.Event, p.ExcludeSession = bus.ReadEvent(m.Header, d.endpoint.Log)
	return p
}

// delayOf returns a lower bound for the time since the message with the given reply subject was sent. It
// returns 0 unless the message has a stamp and its sender was silent recently.
func (d *Delivery) delayOf(reply string) time.Duration {
	starts := d.cfg.Peers.State().Delayed
	if starts == nil {
		return 0
	}
	process, uptime := d.stamps.OriginOf(reply)
	start, isDelayed := starts[process]
	if !isDelayed || process == "" {
		return 0
	}
	return max(time.Since(start)-time.Duration(uptime)*time.Microsecond, 0)
}

// A lane connects a bus.Lane to its catchup.Tracker.
type lane struct {
	// Immutable after New.
	*bus.Lane
	delivery *Delivery
	tracker  *catchup.Tracker

	// Owned by the dispatch goroutine.
	overflows uint64
	merge     *merge // nil except during CatchUp
}

// Age implements catchup.Lane.
func (l *lane) Age(key string) time.Duration {
	e := l.delivery.endpoint
	users, sessions := l.delivery.directLanes()
	isForUsers := l.Lane == users && strings.HasPrefix(key, e.Subjects.User)
	isSessionKey := strings.HasPrefix(key, e.Subjects.Session) || strings.HasPrefix(key, e.Subjects.Addressed)
	isForSessions := l.Lane == sessions && isSessionKey
	if isForUsers || isForSessions {
		return time.Since(e.Start)
	}
	return l.UsedFor(key)
}

// Breaks implements catchup.Lane.
func (l *lane) Breaks() uint64 { return l.Link.Dials.Load() + l.overflows }

// Witness implements catchup.Lane.
func (l *lane) Witness() string {
	d := l.delivery
	if core := d.cfg.Server.CoreInUse(); core != "" {
		return core
	}
	return d.endpoint.Node
}

// Unheard implements catchup.Lane.
func (l *lane) Unheard(process string) time.Duration {
	return l.delivery.cfg.Peers.State().Unheard[process]
}

// Late implements catchup.Lane.
func (l *lane) Late() { l.delivery.losses.recordDelay() }

// Lost implements catchup.Lane.
func (l *lane) Lost(key string) { l.delivery.RecordLoss(key) }

// LostAny implements catchup.Lane.
func (l *lane) LostAny(tenant string) {
	d := l.delivery
	d.losses.recordDirects()
	if tenant == "" {
		d.RecordLossOfAll()
	} else {
		d.losses.record(channelName{tenant: tenant})
	}
}
