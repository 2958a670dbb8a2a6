package fabric

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/cluster/tenants"
	clientv1 "hawser/proto/client/v1"
)

// maxRefusalRate is the number of error responses per second that a node sends to
// backends. The responses to a flood would otherwise fill the publish queue.
const maxRefusalRate = 1000

// TenantStorage returns the bytes of history and of state that a registered tenant has stored
// in the whole cluster, not counting replicas. The values are at most about 30s old.
// TenantStorage does not block.
func (f *Fabric) TenantStorage(tenant string) (historyBytes, stateBytes int64) {
	u := f.history.TenantUsage(tenant)
	return u.History, u.State
}

// ReleaseTenant deletes what remains of a removed tenant, so that its name can be used without a
// registration. See history.History.ReleaseName.
func (f *Fabric) ReleaseTenant(ctx context.Context, tenant string) error {
	return f.history.ReleaseName(ctx, tenant)
}

// findStream returns the stream that stores a tenant's channel, or nil if history is disabled
// for the channel.
func (f *Fabric) findStream(tenant, channel string) *history.Stream {
	return f.history.Of(f.history.Find(channel), tenant)
}

// mayHaveTenants is like History.HasTenants, but is also true until the tenants are known.
func (f *Fabric) mayHaveTenants() bool {
	return f.cfg.Tenants != nil && !f.cfg.Tenants.Current().Known() || f.history.HasTenants()
}

// handleTenants moves the channels of new and removed tenants to their streams.
func (f *Fabric) handleTenants(old, next *tenants.Set) {
	if f.history == nil || f.ctx.Err() != nil {
		return
	}
	f.history.UpdateTenants()
	moved := old.Known() != next.Known()
	if moved {
		f.handleRouting()
	}
	for before, after := range tenants.Changes(old, next) {
		moved = moved || before == nil || after == nil
		if freesSpace(before, after) {
			serverOf(f).Reclaim()
		}
	}
	for t := range old.Tombstones() {
		moved = moved || !next.Removed(t.Name)
	}
	if !moved || !f.history.HasTenants() {
		return
	}
	f.states.MoveChannels()
	for _, l := range f.historyClient.trackers {
		if !l.moving.Swap(true) { // one pass serves any number of changes
			l.lane.Post(l.moveChannels)
		}
	}
}

// moveChannels moves each channel whose tenant now uses another stream. Its subscribers are told
// of a loss, because the positions of the two streams are unrelated.
func (l *tracker) moveChannels() {
	l.moving.Store(false)
	for _, c := range l.channels {
		s := l.history.Of(c.stream, c.tenant)
		if s == c.stream {
			continue
		}
		c.stream, c.target = s, 0
		l.takeBuffered(c)
		if c.state == stateIdle {
			continue
		}
		if c.hasPosition {
			c.state = stateSkipping
		}
		l.requestPosition(c)
	}
}

// handleRouting adapts the forwarding of publications to the streams.
func (f *Fabric) handleRouting() {
	if err := f.mapStrays(); err != nil {
		f.limitedLog.Error("cannot update the subject mappings", "err", err)
	}
	f.updateConflicts(func(*disagreement) {})
	signal(f.strays.kick)
}

// enqueue passes a publication to the outbox of its tenant.
func (h *historyClient) enqueue(s *history.Stream, o bus.Outgoing, p parcel) {
	tenant := h.fabric.subjects.TenantOf(o.Subject)
	if s != nil {
		if err := s.CheckFence(tenant); err != nil {
			p.fail(err)
			return
		}
	}
	p.bytes = len(o.Data) + o.HeaderBytes()
	if s != nil {
		if err := h.fabric.checkWrite(s, o); err != nil {
			p.fail(err)
			return
		}
	}
	if !h.outboxes.add(outboxKey{tenant, s}, p) {
		h.acks.Refused.Add(1)
		p.fail(status.ErrOutboxFull)
	}
}

// storeInTurn implements store for a cluster with tenants.
func (h *historyClient) storeInTurn(s *history.Stream, o bus.Outgoing, done func(*clientv1.Position, error)) {
	o.Data = bytes.Clone(o.Data) // the caller may reuse its buffer
	h.enqueue(s, o, parcel{fail: func(err *status.Error) { done(nil, err) }, send: func(finished func()) {
		tenant := h.fabric.subjects.TenantOf(o.Subject)
		o.Subject = s.SeparatedSubject(o.Subject)
		h.storeAfter(0, s, o, func(p *clientv1.Position, err error) {
			if err != nil {
				done(nil, err)
				finished()
				return
			}
			s.ConfirmWrite(tenant, func(why *status.Error) {
				if why != nil {
					p = nil
				}
				done(p, status.OrNil(why))
				finished()
			})
		})
	}})
}

// relay stores a backend's publication, whose subject is on hw.pub, and passes the stream's
// acknowledgement on to the reply subject.
func (h *historyClient) relay(s *history.Stream, o bus.Outgoing, reply string) {
	f := h.fabric
	h.relayInTurn(s, o, func(ack []byte, why *status.Error) {
		switch {
		case why == status.ErrAckUnknown: // there is no response, because the publication may have been stored
		case why != nil:
			f.refuse(f.subjects.TenantOf(o.Subject), reply, why)
		case bus.IsInbox(reply):
			f.respond(reply, string(ack))
		}
	})
}

// relayInTurn implements relay. It calls done once, with the acknowledgement or with an error.
func (h *historyClient) relayInTurn(s *history.Stream, o bus.Outgoing, done func(ack []byte, why *status.Error)) {
	if o.Header.Get(jetstream.ExpectedStreamHeader) == s.SharedName() { // backends know only this name
		o.Header.Set(jetstream.ExpectedStreamHeader, s.Name)
	}
	tenant := h.fabric.subjects.TenantOf(o.Subject)
	refuse := func(err *status.Error) { done(nil, err) }
	h.enqueue(s, o, parcel{fail: refuse, send: func(finished func()) {
		out := o
		out.Subject = s.SeparatedSubject(o.Subject)
		h.acks.Send(out, "the stream", time.Now(), func(answer []byte, err error) {
			switch why, _ := err.(*status.Error); {
			case why == nil:
				ack := bytes.Clone(answer)
				s.ConfirmWrite(tenant, func(why *status.Error) {
					done(ack, why)
					finished()
				})
				return
			case why.Code == status.CodeTimeout || why == status.ErrAckLost:
				s.ScheduleCheck()
				refuse(status.ErrAckUnknown)
			default:
				s.ScheduleCheck()
				refuse(why)
			}
			finished()
		})
	}})
}

// forwardInTurn republishes a stray on a channel without history, and then sends the answer, if
// there is one, to the reply subject.
func (h *historyClient) forwardInTurn(o bus.Outgoing, reply, answer string) {
	f := h.fabric
	lose := func(err *status.Error) { f.refuse(f.subjects.TenantOf(o.Subject), reply, err) }
	h.enqueue(nil, o, parcel{fail: lose, send: func(finished func()) {
		out := o
		out.Sent = func(err error) { // the publisher counts a failure
			if o.Sent != nil {
				o.Sent(err)
			}
			finished()
		}
		if err := f.publisher.Push(out); err != nil {
			lose(err)
			finished()
		} else if answer != "" && bus.IsInbox(reply) {
			f.respond(reply, answer)
		}
	}})
}

// shed refuses a backend's publication and returns true if its tenant has a full outbox. The
// publications of all tenants arrive in one queue, so this must take much less time than
// receiving a message.
func (f *Fabric) shed(m *nats.Msg) bool {
	if !f.history.HasTenants() {
		return false
	}
	rest, _ := strings.CutPrefix(m.Subject, f.subjects.Stray)
	if len(rest) == len(m.Subject) {
		rest = rest[len(f.cfg.Prefix)+1:]
	}
	_, rest, _ = strings.Cut(rest, ".") // "pub" or "fire"
	tenant, _, _ := strings.Cut(rest, ".")
	if !f.historyClient.outboxes.isOverflowing(tenant) {
		return false
	}
	f.historyClient.acks.Refused.Add(1)
	f.refuse(tenant, m.Reply, status.ErrOutboxFull)
	return true
}

// refuse reports that a backend's publication was not passed on.
func (f *Fabric) refuse(tenant, reply string, err *status.Error) {
	s := &f.strays
	if bus.IsInbox(reply) && s.refusals.Allow() {
		f.respond(reply, refusalOf(err))
	}
	if now := time.Since(f.start); now >= time.Duration(s.warnFrom.Load()) { // even a suppressed log message is too slow for a flood
		s.warnFrom.Store(int64(now + time.Second))
		s.droppedFor.Store(new(tenant))
		f.limitedLog.Warn("dropping publications of a backend", "tenant", tenant, "err", err)
	}
}

// refusalOf returns a JetStream acknowledgement that reports an error.
func refusalOf(err *status.Error) string {
	code := int(err.Code)
	if err == status.ErrOutboxFull {
		code = http.StatusTooManyRequests
	}
	text, _ := json.Marshal(map[string]any{"error": map[string]any{"code": code, "description": err.Message}}) // cannot fail
	return string(text)
}
