//go:build slow

package embedded

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/tests/testkit"
)

// A crashedLeader is a trio whose stream has lost its leader without a handover.
type crashedLeader struct {
	name     string
	electors [2]*elector // the first is that of the chosen candidate
	groups   [2]server.RaftNode
}

func crashLeader(t *testing.T) *crashedLeader {
	c := startTrio(t)
	group := c.createStream(jetstream.MemoryStorage)
	var leader int
	testkit.Eventually(t, "all replicas have the leader's log", func() bool {
		leader = slices.IndexFunc(c.servers[:], func(e *Server) bool { return raftGroups(e.server)[group].Leader() })
		return leader >= 0 && !slices.ContainsFunc(c.servers[:], func(e *Server) bool {
			own, _, applied := raftGroups(e.server)[group].Progress()
			last, _, _ := c.group(leader, group).Progress()
			return own != last || applied != last
		})
	})
	x, order := &crashedLeader{name: c.options[leader].NodeID}, []int{(leader + 1) % 3, (leader + 2) % 3}
	ids := []string{c.group(order[0], group).ID(), c.group(order[1], group).ID()}
	if chooseCandidate(group, ids) != ids[0] {
		slices.Reverse(order)
	}
	for i, n := range order {
		x.electors[i] = &elector{server: c.servers[n], elections: map[server.RaftNode]election{}}
		x.electors[i].crashes.observe(c.servers[n].connectedServers(), time.Now())
		x.groups[i] = c.group(n, group)
	}
	stopped := c.group(leader, group) // the server forgets a group that has stopped
	stopped.Stop()
	stopped.WaitForStop()
	return x
}

// awaitWinner runs both electors until the given survivor has won, and returns the number of elections. It keeps
// postponing the timer of a survivor that has not stood, so that NATS starts no election by itself.
func (x *crashedLeader) awaitWinner(t *testing.T, survivor int) uint64 {
	t.Helper()
	term := x.groups[survivor].Term()
	testkit.Eventually(t, "the expected survivor has won", func() bool {
		for i, l := range x.electors {
			if _, hasStood := l.elections[x.groups[i]]; !hasStood {
				postponeElection(x.groups[i])
			}
			l.replaceCrashed(x.name, []string{x.name}, time.Now())
		}
		return x.groups[survivor].State() == server.Leader
	})
	return x.groups[survivor].Term() - term
}

func postponeElection(g server.RaftNode) {
	defer readLock(g, "RWMutex")()
	(*fieldOf[*time.Timer](g, "elect")).Reset(time.Hour)
}

func TestCrashedLeaderIsReplaced(t *testing.T) {
	if got := crashLeader(t).awaitWinner(t, 0); got != 1 {
		t.Errorf("got %d elections, want 1", got)
	}
}

func TestLongerLogStandsNext(t *testing.T) {
	x := crashLeader(t)
	// A later term in the log of the other survivor makes the candidate's log count as shorter.
	mu := fieldOf[sync.RWMutex](x.groups[1], "RWMutex")
	mu.Lock()
	*fieldOf[uint64](x.groups[1], "pterm")++
	mu.Unlock()
	if got := x.awaitWinner(t, 1); got != 2 {
		t.Errorf("got %d elections, want 2", got)
	}
}

func TestClosedRouteIsReported(t *testing.T) {
	c := startTrio(t)
	e := c.servers[0]
	testkit.Eventually(t, "the routes are complete", func() bool {
		return e.server.NumRoutes() == 2*(server.DEFAULT_ROUTE_POOL_SIZE+1) && e.connectedServers()["n1"]
	})
	select {
	case <-e.closedRoutes: // a duplicate route
	default:
	}
	c.servers[1].Close()
	testkit.Eventually(t, "the route is reported", func() bool { return len(e.closedRoutes) > 0 })
	testkit.Eventually(t, "only the other server is connected", func() bool {
		connected := e.connectedServers()
		return !connected["n1"] && connected["n2"]
	})
}
