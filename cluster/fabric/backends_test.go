package fabric_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/fabrictest"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/natstest"
	"hawser/proto/support/channelrule"
	pausev1 "hawser/proto/support/pause/v1"
	"hawser/tests/testkit"
)

// relayedConfig has a relayed rule with history, besides the direct one for h.>.
func relayedConfig(t *testing.T) fabric.Config {
	cfg := fabrictest.StoredConfig(t)
	cfg.Classes = append(cfg.Classes, fabrictest.HistoryClass("user:*"))
	return cfg
}

func jetStreamOf(t *testing.T, nc *nats.Conn) jetstream.JetStream {
	t.Helper()
	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "publications are relayed", func() bool {
		_, err := js.Publish(t.Context(), "hw.pub.acme.user:probe", nil)
		return err == nil
	})
	return js
}

// wantDuplicate publishes with a message ID, and verifies whether the stream takes that for a retry.
func wantDuplicate(t *testing.T, js jetstream.JetStream, subject, id string, want bool) {
	t.Helper()
	ack, err := js.Publish(testkit.Context(t), subject, []byte(id), jetstream.WithMsgID(id))
	if err != nil || ack.Duplicate != want {
		t.Fatalf("%s with the ID %q: got %+v, %v, want duplicate %v", subject, id, ack, err, want)
	}
}

func TestMessageIDAppliesToOneChannel(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"embedded", "external", "tenants"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := relayedConfig(t)
			if name == "external" {
				classes := cfg.Classes
				cfg = fabrictest.ExternalConfig(natstest.RunServer(t, -1, func(o *server.Options) {
					o.JetStream, o.StoreDir = true, t.TempDir()
				}).ClientURL())
				cfg.Classes = classes
			}
			n := fabrictest.OpenTenantNode(t, cfg)
			if name == "tenants" {
				n.Register(fabrictest.TenantOf("registered", 0))
				n.Backend()
			}
			url := cfg.URL
			if url == "" {
				url = n.URL()
			}
			js := jetStreamOf(t, natstest.Connect(t, url))
			for _, isRetry := range []bool{false, true} {
				for _, end := range []string{"acme.user:ann", "acme.user:bob", "other.user:ann"} {
					wantDuplicate(t, js, "hw.pub."+end, "order 17", isRetry)
				}
			}
			n.WantStored("acme", "user:ann", "order 17")
			n.WantStored("acme", "user:bob", "order 17")
			n.WantStored("other", "user:ann", "order 17")
			found, err := n.FindPublication(t.Context(), "acme", "user:bob", 0, "order 17")
			if err != nil || found.Seq == 0 {
				t.Errorf("lookup by ID: got %+v, %v", found, err)
			}
			if _, err := js.Publish(testkit.Context(t), "hw.pub.other.user:ann", nil,
				jetstream.WithExpectLastMsgID("order 17")); err != nil {
				t.Errorf("expecting the last ID: %v", err)
			}

			// A direct stream keeps the rule of NATS, even for an attempt that a node has passed on.
			wantDuplicate(t, js, "hw.pub.acme.h.a", "once", false)
			wantDuplicate(t, js, "hw.fire.acme.h.a", "once", true)
			wantDuplicate(t, js, "hw.pub.acme.h.b", "once", name != "tenants")
		})
	}
}

// TestMessageIDsDuringUpgrade verifies that a node stores IDs unchanged while a retry may follow an attempt through
// release 0.7.0.
func TestMessageIDsDuringUpgrade(t *testing.T) {
	t.Parallel()
	for name, heartbeat := range map[string]string{
		"an old peer":             `{"process":"p","leaving":true}`,
		"a peer that has met one": `{"process":"p","leaving":true,"plain_ids":120000000000}`,
		"an old predecessor":      "",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := relayedConfig(t)
			if heartbeat == "" {
				cfg.Replay = &pausev1.Replay{Unneeded: true}
			}
			f := fabrictest.Open(t, cfg, fabrictest.Sink{})
			if heartbeat == "" {
				f.AdmitBackends(t.Context())
			}
			fabrictest.EventuallyStored(t, f)
			nc := natstest.Connect(t, f.URL())
			js := jetStreamOf(t, nc)
			if heartbeat != "" {
				header := nats.Header{"Hw-Heartbeat": {heartbeat}}
				publishMessage(t, nc, &nats.Msg{Subject: "_hw.peer.n2", Header: header})
			}
			own, err := nc.SubscribeSync("_hw.peer.n1")
			if err != nil {
				t.Fatal(err)
			}
			natstest.Eventually(t, "the node tells its peers", func() bool {
				var h struct {
					PlainIDs time.Duration `json:"plain_ids"`
				}
				m, err := own.NextMsg(testkit.Patience)
				return err == nil && json.Unmarshal([]byte(m.Header.Get("Hw-Heartbeat")), &h) == nil && h.PlainIDs > 0
			})
			// This is how release 0.7.0 relays a publication.
			wantDuplicate(t, js, cfg.Classes[1].IndirectPrefix("hw")+"acme.user:ann", "17", false)
			wantDuplicate(t, js, "hw.pub.acme.user:ann", "17", true)
		})
	}
}

func publishMessage(t *testing.T, nc *nats.Conn, m *nats.Msg) {
	t.Helper()
	if err := nc.PublishMsg(m); err != nil {
		t.Fatal(err)
	}
}

func TestAcknowledgementsCrossAccounts(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "nats.conf")
	if err := os.WriteFile(file, []byte(`accounts {
		HAWSER {jetstream: enabled, users: [{user: hawser, password: p}], exports: [{service: "hw.pub.acme.>"}]}
		APP {users: [{user: app, password: p}], imports: [{service: {account: HAWSER, subject: "hw.pub.acme.>"}}]}
	}`), 0o600); err != nil {
		t.Fatal(err)
	}
	url := natstest.RunServer(t, -1, func(o *server.Options) {
		if err := o.ProcessConfigFile(file); err != nil {
			t.Fatal(err)
		}
		o.JetStream, o.StoreDir, o.AuthTimeout = true, t.TempDir(), testkit.Patience.Seconds()
	}).ClientURL()
	cfg := fabrictest.ExternalConfig(url)
	cfg.User, cfg.Password, cfg.Classes = "hawser", "p", relayedConfig(t).Classes
	n := fabrictest.OpenTenantNode(t, cfg)
	nc := natstest.Connect(t, strings.Replace(url, "://", "://app:p@", 1))
	js := jetStreamOf(t, nc)

	// A publication that waits for no acknowledgement must not overtake one that does.
	want := fabrictest.Numbers(1, 40)
	for i, text := range want {
		m := &nats.Msg{Subject: "hw.pub.acme.user:ann", Data: []byte(text)}
		if i%2 == 0 {
			m.Reply = nats.NewInbox()
		}
		publishMessage(t, nc, m)
	}
	wantDuplicate(t, js, "hw.pub.acme.user:ann", "last", false)
	wantDuplicate(t, js, "hw.pub.acme.user:ann", "last", true)
	n.WantStored("acme", "user:ann", append(want, "last")...)
	_, err := js.Publish(testkit.Context(t), "hw.pub.acme.user:ann", nil, jetstream.WithExpectLastSequencePerSubject(1))
	if err == nil || !strings.Contains(err.Error(), "wrong last sequence") {
		t.Errorf("an unmet condition: got %v, want the stream's error", err)
	}
}

// serveEcho makes f respond on hw.app with the method's name.
func serveEcho(t *testing.T, f *fabric.Fabric, nc *nats.Conn) {
	t.Helper()
	stop, err := f.Serve("app", func(_, method string, _ []byte, reply func([]byte)) { reply([]byte(method)) })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	natstest.Eventually(t, "the node serves calls", func() bool {
		_, err := nc.Request("hw.app.acme.probe", nil, testkit.Patience)
		return err == nil
	})
}

func TestAnyInboxPrefixWorks(t *testing.T) {
	t.Parallel()
	cfg := relayedConfig(t)
	cfg.Classes = append(cfg.Classes, history.Class{Rule: channelrule.Rule{Pattern: "plain"}})
	f := fabrictest.Open(t, cfg, fabrictest.Sink{})
	fabrictest.EventuallyStored(t, f)
	nc, err := nats.Connect(f.URL(), nats.CustomInboxPrefix("orders.inbox"), nats.Timeout(testkit.Patience))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	jetStreamOf(t, nc)
	serveEcho(t, f, nc)
	for subject, want := range map[string]string{
		"hw.app.acme.publish":  "publish",
		"hw.app.a!b.publish":   `"code":400`,
		"hw.pub.acme.user:ann": `"seq":2`,
		"hw.pub.acme.plain":    `"stream":"none"`,
		"hw.pub.acme.typo":     `"code":404`,
		"hw.pub.acme.a%3Ab":    `"code":400`,
		"hw.user.acme.ann":     `"gone"`,
		"hw.session.acme.a.b":  `"invalid"`,
	} {
		if got := fabrictest.Ask(t, nc, subject); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", subject, got, want)
		}
	}
}

func TestResponsesStayOutOfChannels(t *testing.T) {
	t.Parallel()
	f := fabrictest.Open(t, relayedConfig(t), fabrictest.Sink{})
	fabrictest.EventuallyStored(t, f)
	nc := natstest.Connect(t, f.URL())
	jetStreamOf(t, nc)
	serveEcho(t, f, nc)
	got := make(chan *nats.Msg, 64)
	for _, filter := range []string{"*.*.victim.>", "end.>"} {
		if _, err := nc.ChanSubscribe(filter, got); err != nil {
			t.Fatal(err)
		}
	}
	for _, subject := range []string{"hw.app.acme.publish", "hw.pub.acme.user:ann", "hw.pub.acme.typo", "hw.pub.a"} {
		for _, reply := range []string{"hw.fire.victim.a", "staging.fire.victim.a", "_hw.x.victim.a", "end.of.test"} {
			publishMessage(t, nc, &nats.Msg{Subject: subject, Reply: reply})
		}
		if m := natstest.Take(t, "the last response", got); m.Subject != "end.of.test" {
			t.Fatalf("%s: got a response on %s", subject, m.Subject)
		}
	}
}

func TestDroppedMessagesAreLoggedOnce(t *testing.T) {
	t.Parallel()
	var log natstest.Log
	cfg := relayedConfig(t)
	cfg.Logger = log.Logger()
	small := fabrictest.HistoryClass("small:*")
	small.HistoryBytes = 1 << 19
	cfg.Classes = append(cfg.Classes, small, history.Class{Rule: channelrule.Rule{Pattern: "plain"}},
		history.Class{Rule: channelrule.Rule{
			Pattern: "board.*", Class: channelrule.State, Replicas: 1,
			StateBytes: 8 << 20, StateAge: time.Hour, StateLease: time.Second,
		}})
	f := fabrictest.Open(t, cfg, fabrictest.Sink{})
	fabrictest.EventuallyStored(t, f)
	fabrictest.Subscribe(t, f, "acme", "h.room")
	nc := natstest.Connect(t, f.URL())
	jetStreamOf(t, nc)
	serveEcho(t, f, nc)
	count := func(text string) (n int) {
		for line := range strings.Lines(log.String()) {
			if strings.Contains(line, bus.DropMessage) && strings.Contains(line, text) {
				n++
			}
		}
		return n
	}
	condition := nats.Header{jetstream.ExpectedLastSubjSeqHeader: {"99"}}
	cases := map[string]*nats.Msg{
		"no channel rule matches":          {Subject: "hw.pub.acme.users:ann"},
		"use the API method update":        {Subject: "hw.pub.acme.board.1"},
		"remove the Nats-Expected headers": {Subject: "hw.pub.acme.plain", Header: condition},
		"was stored in the channel first":  {Subject: "hw.pub.acme.user:ann", Header: condition},
		"send a smaller message":           {Subject: "hw.pub.acme.small:1", Data: make([]byte, 1<<19)},
		"does not name a channel":          {Subject: "hw.pub.acme.user%3Aann"},
		"invalid session ID":               {Subject: "hw.session.acme.a.b"},
		"write pub instead of live":        {Subject: "hw.live.acme.h.room"},
		"must contain only letters":        {Subject: "hw.app.a!b.publish", Reply: "_INBOX.a"},
		"send it as a NATS request":        {Subject: "hw.app.acme.disconnect"},
		"so the call was not executed":     {Subject: "hw.app.acme.publish", Reply: "hw.inbox.a"},
		"so the publication is not ack":    {Subject: "hw.pub.acme.user:ann", Reply: "hw.inbox.a"},
		"so the message gets no response":  {Subject: "hw.user.acme.ann", Reply: "hw.inbox.a"},
	}
	for text, m := range cases {
		for range 3 {
			publishMessage(t, nc, m)
		}
		natstest.Eventually(t, "the log says: "+text, func() bool { return count(text) > 0 })
	}
	fabrictest.Ask(t, nc, "hw.pub.acme.user:ann")
	fabrictest.Ask(t, nc, "hw.app.acme.probe")
	for text := range cases {
		if n := count(text); n != 1 {
			t.Errorf("got %d lines with %q, want 1", n, text)
		}
	}
	if count("subject=hw.pub.acme.users:ann") != 1 {
		t.Errorf("the log does not name the subject: %s", log.String())
	}
}

// TestChannelWithoutRuleIsLoggedOnFire needs two nodes, because the server of a single node does not pass it hw.fire.
func TestChannelWithoutRuleIsLoggedOnFire(t *testing.T) {
	t.Parallel()
	var log natstest.Log
	c := &fabrictest.Cluster{T: t}
	a := c.Open("n1", func(cfg *fabric.Config) {
		fabrictest.MemberOf("n2")(cfg)
		cfg.Logger = log.Logger()
	})
	fabrictest.EventuallyReady(t, c.Open("n2", fabrictest.MemberOf("n1")))
	fabrictest.EventuallyReady(t, a)
	publishMessage(t, natstest.Connect(t, a.URL()), &nats.Msg{Subject: "hw.fire.acme.typo"})
	natstest.Eventually(t, "the log names the subject", func() bool {
		return strings.Contains(log.String(), "reason=no_rule") && strings.Contains(log.String(), "hw.fire.acme.typo")
	})
}
