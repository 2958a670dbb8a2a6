package actors

import (
	"context"
	"slices"
	"sync"
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
)

// Change is what an application wants of the sessions of a user, or of one session.
type Change struct {
	Tenant, User string
	Session      string // instead of User
	// One of these three.
	Subscribe, Unsubscribe []string // channels
	Renew                  *Renewal
}

// Renewal is what holds instead of the token, until the client brings another one.
type Renewal struct {
	Expires time.Duration // from now; 0: as before
	Claims  []byte        // what other clients may see; nil: as before
}

// Unchanged says why a session is not as the application wants it.
type Unchanged struct {
	Session, Channel string
	Err              error // a StatusError
}

// maxUnchanged is how many sessions are named that did not change.
const maxUnchanged = 100

// Change has the sessions with a connection here change, and waits for them until ctx
// ends. It returns how many did, all of it, or with Unsubscribe any of it. What is
// published from then on reaches a session that was subscribed.
func (s *System) Change(ctx context.Context, c Change) (sessions int, refused []Unchanged) {
	conns := s.directory.ofUser(c.Tenant, c.User)
	if c.Session != "" {
		conns = conns[:0]
		if conn := s.directory.session(c.Tenant, c.Session); conn != nil {
			conns = append(conns, conn)
		}
	}
	channels := slices.Concat(c.Subscribe, c.Unsubscribe)
	if c.Renew != nil {
		channels = []string{""}
	}
	done, failed := make(map[*Conn]bool), make(map[*Conn]bool)
	for _, channel := range channels { // one after the other: a user may have very many connections
		for conn, err := range s.changeAll(ctx, conns, c, channel) {
			if err == nil {
				done[conn] = true
				continue
			}
			failed[conn] = true
			if c.Subscribe != nil && err != session.ErrLeft && len(refused) < maxUnchanged { // one that ends meanwhile is as good as one that ended before
				_, id, _, _ := conn.Session()
				refused = append(refused, Unchanged{id, channel, err})
			}
		}
	}
	for conn := range done {
		if c.Unsubscribe != nil || !failed[conn] {
			sessions++
		}
	}
	return sessions, refused
}

// changeAll has connections do one thing, and returns what came of it.
func (s *System) changeAll(ctx context.Context, conns []*Conn, c Change, channel string) map[*Conn]error {
	results := make(chan session.Settled, len(conns))
	tickets := make(map[uint32]*Conn, len(conns))
	for _, conn := range conns {
		ticket := s.changes.begin(results)
		tickets[ticket] = conn
		conn.send(c.event(ticket, channel, s.clock.Now()))
		if conn.stopped.Load() {
			s.changes.settle(session.Settled{Ticket: ticket, Err: session.ErrLeft})
		}
	}
	answers, late := make(map[*Conn]error, len(conns)), ctx.Done()
	for range conns {
		var r session.Settled
		select {
		case r = <-results:
		case <-late:
			late = nil
			for ticket := range tickets {
				s.changes.settle(session.Settled{Ticket: ticket, Err: errUnsettled})
			}
			r = <-results
		}
		answers[tickets[r.Ticket]] = r.Err
	}
	return answers
}

func (c Change) event(ticket uint32, channel string, now time.Time) session.Event {
	switch {
	case c.Subscribe != nil:
		return session.Admit{Ticket: ticket, Channel: channel}
	case c.Unsubscribe != nil:
		return session.Dismiss{Ticket: ticket, Channel: channel}
	}
	renew := session.Renew{Ticket: ticket, Claims: c.Renew.Claims, Now: now}
	if c.Renew.Expires > 0 {
		renew.Expires = now.Add(c.Renew.Expires)
	}
	return renew
}

// changes are those under way. Each is settled once: by its session, or by who waits.
type changes struct {
	mu      sync.Mutex
	last    uint32                            // guarded by mu
	waiting map[uint32]chan<- session.Settled // guarded by mu; by ticket, with room for the answer
}

func (c *changes) begin(results chan<- session.Settled) (ticket uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.waiting == nil {
		c.waiting = make(map[uint32]chan<- session.Settled)
	}
	for c.last++; c.waiting[c.last] != nil; {
		c.last++
	}
	c.waiting[c.last] = results
	return c.last
}

func (c *changes) settle(r session.Settled) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if results := c.waiting[r.Ticket]; results != nil {
		delete(c.waiting, r.Ticket)
		results <- r
	}
}

// unheard answers an event for a session that has ended.
func (c *changes) unheard(e session.Event) {
	if ticket, ok := session.TicketOf(e); ok {
		c.settle(session.Settled{Ticket: ticket, Err: session.ErrLeft})
	}
}

// noGrant is for a session that is not resumed: it is there, and is good for nothing.
const noGrant = "none"

// grant is what the client gets to keep a subscription that it did not ask for.
func (c *Conn) grant(e session.Join) string {
	if !e.Admitted {
		return ""
	}
	if c.system.grants == nil {
		return noGrant
	}
	return c.system.grants.Grant(c.given(e.Channel, e.ByLogin))
}

func (c *Conn) given(channel string, byLogin bool) ports.Given {
	return ports.Given{Tenant: c.tenant, User: c.user, Session: c.sessionID, Channel: channel, ByLogin: byLogin}
}
