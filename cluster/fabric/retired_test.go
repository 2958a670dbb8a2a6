package fabric

import (
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/tests/testkit"
)

func (n *liveNode) streamInfo(t *testing.T, name string) *jetstream.StreamInfo {
	t.Helper()
	api, err := jetstream.New(n.endpoint.Control.Connection)
	if err != nil {
		t.Fatal(err)
	}
	s, err := api.Stream(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	return s.CachedInfo()
}

// TestTransformCoversEarlierMessages verifies that a replica that catches up under a later configuration
// stores the same subjects as the other replicas.
func TestTransformCoversEarlierMessages(t *testing.T) {
	t.Parallel()
	class := historyClass("chat.>")
	check := func(c *liveCluster, when string) {
		config := c.nodes[0].streamInfo(t, class.StreamName("hw")).Config.SubjectTransform
		if config == nil {
			t.Fatalf("%s: the stream has no subject transform", when)
		}
		transform, err := server.NewSubjectTransform(config.Source, config.Destination)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := transform.Match(class.IndirectPrefix("hw") + "other.chat.1"); got != "hw.pub.other.chat.1" {
			t.Errorf("%s: got the subject %q, %v", when, got, err)
		}
	}
	c := newLiveCluster(t, 1, "", history.Classes{historyClass("chat.first"), class})
	c.apply(c.nodes)
	check(c, "after the retirement")
	c.apply(c.nodes, class)
	check(c, "as a direct stream")
	check(newLiveCluster(t, 1, "", history.Classes{class}, tenantOf("acme", 0)), "after a registration")
}

// TestRetiredStreamReleasesStorage also verifies that a returning rule gets its messages and its limits back.
func TestRetiredStreamReleasesStorage(t *testing.T) {
	t.Parallel()
	first := historyClass("a.first")
	small := historyClass("a.>")
	large := historyClass("b.>")
	corrected := historyClass("c.>")
	small.HistoryBytes = 16 << 20
	large.HistoryBytes = DefaultMaxStoreBytes / 4 * 3
	corrected.HistoryBytes = DefaultMaxStoreBytes / 4 * 3
	c := newLiveCluster(t, 1, "", history.Classes{first, small, large})
	n := c.nodes[0]
	n.store(t, "a.1")
	n.store(t, "b.1")
	before := n.streamInfo(t, "HW_hw_a_all").Config
	c.apply(c.nodes)
	if err := n.CheckClasses(t.Context(), history.Classes{corrected}); err != nil {
		t.Fatal(err)
	}
	c.apply(c.nodes, corrected)
	if n.CheckClasses(t.Context(), history.Classes{corrected, large}) == nil {
		t.Error("a rule can return although its storage is taken")
	}
	c.apply(c.nodes, small)
	got := n.streamInfo(t, before.Name)
	if got.State.Msgs != 1 || got.Config.MaxBytes != before.MaxBytes || got.Config.MaxMsgSize != before.MaxMsgSize {
		t.Errorf("got %+v, want one message and the limits of %+v", got, before)
	}
	_, err := natstest.Connect(t, n.URL()).RequestWithContext(testkit.Context(t), "hw.pub.acme.a.1", nil)
	if err != nil {
		t.Errorf("a backend cannot reach the stream, which has become direct: %v", err)
	}
}
