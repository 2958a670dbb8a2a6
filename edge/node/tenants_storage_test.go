//go:build slow

package node

import (
	"strings"
	"testing"

	"hawser/cluster/admin/adminclient"
	"hawser/edge/node/config"
	"hawser/edge/node/messaging"
	clientv1 "hawser/proto/client/v1"
)

func TestPurgeKeepsEarlierHistoryHidden(t *testing.T) {
	n := startNode(t, func(*config.Config) {})
	stored := make(chan error, 1)
	n.fabric().Publish("used", "", &clientv1.Publication{Channel: "room", Data: []byte("1")},
		func(_ *clientv1.Position, err error) { stored <- err })
	if err := <-stored; err != nil {
		t.Fatal(err)
	}
	c, err := adminclient.New(adminclient.Config{URLs: []string{"http://" + n.Addrs().Admin}})
	if err != nil {
		t.Fatal(err)
	}
	purge := func(name string) error {
		if _, err := c.AddTenant(t.Context(), name, struct{}{}); err != nil {
			t.Fatal(err)
		}
		if _, err := c.DeleteTenant(t.Context(), name); err != nil {
			t.Fatal(err)
		}
		_, err := c.PurgeTenant(t.Context(), name)
		return err
	}
	if err := purge("used"); err == nil || !strings.Contains(err.Error(), "retry after it expires at") ||
		!n.tenants().Removed("used") {
		t.Errorf("a name with earlier history: got %v, want a refusal that gives the time", err)
	}
	if err := purge("unused"); err != nil || n.tenants().Removed("unused") {
		t.Errorf("a name without earlier history: got %v, want it to be purged", err)
	}
}

func TestFirstNodeNoticesGrowth(t *testing.T) {
	const secret = "a secret that both nodes of this test know"
	first := startNode(t, func(c *config.Config) { c.Node.ID, c.Auth.ResumeSecret = "first", secret })
	if find[*messaging.Broker](first).HasGrown() {
		t.Error("a single node has found other members")
	}
	startNode(t, func(c *config.Config) {
		c.Node.ID, c.Auth.ResumeSecret, c.NATS.URL = "second", secret, first.Addrs().NATS
		c.Cluster.Join, c.Cluster.Voter = []string{"http://" + first.Addrs().Admin}, false
	})
	await(t, find[*messaging.Broker](first).HasGrown)
}
