package actors

import (
	"slices"
	"sync"
	"time"

	"hawser/proto/cause"
)

// sessionKey names a session of a tenant, and userKey a user.
type (
	sessionKey struct{ tenant, session string }
	userKey    struct{ tenant, user string }
)

func (c *Conn) key() sessionKey { return sessionKey{c.tenant, c.sessionID} }

// directory finds connections by session and by user. One mutex: it is taken
// once at connect, once at close, and for direct messages.
type directory struct {
	mu       sync.Mutex
	sessions map[string]*Conn  // guarded by mu; by session id, which is unique across tenants
	users    map[userKey]*Conn // guarded by mu; head of a list through Conn.nextOfUser
	// reserved has the connections that will claim a session once they are
	// accepted, by its id. Guarded by mu.
	reserved map[string][]*Conn

	blocked map[userKey]int64 // guarded by mu; until when, unix nanoseconds

	// Sessions that have left, until the resume window has passed. Guarded by
	// mu; gone is in the order of leaving.
	left map[sessionKey]absence
	gone []leftSession
}

// absence is what is known of a session without a connection here.
type absence struct {
	at     int64         // when it left, unix nanoseconds
	holder *takeoverRank // the connection that has it now; nil: none is known; kicked: none may
	user   string        // empty if the session is anonymous or was never connected here
}

// kicked is the holder of a session that was ended for good.
var kicked = new(takeoverRank)

// leftSession is a session that lost its connection.
type leftSession struct {
	key sessionKey
	at  int64 // unix nanoseconds
}

// maxResumable bounds the sessions remembered without a connection. Overflow:
// the one that left first is forgotten, and begins anew if it comes back with
// a token older than the resume window.
const maxResumable = 1 << 17

func newDirectory() *directory {
	return &directory{sessions: make(map[string]*Conn), users: make(map[userKey]*Conn),
		reserved: make(map[string][]*Conn), blocked: make(map[userKey]int64), left: make(map[sessionKey]absence)}
}

// expire forgets sessions that left before the given time.
func (d *directory) expire(before time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n, limit := 0, before.UnixNano()
	for n < len(d.gone) && (d.gone[n].at < limit || len(d.gone)-n > maxResumable) {
		if d.left[d.gone[n].key].at == d.gone[n].at { // not if it came back and left again
			delete(d.left, d.gone[n].key)
		}
		n++
	}
	d.gone = slices.Delete(d.gone, 0, n)
}

// reserve notes that c is going to claim a session; id, user and generation
// come from a resume token. c gets a higher generation than all that are known
// to have the session, or to have reserved it. ok is false, and nothing noted,
// when the session was kicked, or when the token is stale and the session not
// known any more.
func (d *directory) reserve(c *Conn, stale bool) (ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	absent, left := d.left[c.key()]
	older := d.sessions[c.sessionID]
	if absent.holder == kicked || stale && !left && older == nil {
		return false
	}
	if older != nil {
		c.outrank(older.generation, older.since)
	}
	if absent.holder != nil {
		c.outrank(absent.holder.Generation, absent.holder.Since)
	}
	for _, other := range d.reserved[c.sessionID] {
		c.outrank(other.generation, other.since)
	}
	d.reserved[c.sessionID] = append(d.reserved[c.sessionID], c)
	return true
}

// outrank makes c later than another connection of its session.
func (c *Conn) outrank(generation uint64, since int64) {
	c.generation, c.since = max(c.generation, generation+1), max(c.since, since+1)
}

// cancel takes a reservation back, if there is one; mu is held.
func (d *directory) cancel(c *Conn) {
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

// claim lists c, whose session is new or reserved. It returns the connection
// that had the session until now, or nil, and the node that took it from
// here, or "": fence them. Refused, with c not listed, is cause.Kicked when the
// session was kicked meanwhile, and cause.Replaced when one that came after c
// was faster, here or on another node. self is this node.
func (d *directory) claim(c *Conn, self string) (older *Conn, holder string, refused cause.Code) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cancel(c)
	key := c.key()
	absent := d.left[key]
	older = d.sessions[c.sessionID]
	switch {
	case absent.holder == kicked:
		return nil, "", cause.Kicked
	case older != nil && older.generation > c.generation,
		absent.holder != nil && c.rank(self).Below(*absent.holder):
		return nil, "", cause.Replaced
	}
	if older != nil {
		d.unlink(older)
	}
	if absent.holder != nil {
		holder = absent.holder.Node
	}
	delete(d.left, key)
	d.link(c)
	return older, holder, 0
}

func (d *directory) link(c *Conn) {
	d.sessions[c.sessionID] = c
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

// leave takes c out, if it still is the one for its session, which may be
// resumed from now until the window has passed.
func (d *directory) leave(c *Conn, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cancel(c)
	if d.sessions[c.sessionID] == c {
		d.markLeft(c.key(), d.left[c.key()].holder, now)
		d.unlink(c)
	}
}

// markKicked makes the resume tokens of c's session worthless, if c still is the one
// for it. It is called before c has ended: the client might be quick.
func (d *directory) markKicked(c *Conn, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if c.sessionID != "" && d.sessions[c.sessionID] == c {
		d.markLeft(c.key(), kicked, now)
	}
}

// userOf returns the user of a session that is connected or has left. The caller holds mu.
func (d *directory) userOf(key sessionKey) string {
	if c := d.sessions[key.session]; c != nil && c.tenant == key.tenant {
		return c.user
	}
	return d.left[key].user
}

// markLeft records an absence. Call it before unlink, so that the user is recorded too.
func (d *directory) markLeft(key sessionKey, holder *takeoverRank, now time.Time) {
	at := now.UnixNano()
	d.left[key] = absence{at, holder, d.userOf(key)}
	d.gone = append(d.gone, leftSession{key, at})
}

func (d *directory) unlink(c *Conn) {
	delete(d.sessions, c.sessionID)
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

// knows reports whether a session is here, or left within the resume window.
func (d *directory) knows(tenant, id string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if c := d.sessions[id]; c != nil {
		return c.tenant == tenant
	}
	absent, left := d.left[sessionKey{tenant, id}]
	return left && absent.holder != kicked
}

// ofUser returns every connection of a user.
func (d *directory) ofUser(tenant, user string) (conns []*Conn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for c := d.users[userKey{tenant, user}]; c != nil; c = c.nextOfUser {
		conns = append(conns, c)
	}
	return conns
}

// sizes are the numbers of sessions and of users.
func (d *directory) sizes() (sessions, users int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.sessions), len(d.users)
}
