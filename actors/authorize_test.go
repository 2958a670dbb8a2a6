package actors

import (
	"fmt"
	"strings"
	"testing"

	"hawser/actors/ports"
	"hawser/proto/cause"
	"hawser/proto/codec"
)

// fakeApp decides about clients of the address 192.0.2.1 only: their token, or the
// header Cookie, is their name. It publishes what it decided about in capitals.
type fakeApp struct {
	refuses  string
	channels []string // that it subscribes clients to as they connect
}

func (a fakeApp) Connect(l ports.LoginRequest, done func(ports.Identity, error)) {
	user := l.Identity.User + l.Header["Cookie"]
	if l.Remote != "192.0.2.1" || user == a.refuses {
		done(ports.Identity{}, errFake401)
		return
	}
	done(ports.Identity{User: user + " of the app", Channels: a.channels, ByApp: true}, nil)
}

func (a fakeApp) Decide(q ports.DecisionRequest, done func([]byte, error)) {
	if q.User == a.refuses+" of the app" || q.Subscribe && q.Channel != "doc" {
		done(nil, errFake401)
		return
	}
	if q.Subscribe {
		done(nil, nil)
		return
	}
	done(fmt.Appendf(nil, "%s by %s in %s", q.Data, q.User, q.Session), nil)
}

// TestDecider: where the configuration says so, the application lets clients in, knows
// them by their token or by a header of the handshake, and decides about commands.
func TestDecider(t *testing.T) {
	w := newWorld(t, func(c *Config) {
		c.ConnectByApp = true
		c.Rules = []Rule{{Pattern: ">", Subscribe: ByApp, Publish: ByApp, Destination: ToChannel}}
	})
	w.system.decider = fakeApp{refuses: "eve"}

	ann := w.dial("ann")
	w.settle()
	connected := ann.connected()
	if connected.User != "ann of the app" {
		t.Errorf("with a token: got user %q", connected.User)
	}
	ann.subscribe("other", "doc")
	ann.say(publishMessage(9, "doc", "x"))
	w.settle()
	for _, want := range []string{`{"id":100,"error":{"code":401`, `{"id":101,"subscribed"`, `{"id":9,"published"`} {
		if !strings.Contains(ann.got(), want) {
			t.Errorf("got %s, want %s", ann.got(), want)
		}
	}
	if want := "x by ann of the app in " + connected.Session; len(w.broker.published) != 1 || !strings.HasSuffix(w.broker.published[0], want) {
		t.Errorf("published %q, want %q", w.broker.published, want)
	}

	bob := &client{w: w}
	w.system.Attach(AttachParams{Transport: bob, Wire: ports.Wire{Protocol: codec.JSON}, Tenant: "acme", Bind: func(conn *Conn) { bob.conn = conn },
		Handshake: ports.Handshake{Remote: "192.0.2.1", Header: map[string]string{"Cookie": "bob"}}})
	bob.say(connectMessage(1, "", ""))
	w.settle()
	if user := bob.connected().User; user != "bob of the app" {
		t.Errorf("with a cookie: got user %q", user)
	}
	bob.say(refreshMessage(2, ""))
	w.settle()
	if want := `{"id":2,"error":{"code":401,"message":"refresh requires a token`; !strings.Contains(bob.got(), want) {
		t.Errorf("refreshed without a token: got %s, want %s", bob.got(), want)
	}

	w.dial("eve")
	w.dial("bad") // the application is not asked
	w.settle()
	if n := w.recorder.closedBy(cause.BadToken); n != 2 {
		t.Errorf("%d connections were refused, want 2", n)
	}
}

// TestLoginChannels: the channels that the application names as it lets a client in are those
// of that connection. The next one has what it names then, and the client may ask for these by
// itself, whatever their rule says.
func TestLoginChannels(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.ConnectByApp, c.Rules = true, []Rule{{Pattern: ">"}} })
	w.system.decider, w.system.grants = fakeApp{channels: []string{"news", "vip"}}, fakeGrants{}
	ann := w.dial("ann")
	w.settle()
	got, connected := ann.got(), ann.connected()
	grant := func(channel string) string {
		return fakeGrants{}.Grant(ports.GrantScope{Tenant: "acme", User: "ann of the app", Session: connected.Session, Channel: channel, ByLogin: true})
	}
	for _, channel := range []string{"news", "vip"} {
		if want := `{"subscribed":{"channel":"` + channel + `","grant":"` + grant(channel) + `"}}`; !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	again := func(what string, app ports.Decider, third string) {
		t.Helper()
		w.system.decider = app
		c := w.attach(codec.JSON)
		c.say(connectMessage(1, "ann", connected.ResumeToken), grantedMessage(2, "news", grant("news")), grantedMessage(3, "vip", grant("vip")))
		w.settle()
		for _, want := range []string{`{"id":2,"subscribed":{"channel":"news"}}`, third} {
			if !strings.Contains(c.got(), want) {
				t.Errorf("%s: got %s, want %s", what, c.got(), want)
			}
		}
	}
	again("one channel less", fakeApp{channels: []string{"news"}}, `{"id":3,"error":{"code":403`)
	again("while the application is down", fakeOutage{}, `{"id":3,"subscribed":{"channel":"vip"}}`)
}

// fakeOutage lets clients in without the application.
type fakeOutage struct{ noDecider }

func (fakeOutage) Connect(_ ports.LoginRequest, done func(ports.Identity, error)) {
	done(ports.Identity{User: "ann of the app"}, nil)
}

// TestUndecided: without an application nothing is decided, and a client may try again.
func TestUndecided(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.Rules = []Rule{{Pattern: ">", Subscribe: ByApp}} })
	c := w.dial("ann")
	c.subscribe("doc")
	if want := `{"id":100,"error":{"code":503,"message":"no hook is configured to authorize this request","temporary":true}}`; !strings.Contains(c.got(), want) {
		t.Errorf("got %s, want %s", c.got(), want)
	}
}
