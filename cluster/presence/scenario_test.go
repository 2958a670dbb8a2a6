package presence

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

// bubble runs a scenario on a three-node cluster in virtual time.
func bubble(t *testing.T, change func(*world), story func(w *world)) {
	t.Helper()
	testkit.Bubble(t, func(t *testing.T) {
		w := newWorldOf(t, change, "n1", "n2", "n3")
		defer w.close()
		w.strict = true
		pass(time.Second)
		story(w)
	})
}

var room = key{tenant: "t", channel: "room"}

// TestLimit verifies that a user's newest sessions are kept, regardless of which nodes they
// are on. This must also hold when the owner changes or its messages are lost.
func TestLimit(t *testing.T) {
	bubble(t, func(w *world) { w.limit = 2 }, func(w *world) {
		var evicted []string
		collect := func() {
			for _, id := range w.live() {
				n := w.nodes[id]
				n.mu.Lock()
				for _, session := range n.evicted {
					if !slices.Contains(evicted, session) {
						evicted = append(evicted, session)
					}
					n.service.Leave("t", "", session, "ann", 1, false)
				}
				n.evicted = nil
				n.mu.Unlock()
			}
		}
		for i := range 6 {
			n := w.nodes[fmt.Sprintf("n%d", i%3+1)]
			if i == 3 {
				w.lose(0.5)
				w.change(func(n *clusterv1.Node) { n.Weight = 50 + n.Weight/2 })
			}
			n.service.Enter("t", "", fmt.Sprintf("s%d", i), "ann", nil, nil, 1)
			n.service.Enter("t", "", fmt.Sprintf("anonymous%d", i), "", nil, nil, 1)
			n.service.Enter("t", "", fmt.Sprintf("bob%d", i), fmt.Sprintf("bob%d", i), nil, nil, 1)
			pass(10 * time.Second)
			collect()
		}
		w.lose(0) // evictions may be late or out of order under message loss, but must all happen
		for range 3 {
			pass(10 * time.Second)
			collect()
		}
		slices.Sort(evicted)
		if got, want := strings.Join(evicted, " "), "s0 s1 s2 s3"; got != want {
			t.Errorf("evicted %q, want %q", got, want)
		}
		var counted uint64
		for _, n := range w.nodes {
			counted += n.service.Stats().Evictions
		}
		if counted != 4 {
			t.Errorf("counted %d evictions, want 4 although the requests were repeated", counted)
		}
	})
}

// TestLimitOfMovingSession verifies that a session counts only once while it is briefly
// connected to two nodes.
func TestLimitOfMovingSession(t *testing.T) {
	bubble(t, func(w *world) { w.limit = 1 }, func(w *world) {
		w.nodes["n1"].service.Enter("t", "", "s1", "ann", nil, nil, 1)
		pass(time.Second)
		w.nodes["n2"].service.Enter("t", "", "s1", "ann", nil, nil, 2)
		pass(time.Second)
		w.nodes["n1"].service.Leave("t", "", "s1", "ann", 1, false)
		pass(time.Minute)
		for _, n := range w.nodes {
			if len(n.evicted) > 0 {
				t.Errorf("%s: evicted %v, want nobody", n.id, n.evicted)
			}
		}
	})
}

// TestLimitOfReturningSession verifies that a reconnected session becomes its user's
// newest. This must also hold while its old connection is still open, and when the first
// message to the owner is lost.
func TestLimitOfReturningSession(t *testing.T) {
	for _, loss := range []float64{0, 1} {
		bubble(t, func(w *world) { w.limit = 2 }, func(w *world) {
			for i, session := range []string{"s1", "s2"} {
				w.nodes[fmt.Sprintf("n%d", i+1)].service.Enter("t", "", session, "ann", nil, nil, 1)
				pass(time.Second)
			}
			w.lose(loss)
			w.nodes["n1"].service.Enter("t", "", "s1", "ann", nil, nil, 2)
			pass(time.Second)
			w.lose(0)
			w.nodes["n1"].service.Leave("t", "", "s1", "ann", 1, false)
			pass(2 * DefaultRefresh)
			w.nodes["n3"].service.Enter("t", "", "s3", "ann", nil, nil, 1)
			pass(time.Second)
			for id, want := range map[string]string{"n1": "", "n2": "s2", "n3": ""} {
				n := w.nodes[id]
				n.mu.Lock()
				if got := strings.Join(slices.Compact(n.evicted), " "); got != want {
					t.Errorf("loss %v: %s had to end %q, want %q", loss, id, got, want)
				}
				n.mu.Unlock()
			}
		})
	}
}

// TestEndGrace verifies that the lost members of a removed tenant leave at once.
func TestEndGrace(t *testing.T) {
	bubble(t, nil, func(w *world) {
		other := key{tenant: "other", channel: "room"}
		w.enter("n1", entry{room, "connected"})
		for _, k := range []key{room, other} {
			w.enter("n1", entry{k, "lost"})
			w.watch("n2", k)
			pass(time.Second)
		}
		w.leave("n1", entry{room, "lost"}, false, false)
		w.leave("n1", entry{other, "lost"}, false, false)
		pass(DefaultGrace / 10)
		for _, n := range w.nodes {
			n.service.EndGrace(room.tenant)
		}
		pass(DefaultGrace / 10)
		w.has("n2", room, "connected")
		w.has("n2", other, "lost")
	})
}

// TestGrace verifies when leaves are reported. A lost session leaves after the grace
// period, and an unsubscribed session leaves immediately. A session that reconnects in time
// does not leave.
func TestGrace(t *testing.T) {
	bubble(t, nil, func(w *world) {
		for _, s := range []string{"lost", "left", "back"} {
			w.enter("n1", entry{room, s})
		}
		w.watch("n2", room)
		pass(time.Second)
		w.leave("n1", entry{room, "lost"}, false, false)
		w.leave("n1", entry{room, "left"}, true, false)
		w.leave("n1", entry{room, "back"}, false, true)
		pass(DefaultGrace / 2)
		w.enter("n3", entry{room, "back"})
		w.has("n2", room, "back lost")
		pass(DefaultGrace)
		w.has("n2", room, "back")
		w.check([]key{room})
	})
}

// TestGoodbyeElsewhere verifies that a session leaves immediately when it unsubscribes,
// even if its previous node's claim is still in the grace period.
func TestGoodbyeElsewhere(t *testing.T) {
	bubble(t, nil, func(w *world) {
		w.watch("n3", room)
		w.enter("n1", entry{room, "s"})
		pass(time.Second)
		w.leave("n1", entry{room, "s"}, false, true)
		w.enter("n2", entry{room, "s"})
		pass(100 * time.Millisecond)
		w.leave("n2", entry{room, "s"}, true, false)
		pass(100 * time.Millisecond)
		w.has("n3", room, "")
	})
}

// TestReusedNodeID verifies that a channel's owner accepts members from a node that reuses
// the ID of a removed node and has a lower incarnation.
func TestReusedNodeID(t *testing.T) {
	bubble(t, nil, func(w *world) {
		replace := func(incarnation uint64) {
			w.kill("n1")
			w.change(func(n *clusterv1.Node) {
				if n.Id == "n1" {
					n.Incarnation = incarnation
				}
			})
			w.start("n1", incarnation)
			pass(time.Second)
		}
		k := w.ownedBy("n2")
		w.watch("n3", k)
		replace(5)
		w.enter("n1", entry{k, "old"})
		pass(time.Second)
		w.leave("n1", entry{k, "old"}, true, false)
		pass(time.Second)
		replace(1)
		w.enter("n1", entry{k, "new"})
		pass(2 * time.Second)
		w.has("n3", k, "new")
	})
}

// has verifies the member list that a node has reported to its clients for a channel.
func (w *world) has(id string, k key, want string) {
	w.t.Helper()
	n := w.nodes[id]
	n.mu.Lock()
	defer n.mu.Unlock()
	var got []string
	for session := range n.told[k] {
		got = append(got, session)
	}
	slices.Sort(got)
	if text := strings.Join(got, " "); text != want {
		w.t.Errorf("%v %s knows %q, want %q", stamp(), id, text, want)
	}
}

// ownedBy returns the key of a channel that the given node owns.
func (w *world) ownedBy(id string) key {
	for i := 0; ; i++ {
		k := key{tenant: "t", channel: fmt.Sprint("c", i)}
		if newOwnership(id, w.view).owner(k) == id {
			return k
		}
	}
}

// TestCutOff verifies that a node keeps its member lists during a NATS outage and
// resynchronizes with the other nodes afterward.
func TestCutOff(t *testing.T) {
	bubble(t, nil, func(w *world) {
		room := w.ownedBy("n3")
		for i := range 3 {
			w.enter(fmt.Sprintf("n%d", i+1), entry{room, fmt.Sprint("s", i)})
			w.watch(fmt.Sprintf("n%d", i+1), room)
		}
		pass(time.Second)
		w.strict = false // the other nodes eventually consider this node lost
		w.mu.Lock()
		w.cut["n2"] = true
		w.mu.Unlock()
		pass(time.Minute)
		w.has("n2", room, "s0 s1 s2")
		w.has("n1", room, "s0 s2")
		w.mu.Lock()
		w.cut["n2"] = false
		w.mu.Unlock()
		pass(2 * time.Second)
		w.check([]key{room})
	})
}

// TestManyMembers covers claims and member lists that are too large for a single message.
func TestManyMembers(t *testing.T) {
	bubble(t, nil, func(w *world) {
		const members = 12_000
		for i := range members {
			w.enter("n1", entry{room, fmt.Sprintf("a-session-with-the-usual-length-%06d", i)})
		}
		pass(time.Second)
		w.watch("n2", room)
		pass(5 * time.Second)
		if got := len(w.nodes["n2"].told[room]); got != maxMembers {
			t.Errorf("the answer has %d members, want %d", got, maxMembers)
		}
		w.change(func(n *clusterv1.Node) { n.Weight = 50 + n.Weight%7*20 })
		pass(5 * time.Second)
		for _, id := range w.live() {
			w.nodes[id].service.Members("t", "room", func(first []*clientv1.Member, total, _ int, err error) {
				if len(first) != maxMembers || total != members || err != nil {
					t.Errorf("%s: got %d of %d, %v", id, len(first), total, err)
				}
			})
		}
		pass(time.Second)
	})
}

// TestClaims verifies that every node receives a member's public claims and any later
// changes to them. A change must not produce a second join.
func TestClaims(t *testing.T) {
	bubble(t, nil, func(w *world) {
		w.enter("n2", entry{room, "s2"})
		enter := func(claims string) {
			w.nodes["n1"].service.Enter("t", "room", "s1", "ann", []byte(claims), nil, 100)
		}
		enter(`{"name":"Ann"}`)
		pass(time.Second)
		w.watch("n2", room)
		pass(time.Second)
		for _, claims := range []string{`{"name":"Ann"}`, `{"name":"Anna"}`, ""} {
			enter(claims)
			enter(claims)
			pass(time.Second)
			for _, id := range w.live() {
				w.nodes[id].service.Members("t", "room", func(members []*clientv1.Member, total, _ int, err error) {
					if err != nil || total != 2 || members[0].User != "ann" || string(members[0].Claims) != claims || members[1].Claims != nil {
						t.Errorf("%s: got %v, %v, want ann with %s", id, members, err, claims)
					}
				})
			}
			pass(time.Second)
		}
		if repairs := w.nodes["n1"].service.Stats().Repairs + w.nodes["n2"].service.Stats().Repairs + w.nodes["n3"].service.Stats().Repairs; repairs != 0 {
			t.Errorf("%d times something was missing", repairs)
		}
		w.nodes["n1"].service.Leave("t", "room", "s1", "ann", 100, true)
		pass(time.Second)
	})
}

// TestLongClaims verifies that a member list is truncated so that the response stays within
// the message size limit.
func TestLongClaims(t *testing.T) {
	bubble(t, nil, func(w *world) {
		claims := []byte(`{"picture":"` + strings.Repeat("x", 1000) + `"}`)
		for i := range maxMembers {
			w.nodes["n1"].service.Enter("t", "room", fmt.Sprintf("s%04d", i), "ann", claims, nil, 1)
		}
		pass(time.Second)
		w.nodes["n3"].service.Watch("t", "room")
		pass(time.Second)
		for _, id := range w.live() {
			w.nodes[id].service.Members("t", "room", func(members []*clientv1.Member, total, _ int, err error) {
				if want := maxResponseClaims / len(claims); len(members) != want || total != maxMembers || err != nil {
					t.Errorf("%s: got %d of %d members, %v, want %d of %d", id, len(members), total, err, want, maxMembers)
				}
			})
		}
		pass(time.Second)
		w.nodes["n3"].service.Unwatch("t", "room")
		for i := range maxMembers {
			w.nodes["n1"].service.Leave("t", "room", fmt.Sprintf("s%04d", i), "ann", 1, true)
		}
	})
}

// TestQuestions verifies that Members requests fail if the owner is dead, that excess
// requests are rejected, and that Close fails the pending requests.
func TestQuestions(t *testing.T) {
	bubble(t, nil, func(w *world) {
		foreign := w.ownedBy("n2")
		w.kill("n2")
		var failed, refused int
		for range maxPendingRequests + 10 {
			w.nodes["n1"].service.Members(foreign.tenant, foreign.channel, func(_ []*clientv1.Member, _, _ int, err error) {
				switch err {
				case errTimeout:
					failed++
				case errTooMany:
					refused++
				}
			})
		}
		pass(DefaultAnswer + time.Second)
		if failed != maxPendingRequests || refused != 10 {
			t.Errorf("%d without an answer, %d refused: want %d and 10", failed, refused, maxPendingRequests)
		}
		w.nodes["n1"].service.Members(foreign.tenant, foreign.channel, func(_ []*clientv1.Member, _, _ int, err error) {
			if err != errClosing {
				t.Errorf("at the end: got %v, want %v", err, errClosing)
			}
		})
	})
}

// TestForeignMessages verifies that a message is ignored if it is corrupt or comes from
// another cluster or a dead node.
func TestForeignMessages(t *testing.T) {
	bubble(t, nil, func(w *world) {
		w.enter("n1", entry{room, "s"})
		w.watch("n1", room)
		pass(time.Second)
		for _, subject := range []string{"node.n1.claims", "node.n1.roll", "node.n1.rollget"} {
			for _, data := range []string{"", "\xff\xff", "\x0a\x02c2\x12\x02n9"} {
				w.nodes["n1"].listeners[subject](subject, []byte(data), nil)
			}
		}
		pass(time.Second)
		w.check([]key{room})
	})
}

// TestConfig verifies that Validate rejects an invalid value in each field.
func TestConfig(t *testing.T) {
	for _, c := range []struct {
		want   string
		change func(*Config)
	}{
		{"NodeID", func(c *Config) { c.NodeID = "" }},
		{"Grace", func(c *Config) { c.Grace = -1 }},
		{"Batch", func(c *Config) { c.Batch = 0 }},
		{"Refresh", func(c *Config) { c.Refresh = time.Millisecond }},
		{"Settle", func(c *Config) { c.Settle = 0 }},
		{"Answer", func(c *Config) { c.RequestTimeout = time.Hour }},
		{"MaxSessionsPerUser", func(c *Config) { c.MaxSessionsPerUser = -1 }},
	} {
		cfg := DefaultConfig()
		cfg.NodeID = "n1"
		if err := cfg.Validate(); err != nil {
			t.Fatal(err)
		}
		c.change(&cfg)
		if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want an error about %s", err, c.want)
		}
	}
}
