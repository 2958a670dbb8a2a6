package integration

import (
	"strconv"
	"sync"
	"testing"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/fabrictest"
	"hawser/cluster/fabric/live"
	"hawser/cluster/fabric/natstest"
	clientv1 "hawser/proto/client/v1"
	"hawser/tests/testkit"
)

// stallingRecorder is a recorder that blocks at the publication "stall" until it is released.
type stallingRecorder struct {
	*fabrictest.Recorder
	stalled, released chan struct{}
}

func (r stallingRecorder) Deliver(tenant string, p *clientv1.Publication) {
	if string(p.Data) != "stall" {
		r.Recorder.Deliver(tenant, p)
		return
	}
	close(r.stalled)
	<-r.released
}

// numberingPair returns two nodes with embedded servers and one short lane each, and a backend of the second.
// They rarely send marks by themselves.
func numberingPair(t *testing.T, receiver fabric.Receiver) (a, b *fabric.Fabric, backend *nats.Conn) {
	c := &fabrictest.Cluster{T: t, Receiver: receiver}
	open := func(id, other string) *fabric.Fabric {
		return c.Open(id, func(cfg *fabric.Config) {
			fabrictest.MemberOf(other)(cfg)
			cfg.DataConns, cfg.PendingMessages, cfg.CanaryInterval = 1, 256, cfg.CanaryTimeout/4
		})
	}
	a = open("n1", "n2")
	c.Receiver = nil
	b = open("n2", "n1")
	fabrictest.EventuallyReady(t, a)
	fabrictest.EventuallyReady(t, b)
	return a, b, natstest.Connect(t, b.URL())
}

func TestFullLaneCatchesUp(t *testing.T) {
	t.Parallel()
	r := stallingRecorder{fabrictest.NewRecorder(), make(chan struct{}), make(chan struct{})}
	a, b, backend := numberingPair(t, r)
	release := sync.OnceFunc(func() { close(r.released) })
	defer release()
	for _, channel := range []string{"api", "nats"} {
		fabrictest.Subscribe(t, a, "demo", channel)
	}
	// The first mark would reveal the loss by itself, because it makes the lane ask the sender for a list.
	// The round trips let the mark and that list arrive before the lane stalls.
	for range 20 {
		b.Live().HandleConnect()
		if err := fabrictest.Publish(b, "demo", "api", nil); err != nil {
			t.Fatal(err)
		}
		natstest.Take(t, "a first publication", r.Got)
	}
	if err := fabrictest.Publish(b, "demo", "api", []byte("stall")); err != nil {
		t.Fatal(err)
	}
	natstest.Take(t, "the stall", r.stalled)
	const count = 1000
	for i := range count {
		data := []byte(strconv.Itoa(i))
		if fabrictest.Publish(b, "demo", "api", data) != nil || backend.Publish("hw.fire.demo.nats", data) != nil ||
			backend.Publish("hw.user.demo.ann", data) != nil {
			t.Fatal("cannot publish")
		}
	}
	natstest.Eventually(t, "the lane has dropped the messages", func() bool { return a.Stats().Dropped > 2*count })
	release()
	natstest.Eventually(t, "the lane is empty", func() bool { return a.Stats().PendingMessages == 0 })
	b.Live().HandleConnect()

	next := map[string]int{}
	for range 3 * count {
		d := natstest.Take(t, "a message", r.Got)
		if d.Data != strconv.Itoa(next[d.Name]) {
			t.Fatalf("%s: got %s, want %d", d.Name, d.Data, next[d.Name])
		}
		next[d.Name]++
	}
	s := a.Stats()
	if a.Live().TakeLosses() != nil || a.Live().TakeDirectLosses() || s.LiveFetched < count ||
		b.Stats().LiveResent < s.LiveFetched {
		t.Errorf("got %d losses and %d fetched messages, want no loss", s.LiveLost, s.LiveFetched)
	}
}

// The queue of nats.go would drop most of such a burst, before any node knew the channels.
func TestEntryOutlastsABurst(t *testing.T) {
	t.Parallel()
	r := fabrictest.NewRecorder()
	a, b, backend := numberingPair(t, r)
	fabrictest.Subscribe(t, a, "demo", "rare")
	const rounds = 20
	unheard := 2500
	if testkit.RaceEnabled {
		unheard = 400 // a node that needs more than 10 s for the burst is a slow consumer
	}
	for i := range rounds {
		for range unheard {
			_ = backend.Publish("hw.fire.demo.unheard", nil) // a failure would recur below
		}
		if err := backend.Publish("hw.fire.demo.rare", []byte(strconv.Itoa(i))); err != nil {
			t.Fatal(err)
		}
	}
	for i := range rounds {
		if got := natstest.Take(t, "a publication", r.Got); got.Data != strconv.Itoa(i) {
			t.Fatalf("got %s, want %d", got.Data, i)
		}
	}
	if a.Live().TakeLosses() != nil || b.Live().TakeLosses() != nil {
		t.Error("a node reports a loss")
	}
}

func TestEntryKeepsTheReleasedSubjects(t *testing.T) {
	t.Parallel()
	r := fabrictest.NewRecorder()
	r.Hold("demo", "ann", 2)
	a, _, backend := numberingPair(t, r)
	service := natstest.Connect(t, a.URL())
	_, err := service.Subscribe("hw.fire.demo.>", func(m *nats.Msg) {
		// Otherwise the request times out.
		_ = m.Respond([]byte(m.Subject + " " + m.Header.Get("Custom") + " " + string(m.Data)))
	})
	if err != nil {
		t.Fatal(err)
	}
	natstest.Flush(t, service)
	fabrictest.Subscribe(t, a, "demo", "news") // its barrier also spreads the service's subscription

	for subject, want := range map[string]string{
		"hw.fire.demo.news": "hw.fire.demo.news value data",
		"hw.user.demo.ann":  live.ResponseDelivered(2),
		"hw.user.demo.bob":  fabrictest.ResponseGone,
	} {
		inbox, err := backend.SubscribeSync(nats.NewInbox())
		request := &nats.Msg{
			Subject: subject,
			Reply:   inbox.Subject,
			Header:  nats.Header{"Custom": {"value"}},
			Data:    []byte("data"),
		}
		if err != nil || backend.PublishMsg(request) != nil {
			t.Fatal("cannot send the request")
		}
		for got := ""; got != want; { // on a busy machine, the arbiter can respond first
			m, err := inbox.NextMsg(testkit.Patience)
			if err != nil {
				t.Fatalf("%s: got %q and %v, want %s", subject, got, err, want)
			}
			got = string(m.Data)
		}
	}
}

func TestDroppedPublicationsAreALossOfTheirChannel(t *testing.T) {
	t.Parallel()
	cfg := fabrictest.Config()
	cfg.PendingMessages = 4
	blocked := &fabrictest.Recorder{Got: make(chan fabrictest.Delivery)}
	f := fabrictest.Open(t, cfg, blocked)
	fabrictest.Subscribe(t, f, "demo", "flooded")
	var isAffected func(tenant, channel string) bool
	natstest.Eventually(t, "the loss is reported", func() bool {
		_ = fabrictest.Publish(f, "demo", "flooded", nil) // a refusal is no loss
		isAffected = f.Live().TakeLosses()
		return isAffected != nil
	})
	if !f.Live().AtRisk() || !isAffected("demo", "flooded") || isAffected("demo", "quiet") ||
		isAffected("other", "flooded") {
		t.Error("want a risk, and a loss on the flooded channel only")
	}
	var reading sync.WaitGroup
	reading.Go(func() {
		for range blocked.Got {
		}
	})
	fabrictest.Close(t, f)
	close(blocked.Got)
	reading.Wait()
}
