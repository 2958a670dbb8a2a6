package centrifugo

import (
	"runtime"
	"slices"
	"sync/atomic"

	"github.com/centrifugal/protocol"

	"hawser/actors/ports"
	"hawser/proto/support/memlimit"
)

// Centrifugo executes a connection's commands one after another, so its clients do not limit their
// calls and do not retry them. A command that would exceed a limit of the session therefore waits
// in the backlog, and the later commands wait behind it.

const (
	// maxBacklogBytes limits the encoded size of a backlog. Its length counts toward maxCalls.
	maxBacklogBytes = 1 << 20
	// reservedBacklogBytes is what each connection can still use when the backlogs of the node have reached
	// memlimit.CentrifugoBacklogs, so that other clients cannot make its burst fail.
	reservedBacklogBytes = 64 << 10
	// commandOverheadBytes estimates the memory of a decoded command, apart from its fields' contents.
	commandOverheadBytes = 512
)

// backlogMemory accounts for the backlogs of all connections, and for their history calls that wait for another page.
type backlogMemory struct {
	bytes     atomic.Int64
	overflows atomic.Uint64
}

func (m *backlogMemory) isFull() bool {
	return m.bytes.Load() >= int64(memlimit.CentrifugoBacklogs.Bytes())
}

// Stats holds the metrics of an Endpoint.
type Stats struct {
	// Commands of Centrifugo clients that failed with error 111, because too many commands were waiting on their
	// connection or on the node.
	Overflows uint64 `metric:"hawser_edge_centrifugo_overflows_total"`
}

// Stats returns the current metrics.
func (e *Endpoint) Stats() Stats { return Stats{Overflows: e.json.backlogs.overflows.Load()} }

// hasRoomFor reports whether the session can take c in addition to the calls in flight.
func (t *translator) hasRoomFor(c *protocol.Command, out *ports.Translation) bool {
	isBelow := func(limit int, kinds ...kind) bool {
		n := 0
		for _, running := range t.work.calls {
			if slices.Contains(kinds, running.kind) {
				n++
			}
		}
		return n == 0 || n < limit
	}
	switch {
	case t.work == nil:
		return true
	case c.Rpc != nil || c.Send != nil || c.History != nil:
		return isBelow(out.MaxCalls, kindRPC, kindNewest, kindPage)
	case c.Publish != nil: // a proxy receives them one at a time, and its queue has a time limit
		return isBelow(out.MaxCalls, kindPublish)
	case c.Presence != nil || c.PresenceStats != nil:
		return isBelow(max(out.MaxCalls, out.MaxChannels), kindPresence, kindPresenceStats)
	}
	return true
}

// admit translates c, or adds it to the backlog. A refresh never waits, because the token could expire meanwhile.
func (t *translator) admit(c *protocol.Command, out *ports.Translation) {
	w, isRefresh := t.work, c.Refresh != nil || c.SubRefresh != nil
	switch {
	case w != nil && len(w.calls)+len(w.waiting)+len(w.backlog) >= maxCalls:
		t.overflow(c.Id, "too many commands are in flight", out)
	case w == nil || isRefresh || t.canSkipBacklog(c, out):
		t.translateRequest(c, out)
	case w.backlogBytes+c.SizeCF() > maxBacklogBytes:
		t.overflow(c.Id, "too much data is waiting for earlier commands", out)
	case t.dialect.backlogs.isFull() && !w.fitsReserve(c):
		t.overflow(c.Id, "too many commands are waiting on this node", out)
	default:
		t.enqueue(c)
	}
}

// fitsReserve reports whether the backlog would use at most reservedBacklogBytes with c.
func (w *work) fitsReserve(c *protocol.Command) bool {
	return w.backlogBytes+c.SizeCF()+(len(w.backlog)+1)*commandOverheadBytes <= reservedBacklogBytes
}

func (t *translator) overflow(clientID uint32, message string, out *ports.Translation) {
	t.dialect.backlogs.overflows.Add(1)
	t.fail(clientID, errorTooManyRequests, message, out)
}

// canSkipBacklog reports whether no command is ahead of c and the session has room for it. t.work must not be nil.
func (t *translator) canSkipBacklog(c *protocol.Command, out *ports.Translation) bool {
	return len(t.work.backlog) == 0 && t.hasRoomFor(c, out)
}

func (t *translator) enqueue(c *protocol.Command) {
	w := t.ensureWork()
	w.backlog = append(w.backlog, c)
	t.account(c, 1)
}

// account records that c has entered the backlog if sign is 1, and that it has left if sign is -1.
func (t *translator) account(c *protocol.Command, sign int) {
	size := c.SizeCF()
	t.work.backlogBytes += sign * size
	t.charge(sign * (size + commandOverheadBytes))
}

// charge adds to the memory that the connection holds in backlogMemory. t.work must not be nil.
func (t *translator) charge(bytes int) {
	if bytes == 0 {
		return
	}
	w, node := t.work, &t.dialect.backlogs.bytes
	if w.charged == nil {
		// A translator is not always told that its connection has closed, so the rest returns when the memory is freed.
		w.charged = new(atomic.Int64)
		runtime.AddCleanup(w, func(rest *atomic.Int64) { node.Add(-rest.Load()) }, w.charged)
	}
	w.charged.Add(int64(bytes))
	node.Add(int64(bytes))
}

// runBacklog translates the oldest commands of the backlog for which the session has room.
func (t *translator) runBacklog(out *ports.Translation) {
	for w := t.work; w != nil && len(w.backlog) > 0 && t.phase != phaseClosing && t.hasRoomFor(w.backlog[0], out); {
		c := w.backlog[0]
		w.backlog[0], w.backlog = nil, w.backlog[1:]
		t.account(c, -1)
		t.translateRequest(c, out)
	}
}

var _ ports.Backlogger = (*translator)(nil)

// TakeWrites implements ports.Backlogger.
func (t *translator) TakeWrites(out *ports.Translation) {
	if t.work == nil {
		return
	}
	backlog := t.work.backlog
	t.work.backlog = nil
	for _, c := range backlog {
		t.account(c, -1)
		if c.Publish != nil || c.Rpc != nil || c.Send != nil {
			t.translateRequest(c, out)
		}
	}
}
