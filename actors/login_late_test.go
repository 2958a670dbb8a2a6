package actors

import (
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// loginRouter is a Router that authenticates a client through the method login.USER. The
// method feed.prices is a streaming RPC that never ends. Tests must call the router from a
// single goroutine.
type loginRouter struct {
	streams []ports.Call
	users   []string // users that made the other calls
}

func (r *loginRouter) Call(c ports.Call) bool {
	user, isLogin := strings.CutPrefix(c.Method, "login.")
	switch {
	case isLogin:
		c.Respond(ports.Response{Authenticated: true, User: strings.TrimPrefix(user, "nobody")})
	case c.Unauthenticated:
		c.Respond(ports.Response{Err: session.ErrUnauthenticated})
	case c.Method == "feed.prices":
		r.streams = append(r.streams, c)
	default:
		r.users = append(r.users, c.User)
		c.Respond(ports.Response{})
	}
	return true
}

func (r *loginRouter) EndStreams(conn any, why error) (ids []uint32) {
	r.streams = slices.DeleteFunc(r.streams, func(c ports.Call) bool {
		if c.Conn == conn {
			ids = append(ids, c.ID)
			c.Respond(ports.Response{Err: why})
		}
		return c.Conn == conn
	})
	return ids
}

func (*loginRouter) Authenticates() bool                  { return true }
func (*loginRouter) ControlStream(any, uint32, int, bool) {}
func (*loginRouter) Leave(any)                            {}

func newLoginWorld(t *testing.T) (*world, *loginRouter, *fakeJournal) {
	w, router, journal := newWorld(t, nil), new(loginRouter), new(fakeJournal)
	w.system.router, w.system.journal = router, journal
	return w, router, journal
}

func (c *client) wantsOne(part string) {
	c.w.t.Helper()
	c.w.settle()
	if got := c.got(); strings.Count(got, part) != 1 {
		c.w.t.Errorf("got %s, want %s once", got, part)
	}
}

func TestRPCLoginGuardsEveryCommand(t *testing.T) {
	w, router, journal := newLoginWorld(t)
	commands := messages(subscribeMessage(2, "news"), unsubscribeMessage(3, "news"), publishMessage(4, "news", "1"), rpcMessage(5, "shop.order", "1"),
		historyMessage(6, &clientv1.GetHistory{Channel: "news"}), refreshMessage(7, "ann"),
		&clientv1.ClientMessage{Id: 8, Body: &clientv1.ClientMessage_Presence{Presence: &clientv1.GetPresence{Channel: "news"}}})
	w.dial("").say(pingMessage(9)) // a ping does not extend the login deadline
	c := w.attach(codec.JSON)
	c.say(append(messages(connectMessage(1, "", "")), commands...)...)
	c.say(commands...)
	if got := c.got(); strings.Count(got, `"code":401`) != 2*len(commands) || strings.Count(got, `"temporary":true`) != 2*len(commands) {
		t.Errorf("got %s, want a temporary error 401 for each command", got)
	}
	id := c.conn.sessionID
	if sessions, _ := w.system.Change(t.Context(), Change{Tenant: "acme", Session: id, Subscribe: []string{"news"}}); sessions != 0 || w.system.DeliverSession("acme", id, []byte("1")) {
		t.Error("the application reached a session that has not logged in")
	}
	w.tick(w.system.config.ConnectTimeout + time.Second)
	if got := w.recorder.closedBy(cause.ConnectTimeout); got != 2 || len(router.users) != 0 {
		t.Errorf("%d connections timed out and %d calls were made, want 2 and 0", got, len(router.users))
	}
	journal.wants(t)
}

func TestRPCLoginNamesTheUser(t *testing.T) {
	w, router, journal := newLoginWorld(t)
	c := w.dial("")
	id := c.connected().Session
	c.say(rpcMessage(2, "login.ann", "1"))
	c.wantsOne(`{"id":2,"rpc":`)
	c.subscribe("news").say(rpcMessage(3, "shop.order", "1"), rpcMessage(4, "login.ann", "1"))
	w.tick(w.system.config.ConnectTimeout + time.Second)
	found, _ := w.system.Sessions(SessionQuery{Tenant: "acme", User: "ann", Limit: 5})
	if len(found) != 1 || found[0].Session != id || w.system.DeliverUser("acme", "ann", []byte("1")) != 1 || !slices.Equal(router.users, []string{"ann"}) {
		t.Errorf("got the sessions %v and calls of %q, want one of ann each", found, router.users)
	}
	c.take()
	c.say(rpcMessage(5, "login.bob", "1"))
	c.wantsOne(`"code":403`)
	journal.wants(t, "open acme ann g1 192.0.2.1 / resumed=false from=", "closed ann g1 "+cause.BadToken.String())
}

func TestRPCLoginWithoutAUser(t *testing.T) {
	w, _, _ := newLoginWorld(t)
	c := w.dial("")
	id := c.connected().Session
	c.say(rpcMessage(2, "login.nobody", "1"))
	if !w.system.DeliverSession("acme", id, []byte("1")) {
		t.Error("the session is not open")
	}
}

func TestRPCLoginOfABlockedUser(t *testing.T) {
	w, _, journal := newLoginWorld(t)
	w.system.Block("acme", "eve", w.clock.Now().Add(time.Hour))
	c := w.dial("")
	c.say(rpcMessage(2, "login.eve", "1"))
	if got := c.got(); strings.Contains(got, `"rpc"`) || w.recorder.closedBy(cause.Forbidden) != 1 {
		t.Errorf("got %s, want the close %d", got, cause.Forbidden)
	}
	journal.wants(t)
}

func TestRPCLoginWaitsForTheJournal(t *testing.T) {
	w, _, journal := newLoginWorld(t)
	journal.hold = true
	accepted, rejected := w.dial(""), w.dial("")
	for _, c := range []*client{accepted, rejected} {
		c.connected()
		c.say(rpcMessage(2, "login.ann", "1"))
		c.say(subscribeMessage(3, "news"))
		c.wants()
	}
	journal.answer(nil)
	journal.answer(errFake503)
	accepted.wantsOne(`"subscribed"`)
	rejected.wantsOne(`{"id":2,"error":{"code":503`)
}

func TestResumeDoesNotBypassRPCLogin(t *testing.T) {
	w, _, _ := newLoginWorld(t)
	first := w.dial("")
	welcome := first.connected()
	first.say(rpcMessage(2, "login.ann", "1"))
	first.take()
	second := w.resume("", welcome.ResumeToken)
	if got := second.connected(); !got.Resumed || got.Session != welcome.Session || got.User != "" {
		t.Errorf("got %v, want the same session without a user", got)
	}
	second.say(subscribeMessage(2, "news"))
	second.wantsOne(`"code":401`)
	w.system.DeliverUser("acme", "ann", []byte("1"))
	first.wantsOne(`"direct"`)
	second.say(rpcMessage(3, "login.ann", "1"))
	first.wantsOne(`"replaced"`)
	second.subscribe("news")
}

func TestStreamsEndWithATemporaryError(t *testing.T) {
	for reason, end := range map[string]func(w *world, c *client, resumeToken string){
		"node is shutting down": func(_ *world, c *client, _ string) { c.conn.Kick(cause.Shutdown, 0) },
		"session moved to":      func(_ *world, c *client, _ string) { c.conn.Kick(cause.Moved, 0) },
		"session moved": func(w *world, c *client, resumeToken string) {
			c.conn.Move(&clientv1.Move{WithinMs: 60_000})
			w.settle()
			w.resume("ann", resumeToken)
		},
	} {
		w, _, _ := newLoginWorld(t)
		c := w.dial("ann") // a client with a token does not need to log in
		token := c.connected().ResumeToken
		c.say(rpcMessage(2, "feed.prices", "1"))
		end(w, c, token)
		if got := c.got(); strings.Count(got, `{"id":2,"error":{"code":503`) != 1 || !strings.Contains(got, reason) || !strings.Contains(got, `"temporary":true`) {
			t.Errorf("%s: got %s", reason, got)
		}
	}
}
