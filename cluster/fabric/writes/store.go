package writes

import (
	"bytes"
	"cmp"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
)

// Store publishes o, whose subject must be on hw.pub, to the stream s. It copies the data.
// The error is nil if the stream has stored the publication. See Stream.PositionOf for the position.
func (w *Writer) Store(s *history.Stream, o bus.Outgoing, done func(*clientv1.Position, error)) {
	if w.history.HasTenants() {
		w.storeInTurn(s, o, done)
		return
	}
	if err := w.Check(s, o); err != nil {
		done(nil, err)
		return
	}
	o.Subject = s.PublishSubject(o.Subject)
	w.storeAfter(0, s, o, done)
}

// storeInTurn implements Store in a cluster with tenants.
func (w *Writer) storeInTurn(s *history.Stream, o bus.Outgoing, done func(*clientv1.Position, error)) {
	o.KeepData()
	w.submit(s, o, func(err *status.Error) { done(nil, err) }, func(o bus.Outgoing, confirm confirmFunc) {
		w.storeAfter(0, s, o, func(p *clientv1.Position, err error) {
			confirm(err == nil, func(why *status.Error) {
				if why != nil {
					p, err = nil, why
				}
				done(p, err)
			})
		})
	})
}

// StoreForClient is like Store, but enforces the limit on the number of channels in the stream.
func (w *Writer) StoreForClient(s *history.Stream, o bus.Outgoing, done func(*clientv1.Position, error)) {
	if s.BeginChannelLookup() {
		w.storeIfKnown(s, o, done)
		return
	}
	w.Store(s, o, done)
}

// StoreRaw is like Store, but for a backend that reads the acknowledgement itself, which can therefore report
// an error. It takes ownership of o. After status.ErrAckUnknown, the publication may have been stored.
func (w *Writer) StoreRaw(s *history.Stream, o bus.Outgoing, done func(ack []byte, why *status.Error)) {
	if o.Header.Get(jetstream.ExpectedStreamHeader) == s.SharedName() { // backends know only this name
		o.Header.Set(jetstream.ExpectedStreamHeader, s.Name)
	}
	w.submit(s, o, func(err *status.Error) { done(nil, err) }, func(o bus.Outgoing, confirm confirmFunc) {
		w.send(s, o, func(response []byte, err error) {
			ack := bytes.Clone(response)
			failure, _ := err.(*status.Error)
			if failure != nil {
				s.ScheduleCheck()
				if failure.Code == status.CodeTimeout || failure == status.ErrAckLost {
					failure = status.ErrAckUnknown
				}
			}
			confirm(failure == nil, func(why *status.Error) { done(ack, cmp.Or(failure, why)) })
		})
	})
}

// A confirmFunc ends a write. It calls report once, with an error if a stored publication must not be confirmed
// because its tenant has meanwhile been given another stream.
type confirmFunc func(isStored bool, report func(*status.Error))

func confirmAtOnce(_ bool, report func(*status.Error)) { report(nil) }

// submit calls either fail or send. The latter receives o with the subject that the stream listens on, and must
// call its second argument once. In a cluster with tenants, submit first waits for the tenant's turn.
func (w *Writer) submit(
	s *history.Stream,
	o bus.Outgoing,
	fail func(*status.Error),
	send func(bus.Outgoing, confirmFunc),
) {
	if !w.history.HasTenants() {
		if err := w.Check(s, o); err != nil {
			fail(err)
			return
		}
		o.Subject = s.PublishSubject(o.Subject)
		send(o, confirmAtOnce)
		return
	}
	tenant := w.endpoint.Subjects.TenantOf(o.Subject)
	var err *status.Error
	if !o.IgnoresFence {
		err = s.CheckFence(tenant)
	}
	if err == nil {
		err = w.Check(s, o)
	}
	if err != nil {
		fail(err)
		return
	}
	w.enqueue(s, tenant, o, fail, send)
}

func (w *Writer) enqueue(
	s *history.Stream,
	tenant string,
	o bus.Outgoing,
	fail func(*status.Error),
	send func(bus.Outgoing, confirmFunc),
) {
	p := parcel{bytes: len(o.Data) + o.HeaderBytes(), fail: fail}
	p.send = func(finished func()) {
		o.Subject = s.SeparatedSubject(o.Subject)
		send(o, func(isStored bool, report func(*status.Error)) {
			finish := func(why *status.Error) {
				report(why)
				finished()
			}
			if isStored && !o.IgnoresFence {
				s.ConfirmWrite(tenant, finish)
			} else {
				finish(nil)
			}
		})
	}
	if !w.outboxes.add(outboxKey{tenant, s}, p) {
		w.acks.Refused.Add(1)
		fail(status.ErrOutboxFull)
	}
}

// Sheds reports whether a tenant's publication must be refused because its outbox is full, and if so, counts it.
// It is much cheaper than a call of StoreRaw that fails.
func (w *Writer) Sheds(tenant string) bool {
	isFull := w.outboxes.isOverflowing(tenant)
	if isFull {
		w.acks.Refused.Add(1)
	}
	return isFull
}

// Check returns an error if a stream cannot accept a publication, whose subject is on hw.pub.
// Purge markers are accepted by a paused stream, because they free space.
func (w *Writer) Check(s *history.Stream, o bus.Outgoing) *status.Error {
	if len(o.Data) > 0 || o.Header.Get(history.HeaderPurge) == "" {
		if err := w.cfg.CheckDisk(s.Name, w.endpoint.Subjects.TenantOf(o.Subject)); err != nil {
			return err
		}
	}
	return s.CheckSize(len(o.Data) + o.HeaderBytes())
}

// storeAfter implements Store. An earlier publication with the same message ID may still be
// in flight and could yet be lost. In that case, storeAfter resends o until the stream
// stores it or reports a duplicate. The "waited" parameter is the time already spent on
// these retries.
func (w *Writer) storeAfter(
	waited time.Duration,
	s *history.Stream,
	o bus.Outgoing,
	done func(*clientv1.Position, error),
) {
	before := s.Baseline()
	var resent *bus.Outgoing // nil without a message ID, because no duplicate can be pending then
	if o.MessageID() != "" {
		o.KeepData()
		resent = new(o)
	}
	w.send(s, o, func(answer []byte, err error) {
		ack, err := ReadAck(&w.endpoint.Subjects, answer, err)
		pause := min(max(waited, minDuplicatePause), maxDuplicatePause)
		if err == errDuplicatePending && resent != nil && waited+pause <= maxDuplicateWait {
			// Fails immediately if the fabric has closed.
			time.AfterFunc(pause, func() { w.storeAfter(waited+pause, s, *resent, done) })
			return
		}
		if err == status.ErrNoStream || err == status.ErrAckUnknown {
			s.ScheduleCheck()
		}
		if err != nil || ack.Seq == 0 {
			done(nil, w.cfg.Explain(err))
			return
		}
		s.PositionOf(before, ack.Seq, ack.Duplicate, func(p *clientv1.Position) {
			if p == nil { // a success promises a position, and a retry with the same key returns it
				done(nil, status.ErrAckUnknown)
				return
			}
			done(p, nil)
		})
	})
}

// send passes o to its stream. Only a replicated stream can recover within the caller's timeout, so the
// other streams are spared the cost of repeatable writes.
func (w *Writer) send(s *history.Stream, o bus.Outgoing, done ackFunc) {
	if s.IsReplicated() {
		w.repeater.Store(s, o, done)
	} else {
		w.sendOnce(o, done)
	}
}

func (w *Writer) sendOnce(o bus.Outgoing, done func([]byte, error)) {
	w.acks.Send(o, "the stream", w.history.Reader.Now(), done)
}

// storeIfKnown is like Store, but fails with ErrChannelsFull if the stream does not contain
// any messages for the channel yet.
func (w *Writer) storeIfKnown(s *history.Stream, o bus.Outgoing, done func(*clientv1.Position, error)) {
	if s.HasTooManyLookups() {
		s.EndChannelLookup()
		done(nil, status.ErrPublishFull)
		return
	}
	o.KeepData()
	asked := w.history.Reader.Do(func() {
		w.history.Reader.Last(s, o.Subject, func(a history.End, err *status.Error) {
			defer s.EndChannelLookup()
			switch {
			case err != nil:
				done(nil, err)
			case a.Seq == 0:
				w.channelsRefused.Add(1)
				done(nil, status.ErrChannelsFull)
			default:
				w.Store(s, o, done)
			}
		})
	})
	if !asked {
		s.EndChannelLookup()
		done(nil, status.ErrStopping)
	}
}
