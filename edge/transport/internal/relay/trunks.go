package relay

import (
	"context"
	"slices"
	"sync"
)

// Trunks is the set of the open trunks of an Entry or a Home. Its methods are safe for concurrent use.
type Trunks struct {
	mu     sync.Mutex
	all    []*Trunk // guarded by mu
	held   bool     // guarded by mu; set between Suspend and Resume
	closed bool     // guarded by mu
}

// Trunks returns the trunks to other nodes.
func (e *Entry) Trunks() *Trunks { return &e.trunks }

// Trunks returns the trunks from other nodes.
func (h *Home) Trunks() *Trunks { return &h.trunks }

// add registers t, unless the set is suspended or closed.
func (s *Trunks) add(t *Trunk) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.held || s.closed {
		return false
	}
	s.all = append(s.all, t)
	return true
}

func (s *Trunks) remove(t *Trunk) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = slices.DeleteFunc(s.all, func(other *Trunk) bool { return other == t })
}

func (s *Trunks) list() []*Trunk {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.all)
}

func (s *Trunks) resumable() []*Trunk {
	return slices.DeleteFunc(s.list(), func(t *Trunk) bool { return t.id == "" })
}

func (s *Trunks) setHeld(held bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held = held
}

// Suspend suspends the resumable trunks, and rejects new trunks until Resume is called. It closes
// the trunks whose peers have not responded when ctx is done, and returns the number of their lines.
func (s *Trunks) Suspend(ctx context.Context) (lost int) {
	s.setHeld(true)
	trunks := s.resumable()
	for _, t := range trunks {
		t.change(func() {
			t.held = true
			t.suspendLocked()
		})
	}
	for _, t := range trunks {
		lines := 0
		if !t.await(ctx, func() bool { lines = len(t.lines); return t.conn == nil }) {
			lost += lines
			t.Close()
		}
	}
	return lost
}

// Resume lets suspended and imported trunks connect again. It ends the imported lines whose clients
// have not been restored.
func (s *Trunks) Resume() {
	s.setHeld(false)
	for _, t := range s.resumable() {
		t.change(func() {
			if !t.held {
				return
			}
			for id, l := range t.lines {
				if !t.ended && l.handler == nil {
					l.closeWriteLocked()
					delete(t.lines, id)
				}
			}
			if t.exported {
				t.appendHeader(kindCredit, 0, 0) // means nothing, but makes writeLoop notify the waiting lines
			}
			t.held, t.exported = false, false
		})
	}
}

// close closes all trunks and rejects new ones.
func (s *Trunks) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	for _, t := range s.list() {
		t.Close()
	}
}

func (s *Trunks) isClosed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed
}
