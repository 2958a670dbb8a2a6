package fabric

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric/entry"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/rules"
	"hawser/cluster/fabric/status"
	"hawser/cluster/tenants"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
	"hawser/tests/testkit"
)

// A rollout is a cluster whose nodes have different classes. The node n1 leads and forwards.
type rollout struct {
	t          *testing.T
	url        string
	first      *tenantNode
	registered []*tenants.Tenant
	log        natstest.Log
}

func (r *rollout) start(id string, classes ...history.Class) *tenantNode {
	r.t.Helper()
	cfg, isFirst := storedConfig(r.t), func() bool { return id == "n1" }
	cfg.NodeID, cfg.URL, cfg.Classes, cfg.Logger = id, r.url, classes, r.log.Logger()
	cfg.Reconcile, cfg.Forward = isFirst, isFirst
	if r.first != nil && r.first.ctx.Err() == nil {
		cfg.Members = func() map[string]bool { return map[string]bool{"n1": true} }
		// A node waits for one interval to hear a member.
		cfg.CanaryInterval, cfg.CanaryTimeout = testkit.Patience/2, testkit.Patience
	}
	n := &tenantNode{t: r.t, story: newStory(r.t), registry: tenants.NewRegistry(r.registered...)}
	cfg.Tenants = n.registry
	n.Fabric = openFabric(r.t, cfg, n.story)
	eventuallyReady(r.t, n.Fabric)
	if isFirst() {
		eventuallyStored(r.t, n.Fabric)
		r.first = n
	}
	return n
}

func newRollout(t *testing.T, registered ...*tenants.Tenant) *rollout {
	t.Parallel()
	url := natstest.RunServer(t, -1, func(o *server.Options) {
		o.JetStream, o.StoreDir = true, t.TempDir()
	}).ClientURL()
	return &rollout{t: t, url: url, registered: registered}
}

func (n *tenantNode) awaitConflict(channel string) {
	n.t.Helper()
	natstest.Eventually(n.t, "the node knows the other rules", func() bool {
		return n.rules.Check(channel) == rules.ErrDiffer
	})
}

func (n *tenantNode) awaitAccepted(channel, text string) {
	n.t.Helper()
	natstest.Eventually(n.t, "a publication is accepted", func() bool {
		return publish(n.Fabric, "acme", channel, []byte(text)) == nil
	})
}

// askBackend publishes on hw.pub and returns the code of the error in the acknowledgment, or 0.
func (n *tenantNode) askBackend(channel, text string) (code int, err error) {
	connection := natstest.Connect(n.t, n.URL())
	defer connection.Close()
	m, err := connection.Request("hw.pub.acme."+channel, []byte(text), time.Second)
	if err != nil {
		return 0, err
	}
	var a struct{ Error struct{ Code int } }
	err = json.Unmarshal(m.Data, &a)
	return a.Error.Code, err
}

func (n *tenantNode) wantWritesRefused(channel string) {
	n.t.Helper()
	p, errs := &clientv1.Publication{Channel: channel}, make(chan error, 1)
	done := func(_ *clientv1.Position, err error) { errs <- err }
	writes := map[string]func(){
		"PublishChannel": func() { n.PublishChannel("acme", p, done) },
		"Publish":        func() { n.Publish("acme", "", p, done) },
		"StoreRaw": func() {
			n.StoreRaw("acme", channel, entry.RawPublication{}, func(_ []byte, err error) { errs <- err })
		},
		"Purge": func() { errs <- n.Purge(n.t.Context(), "acme", channel) },
	}
	if n.states.Has(channel) {
		u := &clientv1.Update{Channel: channel, Ops: []*clientv1.Operation{{Op: "set", Key: "k", Data: []byte("1")}}}
		writes["Update"] = func() { n.States().Update("acme", u, "", "", false, done) }
	}
	for name, write := range writes {
		write()
		if got := wantError(n.t, natstest.Take(n.t, name, errs), status.CodeUnavailable, true); got != rules.ErrDiffer {
			n.t.Errorf("%s on %s: got %v, want %v", name, n.cfg.NodeID, got, rules.ErrDiffer)
		}
	}
}

// TestDifferentRulesRefuseWrites verifies that neither of two nodes confirms a write to a channel
// that they route differently, that other channels keep working, and that the refusal ends with the
// difference.
func TestDifferentRulesRefuseWrites(t *testing.T) {
	all := historyClass(">")
	rules := map[string]history.Class{
		"another stream": historyClass("orders.>"),
		"no history":     {Rule: channelrule.Rule{Pattern: "orders.>"}},
		"state": {Rule: channelrule.Rule{
			Pattern:    "orders.>",
			Class:      channelrule.State,
			StateLease: time.Minute,
			StateAge:   time.Hour,
			StateBytes: 8 << 20,
		}},
	}
	for name, rule := range rules {
		for _, registered := range [][]*tenants.Tenant{nil, {tenantOf("other", 0)}} {
			t.Run(fmt.Sprintf("%s with %d tenants", name, len(registered)), func(t *testing.T) {
				r := newRollout(t, registered...)
				changed, old := r.start("n1", rule, all), r.start("n2", all)
				follow(t, old.Fabric, old.story, "news") // both nodes know each other's rules by now
				changed.wantWritesRefused("orders.1")
				old.wantWritesRefused("orders.1")
				if log := r.log.String(); !strings.Contains(log, "nodes=n1") || !strings.Contains(log, "nodes=n2") {
					t.Errorf("the log does not name both nodes:\n%s", log)
				}
				if len(registered) > 0 && !rule.IsState() {
					natstest.Eventually(t, "the forwarding node refuses a backend", func() bool {
						code, _ := changed.askBackend("orders.1", "refused")
						return code == int(status.CodeUnavailable)
					})
				}

				old.awaitAccepted("news", "1")
				changed.awaitAccepted("news", "2")
				old.story.wait("news", "1", "2")

				closeFabric(t, old.Fabric)
				r.start("n2", rule, all)
				natstest.Eventually(t, "the refusal ends", func() bool { return !changed.rules.Differ() })
			})
		}
	}
}

// TestNewRuleWaitsQuietly verifies that a node whose new rule has not reached the leader node reports
// no fault, and that its clients and backends can use the stream of the broader rule.
func TestNewRuleWaitsQuietly(t *testing.T) {
	t.Parallel()
	r := &rollout{t: t}
	cfg := storedConfig(t)
	cfg.NodeID, cfg.Classes = "n2", history.Classes{historyClass("orders.>"), historyClass(">")}
	cfg.Reconcile, cfg.Forward = func() bool { return false }, func() bool { return false }
	changed := &tenantNode{t: t, story: newStory(t)}
	changed.Fabric = openFabric(t, cfg, changed.story) // its embedded server has the mappings of the new rules
	r.url = changed.URL()
	old := r.start("n1", historyClass(">"))
	changed.awaitConflict("orders.1")
	natstest.Eventually(t, "only the new stream is missing", func() bool {
		s := changed.Streams()
		return s[1].Err == nil && strings.Contains(fmt.Sprint(s[0].Err), "waiting for the leader")
	})
	if faults := changed.HistoryFaults(); len(faults) > 0 {
		t.Errorf("got the faults %v, want none", faults)
	}
	follow(t, old.Fabric, old.story, "news")
	say(t, changed.Fabric, "news", "1")
	if code, err := changed.askBackend("news", "2"); code != 0 || err != nil {
		t.Fatalf("a backend got %d, %v", code, err)
	}
	old.story.wait("news", "1", "2")
}

// TestRulesOfSilentLeader verifies that a node learns from the streams which channels a leader node
// stores elsewhere, even if it has not heard the routes of that node.
func TestRulesOfSilentLeader(t *testing.T) {
	r := newRollout(t)
	closeFabric(t, r.start("n1", historyClass("orders.>"), historyClass(">")).Fabric)
	n := r.start("n2", historyClass(">"))
	n.awaitConflict("orders.1")
	n.wantWritesRefused("orders.1")
	n.awaitAccepted("news", "1")
	if got := n.stored("acme", "news"); !slices.Equal(got, []string{"1"}) {
		t.Errorf("got %v, want the publication", got)
	}
}

func TestStartingNodeRefusesWrites(t *testing.T) {
	cfg := storedConfig(t)
	cfg.URL, cfg.Members = newRollout(t).url, func() map[string]bool { return nil } // the ring is not known yet
	f := openFabric(t, cfg, newStory(t))
	eventuallyStored(t, f)
	if err := publish(f, "acme", "h.room", nil); err != rules.ErrUnknown {
		t.Errorf("got %v, want %v", err, rules.ErrUnknown)
	}
}
