package actors

import (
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
	for _, c := range s.Snapshot() {
		if code := causes[c.tenant]; code != 0 {
			c.send(s.newTenantDisconnect(code))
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
			c.send(s.newTenantDisconnect(code))
			closed++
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
