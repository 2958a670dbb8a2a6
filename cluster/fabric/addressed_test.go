package fabric

import (
	"strconv"
	"sync"
	"testing"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/natstest"
	"hawser/tests/testkit"
)

// homeInName assigns the session "n1-a" to the node n1.
func homeInName(others ...string) func(*Config) {
	return func(cfg *Config) {
		memberOf(others...)(cfg)
		cfg.Home = func(_, session string) string { return session[:2] }
	}
}

// sendNumbers starts n messages to a session. The result waits for them, and checks that they arrive on a
// node once and in order.
func sendNumbers(t *testing.T, from *Fabric, session string, n int) (wantOn func(*recorder)) {
	results := make(chan bool, n)
	for i := range n {
		from.SendSession("demo", session, []byte(strconv.Itoa(i)), func(isDelivered bool, err error) {
			results <- isDelivered && err == nil
		})
	}
	return func(r *recorder) {
		t.Helper()
		for i := range n {
			if !natstest.Take(t, "a result", results) {
				t.Fatalf("a message to %s was not confirmed", session)
			}
			d := natstest.Take(t, "a message", r.got)
			for d.name != session { // the recorder also reports the messages that it has declined
				d = natstest.Take(t, "a message", r.got)
			}
			if d.data != strconv.Itoa(i) {
				t.Fatalf("%s: got message %s, want %d", session, d.data, i)
			}
		}
	}
}

func TestSessionMessagesReachOneNode(t *testing.T) {
	t.Parallel()
	c := &inside{t: t}
	patient := func(other string) func(*Config) {
		return func(cfg *Config) { homeInName(other)(cfg); cfg.GoneDelay = testkit.Patience }
	}
	a, b := c.open("n1", patient("n2")), c.open("n2", patient("n1"))
	eventuallyReady(t, a)
	eventuallyReady(t, b)
	first := a.receiver.(*recorder)
	first.hold("demo", "n1-home", 1)
	first.hold("demo", "n2-away", 1)

	sendNumbers(t, b, "n1-home", 50)(first)
	if s := b.Stats(); s.DirectsAddressed != 50 || s.DirectsSearched != 0 || s.MessagesIn != 0 {
		t.Errorf("got %d addressed, %d searched and %d received messages, want 50, 0 and 0",
			s.DirectsAddressed, s.DirectsSearched, s.MessagesIn)
	}
	sendNumbers(t, b, "n2-away", 50)(first)
	if n := b.Stats().DirectsSearched; n != 1 {
		t.Errorf("got %d searches for a session that is not at its home, want 1", n)
	}

	// A backend on the other server sees every message, however it spells its subscription.
	backend := natstest.Connect(t, a.URL())
	for _, filter := range []string{"hw.session.>", "hw.session.demo.*", "hw.>", "hw.session.demo.n1-home"} {
		before, heard := b.role.Interest("hw.session.demo.n1-home"), make(chan *nats.Msg, 10)
		subscription, err := backend.ChanSubscribe(filter, heard)
		if err != nil {
			t.Fatal(err)
		}
		natstest.Eventually(t, "the subscription has spread", func() bool {
			return b.role.Interest("hw.session.demo.n1-home") > before
		})
		sendNumbers(t, b, "n1-home", 1)(first)
		if m := natstest.Take(t, filter, heard); m.Subject != "hw.session.demo.n1-home" {
			t.Errorf("%s: got %s", filter, m.Subject)
		}
		if err := subscription.Unsubscribe(); err != nil {
			t.Fatal(err)
		}
		natstest.Eventually(t, "the subscription has ended", func() bool {
			return b.role.Interest("hw.session.demo.n1-home") == before
		})
	}
}

// TestSessionMessagesSurviveSilence sends to a home that has failed, and to one that is being upgraded in place.
func TestSessionMessagesSurviveSilence(t *testing.T) {
	t.Parallel()
	c := &inside{t: t}
	a, b := c.open("n1", homeInName("n2")), c.open("n2", homeInName("n1"))
	eventuallyReady(t, a)
	eventuallyReady(t, b)
	first, second := a.receiver.(*recorder), b.receiver.(*recorder)
	second.hold("demo", "n9-moved", 1)
	sendNumbers(t, b, "n9-moved", 5)(second)
	if s := b.Stats(); s.DirectsSearched == 0 || b.endpoint.Requests.InFlight() != 0 {
		t.Errorf("got %d searches and %d open requests, want some and none",
			s.DirectsSearched, b.endpoint.Requests.InFlight())
	}

	first.hold("demo", "n1-paused", 1)
	natstest.Eventually(t, "the nodes have exchanged marks", func() bool {
		b.live.HandleConnect()
		return a.endpoint.FlushLanes(t.Context()) == nil && a.live.RepairsAll(testkit.Context(t))
	})
	if err := a.BeginPause(t.Context(), noSessions); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the pause is known", func() bool { return b.peers.State().AwaitsCatchUp })
	closeFabric(t, a)
	searches := b.Stats().DirectsSearched
	// The result depends on the length of the pause.
	b.SendSession("demo", "n1-paused", []byte("during"), func(bool, error) {})
	natstest.Eventually(t, "the search has begun", func() bool { return b.Stats().DirectsSearched > searches })
	plan := a.ExportReplay()
	c.receiver = first
	a = c.open("n1", func(cfg *Config) { homeInName("n2")(cfg); cfg.Replay = plan })
	eventuallyReady(t, a)
	if err := a.EndPause(testkit.Context(t), noSessions, true); err != nil {
		t.Fatal(err)
	}
	b.SendSession("demo", "n1-paused", []byte("after"), func(bool, error) {})
	for _, want := range []string{"during", "after"} {
		d := natstest.Take(t, want, first.got)
		for d.name != "n1-paused" {
			d = natstest.Take(t, want, first.got)
		}
		if d.data != want {
			t.Fatalf("got %q, want %q", d.data, want)
		}
	}
}

// TestLastMessagesBeforePauseAreConfirmed keeps a lane busy until its node has stopped sending.
func TestLastMessagesBeforePauseAreConfirmed(t *testing.T) {
	t.Parallel()
	c := &inside{t: t}
	patient := func(other string) func(*Config) {
		return func(cfg *Config) { memberOf(other)(cfg); cfg.GoneDelay = testkit.Patience }
	}
	a, b := c.open("n1", patient("n2")), c.open("n2", patient("n1"))
	eventuallyReady(t, a)
	eventuallyReady(t, b)
	a.receiver.(*recorder).hold("demo", "ann", 1)
	a.ExportOnClose(true) // as for an in-place upgrade

	var running sync.WaitGroup
	defer running.Wait()
	users, isBusy, release := a.endpoint.Lanes[0], make(chan bool, 1), make(chan struct{})
	defer close(release)
	running.Go(func() { users.Call(func() { isBusy <- true; <-release }) })
	natstest.Take(t, "the lane is busy", isBusy)
	result := make(chan bool, 1)
	b.SendUser("demo", "ann", []byte("last"), func(isDelivered bool, _ error) { result <- isDelivered })
	natstest.Eventually(t, "the message has been sent", func() bool { return b.Stats().VerdictsOpen == 1 })
	running.Go(func() { _ = a.Close(testkit.Context(t)) })
	natstest.Eventually(t, "the lane's link is closed", users.Link.Connection.IsClosed)
	release <- struct{}{}
	if !natstest.Take(t, "the result", result) {
		t.Error("a delivered message was not confirmed")
	}
}
