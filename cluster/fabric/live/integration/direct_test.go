package integration

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/fabrictest"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/natstest"
	"hawser/proto/names"
)

func TestDirectToUserAndSession(t *testing.T) {
	got := fabrictest.NewRecorder()
	f := fabrictest.Open(t, fabrictest.Config(), got)
	nc := natstest.Connect(t, f.URL())
	const user = "auth0|ann@example.org"
	got.Hold("acme", user, 2)
	got.Hold("acme", "s1", 1)
	for _, name := range []string{names.EscapeUser(user), user, url.PathEscape(user)} {
		if a, want := fabrictest.Ask(t, nc, "hw.user.acme."+name), `{"status":"delivered","sessions":2}`; a != want {
			t.Errorf("%s: got %s, want %s", name, a, want)
		}
		if d, want := natstest.Take(t, "message", got.Got),
			(fabrictest.Delivery{Kind: bus.KindUser, Tenant: "acme", Name: user, Seq: 0, Data: "hi"}); d != want {
			t.Errorf("%s: got %v, want %v", name, d, want)
		}
	}
	if a := fabrictest.Ask(t, nc, "hw.session.acme.s1"); a != fabrictest.AnswerOne {
		t.Errorf("got %s, want %s", a, fabrictest.AnswerOne)
	}
	if d, want := natstest.Take(t, "message", got.Got),
		(fabrictest.Delivery{Kind: bus.KindSession, Tenant: "acme", Name: "s1", Seq: 0, Data: "hi"}); d != want {
		t.Errorf("got %v, want %v", d, want)
	}
}

// TestDirectToNobody verifies that a message to an invalid name gets exactly one response,
// which gives the reason.
func TestDirectToNobody(t *testing.T) {
	nc := natstest.Connect(t, fabrictest.Open(t, fabrictest.Config(), fabrictest.NewRecorder()).URL())
	for subject, want := range map[string]string{
		"hw.user.acme." + strings.Repeat("u", 256): "user is 256 bytes long",
		"hw.user.acme.a%0Ab":                       "control characters",
		"hw.user.acme":                             "user is 0 bytes long",
		"hw.session.acme.a.b":                      "session",
		"hw.session.ac|me.s1":                      "tenant",
	} {
		a := fabrictest.Ask(t, nc, subject)
		if !strings.HasPrefix(a, `{"error":"`) || !strings.Contains(a, want) ||
			!strings.Contains(a, `"status":"invalid"`) {
			t.Errorf("%s: got %s, want %s", subject, a, want)
		}
	}
}

func TestDirectWithoutReplyIsDelivered(t *testing.T) {
	got := fabrictest.NewRecorder()
	f := fabrictest.Open(t, fabrictest.Config(), got)
	nc := natstest.Connect(t, f.URL())
	if err := nc.Publish("hw.session.acme.s1", []byte("hi")); err != nil {
		t.Fatal(err)
	}
	natstest.Take(t, "message", got.Got)
	if n := f.Stats().GoneAnswers; n != 0 {
		t.Errorf("got %d answers for a message without reply subject", n)
	}
}

// TestDirectGoneAtOnceWhenAlone verifies that a single node responds "gone" immediately,
// because no other node can have the target.
func TestDirectGoneAtOnceWhenAlone(t *testing.T) {
	cfg := fabrictest.Config()
	cfg.GoneDelay = time.Minute // longer than the test's timeout
	f := fabrictest.Open(t, cfg, fabrictest.NewRecorder())
	nc := natstest.Connect(t, f.URL())
	for _, subject := range []string{"hw.user.acme.ann", "hw.session.acme.s1"} {
		if a := fabrictest.Ask(t, nc, subject); a != fabrictest.ResponseGone {
			t.Errorf("%s: got %s, want %s", subject, a, fabrictest.ResponseGone)
		}
	}
	if n := f.Stats().GoneAnswers; n != 2 {
		t.Errorf("got %d gone answers, want 2", n)
	}
}

// twoAtOneServer opens two nodes. The second uses the first node's embedded
// server, so the first node is not alone even though its server is standalone.
func twoAtOneServer(t *testing.T, goneDelay time.Duration, first, second *fabrictest.Recorder) (a, b *fabric.Fabric) {
	t.Helper()
	cfg := fabrictest.Config()
	cfg.GoneDelay = goneDelay
	a = fabrictest.Open(t, cfg, first)
	cfg.NodeID, cfg.URL = "n2", a.URL()
	b = fabrictest.Open(t, cfg, second)
	fabrictest.EventuallyReady(t, a)
	fabrictest.EventuallyReady(t, b)
	return a, b
}

func TestDirectToOneOfTwoNodes(t *testing.T) {
	first, second := fabrictest.NewRecorder(), fabrictest.NewRecorder()
	a, _ := twoAtOneServer(t, time.Minute, first, second) // the node with the target may be slow to respond
	nc := natstest.Connect(t, a.URL())
	second.Hold("acme", "s2", 1)
	first.Hold("acme", "s1", 1)
	for _, session := range []string{"s1", "s2"} {
		for range 20 { // either node may be the arbiter
			if got := fabrictest.Ask(t, nc, "hw.session.acme."+session); got != fabrictest.AnswerOne {
				t.Fatalf("%s: got %s, want %s", session, got, fabrictest.AnswerOne)
			}
		}
	}
}

// TestDirectGoneIsSaidOnce verifies that only one node, the arbiter, responds "gone".
func TestDirectGoneIsSaidOnce(t *testing.T) {
	a, b := twoAtOneServer(t, 50*time.Millisecond, fabrictest.NewRecorder(), fabrictest.NewRecorder())
	nc := natstest.Connect(t, a.URL())
	inbox := nc.NewInbox()
	answers := make(chan *nats.Msg, 10)
	if _, err := nc.ChanSubscribe(inbox, answers); err != nil {
		t.Fatal(err)
	}
	if err := nc.PublishRequest("hw.session.acme.s3", inbox, nil); err != nil {
		t.Fatal(err)
	}
	natstest.Take(t, "answer", answers)
	natstest.Eventually(t, "no verdict is left", func() bool {
		return a.Stats().VerdictsOpen+b.Stats().VerdictsOpen == 0
	})
	if n := a.Stats().GoneAnswers + b.Stats().GoneAnswers; n != 1 {
		t.Errorf("got %d answers, want 1", n)
	}
}

// TestDirectAnswersOnlyToInboxes verifies that responses are sent only to inboxes. The
// publisher chooses the reply subject and must not be able to use the node's broader
// permissions.
func TestDirectAnswersOnlyToInboxes(t *testing.T) {
	got := fabrictest.NewRecorder()
	f := fabrictest.Open(t, fabrictest.Config(), got)
	got.Hold("acme", "s1", 1)
	fabrictest.Subscribe(t, f, "victim", "room")
	nc := natstest.Connect(t, f.URL())
	// The NATS server itself rejects reply subjects below $JS.API.
	for _, reply := range []string{"hw.fire.victim.room", "hw.pub.victim.room", "_hw.canary.n1"} {
		if err := nc.PublishRequest("hw.session.acme.s1", reply, []byte("hi")); err != nil {
			t.Fatal(err)
		}
		if d := natstest.Take(t, "message", got.Got); d.Kind != bus.KindSession {
			t.Errorf("got %v, want the message itself", d)
		}
	}
	natstest.Eventually(t, "all are counted", func() bool { return f.Stats().ForeignMessages == 3 })
	if a := fabrictest.Ask(t, nc, "hw.session.acme.s1"); a != fabrictest.AnswerOne {
		t.Errorf("got %s, want %s", a, fabrictest.AnswerOne)
	}
	if d := natstest.Take(t, "message", got.Got); d.Kind != bus.KindSession {
		t.Errorf("got %v: an answer was sent to a channel", d)
	}
}

func TestHostileSubjectsAreIgnoredAndCounted(t *testing.T) {
	got := fabrictest.NewRecorder()
	f := fabrictest.Open(t, fabrictest.Config(), got)
	nc := natstest.Connect(t, f.URL())
	hostile := []string{
		"hw.user.acme",
		"hw.user.a!b.ann",
		"hw.user.health.ann",
		"hw.user.acme.%0Aann",
		"hw.user.acme." + strings.Repeat("x", 300),
		"hw.user." + strings.Repeat("t", 65) + ".ann",
		"hw.session.acme.a.b",
		"hw.session.acme.a%62",
		"hw.session.acme." + strings.Repeat("s", 129),
		"hw.session.é.s1",
	}
	for _, subject := range hostile {
		if err := nc.Publish(subject, []byte("x")); err != nil {
			t.Fatalf("%s: %v", subject, err)
		}
	}
	natstest.Flush(t, nc)
	natstest.Eventually(t, "all are counted", func() bool { return f.Stats().ForeignMessages == uint64(len(hostile)) })
	if n := f.Stats().MessagesIn; n != 0 {
		t.Errorf("got %d deliveries, want 0", n)
	}
}
