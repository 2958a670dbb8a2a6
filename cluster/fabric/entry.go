package fabric

import (
	"context"
	"errors"
	"maps"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nuid"

	"hawser/cluster/fabric/internal/bus"
)

const (
	// entryWait limits how long a node whose server stops waits for progress with the publications that have entered through it.
	entryWait = 2 * time.Second
	// forwardedCopy is the value of headerForwarded in a copy for the subscribers of hw.pub.
	forwardedCopy = "copy"
)

// An entryPoint receives what the clients of this node's server publish on hw.pub, in a cluster with tenants.
// Its publications share the queue and the loop of the strays. See "Entry nodes" in DESIGN.md.
type entryPoint struct {
	// Immutable after newFabric.
	in      string        // the server maps hw.pub to this subject prefix
	out     string        // the server maps this subject prefix to hw.pub
	flushed chan struct{} // signaled when strayLoop reaches flushMessage; capacity 1, never closed

	isClosed atomic.Bool // the fabric is about to close
}

func (f *Fabric) initEntry() {
	f.entry.in, f.entry.out = "_"+f.cfg.Prefix+".entry."+f.nonce+".", "_"+f.cfg.Prefix+".out."
	f.entry.flushed = make(chan struct{}, 1)
}

// openEntry subscribes to the entry. A client subscribes too, because it may become a core node.
func (f *Fabric) openEntry() error {
	if !f.cfg.isClustered() {
		return nil
	}
	_, err := f.lanes[0].Link.Connection.ChanSubscribe(f.entry.in+">", f.strays.in)
	return err
}

// usesEntry reports whether this node's server, if it has one, must map hw.pub to the entry. The result
// never changes back to false.
func (f *Fabric) usesEntry() bool {
	return f.cfg.isClustered() && f.cfg.Tenants != nil && f.cfg.Tenants.Current().Known() && f.history.HasTenants()
}

// withEntry adds the mappings of the entry to those of the classes. NATS cannot put a mapping in front of
// existing ones, so the mappings of the classes remain, and those for hw.pub also lead to the entry.
func (f *Fabric) withEntry(classes []mapping) []mapping {
	all := []mapping{{f.entry.out + ">", f.subjects.Pub + ">"}}
	for _, m := range classes {
		if filter, isPub := strings.CutPrefix(m.from, f.subjects.Pub); isPub {
			m.to = mappingDestination(f.entry.in + filter)
		}
		all = append(all, m)
	}
	return append(all, mapping{f.subjects.Pub + ">", f.entry.in + ">"})
}

// isEntryReady reports whether the publications of a backend that logs in now would be received.
func (f *Fabric) isEntryReady() bool {
	return !f.entry.isClosed.Load() && (!f.usesEntry() || f.lanes[0].Link.IsConfirmed())
}

// restoreSubject reports whether m has arrived on the entry, and if so, gives it the subject that its publisher used.
func (f *Fabric) restoreSubject(m *nats.Msg) (hasEntered bool) {
	rest, hasEntered := strings.CutPrefix(m.Subject, f.entry.in)
	if hasEntered {
		m.Subject = f.subjects.Pub + rest
	}
	return hasEntered
}

// hasListeners reports whether anything but the forwarding node subscribes to a hw.pub subject.
func (f *Fabric) hasListeners(subject string) bool {
	return serverOf(f).HasSubscribers(subject, strayQueue)
}

// passOn publishes a message on hw.pub as if it had not been mapped to the entry.
func (f *Fabric) passOn(m *nats.Msg) {
	o := bus.Outgoing{
		Subject: f.entry.out + strings.TrimPrefix(m.Subject, f.subjects.Pub),
		Reply:   m.Reply,
		Header:  m.Header,
		Data:    m.Data,
	}
	if err := f.pushForwarded(o); err != nil {
		f.refuse(f.subjects.TenantOf(m.Subject), m.Reply, err)
	}
}

// withCopy returns o, which carries the entered publication m. If m's subject has listeners, they receive
// a copy when o has been sent. The copy has no reply subject, so only hawser responds.
func (f *Fabric) withCopy(m *nats.Msg, o bus.Outgoing, isStored bool) bus.Outgoing {
	if !f.hasListeners(m.Subject) {
		return o
	}
	// The manual promises subscribers of hw.pub that the copy of a stored publication has an ID.
	if isStored && o.Header.Get(jetstream.MsgIDHeader) == "" {
		o.Header.Set(jetstream.MsgIDHeader, nuid.Next())
	}
	c := bus.Outgoing{
		Subject: f.entry.out + strings.TrimPrefix(m.Subject, f.subjects.Pub),
		Header:  maps.Clone(o.Header),
		Data:    m.Data,
	}
	c.Header.Set(headerForwarded, forwardedCopy)
	o.Sent = func(err error) {
		if err == nil {
			_ = f.publisher.Push(c) // the publisher counts a failure
		}
	}
	return o
}

// isCopy reports whether an entry node has already handled the publication in m.
func (f *Fabric) isCopy(m *nats.Msg) bool {
	return m.Header.Get(headerForwarded) == forwardedCopy && strings.HasPrefix(m.Subject, f.subjects.Pub)
}

// dismissBackends disconnects the backends and completes their publications. It must be called before the
// fabric's loops stop, because the server would otherwise accept publications that nothing reads.
func (f *Fabric) dismissBackends(ctx context.Context) {
	if serverOf(f) == nil || !f.cfg.isClustered() && !f.exportOnClose.Load() {
		return // no subscriber outlasts a standalone server, except in an upgrade
	}
	f.entry.isClosed.Store(true)
	serverOf(f).RefuseConnections()
	f.peers.observe() // delays the logins that have already begun
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-2*leaveWait)) // for the rest of the shutdown
		defer cancel()
	}
	f.flushPublisher(ctx)               // the backends must first receive what this node has queued for them
	_, _ = serverOf(f).ReleaseClients() // otherwise they are disconnected when the server stops
	f.drainEntry(ctx)
}

// flushPublisher waits until the server has received the messages in the publish queue.
func (f *Fabric) flushPublisher(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, entryWait)
	defer cancel()
	written := make(chan struct{}, 1)
	marker := bus.Outgoing{
		Subject: "_" + f.cfg.Prefix + ".flush", // has no subscriber
		Urgent:  true,
		Sent:    func(error) { signal(written) },
	}
	if f.publisher.Push(marker) != nil {
		return
	}
	select {
	case <-written:
		_ = f.control.Flush(ctx) // shutdown reports a link that fails
	case <-ctx.Done():
	}
}

// drainEntry waits until the publications that the server has already accepted have been passed on. If they have
// entered through this node, it also waits until their streams have acknowledged them.
func (f *Fabric) drainEntry(ctx context.Context) {
	if !f.lanes[0].Link.IsConnected() {
		return
	}
	err := errors.Join(f.flushLiveEntry(ctx), f.flushEntry(ctx))
	if f.usesEntry() {
		err = errors.Join(err, f.drainOutboxes(ctx))
	}
	if err != nil {
		f.log.Warn("publications of backends may be lost, because they were not stored before this node's NATS server stopped", "err", err)
	}
}

// drainOutboxes waits for the pending writes for as long as the outboxes are shrinking.
func (f *Fabric) drainOutboxes(ctx context.Context) error {
	for h := f.historyClient; ; {
		before := h.outboxes.waitingBytes()
		round, cancel := context.WithTimeout(ctx, entryWait)
		err := h.awaitWrites(round)
		cancel()
		if err == nil || ctx.Err() != nil || h.outboxes.waitingBytes() >= before {
			return err
		}
	}
}

// flushLiveEntry waits until the server has received what the live.Entry passes on.
func (f *Fabric) flushLiveEntry(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, entryWait)
	defer cancel()
	if entry := f.live.openEntry(); entry != nil {
		return errors.Join(entry.Flush(ctx), f.control.Flush(ctx))
	}
	return nil
}

// flushEntry waits until strayLoop has handled the messages that the server has sent to the entry.
func (f *Fabric) flushEntry(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, entryWait)
	defer cancel()
	if err := f.lanes[0].Link.Flush(ctx); err != nil {
		return err
	}
	select {
	case <-f.entry.flushed: // left by a call that timed out
	default:
	}
	select {
	case f.strays.in <- flushMessage:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case <-f.entry.flushed:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
