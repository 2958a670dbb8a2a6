package actors

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/names"
	"hawser/proto/support/channelrule"
)

// relabeled is a dialect that uses hawser's JSON messages under another protocol's name. A
// connection token is the name of a user who signs in, and a subscription token is a Permit in
// JSON. It is also its own Translator and Framer.
type relabeled struct {
	ports.Dialect
	protocol codec.Protocol
}

func (d relabeled) Protocol() codec.Protocol { return d.protocol }
func (d relabeled) ListsUsers() bool {
	return d.protocol == codec.Pusher || d.protocol == addedProtocol
}
func (d relabeled) NewTranslator(string) ports.Translator { return d }
func (relabeled) Start(*ports.Translation)                {}
func (relabeled) FromClient([]byte, *ports.Translation)   {}
func (relabeled) Heartbeat(*ports.Translation)            {}
func (relabeled) AppendState(b []byte) ([]byte, bool)     { return b, true }
func (relabeled) Farewell(c cause.Code) ports.Farewell    { return ports.Farewell{Reason: c.String()} }

func (relabeled) AppendShared(dst []byte, m *clientv1.ServerMessage, _ bool) []byte {
	if from := m.GetPublication().GetSender(); from != nil {
		return fmt.Appendf(dst, "from %s %s %s", from.User, from.Session, from.Data)
	}
	return codec.AppendServer(dst, codec.JSON, m)
}

func (relabeled) ToClient(r ports.Reply, out *ports.Translation) {
	out.Send(codec.AppendServer(nil, codec.JSON, r.Message))
}

func (relabeled) Verify(c ports.Credential, done func(ports.Identity, error)) {
	done(ports.Identity{User: c.Token, SignIn: true}, nil)
}

func (relabeled) VerifySubscription(c ports.Credential, done func(session.Permit, ports.Identity, error)) {
	var token struct {
		User, Data string
		Publish    bool
	}
	if json.Unmarshal([]byte(c.Token), &token) != nil {
		done(session.Permit{}, ports.Identity{}, errFake401)
		return
	}
	p := session.Permit{User: token.User, Publish: token.Publish}
	if token.Data != "" {
		p.Data = []byte(token.Data)
	}
	done(p, ports.Identity{}, nil)
}

func (relabeled) Data(_ ports.Wire, payloads ...[]byte) *outbox.Frame {
	return outbox.NewFrame(bytes.Join(payloads, nil))
}

func (relabeled) CloseWith(_ uint16, reason string) *outbox.Frame {
	return outbox.NewFrame([]byte("close " + reason))
}

// addedProtocol is a dialect that no other package knows. It has the highest possible number.
var addedProtocol = codec.RegisterDialect(codec.Protocol(ports.ProtocolCount-1), codec.Format{Name: "added", Text: true})

// newRelabeledWorld returns a world with presence and relabeled dialects.
func newRelabeledWorld(t *testing.T) (*world, *fakePresence) {
	w := newWorld(t, nil)
	p, s := attended(w), w.system
	for _, p := range []codec.Protocol{codec.Pusher, codec.CentrifugoJSON, addedProtocol} {
		s.dialects[p] = relabeled{protocol: p}
	}
	s.framer = relabeled{}
	encoder := s.encoder.(ruleEncoder)
	encoder.framer = s.framer
	s.encoder = encoder
	err := s.SetRules([]Rule{
		{Pattern: "closed", Subscribe: Refuse},
		{Pattern: "user.{user}", Subscribe: channelrule.ByUser},
		{Pattern: "open", Subscribe: Allow, Presence: true},
		{Pattern: ">", Subscribe: ByToken, Publish: ByToken, PublishTo: ToChannel, Presence: true, Sender: true},
	})
	if err != nil {
		t.Fatal(err)
	}
	return w, p
}

// dialAs connects a client of the given protocol and discards the response.
func (w *world) dialAs(p codec.Protocol, token string) *client {
	c := w.attach(p)
	c.say(connectMessage(1, token, ""))
	w.settle()
	c.take()
	return c
}

// exchange sends a command and returns the frames that arrive as a result.
func (c *client) exchange(m *clientv1.ClientMessage) string {
	c.say(m)
	c.w.settle()
	return strings.Join(c.take(), "\n")
}

func (c *client) subscribeWith(channel, token string) string {
	return c.exchange(&clientv1.ClientMessage{Id: 2, Body: &clientv1.ClientMessage_Subscribe{Subscribe: &clientv1.Subscribe{Channel: channel, Token: token, Presence: true}}})
}

func wantPart(t *testing.T, what, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) || want == "" && got != "" {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func TestPermitDecidesSubscription(t *testing.T) {
	w, p := newRelabeledWorld(t)
	w.system.Block("acme", "eve", w.clock.Now().Add(time.Hour))
	for _, c := range []struct{ channel, token, want, member string }{
		{"room", `{"user":"ann"}`, `"subscribed"`, "+ann room"},
		{"open", `{"user":"ann"}`, `"subscribed"`, "+ann open"},
		{"open", "forged", `"code":401`, ""},
		{"room", "", `"code":403`, ""},
		{"closed", "{}", `"code":403`, ""},
		{"user.ann", `{"user":"ann"}`, `"code":403`, ""},
		{"room", `{"user":"eve"}`, "blocked", ""},
		{"room", `{"user":"a\nb"}`, `"code":400`, ""},
		{"room", `{"data":"{"}`, `"code":400`, ""},
	} {
		what := c.channel + " with " + c.token
		wantPart(t, what, w.dialAs(codec.Pusher, "").subscribeWith(c.channel, c.token), c.want)
		wantPart(t, what, p.took(), c.member)
	}
}

func TestPermitLastsAsLongAsSubscription(t *testing.T) {
	w, _ := newRelabeledWorld(t)
	c := w.dialAs(codec.CentrifugoJSON, "bob")
	c.subscribeWith("room", `{"user":"ann","publish":true}`)
	c.subscribeWith("other", "{}")
	wantPart(t, "refresh", c.exchange(refreshMessage(3, "bob")), "refreshed")
	wantPart(t, "publish", c.exchange(publishMessage(4, "room", "1")), "published")
	wantPart(t, "sender", strings.Join(w.broker.published, ""), "room from ann")
	wantPart(t, "publish to another channel", c.exchange(publishMessage(5, "other", "1")), `"code":403`)
	c.exchange(unsubscribeMessage(6, "room"))
	wantPart(t, "publish after unsubscribe", c.exchange(publishMessage(7, "room", "1")), `"code":403`)
}

func TestPermitReplacesServerSideSubscription(t *testing.T) {
	w, p := newRelabeledWorld(t)
	c := w.dialAs(codec.Pusher, "bob")
	w.system.Change(t.Context(), Change{Tenant: "acme", User: "bob", Subscribe: []string{"room"}})
	wantPart(t, "forged token", c.subscribeWith("room", "forged"), `"code":401`)
	wantPart(t, "valid token", c.subscribeWith("room", `{"user":"ann"}`), `{"id":2,"subscribed"`)
	wantPart(t, "presence", p.took(), "+bob room, -bob room true, +ann room")
}

func TestOnlyDialectsSeeSenderDetails(t *testing.T) {
	w, _ := newRelabeledWorld(t)
	c := w.dialAs(codec.CentrifugoJSON, "")
	c.subscribeWith("room", "{}")
	p := &clientv1.Publication{Channel: "room", Sender: &clientv1.Sender{User: "ann", Session: "s1", Data: []byte("7")}}
	w.system.DeliverPublication("acme", p)
	w.settle()
	c.wants("from ann s1 7")
	live := withoutDialectFields(&clientv1.ServerMessage{Body: &clientv1.ServerMessage_Publication{Publication: p}})
	page := withoutDialectFields(&clientv1.ServerMessage{Body: &clientv1.ServerMessage_History{History: &clientv1.History{Publications: []*clientv1.Publication{p}}}})
	for _, got := range []*clientv1.Publication{live.GetPublication(), page.GetHistory().Publications[0]} {
		if codec.HasSenderDetails(got) || got.Sender.User != "ann" || !codec.HasSenderDetails(p) {
			t.Errorf("got sender %v from %v, want a copy with only the user", got.Sender, p.Sender)
		}
	}
}

func TestSignIn(t *testing.T) {
	w, p := newRelabeledWorld(t)
	journal := new(fakeJournal)
	w.system.journal = journal
	c := w.dialAs(codec.Pusher, "")
	c.subscribeWith("open", "")
	wantPart(t, "own channel before", c.subscribeWith("user.ann", ""), `"code":403`)
	wantPart(t, "sign-in", c.exchange(refreshMessage(3, "ann")), "refreshed")
	wantPart(t, "presence", p.took(), "+ open, -ann open true, +ann open")
	wantPart(t, "own channel", c.subscribeWith("user.ann", ""), "subscribed")
	wantPart(t, "second sign-in", c.exchange(refreshMessage(4, "bob")), "different user")
	if found, _ := w.system.Sessions(SessionQuery{Tenant: "acme", User: "ann", Limit: 9}); len(found) != 1 || found[0].Protocol != "pusher" {
		t.Errorf("got the sessions %v for ann, want one with the protocol pusher", found)
	}
	if got := w.system.Stats().Protocols; got.byProtocol != [ports.ProtocolCount]int{codec.Pusher: 1} {
		t.Errorf("got the protocol counts %v, want one Pusher connection", got)
	}
	w.system.Block("acme", "ann", w.clock.Now().Add(time.Hour))
	wantPart(t, "block", c.got(), "close forbidden")
	if want := []string{"signed in ann pusher", "closed ann g1 forbidden"}; !slices.Equal(journal.lines[1:], want) {
		t.Errorf("journal: got %q, want %q after the open record", journal.lines, want)
	}
	got := w.dialAs(codec.Pusher, "").exchange(refreshMessage(3, "ann"))
	if !strings.Contains(got, "close forbidden") || strings.Contains(got, "refreshed") {
		t.Errorf("sign-in of a blocked user: got %q, want only a close", got)
	}
	wantPart(t, "hawser's own protocol", w.dialAs(codec.JSON, "").exchange(refreshMessage(3, "bob")), "different user")
	w.close()
	p.check(t)
}

func TestPresenceByUser(t *testing.T) {
	for _, protocol := range []codec.Protocol{codec.Pusher, addedProtocol} {
		t.Run(protocol.Name(), func(t *testing.T) { testPresenceByUser(t, protocol) })
	}
}

func testPresenceByUser(t *testing.T, protocol codec.Protocol) {
	w, p := newRelabeledWorld(t)
	member := func(session, user string) []*clientv1.Member {
		return []*clientv1.Member{{Session: session, User: user}}
	}
	users, sessions := w.dialAs(protocol, ""), w.dialAs(codec.CentrifugoJSON, "joe")
	users.subscribeWith("room", `{"user":"ann","data":"{ \"a\": 1 }"}`)
	sessions.subscribeWith("room", "{}")
	users.exchange(&clientv1.ClientMessage{Id: 3, Body: &clientv1.ClientMessage_Presence{Presence: &clientv1.GetPresence{Channel: "room"}}})
	w.system.UsersChanged("acme", "room", member("b1", "bob"), nil)
	p.answer(member("b1", "bob"), 1, nil)
	w.settle()
	if got := users.take(); len(got) != 1 || !strings.Contains(got[0], `"user":"ann","data":{"a":1}}],"total":2,"users":2`) {
		t.Errorf("got %q, want only the list, with bob and the client's own user", got)
	}
	w.system.UsersChanged("acme", "room", member("a1", "ann"), member("b1", "bob"))
	w.system.PresenceChanged("acme", "room", member("e2", "eve"), member("e1", "eve"), nil)
	w.settle()
	users.wants(`{"leave":{"channel":"room","member":{"session":"b1","user":"bob"}}}`)
	sessions.wants(`{"join":{"channel":"room","member":{"session":"e2","user":"eve"}}}`, `{"leave":{"channel":"room","member":{"session":"e1","user":"eve"}}}`)
	users.exchange(unsubscribeMessage(4, "room"))
	users.subscribeWith("room", `{"user":"ann"}`)
	w.system.UsersChanged("acme", "room", member("b2", "bob"), nil)
	w.settle()
	users.wants() // the new subscription has not received the list
}

func TestDialectCannotMove(t *testing.T) {
	w, _ := newRelabeledWorld(t)
	c := w.dialAs(codec.Pusher, "")
	c.conn.Invite(&clientv1.Move{WithinMs: 1000})
	w.tick(2 * time.Second)
	c.wants()
	c.conn.Move(&clientv1.Move{WithinMs: 1000})
	wantPart(t, "drain", c.got(), "close moved")
}

// TestScopedRuleAppliesToOpenConnections covers a reload that gives a tenant its first Pusher app.
func TestScopedRuleAppliesToOpenConnections(t *testing.T) {
	w, _ := newRelabeledWorld(t)
	setRules := func(rules ...Rule) {
		if err := w.system.SetRules(rules); err != nil {
			t.Fatal(err)
		}
	}
	open := Rule{Pattern: ">", Subscribe: Allow}
	setRules(open)
	own, dialect := w.dialAs(codec.JSON, "ann"), w.dialAs(codec.CentrifugoJSON, "bob")
	setRules(Rule{Pattern: ">", Subscribe: Refuse, Scope: &names.Scope{Tenants: map[string]bool{"acme": true}, Prefix: "private-"}}, open)
	wantPart(t, "hawser's own protocol", own.subscribeWith("private-x", ""), `"code":403`)
	wantPart(t, "dialect", dialect.subscribeWith("private-x", ""), `"code":403`)
	wantPart(t, "a dialect's token is still verified", dialect.subscribeWith("news", "forged"), `"code":401`)
	setRules(open)
	wantPart(t, "after the rule is removed", own.subscribeWith("private-x", ""), "subscribed")
}

func TestBlockReachesPresenceMember(t *testing.T) {
	w, p := newRelabeledWorld(t)
	join := func(user string) *client {
		c := w.dialAs(codec.Pusher, "")
		c.subscribeWith("room", `{"user":"`+user+`"}`)
		return c
	}
	list := func(c *client) string {
		c.exchange(&clientv1.ClientMessage{Id: 3, Body: &clientv1.ClientMessage_Presence{Presence: &clientv1.GetPresence{Channel: "room"}}})
		p.answer(nil, 0, nil)
		w.settle()
		return strings.Join(c.take(), "\n")
	}
	member, joining, other := join("eve"), join("eve"), join("ann")
	list(member)
	list(other)
	w.system.Block("other", "ann", w.clock.Now().Add(time.Hour))
	w.system.Block("acme", "eve", w.clock.Now().Add(time.Hour))
	w.settle()
	wantPart(t, "member", member.got(), "close forbidden")
	if got := list(joining); !strings.Contains(got, "close forbidden") || strings.Contains(got, `"presence"`) {
		t.Errorf("a member who was still joining: got %q, want only a close", got)
	}
	other.wants()
}
