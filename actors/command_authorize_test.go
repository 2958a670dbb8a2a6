package actors

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"hawser/actors/ports"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// fakeApp is a Decider that accepts only clients at 192.0.2.1. It takes the user name from
// the token or the Cookie header. It appends the user and the session to the data of each
// publication.
type fakeApp struct {
	refuses  string
	channels []string // channels to which clients are subscribed when they connect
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

// TestDecider verifies that the backend authorizes connections and commands if the
// configuration requires it. The backend can identify a client by its token or by a
// handshake header.
func TestDecider(t *testing.T) {
	w := newWorld(t, func(c *Config) {
		c.ConnectByApp = true
		c.Rules = []Rule{{Pattern: ">", Subscribe: ByApp, Publish: ByApp, PublishTo: ToChannel}}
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
	if want := `{"id":2,"error":{"code":401,"message":"the \"refresh\" command requires a token`; !strings.Contains(bob.got(), want) {
		t.Errorf("refreshed without a token: got %s, want %s", bob.got(), want)
	}

	w.dial("eve")
	w.dial("bad") // an invalid token never reaches the backend
	w.settle()
	if n := w.recorder.closedBy(cause.BadToken); n != 2 {
		t.Errorf("%d connections were refused, want 2", n)
	}
}

// TestLoginChannels verifies that the channels listed by the connect hook apply only to the
// approved connection. The next connection gets the channels that the hook lists for it.
// The client may subscribe to those channels itself, regardless of their rules.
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

// fakeOutage simulates a hook outage, during which clients are accepted without the
// backend's approval.
type fakeOutage struct{ noDecider }

func (fakeOutage) Connect(_ ports.LoginRequest, done func(ports.Identity, error)) {
	done(ports.Identity{User: "ann of the app"}, nil)
}

// TestUndecided verifies that a command that needs the backend's authorization fails with a
// temporary error if no hook is configured.
func TestUndecided(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.Rules = []Rule{{Pattern: ">", Subscribe: ByApp}} })
	c := w.dial("ann")
	c.subscribe("doc")
	if want := `{"id":100,"error":{"code":503,"message":"no hook is configured to authorize this request","temporary":true}}`; !strings.Contains(c.got(), want) {
		t.Errorf("got %s, want %s", c.got(), want)
	}
}

// channelTokens accepts subscription tokens such as "ann on doc".
type channelTokens struct{ ports.Authenticator }

func (channelTokens) VerifySubscription(_, user, channel, token string, done func(ports.Identity, error)) {
	if token != user+" on "+channel {
		done(ports.Identity{}, statusError{403, "bad subscription token", false})
		return
	}
	done(ports.Identity{}, nil)
}

// permissiveApp allows every command and records the channels that it was asked about.
type permissiveApp struct {
	noDecider
	asked []string
}

func (a *permissiveApp) Decide(q ports.DecisionRequest, done func([]byte, error)) {
	a.asked = append(a.asked, q.Channel)
	done(nil, nil)
}

// TestSubscriptionTokenSkipsHook verifies that a subscription token alone decides on a
// channel with a subscribe hook. An invalid token does not fall back to the hook.
func TestSubscriptionTokenSkipsHook(t *testing.T) {
	w := newWorld(t, func(c *Config) { c.Rules = []Rule{{Pattern: ">", Subscribe: ByApp}} })
	app := new(permissiveApp)
	w.system.decider, w.system.authenticator = app, channelTokens{w.auth}
	ann := w.dial("ann")
	w.settle()
	for _, c := range []struct{ channel, token, want string }{
		{"valid", "ann on valid", `{"id":2,"subscribed":{"channel":"valid"`},
		{"stolen", "bob on stolen", `{"id":2,"error":{"code":403,"message":"bad subscription token"`},
		{"plain", "", `{"id":2,"subscribed":{"channel":"plain"`},
	} {
		ann.say(&clientv1.ClientMessage{Id: 2, Body: &clientv1.ClientMessage_Subscribe{Subscribe: &clientv1.Subscribe{Channel: c.channel, Token: c.token}}})
		w.settle()
		if got := ann.got(); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.channel, got, c.want)
		}
	}
	if !slices.Equal(app.asked, []string{"plain"}) {
		t.Errorf("the hook was called for %q, want only the subscription without a token", app.asked)
	}
}
