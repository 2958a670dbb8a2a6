package zones

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/fabric/embedded"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// world is a simulated cluster in which every replica move takes a fixed amount of virtual
// time.
type world struct {
	*Spreader
	t        *testing.T
	now      time.Time
	view     *ring.View
	down     []string
	streams  [][]string
	rejects  string // NATS rejects all moves to this node
	moveTime time.Duration
	moving   *activeMove
	requests []move
	canceled int
}

func newWorld(t *testing.T, zones string, streams ...string) *world {
	w := &world{t: t, now: time.Unix(1e9, 0), view: viewOf(zones), moveTime: 3 * time.Second}
	for _, s := range streams {
		w.streams = append(w.streams, nodesOf(s))
	}
	w.elect()
	return w
}

// elect simulates a change of leader by creating a new Spreader.
func (w *world) elect() {
	w.Spreader = &Spreader{
		Replicas: w,
		Leads:    func() bool { return true },
		View:     func() *ring.View { return w.view },
		NATS:     func() *api.NATS { return natsOf(w.view, w.down, w.streams...) },
		OnChange: func() {},
		Log:      slog.New(slog.DiscardHandler),
	}
}

func (w *world) run(d time.Duration) {
	for end := w.now.Add(d); w.now.Before(end); w.now = w.now.Add(checkInterval) {
		if m := w.moving; m != nil && w.now.Sub(m.began) >= w.moveTime {
			replicas := w.replicas(m.stream)
			replicas[slices.Index(replicas, m.from)], w.moving = m.to, nil
		}
		w.step(w.t.Context(), w.now)
	}
}

func (w *world) replicas(stream string) []string { return w.streams[stream[1]-'1'] }

func (w *world) Placement(_ context.Context, stream string) (embedded.Placement, error) {
	replicas := slices.Clone(w.replicas(stream))
	return embedded.Placement{
		Leader:   replicas[0],
		Servers:  replicas,
		Complete: true,
		Changing: w.moving != nil && w.moving.stream == stream,
	}, nil
}

func (w *world) MoveReplica(_ context.Context, stream, from, to string) error {
	if w.moving != nil {
		w.t.Errorf("%s moves during %+v", stream, w.moving.move)
	}
	w.requests = append(w.requests, move{stream, from, to})
	if to == w.rejects {
		return embedded.ErrMoveRejected
	}
	w.moving = &activeMove{move{stream, from, to}, w.now}
	return nil
}

func (w *world) CancelMove(context.Context, string) error {
	w.moving = nil
	w.canceled++
	return nil
}

func (w *world) wantRequests(want ...move) {
	w.t.Helper()
	if !slices.Equal(w.requests, want) {
		w.t.Errorf("got the moves %v, want %v", w.requests, want)
	}
}

// TestSpreadConverges verifies on random clusters that the replicas end up spread as evenly
// as the nodes allow.
func TestSpreadConverges(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var zones, replicas string
		for range 2 + random.IntN(7) {
			zones += string("aabbcd-"[random.IntN(7)])
		}
		for _, i := range random.Perm(len(zones))[:min(len(zones), 2+random.IntN(4))] {
			replicas += fmt.Sprint(i + 1)
		}
		w := newWorld(t, zones, replicas, replicas)
		w.run(time.Minute)
		if len(w.requests) > 2*len(replicas) {
			t.Fatalf("zones %s, replicas %s: too many moves: %v", zones, replicas, w.requests)
		}
		zoneOf := zonesByNode(w.view)
		for _, after := range w.streams {
			inZone, most := map[string]int{}, 0
			for _, node := range after {
				inZone[zoneOf[node]]++
				most = max(most, inZone[zoneOf[node]])
			}
			for node, zone := range zoneOf {
				if !slices.Contains(after, node) && inZone[zone]+2 <= most {
					t.Fatalf("zones %s, replicas %s: ended on %v, although %s is in an emptier zone",
						zones, replicas, after, node)
				}
			}
		}
	}
}

func TestSpreadMovesOnlyWhatIsNeeded(t *testing.T) {
	for name, c := range map[string]struct {
		zones, replicas string
		want            []move
	}{
		"the leader stays":        {"aabbc", "123", []move{{"S1", "n2", "n5"}}},
		"two zones":               {"aabb", "123", nil},
		"one zone":                {"aaaa", "123", nil},
		"no zones":                {"----", "123", nil},
		"a known zone is better":  {"ab-c", "123", []move{{"S1", "n3", "n4"}}},
		"a single replica":        {"-abc", "1", nil},
		"every node is a replica": {"aab", "123", nil},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, c.zones, c.replicas)
			w.run(10 * time.Minute)
			w.wantRequests(c.want...)
			if got := w.Stats(); got != (Stats{Moved: uint64(len(c.want))}) {
				t.Errorf("got %+v, want %d moves and no failure", got, len(c.want))
			}
		})
	}
}

func TestSpreadFollowsAChangedZone(t *testing.T) {
	w := newWorld(t, "abcb", "123")
	w.run(time.Minute)
	w.view = viewOf("aacb")
	w.run(stableFor)
	w.wantRequests()
	w.run(time.Minute)
	w.wantRequests(move{"S1", "n2", "n4"})
}

func TestSpreadWaitsForAHealthyCluster(t *testing.T) {
	for name, disturb := range map[string]func(*world){
		"a server is down":   func(w *world) { w.down = nodesOf("4") },
		"a node is draining": func(w *world) { w.view.State.Nodes[3].State = clusterv1.NodeState_NODE_STATE_DRAINING },
		"the ring is frozen": func(w *world) { w.view.State.Frozen = true },
		"another node leads": func(w *world) { w.Leads = func() bool { return false } },
		"NATS is external": func(w *world) {
			w.NATS = func() *api.NATS { return &api.NATS{Streams: natsOf(w.view, nil, w.streams...).Streams} }
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, "aabbc", "123")
			disturb(w)
			w.run(10 * time.Minute)
			w.wantRequests()
		})
	}
}

func TestNewLeaderWaitsForTheCurrentMove(t *testing.T) {
	w := newWorld(t, "aabbc", "123", "123")
	w.moveTime = 5 * time.Minute
	w.run(time.Minute)
	w.elect()
	w.run(time.Minute)
	w.wantRequests(move{"S1", "n2", "n5"})
	w.run(5 * time.Minute)
	w.wantRequests(move{"S1", "n2", "n5"}, move{"S2", "n2", "n5"})
}

func TestRejectedMove(t *testing.T) {
	t.Run("another node is tried", func(t *testing.T) {
		w := newWorld(t, "aabcc", "123")
		w.rejects = "n4"
		w.run(time.Minute)
		w.wantRequests(move{"S1", "n2", "n4"}, move{"S1", "n2", "n5"})
	})
	t.Run("it is retried rarely, and after a restart", func(t *testing.T) {
		w := newWorld(t, "aabc", "123")
		w.rejects = "n4"
		w.run(time.Hour)
		if got := w.Stats(); got != (Stats{Failed: 7}) {
			t.Errorf("got %+v in an hour, want 7 failures", got)
		}
		w.rejects, w.view.State.Nodes[3].Incarnation = "", 2
		w.run(2 * stableFor)
		if got := w.Stats().Moved; got != 1 {
			t.Errorf("got %d moves after the upgrade of the node, want 1", got)
		}
	})
}

func TestStuckMoveIsCanceled(t *testing.T) {
	for name, stall := range map[string]func(*world){
		"the target is down": func(w *world) { w.down = nodesOf("4"); w.run(2 * checkInterval); w.down = nil },
		"it takes too long":  func(w *world) { w.run(moveTimeout) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, "aabc", "123")
			w.moveTime = 2 * moveTimeout
			w.run(stableFor + 2*checkInterval)
			stall(w)
			w.run(2 * stableFor)
			if w.canceled != 1 || len(w.requests) != 1 {
				t.Errorf("got %d cancellations and the moves %v, want one of each", w.canceled, w.requests)
			}
			w.moveTime = time.Second
			w.run(moveBackoff.First)
			if got := w.Stats(); got != (Stats{Moved: 1, Failed: 1}) {
				t.Errorf("got %+v, want that the second attempt succeeds", got)
			}
		})
	}
}
