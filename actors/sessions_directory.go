package actors

import (
	"slices"
	"strings"
	"sync"
	"time"

	"hawser/actors/internal/sorted"
	"hawser/actors/ports"
	"hawser/proto/cause"
	"hawser/proto/support/steady"
)

// sessionKey identifies a session and userKey identifies a user, each within a tenant.
type (
	sessionKey struct{ tenant, session string }
	userKey    struct{ tenant, user string }
)

func (c *Conn) key() sessionKey { return sessionKey{c.tenant, c.sessionID} }

// directory indexes the node's connections by session and by user. A single mutex is
// sufficient, because the directory is mostly used only for connects, disconnects and
// direct messages.
type directory struct {
	mu       sync.Mutex
	sessions map[string]*Conn                // guarded by mu; by session id, which is unique across tenants
	ordered  sorted.Set[*Conn, sessionOrder] // guarded by mu; the values of sessions
	users    map[userKey]*Conn               // guarded by mu; head of a list linked by Conn.nextOfUser
	// reserved maps each session id to the connections that are waiting to claim that
	// session. A connection claims its session once the journal has accepted the
	// connection. The map is guarded by mu.
	reserved map[string][]*Conn
	// superseded holds, by session id, the open connections whose session a newer connection has taken, and the
	// finishing connections. It is guarded by mu.
	superseded map[string][]*Conn

	perTenant map[string]int // guarded by mu; number of connections that count toward each tenant's limit

	blocked map[userKey]int64 // guarded by mu; when each blocked user may connect again, in Unix nanoseconds

	// Disconnected sessions are retained until the resume window has passed. The departures
	// field lists these sessions in order of disconnection. Both fields are guarded by mu.
	absent     map[sessionKey]absence
	departures []departure
}

// sessionOrder sorts connections by ports.SessionRef.Key.
type sessionOrder struct{}

// Compare implements sorted.Order.
func (sessionOrder) Compare(a, b *Conn) int {
	if a.tenant != b.tenant {
		return strings.Compare(a.tenant+"/", b.tenant+"/")
	}
	return strings.Compare(a.sessionID, b.sessionID)
}

// absence describes a session that has no connection on this node.
type absence struct {
	at     int64         // time of disconnection, from steady.Nanos
	holder *takeoverRank // rank of the connection that now owns the session; nil if unknown; may be the "kicked" sentinel
	user   string        // empty if the session is anonymous or was never connected to this node
}

// kicked is a sentinel value for absence.holder. It marks a session that was kicked and
// must not be resumed.
var kicked = new(takeoverRank)

// departure records when a session lost its connection.
type departure struct {
	key sessionKey
	at  int64 // from steady.Nanos
}

// maxResumable limits the number of disconnected sessions in the directory. On overflow,
// the oldest session is evicted. If that session's client then reconnects with a token
// older than the resume window, the client gets a new session.
const maxResumable = 1 << 17

func newDirectory() *directory {
	return &directory{
		sessions:   make(map[string]*Conn),
		users:      make(map[userKey]*Conn),
		perTenant:  make(map[string]int),
		reserved:   make(map[string][]*Conn),
		superseded: make(map[string][]*Conn),
		blocked:    make(map[userKey]int64),
		absent:     make(map[sessionKey]absence),
	}
}

// expire removes the sessions that disconnected before the given time. It also enforces
// maxResumable.
func (d *directory) expire(before time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n, limit := 0, steady.Nanos(before)
	for n < len(d.departures) && (d.departures[n].at < limit || len(d.departures)-n > maxResumable) {
		if d.absent[d.departures[n].key].at == d.departures[n].at { // skip the entry if the session has disconnected again in the meantime
			delete(d.absent, d.departures[n].key)
		}
		n++
	}
	d.departures = slices.Delete(d.departures, 0, n)
}

// reserve records that c is about to claim the session identified by its resume token. It
// assigns c a higher generation than every known connection that owns or has reserved the
// session.
//
// If the session was kicked, reserve returns false without recording anything. It does the
// same if the token is stale and this node has no record of the session.
func (d *directory) reserve(c *Conn, stale bool) (ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	absent, left := d.absent[c.key()]
	older := d.sessions[c.sessionID]
	if absent.holder == kicked || stale && !left && older == nil {
		return false
	}
	if older != nil {
		c.raiseRankAbove(older.generation, older.since)
	}
	if absent.holder != nil {
		c.raiseRankAbove(absent.holder.Generation, absent.holder.Since)
	}
	for _, other := range d.reserved[c.sessionID] {
		c.raiseRankAbove(other.generation, other.since)
	}
	d.reserved[c.sessionID] = append(d.reserved[c.sessionID], c)
	return true
}

// raiseRankAbove ensures that c takes precedence over another connection of its session. The
// arguments are the other connection's generation and connect time.
func (c *Conn) raiseRankAbove(generation uint64, since int64) {
	c.generation, c.since = max(c.generation, generation+1), max(c.since, since+1)
}

// cancelReservation removes c's reservation of its session, if there is one. The caller
// must hold d.mu.
func (d *directory) cancelReservation(c *Conn) {
	all := d.reserved[c.sessionID]
	i := slices.Index(all, c)
	if i < 0 {
		return
	}
	if all = slices.Delete(all, i, i+1); len(all) == 0 {
		delete(d.reserved, c.sessionID)
		return
	}
	d.reserved[c.sessionID] = all
}

// claim makes c the owner of its new or reserved session. The self argument is the name of
// this node. The caller must fence (disable) the session's previous connections. The first
// result is the previous local connection, or nil. The second result is the node that last
// took over the session, or "".
//
// If the third result is nonzero, c was not added. cause.Kicked means that the session has
// been kicked. cause.Replaced means that a newer connection, on any node, claimed the
// session first.
func (d *directory) claim(c *Conn, self string) (older *Conn, holder string, refused cause.Code) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cancelReservation(c)
	key := c.key()
	absent := d.absent[key]
	older = d.sessions[c.sessionID]
	switch {
	case absent.holder == kicked:
		return nil, "", cause.Kicked
	case older != nil && older.generation > c.generation,
		absent.holder != nil && c.rank(self).isBelow(*absent.holder):
		return nil, "", cause.Replaced
	}
	if older != nil {
		d.supersede(older)
	}
	if absent.holder != nil {
		holder = absent.holder.Node
	}
	delete(d.absent, key)
	d.link(c)
	return older, holder, 0
}

func (d *directory) link(c *Conn) {
	d.unlist(c.sessionID)
	d.sessions[c.sessionID] = c
	d.ordered.Put(c)
	d.setCounted(c, true)
	if c.user == "" {
		return
	}
	user := userKey{c.tenant, c.user}
	head := d.users[user]
	c.nextOfUser, c.prevOfUser = head, nil
	if head != nil {
		head.prevOfUser = c
	}
	d.users[user] = c
}

// removeConn removes c from the directory. If c still owns its session, the session's resume
// window starts at the given time.
func (d *directory) removeConn(c *Conn, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cancelReservation(c)
	d.setCounted(c, false)
	if d.sessions[c.sessionID] == c {
		d.markAbsent(c.key(), d.absent[c.key()].holder, now)
		d.unlink(c)
	}
}

// markKicked invalidates the resume tokens of c's session, provided that c still owns the
// session. It is called before c closes, because the client may reconnect immediately.
func (d *directory) markKicked(c *Conn, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if c.sessionID != "" && d.sessions[c.sessionID] == c {
		d.markAbsent(c.key(), kicked, now)
	}
}

// userOf returns the user of a connected or recently disconnected session. The caller must
// hold d.mu.
func (d *directory) userOf(key sessionKey) string {
	if c := d.sessions[key.session]; c != nil && c.tenant == key.tenant {
		return c.user
	}
	return d.absent[key].user
}

// markAbsent records that a session has no connection on this node. Call it before
// directory.unlink, while the session's user can still be looked up.
func (d *directory) markAbsent(key sessionKey, holder *takeoverRank, now time.Time) {
	at := steady.Nanos(now)
	d.absent[key] = absence{at, holder, d.userOf(key)}
	d.departures = append(d.departures, departure{key, at})
}

// unlist removes the owner of a session from d.sessions and d.ordered, if there is one.
func (d *directory) unlist(session string) {
	if c := d.sessions[session]; c != nil {
		delete(d.sessions, session)
		d.ordered.Delete(c)
	}
}

func (d *directory) unlink(c *Conn) {
	d.unlist(c.sessionID)
	d.setCounted(c, false)
	if c.user == "" {
		return
	}
	if c.prevOfUser != nil {
		c.prevOfUser.nextOfUser = c.nextOfUser
	} else if c.nextOfUser != nil {
		d.users[userKey{c.tenant, c.user}] = c.nextOfUser
	} else {
		delete(d.users, userKey{c.tenant, c.user})
	}
	if c.nextOfUser != nil {
		c.nextOfUser.prevOfUser = c.prevOfUser
	}
	c.nextOfUser, c.prevOfUser = nil, nil
}

func (d *directory) session(tenant, id string) *Conn {
	d.mu.Lock()
	defer d.mu.Unlock()
	if c := d.sessions[id]; c != nil && c.tenant == tenant {
		return c
	}
	return nil
}

// hasRecent reports whether the session is connected to this node or was connected to it
// within the resume window.
func (d *directory) hasRecent(tenant, id string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if c := d.sessions[id]; c != nil {
		return c.tenant == tenant
	}
	absent, left := d.absent[sessionKey{tenant, id}]
	return left && absent.holder != kicked
}

// userConns returns all connections of the given user.
func (d *directory) userConns(tenant, user string) (conns []*Conn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for c := d.users[userKey{tenant, user}]; c != nil; c = c.nextOfUser {
		conns = append(conns, c)
	}
	return conns
}

// connsAfter returns the owners of the first n sessions whose ports.SessionRef.Key sorts after the given text.
func (d *directory) connsAfter(key string, n int) (conns []*Conn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for c := range d.ordered.From(func(c *Conn) bool { return c.listingKey() > key }) {
		if conns = append(conns, c); len(conns) == n {
			break
		}
	}
	return conns
}

// listingKey returns the ports.SessionRef.Key of a connection that has claimed its session.
func (c *Conn) listingKey() string {
	return ports.SessionRef{Tenant: c.tenant, Session: c.sessionID}.Key()
}

// countSessionsAndUsers returns the numbers of connected sessions and users.
func (d *directory) countSessionsAndUsers() (sessions, users int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.sessions), len(d.users)
}

// EachRecipient calls fn for each session that can receive direct messages. The user is empty if the
// session is anonymous. fn must not call the System.
func (s *System) EachRecipient(fn func(tenant, session, user string)) {
	d := s.directory
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, c := range d.sessions {
		if c.established.Load() {
			fn(c.tenant, id, c.user)
		}
	}
}
