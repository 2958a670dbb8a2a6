//go:build slow

package integration

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/core"
	"hawser/cluster/fabric/entry"
	"hawser/cluster/fabric/fabrictest"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/proto/support/channelrule"
	"hawser/tests/testkit"
)

const noRule = "no channel rule matches the channel"

// An entryCluster has three embedded servers, and a backend on each of them.
type entryCluster struct {
	*fabrictest.RuleCluster
	backends []jetstream.JetStream
}

func (c *entryCluster) connect() {
	for _, n := range c.Nodes {
		js, err := jetstream.New(natstest.Connect(c.T, n.URL()))
		if err != nil {
			c.T.Fatal(err)
		}
		c.backends = append(c.backends, js)
	}
}

// send publishes the texts without waiting for acknowledgments, and returns when the server has read them.
func (c *entryCluster) send(t *testing.T, backend int, subject string, texts []string) {
	t.Helper()
	nc := c.backends[backend].Conn()
	for _, text := range texts {
		if err := nc.Publish(subject, []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	if err := nc.FlushTimeout(testkit.Patience); err != nil {
		t.Fatal(err)
	}
}

// follow subscribes the first node to a channel. Its result verifies what that node receives.
func (c *entryCluster) follow(t *testing.T, channel string) (want func(texts []string)) {
	t.Helper()
	n := c.Nodes[0]
	natstest.Eventually(t, "the node subscribes", func() bool { _, err := n.Join(channel); return err == nil })
	return func(texts []string) {
		t.Helper()
		natstest.Poll(func() bool { return len(n.EventsOf(channel)) >= len(texts) })
		if got := n.EventsOf(channel); !slices.Equal(got, texts) {
			t.Fatalf("%s: got %d publications, want %d in order: %.200s",
				channel, len(got), len(texts), strings.Join(got, " "))
		}
	}
}

// TestEntryNodes verifies that the publications of backends enter through the node of their server,
// in a cluster with tenants.
func TestEntryNodes(t *testing.T) {
	t.Parallel()
	shared := history.Class{Rule: channelrule.Rule{Pattern: "shared.>", Home: "eu"}}
	classes := history.Classes{shared, {Rule: channelrule.Rule{Pattern: "h.plain"}},
		fabrictest.Retaining("h.>", 10_000)}
	c := &entryCluster{RuleCluster: fabrictest.NewRuleCluster(t, 3, "", classes)}
	c.connect()
	for _, n := range c.Nodes {
		n.Parts().Config.Tenants.Store(n.Parts().Config.Tenants.Current().With(fabrictest.TenantOf("acme", 0)))
	}
	for _, js := range c.backends {
		for _, tenant := range []string{"acme", "unregistered"} {
			natstest.Eventually(t, "the streams are ready", func() bool {
				_, err := js.Publish(t.Context(), "hw.pub."+tenant+".h.probe", nil)
				return err == nil
			})
		}
	}
	t.Run("listeners", c.testListeners)
	t.Run("diverted", c.testDiverted)

	c.HasNoForwarder.Store(true)
	natstest.Eventually(t, "no node forwards", func() bool {
		return !core.ServerOf(c.Nodes[0].Fabric.Role()).HasSubscribers("hw.pub.acme.h.room", "")
	})
	t.Run("order", c.testOrder)
	t.Run("headers", c.testHeaders)
	t.Run("stop", c.testStop)
}

// testListeners verifies that subscribers of hw.pub still receive each publication once.
func (c *entryCluster) testListeners(t *testing.T) {
	for _, queue := range []string{"", "archivers"} {
		for _, channel := range []string{"h.heard" + queue, "h.plain", "unmatched"} {
			subject := "hw.pub.acme." + channel
			sub, err := c.backends[0].Conn().QueueSubscribeSync(subject, queue)
			if err != nil {
				t.Fatal(err)
			}
			natstest.Eventually(t, "the server knows the listener", func() bool {
				return c.Nodes[1].Role().OwnServer().HasSubscribers(subject, entry.ForwarderQueue)
			})
			isStored, want := c.Nodes[0].Parts().History.Find(channel) != nil, func([]string) {}
			if isStored {
				want = c.follow(t, channel)
			}
			c.send(t, 1, subject, fabrictest.Numbers(1, 50))
			want(fabrictest.Numbers(1, 50)) // otherwise a copy could be stored first, and its original would be the duplicate
			for _, text := range fabrictest.Numbers(1, 50) {
				m, err := sub.NextMsg(testkit.Patience)
				if err != nil || string(m.Data) != text {
					t.Fatalf("%s: got %v, %v, want %s", subject, m, err, text)
				}
				if !isStored {
					continue
				}
				// The copy has the ID of the stored publication.
				answer := make(chan string, 1)
				c.Nodes[2].StoreRaw("acme", channel, entry.RawPublication{Header: m.Header, Data: m.Data},
					func(ack []byte, err error) { answer <- fmt.Sprint(string(ack), err) })
				if got := natstest.Take(t, "the acknowledgment", answer); !strings.Contains(got, "duplicate") {
					t.Fatalf("storing the copy: got %s, want a duplicate", got)
				}
			}
			want(fabrictest.Numbers(1, 50))
			if err := sub.Unsubscribe(); err != nil {
				t.Fatal(err)
			}
			natstest.Eventually(t, "only the forwarding node subscribes", func() bool {
				return !c.Nodes[1].Role().OwnServer().HasSubscribers(subject, entry.ForwarderQueue)
			})
		}
	}
}

// testDiverted verifies that the backend's node also handles the channels that have a home region.
func (c *entryCluster) testDiverted(t *testing.T) {
	before := c.Nodes[1].Stats().StrayMessages
	want := c.follow(t, "shared.room")
	c.send(t, 1, "hw.pub.acme.shared.room", fabrictest.Numbers(1, 50))
	want(fabrictest.Numbers(1, 50))
	natstest.Eventually(t, "the entry node has counted them", func() bool {
		return c.Nodes[1].Stats().StrayMessages == before+50
	})
}

func (c *entryCluster) testOrder(t *testing.T) {
	for i := range c.backends {
		channel := fmt.Sprint("h.order", i)
		want := c.follow(t, channel)
		c.send(t, i, "hw.pub.acme."+channel, fabrictest.Numbers(1, 500))
		want(fabrictest.Numbers(1, 500))
	}
	want := c.follow(t, "h.plain")
	c.send(t, 1, "hw.pub.acme.h.plain", fabrictest.Numbers(1, 500))
	want(fabrictest.Numbers(1, 500))
	answer, err := c.backends[1].Conn().Request("hw.pub.acme.unmatched", nil, testkit.Patience)
	if err != nil || !strings.Contains(string(answer.Data), noRule) {
		t.Errorf("a channel without a rule: got %v, %v, want %s", answer, err, noRule)
	}
}

func (c *entryCluster) testHeaders(t *testing.T) {
	for _, tenant := range []string{"acme", "unregistered"} {
		publish := func(backend int, options ...jetstream.PublishOpt) (*jetstream.PubAck, error) {
			return c.backends[backend].Publish(t.Context(), "hw.pub."+tenant+".h.headers", nil, options...)
		}
		first, err := publish(0, jetstream.WithMsgID("once"), jetstream.WithExpectStream("HW_hw_h_all"))
		if err != nil || strings.Contains(first.Stream, "+") != (tenant == "acme") {
			t.Fatalf("%s: got %v, %v, want an acknowledgment from the tenant's stream", tenant, first, err)
		}
		if again, err := publish(1, jetstream.WithMsgID("once")); err != nil || !again.Duplicate ||
			again.Sequence != first.Sequence {
			t.Errorf("%s: the same ID on another server: got %v, %v, want a duplicate", tenant, again, err)
		}
		if _, err := publish(2, jetstream.WithExpectLastSequencePerSubject(first.Sequence)); err != nil {
			t.Errorf("%s: the expected sequence number: %v", tenant, err)
		}
		if ack, err := publish(1, jetstream.WithExpectLastSequencePerSubject(first.Sequence)); err == nil {
			t.Errorf("%s: an outdated sequence number: got %v, want an error", tenant, ack)
		}
	}
}

// testStop verifies that a node stores what its server has accepted before it closes.
func (c *entryCluster) testStop(t *testing.T) {
	want, texts := c.follow(t, "h.last"), fabrictest.Numbers(1, 1000)
	if err := c.Nodes[1].Role().StepDown(t.Context()); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the stream has a leader", func() bool {
		_, err := c.backends[1].Publish(t.Context(), "hw.pub.acme.h.probe", nil)
		return err == nil
	})
	c.send(t, 1, "hw.pub.acme.h.last", texts)
	fabrictest.Close(t, c.Nodes[1].Fabric)
	want(texts)
}
