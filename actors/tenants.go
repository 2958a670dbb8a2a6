package actors

import (
	"maps"
	"slices"
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	"hawser/proto/codec"
)

// suspendedRetryAfter is the mean delay after which a client of a suspended tenant tries again.
const suspendedRetryAfter = 30 * time.Second

// CloseTenants closes the connections of the tenants in the map, each with the given cause. Call it
// after Deps.Tenants has begun to refuse these tenants, so that no connection escapes. It may be
// called from any goroutine.
func (s *System) CloseTenants(causes map[string]cause.Code) {
	if len(causes) == 0 {
		return
	}
	for _, c := range append(s.Snapshot(), s.writes.conns()...) {
		if code := causes[c.tenant]; code != 0 {
			c.post(s.newTenantDisconnect(code))
		}
	}
}

// CloseSelected is like CloseTenants, but a function selects the connections. It returns their number.
func (s *System) CloseSelected(
	code cause.Code,
	selects func(tenant string, protocol codec.Protocol) bool,
) (closed int) {
	for _, c := range s.Snapshot() {
		if selects(c.tenant, c.wire.Protocol) {
			c.post(s.newTenantDisconnect(code))
			closed++
		}
	}
	for _, c := range s.writes.conns() {
		if selects(c.tenant, c.wire.Protocol) {
			c.post(s.newTenantDisconnect(code))
		}
	}
	return closed
}

// rejectTenant closes c and returns true if c's tenant may not connect.
func (c *Conn) rejectTenant() bool {
	s := c.system
	if s.tenants == nil {
		return false
	}
	code := s.tenants.Refusal(c.tenant)
	if code != 0 {
		c.send(s.newTenantDisconnect(code))
	}
	return code != 0
}

func (s *System) newTenantDisconnect(code cause.Code) session.Disconnect {
	switch code {
	case cause.TenantSuspended:
		return session.Disconnect{Code: code, RetryAfter: suspendedRetryAfter}
	case cause.TenantRemoved:
		return session.Disconnect{Code: code}
	}
	return session.Disconnect{Code: code, RetryAfter: s.config.RetryAfter}
}

// connectHookOf reports how the connect hook takes part in the logins of a tenant's clients.
// The path is empty unless it is raw.
func (s *System) connectHookOf(tenant, rawPath string) ports.ConnectHook {
	switch {
	case s.tenants != nil:
		return s.tenants.ConnectHook(tenant, rawPath)
	case s.config.ConnectByApp:
		return ports.ConnectHookIdentifies
	}
	return ports.ConnectHookOff
}

// The rest of this file applies ports.Limiter. A connection counts toward its tenant's limit from the
// moment that it is admitted until it no longer owns its session. A client that is not authenticated
// does not count, and neither does the old connection of a client that has moved.
// Unregistered tenants are counted too, because a tenant can be registered while its clients are connected.

// admitConnection counts c toward its tenant's limit, or returns the error for the client.
func (c *Conn) admitConnection(resumed bool) error {
	s := c.system
	if s.limiter == nil {
		return nil
	}
	d := s.directory
	others := 0 // a connection that replaces one on this node always fits
	d.mu.Lock()
	if d.sessions[c.sessionID] == nil {
		others = d.perTenant[c.tenant]
		d.setCounted(c, true) // before the decision, so that concurrent clients cannot share the last place
	}
	d.mu.Unlock()
	err := s.limiter.AdmitConnection(c.tenant, others, resumed)
	if err != nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.setCounted(c, false)
	}
	return err
}

// setCounted adds c to its tenant's connections or removes it. The caller must hold d.mu.
func (d *directory) setCounted(c *Conn, counted bool) {
	switch {
	case c.counted == counted:
	case counted:
		d.perTenant[c.tenant]++
	case d.perTenant[c.tenant] > 1:
		d.perTenant[c.tenant]--
	default:
		delete(d.perTenant, c.tenant)
	}
	c.counted = counted
}

// TenantConns returns the number of connections on this node that count toward a tenant's limit.
func (s *System) TenantConns(tenant string) int {
	s.directory.mu.Lock()
	defer s.directory.mu.Unlock()
	return s.directory.perTenant[tenant]
}

// ConnectedTenants returns the sorted names of the tenants for which TenantConns is not zero.
func (s *System) ConnectedTenants() []string {
	s.directory.mu.Lock()
	names := slices.Collect(maps.Keys(s.directory.perTenant))
	s.directory.mu.Unlock()
	slices.Sort(names)
	return names
}

// rejectOverLimit counts an effect toward the tenant's message rate if the effect sends a message.
// If the tenant has reached its limit, rejectOverLimit fails the command and returns true.
//
// A message that needs the publish hook is counted before the hook is called. The RPC with which a
// client logs in is not counted, because anyone could otherwise use up the tenant's limit.
func (c *Conn) rejectOverLimit(effect session.Effect) bool {
	limiter := c.system.limiter
	if limiter == nil {
		return false
	}
	var err error
	switch e := effect.(type) {
	case session.RequestDecision:
		if !e.Subscribe {
			if err = limiter.AdmitMessage(c.tenant); err != nil {
				c.post(session.Decided{Ticket: e.Ticket, Err: err})
			}
		}
	case session.Publish:
		if !e.Approved {
			if err = limiter.AdmitMessage(c.tenant); err != nil {
				c.post(session.Published{ID: e.ID, Channel: e.Channel, Err: err})
			}
		}
	case session.Update:
		if !e.Approved {
			if err = limiter.AdmitMessage(c.tenant); err != nil {
				c.post(session.Updated{ID: e.ID, Channel: e.Update.Channel, Err: err})
			}
		}
	case session.Request:
		if !e.Unauthenticated {
			if err = limiter.AdmitMessage(c.tenant); err != nil {
				c.post(session.Responded{ID: e.ID, Err: err})
			}
		}
	}
	return err != nil
}

// countDeliveries adds to a tenant's usage.
func (s *System) countDeliveries(tenant string, deliveries, bytes int) {
	if s.limiter != nil && deliveries > 0 {
		s.limiter.CountDeliveries(tenant, deliveries, bytes)
	}
}
