package centrifugo

import (
	"slices"

	"github.com/centrifugal/protocol"

	"hawser/actors/ports"
)

// Centrifugo executes a connection's commands one after another, so its clients do not limit their
// calls and do not retry them. A command that would exceed a limit of the session therefore waits
// in the backlog, and the later commands wait behind it.

// maxBacklogBytes limits the encoded size of a backlog. Its length counts toward maxCalls.
const maxBacklogBytes = 1 << 20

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
		t.fail(c.Id, errorTooManyRequests, "too many commands are in flight", out)
	case w == nil || isRefresh || t.canSkipBacklog(c, out):
		t.translateRequest(c, out)
	case w.backlogBytes+c.SizeCF() > maxBacklogBytes:
		t.fail(c.Id, errorTooManyRequests, "too much data is waiting for earlier commands", out)
	default:
		w.enqueue(c)
	}
}

// canSkipBacklog reports whether no command is ahead of c and the session has room for it. t.work must not be nil.
func (t *translator) canSkipBacklog(c *protocol.Command, out *ports.Translation) bool {
	return len(t.work.backlog) == 0 && t.hasRoomFor(c, out)
}

func (w *work) enqueue(c *protocol.Command) {
	w.backlog = append(w.backlog, c)
	w.backlogBytes += c.SizeCF()
}

// runBacklog translates the oldest commands of the backlog for which the session has room.
func (t *translator) runBacklog(out *ports.Translation) {
	for w := t.work; w != nil && len(w.backlog) > 0 && t.phase != phaseClosing && t.hasRoomFor(w.backlog[0], out); {
		c := w.backlog[0]
		w.backlog[0], w.backlog = nil, w.backlog[1:]
		w.backlogBytes -= c.SizeCF()
		t.translateRequest(c, out)
	}
}
