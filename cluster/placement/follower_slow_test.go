//go:build slow

package placement

import (
	"strings"
	"testing"

	"hawser/cluster/ring"
)

// TestFollowerOfGroup verifies that a Follower accepts the views that a Group applies.
func TestFollowerOfGroup(t *testing.T) {
	f := openTestFollower(t, "", "")
	c := newTestCluster(t, func(_ *Config, deps *Deps) {
		deps.OnView = func(v *ring.View) { f.Offer(UpdateOf(v, "n1")) }
	})
	c.bootstrap("n1")
	c.register("n1")
	c.do(setWeight("n1", 222))
	if f.View().Node("n1").GetWeight() != 222 || f.Rejected() != 0 {
		t.Fatalf("got %v, %d rejected", f.View().State, f.Rejected())
	}
	if strings.Contains(f.View().State.String(), "answered") {
		t.Fatal("answers are in the feed")
	}
}
