package placement

import (
	"testing"

	"hawser/tests/testkit"
)

func TestIsReserve(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, func(cfg *Config, _ *Deps) { cfg.Autopilot.Off = true })
	leader := c.bootstrap("z")
	for _, id := range []string{"d", "c", "b", "a"} {
		c.start(id)
		if err := leader.AddNonvoter(testContext(t), id, c.net.addr(id), 0); err != nil {
			t.Fatal(err)
		}
	}
	for id, want := range map[string]bool{"a": false, "b": false, "c": true, "d": true, "z": false} {
		g := c.node(id)
		testkit.Eventually(t, id+" knows all members", func() bool { return len(g.servers()) == 5 })
		if got := g.IsReserve(); got != want {
			t.Errorf("%s: IsReserve() = %v, want %v", id, got, want)
		}
	}
}
