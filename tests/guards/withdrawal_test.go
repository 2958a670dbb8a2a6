//go:build slow

package guards

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"

	"hawser/edge/auth"
)

// wantEnded waits until the node has ended the client's subscription, and checks that the client misses a later
// publication. The client must also be subscribed to the channel "other".
func (c *cell) wantEnded(k *commander, channel, other string) {
	c.t.Helper()
	name := regexp.QuoteMeta(channel)
	_, result := k.await(0, `"unsubscribed":\{"channel":"`+name+`"|"channel":"`+name+`","unsubscribe"`, "")
	c.wantAllowed("the end of the subscription", result)
	secret := c.announce(channel)
	c.wantRefused("reading the history", k.read("history", channel), denied)
	c.wantRefused("reading the presence", k.read("presence", channel), denied)
	c.wantDelivery(k, other)
	c.wantNotReceived(k, secret)
}

// wantUndisturbed checks that a subscription delivers, and has never ended.
func (c *cell) wantUndisturbed(k *commander, channel string) {
	c.t.Helper()
	c.wantDelivery(k, channel)
	for _, line := range k.Since(0) {
		if strings.Contains(line, channel) && strings.Contains(line, `"unsubscribe`) {
			c.t.Errorf("the subscription has ended: %s", line)
		}
	}
}

func checkNarrowerToken(c *cell) func() {
	l, kept, lost, signed := login{user: c.unique("u")}, c.unique("doc.mine."), c.unique("doc.mine."), c.unique("doc.theirs.")
	k := c.connect(l, kept, lost).(*commander)
	c.wantAllowed("the subscription", k.subscribe(signed, signed))
	return func() {
		token, err := auth.Mint(auth.MintOptions{
			Secret:    secretOf(c.tenant),
			Tenant:    c.tenant,
			User:      l.user,
			Subscribe: []string{kept},
		})
		must(c.t, err)
		c.wantAllowed("the refresh", k.command(`"refresh":{"token":%q}`, token))
		c.wantEnded(k, lost, kept)
		c.wantUndisturbed(k, kept)
		c.wantUndisturbed(k, signed)
	}
}

func checkSubscriptionExpiry(c *cell) func() {
	k, renewed, lost := c.connect(login{}).(*commander), c.unique("doc.theirs."), c.unique("doc.theirs.")
	renewal := `"refresh":{"channel":%q,"token":%q}`
	sign := login.token
	if c.client == centrifugoSocket {
		renewal, sign = `"sub_refresh":{"channel":%q,"token":%q}`, login.centrifugoToken
	}
	brief := k.login
	brief.lifetime = 8 * time.Second // the upgrade precedes the expiry, unless the machine is busy
	subscribe := func(channel string) {
		c.awaitAllowed("the subscription", func() outcome {
			return k.command(`"subscribe":{"channel":%q,"token":%q}`, channel, sign(brief, c, channel))
		})
	}
	subscribe(renewed)
	c.wantRefused("a renewal with another channel's token", k.command(renewal, renewed, sign(k.login, c, lost)), denied)
	c.wantAllowed("the renewal", k.command(renewal, renewed, sign(k.login, c, renewed)))
	subscribe(lost)
	return func() {
		c.wantEnded(k, lost, renewed)
		c.wantUndisturbed(k, renewed)
	}
}

// withdrawal matches every protocol's refusal of a credential that the backend has withdrawn.
var withdrawal = regexp.MustCompile(`withdrew access to this channel|close 4200`)

func (c *cell) wantWithdrawn(what string, got outcome) {
	c.t.Helper()
	if !withdrawal.MatchString(string(got)) {
		c.t.Errorf("%s: got %q, want a refusal because of the withdrawal", what, got)
	}
}

// checkWithdrawnTokens presents the tokens from before the backend's unsubscribe on the same connection, and on that
// of a client that was offline. The Centrifugo client's tokens have no iat.
func checkWithdrawnTokens(c *cell) func() {
	granted, signed := c.unique("doc.mine."), c.unique("doc.theirs.")
	k := c.connect(login{}, granted).(*commander)
	sign, cached := k.sign, map[string]string{}
	k.sign = func(c *cell, channel string) string {
		if cached[channel] == "" {
			cached[channel] = sign(c, channel)
		}
		return cached[channel]
	}
	cached[""] = sign(c, "")
	c.wantAllowed("the subscription", k.subscribe(signed, signed))
	return func() {
		c.call(c.tenant, "unsubscribe", `"user":%q,"channels":[%q,%q]`, k.user, granted, signed)
		wantRefusals := func() {
			c.wantWithdrawn("the old grant", k.subscribe(granted, ""))
			c.wantWithdrawn("reading the history", k.read("history", granted))
			c.wantWithdrawn("reading the presence", k.read("presence", granted))
			c.wantWithdrawn("the old subscription token", k.subscribe(signed, signed))
			c.wantAllowed("another channel of the old grant", k.subscribe(c.unique("doc.mine."), ""))
		}
		wantRefusals()
		if c.byProxy { // the next login is a new approval
			c.wantDelivery(c.connect(k.login, granted), granted)
			return
		}
		c.wantAllowed("a refresh with the old token", k.command(`"refresh":{"token":%q}`, cached[""]))
		wantRefusals()
		old := k.sign
		k.close()
		k = c.connect(k.login).(*commander)
		k.sign = old
		c.wantAllowed("a refresh with the old token", k.command(`"refresh":{"token":%q}`, cached[""]))
		wantRefusals()
		c.awaitAllowed("a new subscription token", func() outcome {
			return k.command(`"subscribe":{"channel":%q,"token":%q}`, signed, sign(c, signed))
		})
		c.awaitAllowed("a new grant", func() outcome {
			return cmp.Or(k.command(`"refresh":{"token":%q}`, sign(c, "")), k.subscribe(granted, ""))
		})
		c.wantDelivery(k, granted)
	}
}

// checkWithdrawnSignature expects a Pusher client to reconnect, because only a new socket gets another signature.
func checkWithdrawnSignature(c *cell) func() {
	l, channel := login{user: c.unique("u")}, c.unique("private-news.")
	k := c.connect(l, channel)
	return func() {
		c.call(c.tenant, "unsubscribe", `"user":%q,"channels":[%q]`, l.user, channel)
		c.wantReceived(k, "the application has ended the subscription")
		c.wantWithdrawn("the old signature", k.subscribe(channel, channel))
		c.wantRefused("the connection", k.connection().awaitEnd(), expired)
		c.awaitAllowed("a new connection's signature", func() outcome { return c.connect(l).subscribe(channel, channel) })
	}
}

// checkWithdrawnFollower opens an event stream with a token from before the backend's unsubscribe.
func checkWithdrawnFollower(c *cell) func() {
	channel := c.unique("doc.mine.")
	f := c.connect(login{}, channel).(*follower)
	old := f.token(c, "")
	return func() {
		c.call(c.tenant, "unsubscribe", `"user":%q,"channels":[%q]`, f.user, channel)
		f.close()
		w := openStream(c, "GET", "http://"+f.region.Edge+"/ws/"+f.tenant+"?channel="+channel,
			append(f.headers(), "Accept", "text/event-stream", "Authorization", "Bearer "+old)...)
		_, result := w.await(0, `"subscribed"`, `"error"`)
		c.wantWithdrawn("the old token", result)
	}
}

// checkCentrifugoLogout expects error 109, which alone makes a Centrifugo client discard its token.
func checkCentrifugoLogout(c *cell) func() {
	k := c.connect(login{}).(*commander)
	old, err := auth.Mint(auth.MintOptions{Secret: secretOf(c.tenant), Tenant: c.tenant, User: k.user})
	must(c.t, err)
	return func() {
		c.call(c.tenant, "refresh", `"user":%q,"new_token":true`, k.user)
		c.wantRefused("the open connection", k.awaitEnd(), expired)
		again := &commander{wire: openSocket(c, k.login, "/connection/websocket")}
		if got := again.command(`"connect":{"token":%q}`, old); !strings.Contains(string(got), `"code":109`) {
			c.t.Errorf("the old token: got %q, want error 109", got)
		}
		c.wantRefused("the connection with the old token", again.awaitEnd(), expired)
	}
}

// checkPusherLogout signs in on a connection from before the logout, whose signature may be as old.
func checkPusherLogout(c *cell) func() {
	l := c.connect(login{}).(*pusherClient).login
	p := &pusherClient{wire: openSocket(c, l, "/app/"+l.tenant+"?protocol=7"), login: l}
	established, result := p.await(0, "pusher:connection_established", "")
	c.wantAllowed("the connection", result)
	p.socketID = socketID.FindString(established)
	return func() {
		c.call(c.tenant, "refresh", `"user":%q,"new_token":true`, l.user)
		user := fmt.Sprintf(`{"id":%q}`, l.user)
		c.wantRefused("the old signature", p.ask("pusher:signin_success", "",
			`{"event":"pusher:signin","data":{"auth":%q,"user_data":%q}}`, p.signature("::user::"+user), user), expired)
		c.wantAllowed("a new connection", c.tryLogin(l))
	}
}
