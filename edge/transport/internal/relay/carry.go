package relay

import (
	"bytes"
	"sync"

	"hawser/actors/ports"
	"hawser/edge/transport/message"
	handoverv1 "hawser/proto/support/handover/v1"
)

// This file passes suspended trunks and their clients to the next process.

// LineKey identifies a line across processes.
type LineKey struct {
	Trunk string
	Line  uint32
}

// Key returns the line's key. The second result is false unless Trunks.Suspend has suspended its trunk.
func (l *Line) Key() (_ LineKey, suspended bool) {
	t := l.trunk
	t.mu.Lock()
	defer t.mu.Unlock()
	return LineKey{t.id, l.id}, t.held && !t.ended
}

// HasPeerEnded reports whether the peer has closed its half of the line.
func (l *Line) HasPeerEnded() bool {
	l.trunk.mu.Lock()
	defer l.trunk.mu.Unlock()
	return l.peerEnded
}

// export returns the state of the suspended trunks, whose lines then accept no more data.
func (s *Trunks) export(guests map[*Line]*handoverv1.Socket) (states []*handoverv1.Trunk) {
	for _, t := range s.resumable() {
		t.change(func() {
			if t.exported = t.held && !t.ended; !t.exported {
				return
			}
			state := &handoverv1.Trunk{Id: t.id, Node: t.node, Address: t.addr, Queued: bytes.Clone(t.out)}
			for _, l := range t.lines {
				state.Lines = append(state.Lines, &handoverv1.Line{Id: l.id, Window: int32(l.window), Uncredited: l.uncredited.Load(),
					Consumed: l.consumed.Load(), WriteClosed: l.writeClosed, PeerEnded: l.peerEnded, Guest: guests[l]})
			}
			states = append(states, state)
		})
	}
	return states
}

// restore fills a new trunk and runs it, suspended until Resume. It returns the lines in the order
// of the state.
func (s *Trunks) restore(t *Trunk, state *handoverv1.Trunk, tasks *sync.WaitGroup) (lines []*Line) {
	t.id, t.out, t.held, t.retired = state.GetId(), state.GetQueued(), true, t.redial != nil
	for _, from := range state.GetLines() {
		l := &Line{trunk: t, id: from.GetId(), window: int(from.GetWindow()), writeClosed: from.GetWriteClosed(), peerEnded: from.GetPeerEnded()}
		l.uncredited.Store(from.GetUncredited())
		l.consumed.Store(from.GetConsumed())
		t.lines[l.id], lines = l, append(lines, l)
	}
	s.add(t) // the set of a new process is neither suspended nor closed
	tasks.Go(func() {
		defer s.remove(t)
		t.run(nil)
	})
	return lines
}

// Export returns the state of the suspended trunks. The carried tunnels must not be used afterward.
func (e *Entry) Export() []*handoverv1.Trunk { return e.trunks.export(nil) }

// Import restores the result of Export. The caller must set the handlers of the lines that it
// continues, and then call Trunks.Resume.
func (e *Entry) Import(states []*handoverv1.Trunk) map[LineKey]*Line {
	lines := make(map[LineKey]*Line)
	for _, state := range states {
		for _, l := range e.trunks.restore(e.newTrunk(nil, state.GetNode(), state.GetAddress()), state, &e.tasks) {
			lines[LineKey{state.GetId(), l.id}] = l
		}
	}
	return lines
}

// Settle ends the connections on resumable trunks that are not suspended, and those from which nothing
// more can be read.
func (h *Home) Settle() {
	for _, k := range h.deps.Guests.carriable() {
		if _, suspended := k.line.Key(); !suspended || k.closeCode.Load() != 0 || k.in.Failed() {
			k.HandleEnd()
		}
	}
}

// Export returns the state of the suspended trunks. The callback returns the state of a connection,
// or nil if it cannot be carried. Calling release forgets the carried connections without notifying them.
func (h *Home) Export(carry func(message.Conn) *handoverv1.Socket) (states []*handoverv1.Trunk, release func()) {
	guests := make(map[*Line]*handoverv1.Socket)
	var carried []*lineSocket
	for c, k := range h.deps.Guests.carriable() {
		state := carry(c)
		if state == nil {
			k.HandleEnd()
			continue
		}
		k.mu.Lock()
		state.Unread = k.in.Unread()
		k.mu.Unlock()
		guests[k.line], carried = state, append(carried, k)
	}
	return h.trunks.export(guests), func() {
		for _, k := range carried {
			k.forget()
		}
	}
}

func (k *lineSocket) forget() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.ended {
		k.ended = true
		k.home.deps.Engine.Release()
	}
}

// Reattach restores the connection with the given record number. It calls bind if it succeeds.
type Reattach func(record uint32, t ports.Transport, bind func(message.Conn))

// Import restores the result of Export. The caller must then call Trunks.Resume.
func (h *Home) Import(states []*handoverv1.Trunk, attach Reattach) {
	for _, state := range states {
		for i, l := range h.trunks.restore(h.newTrunk(nil, state.GetNode(), state.GetId()), state, &h.tasks) {
			if guest := state.Lines[i].GetGuest(); guest != nil {
				h.importGuest(l, guest, attach)
			}
		}
	}
}

func (h *Home) importGuest(l *Line, state *handoverv1.Socket, attach Reattach) {
	k := &lineSocket{home: h, line: l}
	l.SetHandler(k)
	h.deps.Engine.Readmit()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.in.Init(h.config.FrameLimits(state.GetDeflate()))
	attach(state.GetRecord(), k, func(c message.Conn) { k.bind(h.deps.Guests.Add(c, l.trunk.node)) })
	if k.conn == nil || !k.in.Feed(state.GetUnread(), k, k.conn) {
		k.end()
	}
}
