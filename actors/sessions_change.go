package actors

import (
	"context"
	"slices"
	"sync"
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
)

// Change is a backend request to modify one session or all sessions of a user.
type Change struct {
	Tenant, User string
	Session      string // session id; if set, the User field is ignored
	// Exactly one of Subscribe, Unsubscribe and Renew is set.
	Subscribe, Unsubscribe []string // channel names
	Renew                  *Renewal
	// Data accompanies each new subscription if the client's dialect can carry it.
	Data []byte
	// OpenedBefore limits the change to the connections from before that time, unless it is zero.
	OpenedBefore time.Time
}

// Renewal overrides a token's expiry time and claims until the client sends a new token.
type Renewal struct {
	Expires  time.Duration // time until the token expires; 0 keeps the current expiry time
	Claims   []byte        // new claims; nil keeps the current claims
	IsPublic bool          // Claims is the "info" of a Centrifugo backend, which other clients see in full
}

// ChangeFailure describes why a session could not be subscribed to a channel.
type ChangeFailure struct {
	Session, Channel string
	Err              error // a StatusError
}

// maxChangeFailures limits the number of failures that Change returns.
const maxChangeFailures = 100

// Change applies c to the matching sessions on this node and waits until they have
// processed it or ctx is done. It returns the number of sessions that applied all of c.
// When unsubscribing, a session counts if it left at least one of the channels. After
// subscribing successfully, a session receives everything that is published to the channel
// after this method returns.
func (s *System) Change(ctx context.Context, c Change) (sessions int, failures []ChangeFailure) {
	conns := s.directory.userConns(c.Tenant, c.User)
	if c.Session != "" {
		conns = conns[:0]
		if conn := s.directory.session(c.Tenant, c.Session); conn != nil {
			conns = append(conns, conn)
		}
	}
	var superseded []*Conn
	if c.Unsubscribe != nil {
		superseded = s.directory.supersededConns(c.Tenant, c.User, c.Session)
	}
	if c.Unsubscribe != nil && c.Session == "" && c.User != "" {
		conns = s.addMembers(ctx, conns, userKey{c.Tenant, c.User})
		superseded = append(superseded, s.writes.members(userKey{c.Tenant, c.User})...)
	}
	if c.Renew != nil && c.Renew.Expires == time.Millisecond { // a backend disconnects clients in this way
		s.closeSuperseded(c.Tenant, c.User, c.Session, cause.TokenExpired)
	}
	if !c.OpenedBefore.IsZero() {
		conns = slices.DeleteFunc(conns, func(conn *Conn) bool { return conn.since >= c.OpenedBefore.UnixMilli() })
	}
	channels := slices.Concat(c.Subscribe, c.Unsubscribe)
	if c.Renew != nil {
		channels = []string{""}
	}
	done, failed := make(map[*Conn]bool), make(map[*Conn]bool)
	for _, channel := range channels { // one channel at a time, because a user may have many connections
		s.changeAll(ctx, superseded, c, channel) // their sessions are counted with the newer connections
		for conn, err := range s.changeAll(ctx, conns, c, channel) {
			if err == nil {
				done[conn] = true
				continue
			}
			failed[conn] = true
			// A session that has just ended is not a failure.
			if c.Subscribe != nil && err != session.ErrSessionGone && len(failures) < maxChangeFailures {
				_, id, _, _ := conn.Session()
				failures = append(failures, ChangeFailure{id, channel, err})
			}
		}
	}
	for conn := range done {
		if c.Unsubscribe != nil || !failed[conn] {
			sessions++
		}
	}
	return sessions, failures
}

// changeAll applies c to the given connections, for a single channel. It returns the result
// for each connection.
func (s *System) changeAll(ctx context.Context, conns []*Conn, c Change, channel string) map[*Conn]error {
	results := make(chan session.ChangeDone, len(conns))
	tickets := make(map[uint32]*Conn, len(conns))
	for _, conn := range conns {
		ticket := s.changes.begin(results)
		tickets[ticket] = conn
		conn.post(c.event(ticket, channel, s.clock.Now()))
		if conn.stopped.Load() {
			s.changes.complete(session.ChangeDone{Ticket: ticket, Err: session.ErrSessionGone})
		}
	}
	byConn, expired := make(map[*Conn]error, len(conns)), ctx.Done()
	for range conns {
		var r session.ChangeDone
		select {
		case r = <-results:
		case <-expired:
			expired = nil
			for ticket := range tickets {
				s.changes.complete(session.ChangeDone{Ticket: ticket, Err: errChangeTimeout})
			}
			r = <-results
		}
		byConn[tickets[r.Ticket]] = r.Err
	}
	return byConn
}

func (c Change) event(ticket uint32, channel string, now time.Time) session.Event {
	switch {
	case c.Subscribe != nil:
		return session.ServerSubscribe{Ticket: ticket, Channel: channel, Data: c.Data}
	case c.Unsubscribe != nil:
		return session.ServerUnsubscribe{Ticket: ticket, Channel: channel}
	}
	renew := session.ServerRefresh{Ticket: ticket, Claims: c.Renew.Claims, IsPublic: c.Renew.IsPublic, Now: now}
	if c.Renew.Expires > 0 {
		renew.Expires = now.Add(c.Renew.Expires)
	}
	return renew
}

// pendingChanges tracks the session changes that the backend has requested and that are
// still in progress. Each change is completed exactly once, either by its session or by the
// caller that is waiting for the result.
type pendingChanges struct {
	mu   sync.Mutex
	last uint32 // guarded by mu
	// Guarded by mu; keyed by ticket; each Go channel has buffer space for the result.
	waiting map[uint32]chan<- session.ChangeDone
}

func (c *pendingChanges) begin(results chan<- session.ChangeDone) (ticket uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.waiting == nil {
		c.waiting = make(map[uint32]chan<- session.ChangeDone)
	}
	for c.last++; c.waiting[c.last] != nil; {
		c.last++
	}
	c.waiting[c.last] = results
	return c.last
}

func (c *pendingChanges) complete(r session.ChangeDone) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if results := c.waiting[r.Ticket]; results != nil {
		delete(c.waiting, r.Ticket)
		results <- r
	}
}

// failIfChange completes e with ErrSessionGone if e is a change that the backend requested.
// It is called for events that reach a stopped actor.
func (c *pendingChanges) failIfChange(e session.Event) {
	if ticket, ok := session.TicketOf(e); ok {
		c.complete(session.ChangeDone{Ticket: ticket, Err: session.ErrSessionGone})
	}
}

// noGrant is the placeholder grant that is sent if Deps.Grants is nil. It does not
// authorize any subscription.
const noGrant = "none"

// issueGrant returns a grant that lets the client restore a server-side subscription after
// reconnecting. It returns "" if the client requested the subscription itself.
func (c *Conn) issueGrant(e session.Join) string {
	if !e.ByServer {
		return ""
	}
	if c.system.grants == nil {
		return noGrant
	}
	return c.system.grants.Grant(c.grantScope(e.Channel, e.ByLogin))
}

func (c *Conn) grantScope(channel string, byLogin bool) ports.GrantScope {
	return ports.GrantScope{Tenant: c.tenant, User: c.user, Session: c.sessionID, Channel: channel, ByLogin: byLogin}
}

// A milestone is closed by the shard that receives it, which has then handled all earlier messages.
type milestone chan struct{}

// HasRecipient reports whether a user, or else a session, is connected to this node.
func (s *System) HasRecipient(tenant, user, session string) bool {
	return len(s.directory.connsOf(ports.TraceTarget{Tenant: tenant, User: user, Session: session})) > 0
}

// AwaitDeliveries waits until the publications that have been passed to Deliver are queued for the
// connections of a user, or else of a session, or until ctx is done. It does not wait for a channel that is
// large enough to be served in slices.
func (s *System) AwaitDeliveries(ctx context.Context, tenant, user, session string) {
	for _, c := range s.directory.connsOf(ports.TraceTarget{Tenant: tenant, User: user, Session: session}) {
		c.shard.await(ctx)
	}
}

// AwaitShards waits until every shard has handled the messages that are queued for it, or until ctx is done.
func (s *System) AwaitShards(ctx context.Context) {
	for _, shard := range s.shards {
		shard.await(ctx)
	}
}

// await waits until the shard has handled the messages that are queued for it, or until ctx is done.
func (s *shard) await(ctx context.Context) {
	if ctx.Err() != nil {
		return
	}
	reached := make(milestone)
	s.send(reached)
	select {
	case <-reached:
	case <-s.done:
	case <-ctx.Done():
	}
}

// AwaitActors waits until the connections of a user, or else of a session, have handled the events that were sent to
// them, or until ctx is done. A connection that was kicked before the call then receives no further message.
func (s *System) AwaitActors(ctx context.Context, tenant, user, session string) {
	conns := s.directory.connsOf(ports.TraceTarget{Tenant: tenant, User: user, Session: session})
	awaitActors(ctx, append(conns, s.directory.supersededConns(tenant, user, session)...))
}

func awaitActors(ctx context.Context, conns []*Conn) {
	for _, c := range conns {
		reached := make(chan struct{})
		c.send(rawTask{run: func() { close(reached) }, passesGate: true})
		if c.isDown() {
			continue
		}
		select {
		case <-reached:
		case <-ctx.Done():
			return
		}
	}
}
