//go:build slow

package lifecycle

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestScaleOut grows a cluster from two nodes to four under steady traffic. Each rebalance
// must bring all nodes to their weighted shares with the fewest moves, and no client
// application may notice. The test also pauses, resumes and cancels rebalances. Finally, it
// verifies that a drain continues if the leader is killed partway through.
func TestScaleOut(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 2, Args: harness.GentleDrain, Errors: harness.EvictionErrors})
	harness.NeedFiles(t, 20_000)
	channels := harness.ChannelNames(20)
	w := c.Gather(harness.Scaled(t, 2000), channels)
	p := harness.StartPublisher(t, c.NATSURL(), channels, 2*time.Second)
	w.AwaitNews(p)

	c.Add(1)
	playRebalance(c, w, func(id string) {
		awaitMoves(c, w, w.CountMoves()+1)
		pauseRebalance(c, w, id)
	})
	c.Add(1)
	if _, err := c.Admin().SetWeight(testkit.Context(t), "n4", 50); err != nil {
		t.Fatal(err)
	}
	cancelRebalance(c, w)
	playRebalance(c, w, func(string) {})
	w.CheckUndisturbed()
	w.AwaitNews(p)

	drainWithoutLeader(c, w, p)
	p.Stop()
	w.AwaitLast(p)
	w.CheckSessions()
	w.CheckHistory(p)
	c.CheckOneHome(w)
}

// planRebalance requests rebalance plans until a plan accounts for all sessions.
func planRebalance(c *harness.Cluster, w *harness.Crowd) (plan *api.RebalancePlan) {
	c.T.Helper()
	where := w.SessionsByNode()
	testkit.Eventually(c.T, "the leader knows how many sessions each node has", func() bool {
		var err error
		plan, err = c.Admin().PlanRebalance(c.T.Context(), 0)
		return err == nil &&
			!slices.ContainsFunc(plan.Nodes, func(n api.PlanNode) bool { return int(n.Before) != where[n.Node] })
	})
	return plan
}

// playRebalance plans and runs a rebalance and checks the result. It calls midway while
// sessions are moving.
func playRebalance(c *harness.Cluster, w *harness.Crowd, midway func(id string)) {
	t := c.T
	t.Helper()
	plan := planRebalance(c, w)
	least, moved, was := 0.0, w.CountMoves(), w.SessionsByNode()
	for _, n := range plan.Nodes {
		least += max(0, float64(n.Before)-float64(n.Share))
	}
	_, err := c.Admin().StartRebalance(testkit.Context(t), api.StartRebalance{
		Rate:      uint32(max(5, plan.Sessions/5)),
		Transfers: plan.Transfers,
	})
	if err != nil {
		t.Fatal(err)
	}
	midway(rebalanceStatus(c).ID)
	testkit.Within(t, harness.DrainTime, "the rebalance is done", func() bool {
		return rebalanceStatus(c).State == "done"
	})
	testkit.Within(t, harness.DrainTime, "all that were asked to have moved", func() bool {
		return w.CountMoves()-moved >= plan.Sessions
	})
	testkit.Within(t, harness.DrainTime, "each node has its share", func() bool {
		where := w.SessionsByNode()
		return !slices.ContainsFunc(plan.Nodes, func(n api.PlanNode) bool {
			return math.Abs(float64(where[n.Node])-float64(n.Share)) > 0.05*float64(n.Share)+1
		})
	})
	moved = w.CountMoves() - moved
	t.Logf("rebalance to %d nodes: %d moves, the least for exact shares is %.0f; sessions were on %v, are on %v",
		len(c.Live()), moved, least, was, w.SessionsByNode())
	if most := 1.05*least + 1; float64(moved) > most { // allows for rounding to whole sessions
		t.Errorf("%d moves; want at most %.1f", moved, most)
	}
}

// rebalanceStatus returns the current or most recent rebalance.
func rebalanceStatus(c *harness.Cluster) api.Rebalance {
	c.T.Helper()
	var last *api.Rebalance
	testkit.Eventually(c.T, "there is a rebalance", func() bool {
		answer, err := c.Admin().Rebalance(c.T.Context())
		if err == nil {
			last = answer.Rebalance
		}
		return last != nil
	})
	return *last
}

// awaitMoves waits until the clients have made the given total number of moves.
func awaitMoves(c *harness.Cluster, w *harness.Crowd, moves uint64) {
	c.T.Helper()
	testkit.Within(c.T, harness.DrainTime, fmt.Sprintf("%d moves", moves), func() bool {
		return w.CountMoves() >= moves
	})
}

// calm is how long a test waits to confirm that no session is moving.
const calm = 2 * time.Second

// awaitNoMoves waits until all requested moves have finished and sessions have stopped
// moving.
func awaitNoMoves(w *harness.Crowd) uint64 {
	w.T.Helper()
	last, since := w.CountMoves(), time.Now()
	testkit.Within(w.T, harness.DrainTime, "no session moves", func() bool {
		if now := w.CountMoves(); now != last {
			last, since = now, time.Now()
		}
		return time.Since(since) > calm
	})
	return last
}

// pauseRebalance pauses a running rebalance, verifies that the moves stop, and resumes the
// rebalance.
func pauseRebalance(c *harness.Cluster, w *harness.Crowd, id string) {
	t := c.T
	t.Helper()
	if _, err := c.Admin().PauseRebalance(testkit.Context(t), id); err != nil {
		t.Fatal(err)
	}
	if s := rebalanceStatus(c); s.State != "paused" {
		t.Errorf("the rebalance is %s, want paused", s.State)
	}
	moves := awaitNoMoves(w)
	testkit.Stays(t, calm, "no session moves while the rebalance is paused", func() bool {
		return w.CountMoves() == moves
	})
	if _, err := c.Admin().ResumeRebalance(testkit.Context(t), id); err != nil {
		t.Fatal(err)
	}
}

// cancelRebalance starts a rebalance and cancels it partway through. Sessions that have
// moved must stay on their new nodes, and no other session may move.
func cancelRebalance(c *harness.Cluster, w *harness.Crowd) {
	t := c.T
	t.Helper()
	plan := planRebalance(c, w)
	before := w.CountMoves()
	_, err := c.Admin().StartRebalance(testkit.Context(t), api.StartRebalance{Rate: 2, Transfers: plan.Transfers})
	if err != nil {
		t.Fatal(err)
	}
	awaitMoves(c, w, before+1)
	if _, err := c.Admin().CancelRebalance(testkit.Context(t), ""); err != nil {
		t.Fatal(err)
	}
	moves := awaitNoMoves(w)
	if s := rebalanceStatus(c); s.State != "cancelled" || moves-before >= plan.Sessions {
		t.Errorf("the rebalance is %s after %d of %d moves, want cancelled in the middle",
			s.State, moves-before, plan.Sessions)
	}
	t.Logf("rebalance cancelled after %d of %d moves", moves-before, plan.Sessions)
	c.CheckOneHome(w)
}

// drainWithoutLeader drains a node and kills the leader during the drain. Only the leader's
// clients may notice.
func drainWithoutLeader(c *harness.Cluster, w *harness.Crowd, p *harness.Publisher) {
	t := c.T
	t.Helper()
	leader := c.Leader()
	drained := harness.Without(c.Live(), leader, c.Node("n4"))[0]
	w.ResetEvents()
	moves := w.CountMoves()
	sessions := w.SessionsByNode()[drained.ID]
	_, err := c.Admin().StartDrain(testkit.Context(t), drained.ID, api.StartDrain{
		Rate: new(uint32(max(5, sessions/8))),
	})
	if err != nil {
		t.Fatal(err)
	}
	awaitMoves(c, w, moves+1)
	hit := w.ListenersOn(leader)
	c.Crash(leader)
	left := w.SessionsByNode()[drained.ID]
	testkit.Within(t, harness.DrainTime, drained.ID+" is empty", func() bool {
		return drained.Metric("hawser_actors_sessions") == 0
	})
	t.Logf("drain of %s: %d sessions, %d of them left when the leader %s was killed",
		drained.ID, sessions, left, leader.ID)
	if left == 0 {
		t.Errorf("%s was empty before the leader was killed: want it in the middle of its drain", drained.ID)
	}
	w.AwaitConnected()
	w.AwaitNews(p)
	few := harness.FirstErrors{T: t}
	defer few.Done()
	for _, l := range w.Listeners {
		if l.Disturbed() && !slices.Contains(hit, l) {
			few.Errorf("client %d saw a disconnect, and was not on the leader", l.Number)
		}
	}
	testkit.Eventually(t, "the drain is told to be done", func() bool {
		d, err := c.Admin().Drain(t.Context(), drained.ID)
		return err == nil && d.Known && d.Pending == 0
	})
	if _, err := c.Admin().CancelDrain(testkit.Context(t), drained.ID); err != nil {
		t.Errorf("undrain: %v", err)
	}
	c.AwaitRing()
}
