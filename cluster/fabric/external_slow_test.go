//go:build slow

package fabric_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/fabrictest"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
)

func TestExternalDownAtOpen(t *testing.T) {
	s := natstest.RunServer(t, -1, nil)
	url, p := s.ClientURL(), fabrictest.Port(s)
	natstest.StopServer(s)
	got := fabrictest.NewRecorder()
	f := fabrictest.Open(t, fabrictest.ExternalConfig(url), got)
	if err := f.Ready(); err == nil || !strings.Contains(err.Error(), "not connected since") {
		t.Fatalf("got %v, want not connected since when", err)
	}
	fabrictest.WantError(t, fabrictest.Publish(f, "acme", "room", nil), status.CodeUnavailable, true)
	fabrictest.WantError(t, publishToApp(f, "acme", &clientv1.Publication{Channel: "room"}, "s"),
		status.CodeUnavailable, true)
	fabrictest.WantError(t, fabrictest.TrySubscribe(t, f, "acme", "room"), status.CodeUnavailable, true)
	fabrictest.WantError(t, request(t, f, "acme", "a.b", "", "s", nil).err, status.CodeUnavailable, true)

	natstest.RunServer(t, p, nil)
	fabrictest.EventuallyReady(t, f)
	fabrictest.Subscribe(t, f, "acme", "room")
	if err := fabrictest.Publish(f, "acme", "room", []byte("hi")); err != nil {
		t.Fatal(err)
	}
	natstest.Take(t, "publication", got.Got)
	fabrictest.Close(t, f) // close before the server stops
}

func TestExternalRestart(t *testing.T) {
	s := natstest.RunServer(t, -1, nil)
	url, p := s.ClientURL(), fabrictest.Port(s)
	got := fabrictest.NewRecorder()
	f := fabrictest.Open(t, fabrictest.ExternalConfig(url), got)
	fabrictest.EventuallyReady(t, f)
	for _, channel := range []string{"a", "b", "c", "d"} {
		fabrictest.Subscribe(t, f, "acme", channel)
	}
	natstest.StopServer(s)
	natstest.Eventually(t, "red", func() bool { return f.Ready() != nil })
	natstest.Eventually(t, "all links are down", func() bool { return f.Stats().LinksUp == 0 })
	fabrictest.WantError(t, fabrictest.Publish(f, "acme", "a", nil), status.CodeUnavailable, true)
	// While the server is down, subscribing fails even if the channel is already
	// subscribed.
	fabrictest.WantError(t, fabrictest.TrySubscribe(t, f, "acme", "a"), status.CodeUnavailable, true)

	natstest.RunServer(t, p, nil)
	fabrictest.EventuallyReady(t, f)
	nc := natstest.Connect(t, url)
	for _, channel := range []string{"a", "b", "c", "d"} {
		if err := nc.Publish("hw.fire.acme."+channel, []byte("back")); err != nil {
			t.Fatal(err)
		}
		want := fabrictest.Delivery{Kind: bus.KindFire, Tenant: "acme", Name: channel, Seq: 0, Data: "back"}
		if d := natstest.Take(t, "publication after the restart", got.Got); d != want {
			t.Errorf("got %v, want %v", d, want)
		}
	}
	if n := f.Stats().Reconnects; n != 3 {
		t.Errorf("got %d reconnects, want 3, one a link", n)
	}
	fabrictest.Close(t, f) // close before the server stops
}

// TestSubscribePendingAtADisconnect breaks the connection while a subscription is being
// confirmed. It verifies that the subscription becomes ready exactly once after the
// reconnect, and that it receives each publication once.
func TestSubscribePendingAtADisconnect(t *testing.T) {
	s := natstest.RunServer(t, -1, nil)
	cfg := fabrictest.ExternalConfig(s.ClientURL())
	cfg.SetInterestWait(natstest.Patience)
	g := fabrictest.NewDialer()
	cfg.Dialer = g
	got := fabrictest.NewRecorder()
	f := fabrictest.Open(t, cfg, got)
	fabrictest.EventuallyReady(t, f)
	g.Hold()
	ready := make(chan error, 10)
	for range 3 {
		f.Subscribe("acme", "room", func(_ *clientv1.Position, err error) { ready <- err })
	}
	natstest.Eventually(t, "the server has the subscription", func() bool {
		return s.GlobalAccount().Interest("hw.fire.acme.room") == 1
	})
	if len(ready) > 0 {
		t.Fatalf("ready without an answer of the server: %v", <-ready)
	}
	g.Cut()
	for range 3 {
		if err := natstest.Take(t, "ready", ready); err != nil {
			t.Errorf("got %v, want nil", err)
		}
	}
	fabrictest.EventuallyReady(t, f)
	natstest.Eventually(t, "the old connection's subscription is gone", func() bool {
		return s.GlobalAccount().Interest("hw.fire.acme.room") == 1
	})
	nc := natstest.Connect(t, cfg.URL)
	for _, data := range []string{"one", "two"} {
		if err := nc.Publish("hw.fire.acme.room", []byte(data)); err != nil {
			t.Fatal(err)
		}
		if d := natstest.Take(t, "publication", got.Got); d.Data != data {
			t.Errorf("got %v, want %s once", d, data)
		}
	}
	if len(ready) > 0 {
		t.Error("ready was called twice")
	}
}

// TestSubscribeWithoutAnAnswer verifies that a subscription times out if NATS does not
// respond or does not come back.
func TestSubscribeWithoutAnAnswer(t *testing.T) {
	for name, gone := range map[string]bool{"silent": false, "gone": true} {
		t.Run(name, func(t *testing.T) {
			s := natstest.RunServer(t, -1, nil)
			cfg := fabrictest.ExternalConfig(s.ClientURL())
			cfg.SetInterestWait(time.Second)
			g := fabrictest.NewDialer()
			cfg.Dialer = g
			f := fabrictest.Open(t, cfg, fabrictest.NewRecorder())
			fabrictest.EventuallyReady(t, f)
			g.Hold()
			defer g.Cut()
			ready := make(chan error, 3)
			for _, channel := range []string{"a", "a", "b"} {
				f.Subscribe("acme", channel, func(_ *clientv1.Position, err error) { ready <- err })
			}
			if gone {
				natstest.StopServer(s)
				g.Cut()
			}
			for range cap(ready) {
				fabrictest.WantError(t, natstest.Take(t, "ready", ready), status.CodeUnavailable, true)
			}
			if n := f.Stats().Interests; n != 0 {
				t.Errorf("got %d interests, want none", n)
			}
			if !gone {
				g.Cut()
				natstest.Eventually(t, "the channel is there again", func() bool {
					return fabrictest.TrySubscribe(t, f, "acme", "a") == nil
				})
			}
			fabrictest.Close(t, f) // close before the server stops
		})
	}
}

// TestCloseWithoutAnAnswer verifies that Close reports a server that does not respond, but not a
// server that stops at the same time.
func TestCloseWithoutAnAnswer(t *testing.T) {
	for name, gone := range map[string]bool{"silent": false, "gone": true} {
		t.Run(name, func(t *testing.T) {
			s := natstest.RunServer(t, -1, nil)
			cfg := fabrictest.ExternalConfig(s.ClientURL())
			g := fabrictest.NewDialer()
			cfg.Dialer = g
			f, err := fabric.Open(t.Context(), cfg, fabrictest.NewRecorder())
			if err != nil {
				t.Fatal(err)
			}
			fabrictest.EventuallyReady(t, f)
			g.Hold()
			closed := make(chan error, 1)
			go func() { closed <- f.Close(t.Context()) }()
			isFlushing := func() bool { return natstest.StacksWith("(*Fabric).flushLast") > 0 }
			natstest.Eventually(t, "the last flush has begun", isFlushing)
			if gone {
				natstest.StopServer(s)
			} else {
				natstest.Eventually(t, "the last flush has timed out", func() bool { return !isFlushing() })
			}
			g.Cut()
			if err := natstest.Take(t, "Close returns", closed); (err == nil) != gone {
				t.Errorf("got %v, want an error only for a silent server", err)
			}
		})
	}
}

// TestReadyNamesAHalfOpenServer verifies that Ready reports a server that is connected but
// not responding. The test simulates this by blocking the data from the server.
func TestReadyNamesAHalfOpenServer(t *testing.T) {
	s := natstest.RunServer(t, -1, nil)
	cfg := fabrictest.ExternalConfig(s.ClientURL())
	cfg.CanaryTimeout = 100 * time.Millisecond
	g := fabrictest.NewDialer()
	cfg.Dialer = g
	f := fabrictest.Open(t, cfg, fabrictest.NewRecorder())
	fabrictest.EventuallyReady(t, f)
	g.Hold()
	natstest.Eventually(t, "red by the canary", func() bool {
		err := f.Ready()
		return err != nil && strings.Contains(err.Error(), "the last test message (canary) was received")
	})
	g.Cut()
	fabrictest.EventuallyReady(t, f)
}

func TestWrongPasswordIsRetried(t *testing.T) {
	password := func(p string) func(*server.Options) {
		return func(o *server.Options) { o.Username, o.Password = "hawser", p }
	}
	s := natstest.RunServer(t, -1, password("old"))
	p := fabrictest.Port(s)
	cfg := fabrictest.ExternalConfig(s.ClientURL())
	cfg.User, cfg.Password = "hawser", "new"
	g := fabrictest.NewDialer()
	cfg.Dialer = g
	f := fabrictest.Open(t, cfg, fabrictest.NewRecorder())
	natstest.Eventually(t, "the reason is told", func() bool {
		err := f.Ready()
		return err != nil && strings.Contains(err.Error(), "Authorization")
	})
	if strings.Contains(f.Ready().Error(), "new") {
		t.Error("the password is in the error")
	}
	// By default, nats.go gives up after the second rejection.
	natstest.Eventually(t, "each link was refused more than twice", func() bool { return g.Dialed() > 3*3 })
	natstest.StopServer(s)
	natstest.RunServer(t, p, password("new"))
	fabrictest.EventuallyReady(t, f)
	fabrictest.Close(t, f) // close before the server stops
}
