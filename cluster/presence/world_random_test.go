//go:build slow

package presence

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

// TestRandom runs a random schedule in which sessions join, leave, move and disconnect,
// nodes fail and restart, and the ring changes. It verifies that every client receives each
// join and leave once and ends up with the correct member list.
func TestRandom(t *testing.T) {
	for _, loss := range []float64{0, 0.2} {
		t.Run(fmt.Sprintf("loss %v", loss), func(t *testing.T) {
			for range 10 {
				testkit.Bubble(t, func(t *testing.T) { runRandom(t, loss) })
			}
		})
	}
}

func runRandom(t *testing.T, loss float64) {
	w := newWorld(t, "n1", "n2", "n3", "n4")
	defer w.close()
	w.strict = loss == 0
	w.lose(loss)
	var channels []key
	for i := range 6 {
		channels = append(channels, key{tenant: "t", channel: fmt.Sprintf("c%d", i)})
	}
	s := &schedule{world: w, channels: channels, sessions: map[string]string{}, dead: map[string]uint64{}}
	for _, id := range w.live() {
		for _, k := range channels[:4] {
			w.watch(id, k)
		}
	}
	for range 150 {
		s.step()
		pass(time.Duration(w.rand.IntN(400)) * time.Millisecond)
	}
	w.lose(0) // presence converges once messages are no longer lost
	pass(60 * time.Second)
	w.check(channels)
}

// schedule generates the random events of TestRandom.
type schedule struct {
	*world
	channels []key
	sessions map[string]string // maps each session to its node
	count    int
	dead     map[string]uint64 // maps each dead node to its incarnation
}

func (s *schedule) step() {
	live := s.live()
	session, at := s.any()
	switch p := s.rand.IntN(100); {
	case p < 40 || at == "":
		s.count++
		id := fmt.Sprintf("s%d", s.count)
		s.sessions[id] = live[s.rand.IntN(len(live))]
		for range 1 + s.rand.IntN(3) {
			s.enter(s.sessions[id], entry{s.channels[s.rand.IntN(len(s.channels))], id})
		}
	case p < 55:
		s.each(session, at, func(e entry) { s.leave(at, e, true, false) })
		delete(s.sessions, session)
	case p < 62:
		s.each(session, at, func(e entry) { s.leave(at, e, false, false) })
		delete(s.sessions, session)
	case p < 80:
		s.move(session, at, live[s.rand.IntN(len(live))])
	case p < 90:
		weight := uint32(50 + s.rand.IntN(100))
		node := live[s.rand.IntN(len(live))]
		s.change(func(n *clusterv1.Node) {
			if n.Id == node {
				n.Weight = weight
			}
		})
	case p < 95 && len(live) > 2:
		s.die(live[s.rand.IntN(len(live))])
	default:
		s.revive()
	}
}

// any returns a random session and its node.
func (s *schedule) any() (session, at string) {
	all := slices.Sorted(maps.Keys(s.sessions))
	if len(all) == 0 {
		return "", ""
	}
	session = all[s.rand.IntN(len(all))]
	return session, s.sessions[session]
}

// each calls f for each channel that a session has joined on the given node.
func (s *schedule) each(session, at string, f func(entry)) {
	for _, k := range s.channels {
		e := entry{k, session}
		s.mu.Lock()
		_, held := s.held[e][at]
		s.mu.Unlock()
		if held {
			f(e)
		}
	}
}

// move moves a session to another node. It randomly chooses whether the new connection
// opens before or after the old one closes.
func (s *schedule) move(session, from, to string) {
	if from == to {
		return
	}
	first := s.rand.IntN(2) == 0
	s.each(session, from, func(e entry) {
		if first {
			s.enter(to, e)
			s.leave(from, e, false, true)
		} else {
			s.leave(from, e, false, true)
			s.enter(to, e)
		}
	})
	s.sessions[session] = to
}

// die kills a node. Some of its sessions reconnect to other nodes.
func (s *schedule) die(id string) {
	n := s.kill(id)
	s.dead[id] = n.incarnation
	live := s.live()
	for _, session := range slices.Sorted(maps.Keys(s.sessions)) {
		if s.sessions[session] != id {
			continue
		}
		back := s.rand.IntN(2) == 0
		to := live[s.rand.IntN(len(live))]
		s.each(session, id, func(e entry) {
			s.leave(id, e, false, back)
			if back {
				s.enter(to, e)
			}
		})
		s.sessions[session] = to
		if !back {
			delete(s.sessions, session)
		}
	}
	pass(3 * time.Second)
	s.down(id)
}

// revive restarts a dead node.
func (s *schedule) revive() {
	dead := slices.Sorted(maps.Keys(s.dead))
	if len(dead) == 0 {
		return
	}
	id := dead[s.rand.IntN(len(dead))]
	incarnation := s.dead[id] + 1
	delete(s.dead, id)
	s.start(id, incarnation)
	s.change(func(n *clusterv1.Node) {
		if n.Id == id {
			n.State, n.Incarnation = clusterv1.NodeState_NODE_STATE_ACTIVE, incarnation
		}
	})
	for _, k := range s.channels[:4] {
		s.watch(id, k)
	}
}
