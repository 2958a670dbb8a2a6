//go:build slow

package protocols

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/centrifugal/centrifuge-go"
	"github.com/golang-jwt/jwt/v5"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// cfGo runs one case with one encoding of centrifuge-go.
type cfGo struct {
	*testing.T
	node *cfNode
	new  func(string, centrifuge.Config) *centrifuge.Client
	name string // unique among all cases; used in the names of channels and users
}

func testCentrifugeGo(t *testing.T, n *cfNode) {
	for encoding, create := range map[string]func(string, centrifuge.Config) *centrifuge.Client{
		"json":     centrifuge.NewJsonClient,
		"protobuf": centrifuge.NewProtobufClient,
	} {
		for name, run := range map[string]func(cfGo){
			"publish":    cfGo.publish,
			"recovery":   cfGo.recovery,
			"history":    cfGo.history,
			"presence":   cfGo.presence,
			"rpc":        cfGo.rpc,
			"serverSide": cfGo.serverSide,
			"refresh":    cfGo.refresh,
			"filter":     cfGo.filter,
			"closes":     cfGo.closes,
		} {
			t.Run(encoding+"/"+name, func(t *testing.T) {
				t.Parallel()
				run(cfGo{t, n, create, encoding + "-" + name})
			})
		}
	}
}

// cfEvents records a client's events as text.
type cfEvents chan string

func (e cfEvents) add(format string, args ...any) { e <- fmt.Sprintf(format, args...) }

// want requires the next events to be the given ones.
func (e cfEvents) want(t *testing.T, events ...string) {
	t.Helper()
	for _, want := range events {
		select {
		case got := <-e:
			if got != want {
				t.Fatalf("got the event %q, want %q", got, want)
			}
		case <-time.After(testkit.Patience):
			t.Fatalf("got no event, want %q", want)
		}
	}
}

func (g cfGo) must(err error) {
	g.Helper()
	if err != nil {
		g.Fatal(err)
	}
}

func (g cfGo) wantCode(err error, code uint32) {
	g.Helper()
	if e, ok := errors.AsType[*centrifuge.Error](err); !ok || e.Code != code {
		g.Fatalf("got %v, want error %d", err, code)
	}
}

// connect returns a connected client and the events of its connection and its server-side
// subscriptions.
func (g cfGo) connect(config centrifuge.Config) (*centrifuge.Client, cfEvents) {
	g.Helper()
	config.ReadTimeout = testkit.Patience
	config.HandshakeTimeout = testkit.Patience
	config.WriteTimeout = testkit.Patience
	config.MinReconnectDelay, config.MaxReconnectDelay = 10*time.Millisecond, 50*time.Millisecond
	c, e := g.new(g.node.url, config), make(cfEvents, 100)
	g.Cleanup(c.Close)
	c.OnConnected(func(centrifuge.ConnectedEvent) { e.add("connected") })
	c.OnDisconnected(func(d centrifuge.DisconnectedEvent) { e.add("disconnected %d", d.Code) })
	c.OnMessage(func(m centrifuge.MessageEvent) { e.add("message %s", m.Data) })
	c.OnSubscribed(func(s centrifuge.ServerSubscribedEvent) {
		e.add("subscribed %s recovering=%t recovered=%t", s.Channel, s.WasRecovering, s.Recovered)
	})
	c.OnUnsubscribed(func(s centrifuge.ServerUnsubscribedEvent) { e.add("unsubscribed %s", s.Channel) })
	c.OnPublication(func(p centrifuge.ServerPublicationEvent) { e.add("publication %s", p.Data) })
	g.must(c.Connect())
	return c, e
}

func (g cfGo) subscribe(
	c *centrifuge.Client,
	channel string,
	config centrifuge.SubscriptionConfig,
) (*centrifuge.Subscription, cfEvents) {
	g.Helper()
	config.MinResubscribeDelay, config.MaxResubscribeDelay = 10*time.Millisecond, 50*time.Millisecond
	s, err := c.NewSubscription(channel, config)
	g.must(err)
	e := make(cfEvents, 100)
	s.OnSubscribed(func(s centrifuge.SubscribedEvent) {
		e.add("subscribed recovering=%t recovered=%t", s.WasRecovering, s.Recovered)
	})
	s.OnUnsubscribed(func(u centrifuge.UnsubscribedEvent) { e.add("unsubscribed %d", u.Code) })
	s.OnJoin(func(j centrifuge.JoinEvent) {
		if j.User != "ann" { // ann is the observer, and may or may not see her own join
			e.add("join %s %s %s", j.User, j.ConnInfo, j.ChanInfo)
		}
	})
	s.OnLeave(func(l centrifuge.LeaveEvent) { e.add("leave %s", l.User) })
	s.OnPublication(func(p centrifuge.PublicationEvent) {
		if p.Info == nil {
			e.add("publication %s", p.Data)
		} else {
			e.add("publication %s from %s %s, client known=%t",
				p.Data, p.Info.User, p.Info.ConnInfo, p.Info.Client != "")
		}
	})
	g.must(s.Subscribe())
	return s, e
}

const (
	cfFresh       = "subscribed recovering=false recovered=false"
	cfRecovered   = "subscribed recovering=true recovered=true"
	cfUnrecovered = "subscribed recovering=true recovered=false"
)

func (g cfGo) publish() {
	c, _ := g.connect(centrifuge.Config{
		Token: cfToken(jwt.MapClaims{"sub": "ann", "info": map[string]any{"name": "Ann"}}),
	})
	s, events := g.subscribe(c, "room:"+g.name, centrifuge.SubscriptionConfig{Delta: centrifuge.DeltaTypeFossil})
	events.want(g.T, cfFresh)
	_, err := s.Publish(g.Context(), []byte(`{"n":1}`))
	g.must(err)
	events.want(g.T, `publication {"n":1} from ann {"name":"Ann"}, client known=true`)

	_, err = c.Publish(g.Context(), "private:"+g.name, []byte(`1`))
	g.wantCode(err, 103)
	for channel, code := range map[string]int{
		"nowhere":           102,
		"private:" + g.name: 103,
		"state:" + g.name:   108,
		"room:*":            107,
	} {
		_, events := g.subscribe(c, channel, centrifuge.SubscriptionConfig{})
		events.want(g.T, fmt.Sprint("unsubscribed ", code))
	}
}

func (g cfGo) recovery() {
	channel := "room:" + g.name
	c, _ := g.connect(centrifuge.Config{})
	_, events := g.subscribe(c, channel, centrifuge.SubscriptionConfig{})
	events.want(g.T, cfFresh)
	g.node.publish(g.T, channel, 1)
	events.want(g.T, "publication 1")
	g.must(c.Disconnect())
	g.node.publish(g.T, channel, 2, 3)
	g.must(c.Connect())
	events.want(g.T, cfRecovered, "publication 2", "publication 3")

	g.must(c.Disconnect())
	g.node.publish(g.T, channel, 4)
	g.node.call(g.T, "purge", map[string]any{"channel": channel})
	testkit.Eventually(g.T, "the node has dropped its copy of the history", func() bool { return g.isPurged(channel) })
	g.must(c.Connect())
	events.want(g.T, cfUnrecovered)
	g.node.publish(g.T, channel, 5)
	events.want(g.T, "publication 5")
}

// isPurged reports whether the channel has no history left.
func (g cfGo) isPurged(channel string) bool {
	c, _ := g.connect(centrifuge.Config{})
	defer c.Close()
	h, err := c.History(g.Context(), channel, centrifuge.WithHistoryLimit(1))
	return err == nil && len(h.Publications) == 0
}

func (g cfGo) history() {
	channel := "room:" + g.name
	g.node.publish(g.T, channel, 1, 2, 3, 4, 5)
	c, _ := g.connect(centrifuge.Config{})
	read := func(limit int32, since *centrifuge.StreamPosition, reverse bool) (centrifuge.HistoryResult, error) {
		return c.History(g.Context(), channel, centrifuge.WithHistoryLimit(limit), centrifuge.WithHistorySince(since),
			centrifuge.WithHistoryReverse(reverse))
	}
	all, err := read(-1, nil, false)
	g.must(err)
	if len(all.Publications) != 5 {
		g.Fatalf("got %d publications, want 5", len(all.Publications))
	}
	third := &centrifuge.StreamPosition{Epoch: all.Epoch, Offset: all.Publications[2].Offset}
	for _, q := range []struct {
		limit   int32
		since   *centrifuge.StreamPosition
		reverse bool
		want    string
	}{
		{0, nil, false, ""},
		{2, nil, false, "12"},
		{2, nil, true, "54"},
		{-1, nil, true, "54321"},
		{1, third, false, "4"},
		{-1, third, true, "21"},
		{9, &centrifuge.StreamPosition{Offset: third.Offset}, false, "45"},
		{1, &centrifuge.StreamPosition{Epoch: all.Epoch}, false, "1"},
	} {
		h, err := read(q.limit, q.since, q.reverse)
		g.must(err)
		got := ""
		for _, p := range h.Publications {
			got += string(p.Data)
		}
		if got != q.want || h.Offset != all.Publications[4].Offset || h.Epoch != all.Epoch {
			g.Errorf("%+v: got %q at %s/%d, want the position of the newest publication", q, got, h.Epoch, h.Offset)
		}
	}
	_, err = read(1, &centrifuge.StreamPosition{Epoch: "other", Offset: 1}, false)
	g.wantCode(err, 112)
	_, err = read(1, &centrifuge.StreamPosition{Epoch: all.Epoch}, true)
	g.wantCode(err, 107)
	_, err = c.History(g.Context(), "fire:"+g.name)
	g.wantCode(err, 108)
}

func (g cfGo) presence() {
	channel := "private:" + g.name
	join := func(user string, watch bool) (*centrifuge.Subscription, cfEvents) {
		c, _ := g.connect(centrifuge.Config{
			Token: cfToken(jwt.MapClaims{"sub": user, "info": map[string]any{"name": user}}),
		})
		return g.subscribe(c, channel, centrifuge.SubscriptionConfig{
			JoinLeave: watch,
			Token:     cfToken(jwt.MapClaims{"sub": user, "channel": channel, "info": "guest"}),
		})
	}
	ann, events := join("ann", true)
	events.want(g.T, cfFresh)
	_, err := ann.Presence(g.Context()) // every later change is reported
	g.must(err)
	bob, _ := join("bob", false)
	events.want(g.T, `join bob {"name":"bob"} "guest"`)
	join("bob", false)
	events.want(g.T, `join bob {"name":"bob"} "guest"`)

	stats, err := ann.PresenceStats(g.Context())
	g.must(err)
	if stats.NumClients != 3 || stats.NumUsers != 2 {
		g.Errorf("got %+v, want 3 clients and 2 users", stats)
	}
	list, err := ann.Presence(g.Context())
	g.must(err)
	var users []string
	for id, info := range list.Clients {
		users = append(users, info.User)
		if id != info.Client {
			g.Errorf("the client %q is listed as %q", info.Client, id)
		}
	}
	slices.Sort(users)
	if strings.Join(users, " ") != "ann bob bob" {
		g.Errorf("got the users %v, want ann and twice bob", users)
	}
	g.must(bob.Unsubscribe())
	events.want(g.T, "leave bob")

	c, _ := g.connect(centrifuge.Config{})
	_, err = c.Presence(g.Context(), "fire:"+g.name)
	g.wantCode(err, 108)
	_, err = c.PresenceStats(g.Context(), channel)
	g.wantCode(err, 103)
}

func (g cfGo) rpc() {
	c, events := g.connect(centrifuge.Config{Token: cfToken(jwt.MapClaims{"sub": g.name})})
	for _, method := range []string{"echo.say", "echo:say"} {
		result, err := c.RPC(g.Context(), method, []byte(`[1]`))
		g.must(err)
		if string(result.Data) != "[1]" {
			g.Errorf("%s: got %s, want [1]", method, result.Data)
		}
	}
	_, err := c.RPC(g.Context(), "fail", []byte(`{}`))
	g.wantCode(err, 1234)
	_, err = c.RPC(g.Context(), "nobody", []byte(`{}`))
	g.wantCode(err, 108)

	sent := harness.SubscribeApp(g.T, g.node.nats, "hw.rpc.demo.centrifugo.send")
	g.must(c.Send(g.Context(), []byte(`"`+g.name+`"`)))
	for m := harness.NextMessage(g.T, sent); m.Header.Get("Hw-User") != g.name || string(m.Data) != `"`+g.name+`"`; {
		m = harness.NextMessage(g.T, sent) // the case for the other encoding sends too
	}
	g.node.call(g.T, "send", map[string]any{"user": g.name, "data": []int{2}})
	events.want(g.T, "connected", "message [2]")
}

func (g cfGo) serverSide() {
	channel, later := "private:"+g.name, "private:later-"+g.name
	c, events := g.connect(centrifuge.Config{
		Token: cfToken(jwt.MapClaims{"sub": g.name, "channels": []string{channel, "nowhere", "state:" + g.name}}),
	})
	events.want(g.T, "connected", "subscribed "+channel+" recovering=false recovered=false")
	g.node.publish(g.T, channel, 1)
	events.want(g.T, "publication 1")
	g.must(c.Disconnect())
	g.node.publish(g.T, channel, 2, 3)
	g.must(c.Connect())
	events.want(g.T, "disconnected 0", "connected", "subscribed "+channel+" recovering=true recovered=true",
		"publication 2", "publication 3")

	g.node.call(g.T, "subscribe", map[string]any{"user": g.name, "channels": []string{later}})
	g.node.publish(g.T, later, 4)
	events.want(g.T, "subscribed "+later+" recovering=false recovered=false", "publication 4")
	g.node.call(g.T, "unsubscribe", map[string]any{"user": g.name, "channels": []string{later}})
	events.want(g.T, "unsubscribed "+later)

	// A client's list of earlier subscriptions grants nothing.
	g.must(c.Disconnect())
	c.SetToken(cfToken(jwt.MapClaims{"sub": g.name}))
	g.must(c.Connect())
	events.want(g.T, "disconnected 0", "connected", "unsubscribed "+channel)
}

// refresh starts with expired tokens, continues with short-lived ones, and ends with tokens that
// do not expire.
func (g cfGo) refresh() {
	channel := "private:" + g.name
	var connectionTokens, subscriptionTokens atomic.Int32
	next := func(count *atomic.Int32, claims jwt.MapClaims) (string, error) {
		if n := count.Add(1); n <= 2 {
			claims["exp"] = cfIn([]time.Duration{-time.Minute, 4 * time.Second}[n-1])
		}
		return cfToken(claims), nil
	}
	c, connection := g.connect(centrifuge.Config{GetToken: func(centrifuge.ConnectionTokenEvent) (string, error) {
		return next(&connectionTokens, jwt.MapClaims{"sub": g.name})
	}})
	connection.want(g.T, "connected")
	_, events := g.subscribe(c, channel, centrifuge.SubscriptionConfig{
		GetToken: func(centrifuge.SubscriptionTokenEvent) (string, error) {
			return next(&subscriptionTokens, jwt.MapClaims{"sub": g.name, "channel": channel})
		},
	})
	events.want(g.T, cfFresh)
	testkit.Eventually(g.T, "both tokens are refreshed", func() bool {
		return connectionTokens.Load() == 3 && subscriptionTokens.Load() == 3
	})
	g.node.publish(g.T, channel, 1)
	for got := ""; got != "publication 1"; { // on a busy machine, a refresh can be late, and the client then recovers
		select {
		case got = <-events:
		case <-time.After(testkit.Patience):
			g.Fatal("the publication did not arrive")
		}
	}
}

func (g cfGo) filter() {
	channel := "room:" + g.name
	c, _ := g.connect(centrifuge.Config{})
	_, events := g.subscribe(c, channel, centrifuge.SubscriptionConfig{
		TagsFilter: centrifuge.FilterAnd(
			centrifuge.FilterOr(centrifuge.FilterEq("team", "a"), centrifuge.FilterEq("team", "b")),
			centrifuge.FilterGt("level", "2"),
		),
	})
	events.want(g.T, cfFresh)
	for i, tags := range []map[string]string{
		{"team": "c", "level": "3"}, {"team": "a", "level": "3"}, {"team": "b"}, {"team": "b", "level": "10"},
	} {
		g.node.call(g.T, "publish", map[string]any{"channel": channel, "data": i, "tags": tags})
	}
	events.want(g.T, "publication 1", "publication 3")
}

// closes checks that the client stays away when it is meant to.
func (g cfGo) closes() {
	token := cfToken(jwt.MapClaims{"sub": g.name})
	_, events := g.connect(centrifuge.Config{Token: token})
	events.want(g.T, "connected")
	g.node.call(g.T, "disconnect", map[string]any{"user": g.name})
	events.want(g.T, "disconnected 3503")

	g.node.call(g.T, "block", map[string]any{"user": g.name, "for_ms": 600000})
	_, events = g.connect(centrifuge.Config{Token: token})
	events.want(g.T, "disconnected 3507")

	_, events = g.connect(centrifuge.Config{Token: cfSign("wrong", jwt.MapClaims{"sub": "ann"})})
	events.want(g.T, "disconnected 3500")
}
