package presence

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/regions"
	"hawser/cluster/regions/regionstest"
	"hawser/cluster/ring"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

// faultyLinks loses or refuses messages on request.
type faultyLinks struct {
	*regionstest.Node
	pair *regionPair
}

func (l faultyLinks) Tell(to regions.Address, subject string, data []byte) error {
	switch {
	case l.pair.busy.Load():
		return regions.ErrBusy
	case l.pair.lossy.Load():
		return nil
	}
	return l.Node.Tell(to, subject, data)
}

// regionPair is two linked regions with the same node IDs. All nodes watch the shared channels,
// and each has one member in each of them.
type regionPair struct {
	t           *testing.T
	network     regionstest.Network
	east, west  *world
	channels    []key
	busy, lossy atomic.Bool
}

func withRegions(t *testing.T, grace time.Duration, story func(p *regionPair)) {
	t.Helper()
	testkit.Bubble(t, func(t *testing.T) {
		p := &regionPair{t: t}
		p.east, p.west = p.newRegion("east", grace), p.newRegion("west", grace)
		defer p.east.close()
		defer p.west.close()
		pass(time.Second)
		for i := range 8 {
			k := key{tenant: "t", channel: fmt.Sprint("shared", i)}
			p.channels = append(p.channels, k)
			for name, w := range map[string]*world{"east": p.east, "west": p.west} {
				for _, id := range w.live() {
					w.watch(id, k)
					w.enter(id, entry{k, name + "-" + id})
				}
			}
		}
		pass(time.Second)
		p.check()
		story(p)
	})
}

func (p *regionPair) newRegion(name string, grace time.Duration) *world {
	return newWorldOf(p.t, func(w *world) {
		links := map[string]faultyLinks{}
		w.grace, w.strict = grace, true
		w.configure = func(c *Config, d *Deps) {
			if _, found := links[c.NodeID]; !found {
				links[c.NodeID] = faultyLinks{p.network.Add(name, c.NodeID), p}
			}
			d.Links = links[c.NodeID]
			c.Shared = func(channel string) bool {
				return strings.HasPrefix(channel, "shared") || channel == "only-"+name
			}
		}
	}, "n1", "n2", "n3")
}

// check verifies that all clients and queries see the members of both regions.
func (p *regionPair) check() {
	p.t.Helper()
	east, west := p.east.held, p.west.held
	both := maps.Clone(east)
	maps.Copy(both, west)
	p.east.held, p.west.held = both, both
	p.east.check(p.channels)
	p.west.check(p.channels)
	p.east.held, p.west.held = east, west
}

// forbidLeaves fails the test if any node reports a leave of a session with the given prefix.
func (p *regionPair) forbidLeaves(prefix string) {
	for _, w := range []*world{p.east, p.west} {
		for _, other := range []*world{p.east, p.west} {
			w.mu.Lock()
			for e := range other.held {
				w.steady[e] = strings.HasPrefix(e.session, prefix)
				if !w.steady[e] {
					delete(w.steady, e)
				}
			}
			w.mu.Unlock()
		}
	}
}

func setState(w *world, id string, state clusterv1.NodeState, incarnation uint64) {
	w.change(func(n *clusterv1.Node) {
		if n.Id == id {
			n.State, n.Incarnation = state, incarnation
		}
	})
}

func TestRegions_DataAndUsers(t *testing.T) {
	withRegions(t, DefaultGrace, func(p *regionPair) {
		k, watcher := p.channels[0], p.west.nodes["n2"]
		countUsers := func(channel string) int {
			result := make(chan int, 1)
			watcher.service.Users("t", channel, func(_ []*clientv1.Member, _, users int, _ error) { result <- users })
			return <-result
		}
		countUsers(k.channel)
		east, west := p.east.nodes["n1"].service, p.west.nodes["n1"].service
		east.Enter("t", k.channel, "phone", "ann", nil, nil, 1)
		west.Enter("t", k.channel, "laptop", "ann", nil, nil, 1)
		east.Enter("t", "local", "phone", "ann", nil, nil, 1)
		east.Enter("t", "only-east", "phone", "ann", nil, nil, 1)
		pass(time.Second)
		east.Enter("t", k.channel, "phone", "ann", nil, []byte(`"away"`), 1)
		west.Leave("t", k.channel, "laptop", "ann", 1, true)
		pass(time.Minute)
		if got := countUsers(k.channel); got != 7 || countUsers("local")+countUsers("only-east") != 0 {
			t.Errorf("got %d users, want 7 in the shared channel and none in the others", got)
		}
		watcher.mu.Lock()
		defer watcher.mu.Unlock()
		if len(watcher.userEvents) != 1 || !slices.Equal(watcher.updates, []string{`phone="away"`}) {
			t.Errorf("got the user events %v and the updates %v, want one of each", watcher.userEvents, watcher.updates)
		}
		var sum RegionStats
		for _, n := range p.west.nodes {
			st := n.service.RegionStats()[0]
			sum.Members, sum.Rejected, sum.Repairs =
				sum.Members+st.Members, sum.Rejected+st.Rejected, sum.Repairs+st.Repairs
		}
		if want := (RegionStats{Members: 3*8 + 2, Rejected: 1}); sum != want {
			t.Errorf("got %+v, want %+v", sum, want)
		}
	})
}

func TestRegions_GracePeriod(t *testing.T) {
	withRegions(t, DefaultGrace, func(p *regionPair) {
		p.forbidLeaves("")
		for _, k := range p.channels {
			p.east.leave("n1", entry{k, "east-n1"}, false, true)
		}
		pass(DefaultGrace - time.Second)
		for _, k := range p.channels {
			p.east.enter("n2", entry{k, "east-n1"})
		}
		pass(time.Minute)
		p.check()

		p.forbidLeaves("west")
		for _, k := range p.channels {
			p.east.leave("n2", entry{k, "east-n1"}, true, false)
		}
		pass(200 * time.Millisecond)
		p.check()
		for _, k := range p.channels {
			p.east.leave("n3", entry{k, "east-n3"}, false, false)
		}
		pass(DefaultGrace + time.Second)
		p.check()
	})
}

func TestRegions_Partition(t *testing.T) {
	withRegions(t, DefaultGrace, func(p *regionPair) {
		p.forbidLeaves("")
		p.network.Cut("east", "west")
		pass(DefaultRegionTimeout)
		p.network.Heal("east", "west")
		pass(time.Minute)
		p.check()

		p.forbidLeaves("nobody")
		p.network.Cut("east", "west")
		pass(DefaultRegionTimeout + DefaultGrace + time.Second)
		p.east.check(p.channels)
		p.west.check(p.channels)
		p.east.enter("n1", entry{p.channels[0], "new"})
		p.east.leave("n2", entry{p.channels[0], "east-n2"}, true, false)
		setState(p.west, "n1", clusterv1.NodeState_NODE_STATE_DRAINING, 1)
		pass(time.Second)
		p.west.check(p.channels) // a new owner does not wait for an unreachable region
		p.network.Heal("east", "west")
		pass(time.Second)
		p.check()
	})
}

func TestRegions_LostAndRefusedMessages(t *testing.T) {
	withRegions(t, DefaultGrace, func(p *regionPair) {
		for i, fault := range []*atomic.Bool{&p.lossy, &p.busy} {
			p.forbidLeaves("west")
			fault.Store(true)
			setState(p.west, "n1", []clusterv1.NodeState{
				clusterv1.NodeState_NODE_STATE_DRAINING,
				clusterv1.NodeState_NODE_STATE_ACTIVE,
			}[i], 1)
			for _, k := range p.channels {
				p.east.enter("n1", entry{k, fmt.Sprint("new", i)})
				p.east.leave(fmt.Sprint("n", i+2), entry{k, fmt.Sprint("east-n", i+2)}, true, false)
			}
			pass(2 * time.Second)
			fault.Store(false)
			pass(2 * DefaultGrace)
			p.check()
		}
	})
}

// TestRegions_NodesChange verifies that a drain, a restart and a handover cause no false leave in
// either region, even without a grace period.
func TestRegions_NodesChange(t *testing.T) {
	for _, grace := range []time.Duration{0, DefaultGrace} {
		withRegions(t, grace, func(p *regionPair) {
			p.forbidLeaves("")
			w := p.east
			setState(w, "n1", clusterv1.NodeState_NODE_STATE_DRAINING, 1)
			pass(time.Second)
			for _, k := range p.channels {
				w.enter("n2", entry{k, "east-n1"})
			}
			pass(time.Second)
			for _, k := range p.channels {
				w.leave("n1", entry{k, "east-n1"}, false, true)
			}
			w.kill("n1")
			setState(w, "n1", clusterv1.NodeState_NODE_STATE_LEFT, 1)
			pass(time.Second)
			setState(w, "n1", clusterv1.NodeState_NODE_STATE_ACTIVE, 2)
			w.start("n1", 2)
			pass(time.Minute)
			p.check()

			w.handOver("n2", func() {
				p.west.enter("n1", entry{p.channels[0], "comes"})
				pass(ring.MaxPause - 3*time.Second)
			})
			pass(time.Minute)
			p.check()

			w.handOver("n3", func() { p.lossy.Store(true) }) // the links of the new process are slow to connect
			pass(2 * DefaultSettle)
			p.lossy.Store(false)
			pass(time.Minute)
			p.check()
		})
	}
}

func TestRegions_NodeFails(t *testing.T) {
	withRegions(t, DefaultGrace, func(p *regionPair) {
		p.forbidLeaves("west")
		p.east.kill("n1")
		for _, k := range p.channels {
			p.east.leave("n1", entry{k, "east-n1"}, false, false)
		}
		p.east.down("n1")
		pass(DefaultGrace + time.Second)
		p.check()
	})
}

func TestRegions_InvalidMessages(t *testing.T) {
	withRegions(t, DefaultGrace, func(p *regionPair) {
		north, k := p.network.Add("north", "n1"), p.channels[0]
		node := &clusterv1.Node{
			Id:             "n1",
			Weight:         ring.MaxWeight,
			HealthPermille: 1000,
			State:          clusterv1.NodeState_NODE_STATE_ACTIVE,
		}
		for _, m := range []*clusterv1.RegionPresence{
			{Ring: &clusterv1.State{}},
			{
				Ring: &clusterv1.State{
					Nodes:  []*clusterv1.Node{node},
					Config: &clusterv1.RingConfig{PointsPerWeight_100: 1_000_000},
				},
			},
			{
				Claims: &clusterv1.Claims{
					Node:        "n1",
					Transferred: []*clusterv1.Claim{{Tenant: "t", Channel: k.channel, Session: "s0", GraceMs: 5000}},
					Claims: []*clusterv1.Claim{
						{Tenant: "t", User: "ann", Session: "s1"},
						{Tenant: "t", Channel: k.channel, Session: "s2", Data: []byte(`{"not json`)},
						{Tenant: "t", Channel: k.channel, Session: "s3", Claims: []byte(`[]`)},
						{
							Tenant:  "t",
							Channel: k.channel,
							Session: "east-n1",
							State:   clusterv1.ClaimState_CLAIM_STATE_LEFT,
						},
					},
				},
			},
		} {
			data, _ := proto.Marshal(m)
			err := north.Tell(regions.Address{Region: "east", Node: regions.EveryNode}, regionSubject, data)
			if err != nil {
				t.Fatal(err)
			}
		}
		pass(time.Second)
		p.check()
		if st := p.east.nodes["n1"].service.RegionStats()[0]; st.Rejected != 5 {
			t.Errorf("got %+v, want 5 rejections", st)
		}
	})
}
