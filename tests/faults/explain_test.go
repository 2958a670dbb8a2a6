//go:build slow

package faults

import (
	"slices"
	"syscall"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

var withUsers = []string{"--auth.hmac_secret=" + harness.Secret}

// TestAdminExplainsACrash kills the leader. The new leader must show the lost connections in the traffic chart
// without changing the chart's past, report the disconnects, and find a lost session by its user.
func TestAdminExplainsACrash(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 3, Args: withUsers, Errors: harness.EvictionErrors})
	leader, w := c.Leader(), c.Gather(60, harness.ChannelNames(1))
	steps := func() []api.TrafficStep {
		if chart, err := c.Admin().Traffic(t.Context(), false, time.Time{}); err == nil {
			return chart.Steps
		}
		return nil
	}
	ann := connectOn(t, leader, "ann")
	lost, _ := openOn(awaitAccounts(c, testkit.Patience, len(w.Listeners)+1), leader.ID)
	var full api.TrafficStep
	testkit.Within(t, 3*testkit.Patience, "two steps show all connections", func() bool {
		all := steps()
		i := slices.IndexFunc(all, func(s api.TrafficStep) bool { return s.Connections == uint64(len(w.Listeners)+1) })
		if i >= 0 {
			full = all[i]
		}
		return i >= 0 && i < len(all)-1
	})

	c.Crash(leader)
	testkit.Within(t, 3*testkit.Patience, "the chart shows the lost connections", func() bool {
		var closed uint64
		for _, s := range steps() {
			closed += s.Closed["node_lost"]
		}
		return closed == lost
	})
	if !slices.ContainsFunc(steps(), func(s api.TrafficStep) bool {
		return s.Time.Equal(full.Time) && s.Connections == full.Connections && s.Partial == full.Partial
	}) {
		t.Errorf("the chart has lost its step %+v: %+v", full, steps())
	}
	d, err := c.Admin().Disconnects(t.Context())
	if err != nil || d.Hour.Causes["node_lost"] != int(lost) || d.Day.RatePercent == 0 || d.Hour.Reconnects == 0 {
		t.Errorf("got %+v, %v, want %d disconnects and their reconnects", d, err, lost)
	}
	testkit.Eventually(t, "the new leader exports the figures", func() bool {
		m := c.Leader().Metrics()
		return m[`hawser_journal_disconnects{cause="node_lost"}`] == float64(lost) &&
			m[`hawser_journal_disconnect_ratio{period="1h"}`] > 0
	})
	if got := lastClose(c, "ann", ann); got != "node_lost" {
		t.Errorf("ann's connection ended with %q, want node_lost", got)
	}
}

// TestCleanStopIsNoCrash stops all nodes, so that the last one cannot write its close records.
func TestCleanStopIsNoCrash(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  3,
		Args:   withUsers,
		Errors: append([]string{"component did not shut down cleanly"}, harness.EvictionErrors...),
	})
	sessions := map[string]string{}
	for _, n := range c.Nodes {
		sessions[n.ID] = connectOn(t, n, n.ID)
	}
	awaitAccounts(c, testkit.Patience, len(sessions))
	for _, n := range c.Nodes {
		n.Signal(syscall.SIGTERM)
	}
	for _, n := range c.Nodes {
		testkit.Within(t, 2*harness.DrainTime, n.ID+" exits", n.Gone)
		n.Exit()
	}
	c.Start(c.Nodes...)
	for user, session := range sessions {
		isDrained := func() bool { return slices.Contains([]string{"shutdown", "moved"}, lastClose(c, user, session)) }
		if !testkit.PollFor(testkit.Patience, isDrained) {
			a, err := c.Admin().UserAutopsy(t.Context(), "demo", user, 0)
			t.Fatalf("got %+v, %v, want session %s to be closed by the drain", a, err, session)
		}
	}
}

// connectOn returns the session of a user's client that is served by node n and never reconnects.
func connectOn(t *testing.T, n *harness.Node, user string) (session string) {
	t.Helper()
	token := harness.MintToken(t, "--user="+user)
	testkit.Eventually(t, "a session is placed on "+n.ID, func() bool {
		raw, reply := harness.ConnectRaw(t, n.Process, `"token":"`+token+`"`)
		if session = reply.Connected.Session; reply.Connected.Node != n.ID {
			raw.Goodbye()
			return false
		}
		go func() { // answers the pings until the node or the test closes the socket
			for _, code, err := raw.Read(); err == nil && code == 0; {
				_, code, err = raw.Read()
			}
			raw.Conn.Close()
		}()
		return true
	})
	return session
}

// lastClose looks up a user, and returns the cause with which the given session last ended, or "".
func lastClose(c *harness.Cluster, user, session string) string {
	a, err := c.Admin().UserAutopsy(c.T.Context(), "demo", user, 0)
	if err != nil || len(a.Sessions) == 0 || a.Sessions[0].Session != session {
		return ""
	}
	entries := a.Sessions[0].Entries
	return entries[len(entries)-1].Cause
}
