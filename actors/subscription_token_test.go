package actors

import (
	"slices"
	"strings"
	"testing"

	"hawser/actors/ports"
	clientv1 "hawser/proto/client/v1"
)

// channelTokens accepts subscription tokens such as "ann on doc".
type channelTokens struct{ ports.Authenticator }

func (channelTokens) VerifySubscription(_, user, channel, token string, done func(error)) {
	if token != user+" on "+channel {
		done(statusError{403, "bad subscription token", false})
		return
	}
	done(nil)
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
