//go:build slow

package guards

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"

	"hawser/tests/harness"
)

// address is the text that the filter "redact" hides.
const address = "ann@example.org"

// dial connects a client of the given protocol. By default, it has a new user.
func (c *cell) dial(p *clientProtocol, l login) (client, outcome) {
	c.t.Helper()
	l.region, l.tenant, l.user, l.origin =
		cmp.Or(l.region, c.near()), cmp.Or(l.tenant, c.tenant), cmp.Or(l.user, c.unique("u")),
		cmp.Or(l.origin, allowedOrigin)
	return p.connect(c, l)
}

func (c *cell) tryLogin(l login) outcome {
	c.t.Helper()
	_, result := c.dial(c.client, l)
	return result
}

// connect connects a client through the cell's entrance, and subscribes it to the channels.
func (c *cell) connect(l login, channels ...string) client {
	c.t.Helper()
	return c.connectWith(c.client, l, channels...)
}

func (c *cell) connectWith(p *clientProtocol, l login, channels ...string) client {
	c.t.Helper()
	k, result := c.dial(p, l)
	c.wantAllowed("the login", result)
	for _, channel := range channels {
		signedFor := ""
		if strings.HasPrefix(channel, "private-") {
			signedFor = channel
		}
		c.wantAllowed("the subscription to "+channel, k.subscribe(channel, signedFor))
	}
	return k
}

func (c *cell) wantReceived(k client, text string) (line string) {
	c.t.Helper()
	line, result := k.connection().await(0, regexp.QuoteMeta(text), "")
	c.wantAllowed("the delivery of "+text, result)
	return line
}

func (c *cell) wantDelivery(k client, channel string) {
	c.t.Helper()
	c.wantReceived(k, c.announce(channel))
}

// wantNotReceived must follow the delivery of a later publication.
func (c *cell) wantNotReceived(k client, text string) {
	c.t.Helper()
	if got := k.connection().text(); strings.Contains(got, text) {
		c.t.Errorf("the client has received %s:\n%s", text, got)
	}
}

// checkSubscriptions returns the second half of a check in which a client may use only one of two channels.
func checkSubscriptions(c *cell, k client, permitted, forbidden string) func() {
	return func() {
		c.wantAllowed("the subscription to "+permitted, k.subscribe(permitted, ""))
		c.wantRefused("the subscription to "+forbidden, k.subscribe(forbidden, ""), denied)
		secret := c.announce(forbidden)
		c.wantDelivery(k, permitted)
		c.wantNotReceived(k, secret)
	}
}

func checkSubscribeRules(c *cell) func() {
	permitted := c.unique("doc.mine.")
	if c.client == pusherSocket { // has no token that could hold a grant
		permitted = c.unique("open.")
	}
	return checkSubscriptions(c, c.connect(login{}), permitted, c.unique("doc.theirs."))
}

func checkUserChannels(c *cell) func() {
	user := c.unique("u")
	return checkSubscriptions(c, c.connect(login{user: user}), "user."+user, c.unique("user.u"))
}

func checkSubscribeHook(c *cell) func() {
	return checkSubscriptions(c, c.connect(login{}), c.unique("hooked."), c.unique("hooked.unwelcome."))
}

func checkSignedSubscribeHook(c *cell) func() {
	k, permitted, forbidden := c.connect(login{}), c.unique("private-vetted."), c.unique("private-vetted.unwelcome.")
	return func() {
		c.wantRefused("a signed subscription that the hook rejects", k.subscribe(forbidden, forbidden), denied)
		c.wantAllowed("a signed subscription that the hook approves", k.subscribe(permitted, permitted))
		c.wantDelivery(k, permitted)
	}
}

func checkSubscribeFilter(c *cell) func() {
	return checkSubscriptions(c, c.connect(login{}), c.unique("open."), c.unique("open.filtered."))
}

func checkSubscriptionTokens(c *cell) func() {
	k, permitted, forbidden := c.connect(login{}), c.unique("private-news."), c.unique("private-news.")
	return func() {
		c.wantRefused("a subscription without a token", k.subscribe(forbidden, ""), denied)
		c.wantRefused("a subscription with another channel's token", k.subscribe(forbidden, permitted), denied)
		c.wantAllowed("a subscription with a token", k.subscribe(permitted, permitted))
		secret := c.announce(forbidden)
		c.wantDelivery(k, permitted)
		c.wantNotReceived(k, secret)
	}
}

func checkPublishRules(c *cell) func() {
	joined, foreign, news := c.unique("private-chat."), c.unique("private-chat."), c.unique("private-news.")
	k := c.connect(login{}, joined, news).(publisher)
	return func() {
		c.wantRefused("a publication on a read-only channel", k.publish(news, "forbidden"), denied)
		c.wantRefused("a publication without a subscription", k.publish(foreign, "forbidden"), denied)
		c.wantAllowed("a subscriber's publication", k.publish(joined, "permitted"))
		c.wantStored(joined, "permitted")
		c.wantStored(foreign, c.announce(foreign), "forbidden")
	}
}

func checkPublishHook(c *cell) func() {
	channel := c.unique("private-hooked.")
	k := c.connect(login{}, channel).(publisher)
	return func() {
		c.wantRefused("a publication that the hook rejects", k.publish(channel, "unwelcome"), denied)
		c.wantAllowed("a publication that the hook approves", k.publish(channel, "permitted"))
		c.wantStored(channel, "permitted", "unwelcome")
	}
}

func checkPublishFilter(c *cell) func() {
	plain, filtered := c.unique("private-chat."), c.unique("private-chat.filtered.")
	k := c.connect(login{}, plain, filtered).(publisher)
	return func() {
		c.wantRefused("a publication that the filter refuses", k.publish(filtered, "forbidden"), denied)
		c.wantAllowed("a publication without a filter", k.publish(plain, "permitted"))
		c.wantStored(plain, "permitted")
		c.wantStored(filtered, c.announce(filtered), "forbidden")
	}
}

// checkRedaction tests the client as a subscriber and, if it can publish, as a publisher.
func checkRedaction(c *cell) func() {
	user, plain, redacted := c.unique("u"), c.unique("private-chat."), c.unique("private-chat.redacted.")
	var k client
	if c.client == hawserEvents {
		k = c.connect(login{user: user})
		c.call(c.tenant, "subscribe", `"user":%q,"channels":[%q,%q]`, user, plain, redacted)
	} else {
		k = c.connect(login{}, plain, redacted)
	}
	return func() {
		author := c.connectWith(hawserSocket, login{region: c.east}, plain, redacted).(publisher)
		c.wantAllowed("the publication", author.publish(redacted, address))
		c.wantReceived(k, "[hidden]")
		c.wantNotReceived(k, address)
		c.wantAllowed("the publication", author.publish(plain, address))
		c.wantReceived(k, address)
		if p, ok := k.(publisher); ok {
			c.wantAllowed("the publication", p.publish(redacted, address))
			c.wantStored(redacted, "[hidden]", address)
		}
		if own, ok := k.(*commander); ok && c.client != centrifugoSocket { // only hawser's protocol carries a trace
			const traced = `"publish":{"channel":%q,"data":1},"traceparent":"00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01","tracestate":"who=%s"`
			c.wantAllowed("a publication with a trace", own.command(traced, redacted, "concealed"))
			c.wantDelivery(k, redacted)
			c.wantNotReceived(k, "concealed")
			c.wantAllowed("a publication with a trace", own.command(traced, plain, "visible"))
			c.wantReceived(k, "who=visible")
		}
	}
}

// checkClientEvents checks that the subscribers of other protocols can tell a client's publication
// from a backend's.
func checkClientEvents(c *cell) func() {
	channel := c.unique("private-chat.")
	k := c.connect(login{}, channel).(publisher)
	return func() {
		marks := map[client]string{c.connectWith(pusherSocket, login{region: c.east}, channel): `"event":"client-`}
		if c.tenant == centrifugoTenant {
			marks[c.connectWith(centrifugoSocket, login{}, channel)] = `"info"`
		}
		c.wantAllowed("the publication", k.publish(channel, "from a client"))
		news := c.announce(channel)
		for observer, mark := range marks {
			fromClient, fromBackend := c.wantReceived(observer, "from a client"), c.wantReceived(observer, news)
			if !strings.Contains(fromClient, mark) || strings.Contains(fromBackend, mark) {
				c.t.Errorf("only the first publication must contain %s:\n%s\n%s", mark, fromClient, fromBackend)
			}
		}
	}
}

func checkReads(c *cell) func() {
	k, permitted, forbidden := c.connect(login{}), c.unique("doc.mine."), c.unique("doc.theirs.")
	return func() {
		news, secret := c.announce(permitted), c.announce(forbidden)
		for _, command := range []string{"history", "presence"} {
			c.wantRefused(command+" without a grant", k.(reader).read(command, forbidden), denied)
			c.wantAllowed(command+" with a grant", k.(reader).read(command, permitted))
		}
		c.wantReceived(k, news)
		c.wantNotReceived(k, secret)
	}
}

func checkStateUpdates(c *cell) func() {
	permitted, forbidden := c.unique("board.mine."), c.unique("board.theirs.")
	k := c.connect(login{}, permitted, forbidden).(*commander)
	return func() {
		for _, op := range []string{
			`{"op":"set","key":"a","data":"written"}`,
			`{"op":"append","key":"b","text":"written"}`,
		} {
			c.wantRefused("an update without a grant",
				k.command(`"update":{"channel":%q,"ops":[%s]}`, forbidden, op), denied)
			c.wantAllowed("an update with a grant", k.command(`"update":{"channel":%q,"ops":[%s]}`, permitted, op))
		}
		for channel, want := range map[string]int{permitted: 2, forbidden: 0} {
			if got := c.call(c.tenant, "state", `"channel":%q`, channel); strings.Count(got, "written") != want {
				c.t.Errorf("the state of %s is %s, want %d keys", channel, got, want)
			}
		}
	}
}

// checkLogins returns a check in which the usual login works and the given logins are refused.
func checkLogins(c *cell, why refusal, forbidden ...login) func() {
	channel := c.unique("open.")
	k := c.connect(login{}, channel)
	return func() {
		for _, l := range forbidden {
			c.wantRefused(fmt.Sprintf("the login %+v", l), c.tryLogin(l), why)
		}
		c.wantAllowed("the usual login", c.tryLogin(login{secret: secretOf(c.tenant)}))
		c.wantDelivery(k, channel)
	}
}

func checkConnectHook(c *cell) func() {
	return checkLogins(c, deniedLogin, login{visitor: "unwelcome"})
}

// checkOrigins uses an origin that only the node-wide setting allows.
func checkOrigins(c *cell) func() {
	return checkLogins(c, badOrigin, login{origin: "https://elsewhere.example"})
}

func checkTenantKeys(c *cell) func() {
	return checkLogins(c, badCredential, login{secret: harness.Secret}, login{secret: secretOf(otherTenant)})
}

func checkRevokedSecret(c *cell) func() {
	return func() {
		l := login{secret: c.unique(harness.Secret)}
		if c.client == pusherSocket {
			c.setAppSecret(c.t, c.near(), c.tenant, l.secret)
		} else {
			c.near().patch(c.t, c.tenant, `{"auth":{"hmac_previous":%q}}`, l.secret)
		}
		before := c.tryLogin(l)
		if c.client == pusherSocket {
			c.setAppSecret(c.t, c.near(), c.tenant, secretOf(c.tenant))
		} else {
			c.near().patch(c.t, c.tenant, `{"auth":{"hmac_previous":null}}`)
		}
		c.wantAllowed("a login before the revocation", before)
		c.wantRefused("a login after the revocation", c.tryLogin(l), badCredential)
	}
}

// checkEviction returns a check in which an action closes the connection of one of two users.
func checkEviction(c *cell, why refusal, evict func(user string)) func() {
	user, channel := c.unique("u"), c.unique("open.")
	target, bystander := c.connect(login{user: user}, channel), c.connect(login{}, channel)
	return func() {
		c.wantDelivery(target, channel)
		evict(user)
		c.wantRefused("the open connection", target.connection().awaitEnd(), why)
		c.wantDelivery(bystander, channel)
	}
}

func checkBlocks(c *cell) func() {
	return checkEviction(c, blocked, func(user string) {
		c.call(c.tenant, "block", `"user":%q,"for_ms":3600000`, user)
		c.wantRefused("a blocked user's login", c.tryLogin(login{user: user}), blocked)
	})
}

func checkDisconnects(c *cell) func() {
	return checkEviction(c, kicked, func(user string) { c.call(c.tenant, "disconnect", `"user":%q`, user) })
}

func checkSessionLimit(c *cell) func() {
	return checkEviction(c, overSessions, func(user string) { c.connect(login{user: user}) })
}

func checkExpiry(c *cell) func() {
	channel := c.unique("open.")
	lasting := c.connect(login{}, channel)
	var brief client
	// A busy machine may need more time to connect.
	for lifetime, result := 4*time.Second, outcome("none"); result != ""; lifetime *= 2 {
		brief, result = c.dial(c.client, login{lifetime: lifetime})
		if lifetime > 10*time.Second {
			c.wantAllowed("the login", result)
		}
	}
	return func() {
		c.wantRefused("the connection with an expired login", brief.connection().awaitEnd(), expired)
		c.wantDelivery(lasting, channel)
	}
}

var grantField = regexp.MustCompile(`"grant":"[^"]+"`)

func checkRevokedGrants(c *cell) func() {
	user, channel := c.unique("u"), c.unique("doc.theirs.")
	k := c.connect(login{user: user})
	change := func(method string) { c.call(c.tenant, method, `"user":%q,"channels":[%q]`, user, channel) }
	change("subscribe")
	return func() {
		c.wantDelivery(k, channel)
		change("unsubscribe")
		secret := c.announce(channel)
		if own, ok := k.(*commander); ok && c.client != centrifugoSocket { // only hawser's protocol hands out the grant
			c.wantRefused("a subscription with the revoked grant",
				own.command(`"subscribe":{"channel":%q,%s}`, channel, grantField.FindString(own.text())), denied)
			c.wantRefused("reading the history", own.read("history", channel), denied)
		}
		witness := c.connectWith(hawserSocket, login{})
		c.wantAllowed("the subscription", witness.subscribe(channel, channel))
		c.wantDelivery(witness, channel) // the secret has now passed the client's node
		change("subscribe")
		c.wantDelivery(k, channel)
		c.wantNotReceived(k, secret)
	}
}

func checkIsolation(c *cell) func() {
	user, channel := c.unique("u"), c.unique("open.")
	k := c.connect(login{user: user}, channel)
	return func() {
		neighbor := c.connectWith(hawserSocket, login{tenant: otherTenant, user: user}, channel)
		c.call(otherTenant, "publish", `"channel":%q,"data":"published for the neighbor"`, channel)
		c.call(otherTenant, "send", `"user":%q,"data":"sent for the neighbor"`, user)
		c.wantReceived(neighbor, "published for the neighbor")
		c.wantReceived(neighbor, "sent for the neighbor")
		c.wantDelivery(k, channel)
		c.wantNotReceived(k, "for the neighbor")
	}
}

func checkIdentity(c *cell) func() {
	l, channel := login{tenant: c.unique("t"), secret: harness.Secret}, c.unique("doc.mine.")
	k := c.connect(l).(reader)
	return func() {
		_, err := c.east.admin.AddTenant(c.t.Context(), l.tenant, nil)
		must(c.t, err)
		c.wantRefused("reading a tenant that only the home has registered", k.read("history", channel), denied)
		_, err = c.west.admin.AddTenant(c.t.Context(), l.tenant, nil)
		must(c.t, err)
		c.awaitAllowed("reading a tenant that both regions have registered", func() outcome {
			return k.read("history", channel)
		})
	}
}

// checkConnectionLimit relies on a connection from before the limit to use it up.
func checkConnectionLimit(c *cell) func() {
	channel := c.unique("open.")
	k := c.connect(login{}, channel)
	return func() {
		c.near().patch(c.t, c.tenant, `{"limits":{"connections":1}}`)
		got := c.tryLogin(login{})
		c.near().patch(c.t, c.tenant, `{"limits":null}`)
		c.wantRefused("a login over the limit", got, overLimit)
		c.wantDelivery(k, channel)
		c.wantAllowed("a login without a limit", c.tryLogin(login{}))
	}
}

// checkRate returns the second half of a check of the message rate.
func checkRate(c *cell, channel string, publish func(text string) outcome) func() {
	return func() {
		var last string
		next := func() outcome { last = c.unique("m"); return publish(last) }
		c.near().patch(c.t, c.tenant, `{"limits":{"messages_per_second":1}}`)
		c.awaitRefused("a publication over the rate", next, overRate)
		refused := last
		c.near().patch(c.t, c.tenant, `{"limits":null}`)
		for range 5 {
			c.wantAllowed("a publication without a limit", next())
		}
		c.wantStored(channel, last, refused)
	}
}

func checkClientRate(c *cell) func() {
	channel := c.unique("private-chat.")
	k := c.connect(login{}, channel).(publisher)
	return checkRate(c, channel, func(text string) outcome { return k.publish(channel, text) })
}

// whileSuspended runs f while the cell's tenant is suspended in east.
func (c *cell) whileSuspended(f func()) {
	c.east.patch(c.t, c.tenant, `{"suspended":true}`)
	defer c.east.patch(c.t, c.tenant, `{"suspended":false}`)
	f()
}

func checkSuspension(c *cell) func() {
	channel := c.unique("open.")
	k := c.connect(login{}, channel)
	return func() {
		c.wantDelivery(k, channel)
		c.whileSuspended(func() {
			c.wantRefused("the open connection", k.connection().awaitEnd(), suspended)
			c.wantRefused("a login", c.tryLogin(login{}), suspended)
		})
		c.wantAllowed("a login after the suspension", c.tryLogin(login{}))
	}
}

func checkSuspensionAtHome(c *cell) func() {
	channel := c.unique("private-chat.")
	k := c.connect(login{}, channel).(*commander)
	return func() {
		c.whileSuspended(func() {
			c.wantRefused("a publication", k.publish(channel, "forbidden"), denied)
			c.wantRefused("reading the history", k.read("history", channel), denied)
		})
		c.wantAllowed("a publication after the suspension", k.publish(channel, "permitted"))
		c.wantStored(channel, "permitted", "forbidden")
	}
}
