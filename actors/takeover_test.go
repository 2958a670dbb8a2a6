package actors

import (
	"strings"
	"testing"
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
)

// message is a Takeover in transit.
type message struct {
	from, to string
	ports.Takeover
}

// mesh holds the messages between nodes until the test delivers them.
type mesh struct {
	waiting []message
	all     map[string]*world
}

// port connects one node to a mesh.
type port struct {
	*mesh
	node string
}

// Takeover implements Fence.
func (p port) Takeover(to string, t ports.Takeover) {
	p.waiting = append(p.waiting, message{p.node, to, t})
}

// CheckSession implements Fence.
func (p port) CheckSession(node, tenant, session string, _ bool, done func(bool)) {
	done(p.all[node].system.HasRecentSession(tenant, session))
}

// nodes returns one world for each name. The worlds exchange takeovers through the returned
// mesh.
func nodes(t *testing.T, names ...string) (*mesh, map[string]*world) {
	all := map[string]*world{}
	m := &mesh{all: all}
	for _, name := range names {
		w := newWorld(t, func(c *Config) { c.Node = name })
		w.system.fence = port{m, name}
		all[name] = w
	}
	return m, all
}

func (m *mesh) lose(i int) message {
	msg := m.waiting[i]
	m.waiting = append(m.waiting[:i:i], m.waiting[i+1:]...)
	return msg
}

func (m *mesh) deliver(all map[string]*world, i int) {
	msg := m.lose(i)
	all[msg.to].system.HandleTakeover(msg.Takeover)
	all[msg.from].system.ConfirmTakeover(msg.to, msg.Takeover)
}

// TestFencedByAnotherNode verifies that a connection is closed with cause.Replaced when its
// session is resumed on another node.
func TestFencedByAnotherNode(t *testing.T) {
	m, all := nodes(t, "a", "b")
	one := all["a"].dial("ann")
	first := one.connected()
	two := all["b"].resume("ann", first.ResumeToken)
	if c := two.connected(); !c.Resumed || c.Session != first.Session {
		t.Fatalf("got %v, want the session of before", c)
	}
	if len(m.waiting) != 1 || m.waiting[0] != (message{"b", "a", two.claims("b")}) {
		t.Fatalf("sent %v", m.waiting)
	}
	m.deliver(all, 0)
	one.wants(`{"disconnect":{"code":4409,"reason":"replaced","reconnect":false,"retry_after_ms":0}}`, "close replaced")
	if all["a"].system.HasSession("acme", first.Session) || !all["b"].system.HasSession("acme", first.Session) {
		t.Error("want the session on b only")
	}
	// Resume on node a with the first token. The generation continues from node b's value,
	// and node b is notified.
	three := all["a"].resume("ann", first.ResumeToken)
	three.connected()
	if three.conn.generation != 3 || len(m.waiting) != 1 || m.waiting[0].to != "b" {
		t.Fatalf("generation %d, sent %v", three.conn.generation, m.waiting)
	}
	m.deliver(all, 0)
	if !strings.Contains(two.got(), "close replaced") || len(m.waiting) != 0 {
		t.Errorf("b: got %s, sent %v", two.got(), m.waiting)
	}
}

// TestFencedWhileMoving verifies that a connection that was asked to move keeps delivering
// after another node has taken over its session.
func TestFencedWhileMoving(t *testing.T) {
	m, all := nodes(t, "a", "b")
	one := all["a"].dial("ann")
	token := one.connected().ResumeToken
	one.subscribe("news").take()
	one.conn.Move(moveTo("wss://b", 5*time.Second))
	all["a"].settle()
	one.take()
	all["b"].resume("ann", token)
	m.deliver(all, 0)
	all["a"].system.Deliver("acme", "news", 1, []byte("1"))
	all["a"].settle()
	one.say(unsubscribeMessage(3, "news"))
	one.hears("1 e3(409)")
	if users := all["a"].system.DeliverUser("acme", "ann", []byte("1")); users != 0 {
		t.Error("a direct message went to the old connection")
	}
	all["a"].tick(6 * time.Second)
	if got := all["a"].recorder.closedBy(cause.Moved); got != 1 {
		t.Errorf("closed as moved: %d, want 1", got)
	}
}

// TestInvited verifies that a client that is invited to move may stay connected. If it does
// move, its old connection keeps delivering until the move is complete.
func TestInvited(t *testing.T) {
	m, all := nodes(t, "a", "b")
	one, two := all["a"].dial("ann"), all["a"].dial("bob")
	token := one.connected().ResumeToken
	one.subscribe("news").take()
	two.connected()
	one.conn.Invite(moveTo("wss://b", 5*time.Second))
	two.conn.Invite(moveTo("wss://b", 5*time.Second))
	all["a"].settle()
	const invitation = `{"move":{"url":"wss://b","node":"n2","within_ms":5000,"reason":"drain"}}`
	one.wants(markOf("news"), invitation)
	two.wants(invitation)
	all["a"].tick(6 * time.Second)
	if two.conn.Moving() || all["a"].recorder.closedBy(cause.Moved) != 0 {
		t.Error("a client that stays is closed")
	}
	all["b"].resume("ann", token)
	m.deliver(all, 0)
	all["a"].system.Deliver("acme", "news", 1, []byte("1"))
	all["a"].settle()
	one.hears("1")
	all["a"].tick(session.InviteGracePeriod + time.Second)
	if got := all["a"].recorder.closedBy(cause.Moved); got != 1 {
		t.Errorf("closed as moved: %d, want 1", got)
	}
}

// TestOldTokenElsewhere verifies that a long-lived connection can resume on another node
// even though its token is older than the resume window. The issuing node must confirm the
// session.
func TestOldTokenElsewhere(t *testing.T) {
	_, all := nodes(t, "a", "b")
	one := all["a"].dial("ann")
	token := one.connected().ResumeToken
	for _, w := range all {
		w.resumer.stale.Store(true)
		w.resumer.ask.Store(true)
	}
	one.conn.SocketClosed(cause.PeerLost)
	all["a"].settle()
	two := all["b"].resume("ann", token)
	if c := two.connected(); !c.Resumed {
		t.Errorf("got %v a moment after its end, want the session of before", c)
	}
	two.conn.SocketClosed(cause.PeerLost)
	all["b"].settle()
	for _, w := range all {
		w.tick(DefaultConfig().ResumeWindow + time.Second)
		w.tick(time.Second)
	}
	if c := all["b"].resume("ann", token).connected(); c.Resumed {
		t.Errorf("got %v after the window, want a new session", c)
	}
}

// silentFence is a Fence whose requests time out.
type silentFence struct{}

func (silentFence) Takeover(string, ports.Takeover)                             {}
func (silentFence) CheckSession(_, _, _ string, ifSilent bool, done func(bool)) { done(ifSilent) }

// TestSilentIssuer verifies that a stale token is accepted if the issuing node does not
// respond, unless the token requires confirmation.
func TestSilentIssuer(t *testing.T) {
	for _, mustConfirm := range []bool{false, true} {
		w := newWorld(t, nil)
		w.system.fence = silentFence{}
		w.resumer.stale.Store(true)
		w.resumer.ask.Store(true)
		token := w.resumer.Issue(ports.ResumeState{
			Session:     "s",
			Tenant:      "acme",
			User:        "ann",
			Node:        "n2",
			MustConfirm: mustConfirm,
		})
		if resumed := w.resume("ann", token).connected().Resumed; resumed == mustConfirm {
			t.Errorf("MustConfirm %v: resumed is %v", mustConfirm, resumed)
		}
	}
}

// claims returns the Takeover that announces c's connection on the given node.
func (c *client) claims(node string) ports.Takeover {
	return ports.Takeover{
		Tenant:     c.conn.tenant,
		Session:    c.conn.sessionID,
		Generation: c.conn.generation,
		Since:      c.conn.since,
		Node:       node,
	}
}

// TestLostAnswer simulates a client that misses the reply to its connect command and
// retries with the same resume token. It verifies that the second connection gets the
// session, regardless of which node accepted the first. The simulator found this bug
// (scenario "anything", tier S0, seed 575).
func TestLostAnswer(t *testing.T) {
	for _, names := range [][]string{{"b", "c"}, {"c", "b"}} {
		m, all := nodes(t, "a", "b", "c")
		token := all["a"].dial("ann").connected().ResumeToken
		unheard := all[names[0]].resume("ann", token)
		for _, w := range all {
			w.clock.advance(time.Second)
		}
		second := all[names[1]].resume("ann", token)
		for len(m.waiting) > 0 {
			m.deliver(all, len(m.waiting)-1)
		}
		if got := second.got(); strings.Contains(got, "close") || !strings.Contains(unheard.got(), "close replaced") {
			t.Errorf("%s, then %s: the second got %s, want only the first replaced", names[0], names[1], got)
		}
	}
}

// TestFenceOrder verifies that the higher node name wins if two connections have the same
// connect time, regardless of the message order. A node's own takeover and a takeover for
// another tenant are ignored.
func TestFenceOrder(t *testing.T) {
	m, all := nodes(t, "a", "b", "c")
	token := all["a"].dial("ann").connected().ResumeToken
	b, c := all["b"].resume("ann", token), all["c"].resume("ann", token)
	session := b.connected().Session
	for _, t := range []ports.Takeover{
		b.claims("b"),
		c.claims("c"),
		{Tenant: "rival", Session: session, Since: c.conn.since + 1, Node: "b"},
	} {
		all["c"].system.HandleTakeover(t)
	}
	if strings.Contains(c.got(), "close") {
		t.Errorf("c gave way: %s", c.got())
	}
	if last := m.waiting[len(m.waiting)-1]; last != (message{"c", "b", c.claims("c")}) {
		t.Errorf("the last message is %v, want b to hear of c", last)
	}
	for len(m.waiting) > 0 {
		m.deliver(all, 0)
	}
	if !strings.Contains(b.got(), "close replaced") || strings.Contains(c.got(), "close") {
		t.Errorf("b got %s, c got %s: want only b replaced", b.got(), c.got())
	}
}

// TestKickedSessionStaysOut verifies that a kicked session cannot be resumed on this node,
// from the moment of the kick until its tokens expire.
func TestKickedSessionStaysOut(t *testing.T) {
	w := newWorld(t, nil)
	one := w.dial("ann")
	token, session := one.connected().ResumeToken, one.conn.sessionID
	one.set(&one.stays, true) // the old socket is still open when the client reconnects
	one.conn.Kick(cause.Kicked, 0)
	for range 2 {
		if c := w.resume("ann", token).connected(); c.Resumed || c.Session == session {
			t.Errorf("resumed %v as %s, want a new session", c.Resumed, c.Session)
		}
		one.conn.SocketClosed(cause.PeerLost)
		w.settle()
	}
	w.clock.advance(DefaultConfig().ResumeWindow / 2)
	w.system.Tick()
	if w.resume("ann", token).connected().Resumed {
		t.Error("resumed within the window")
	}
	w.resumer.stale.Store(true) // tokens are stale once the resume window has passed
	w.clock.advance(DefaultConfig().ResumeWindow)
	w.system.Tick()
	if w.resume("ann", token).connected().Resumed {
		t.Error("resumed after the window")
	}
}

// TestMintFindsHome verifies that session ids are generated until the placement ring
// assigns one to this node or the attempt limit is reached.
func TestMintFindsHome(t *testing.T) {
	w := newWorld(t, nil)
	asked := 0
	w.system.isHome = func(tenant, session string) bool {
		asked++
		return tenant == "acme" && strings.HasPrefix(session, "A")
	}
	if c := w.dial("ann").connected(); !strings.HasPrefix(c.Session, "A") || asked < 2 {
		t.Errorf("session %s after %d draws, want one that begins with A", c.Session, asked)
	}
	asked = 0
	w.system.isHome = func(string, string) bool { asked++; return false }
	if c := w.dial("ann").connected(); c.Session == "" || asked != maxIDAttempts {
		t.Errorf("session %q after %d draws, want the last of %d", c.Session, asked, maxIDAttempts)
	}
}
