package admission

import (
	"math"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"hawser/proto/cause"
)

// Limiter enforces the limits of tenants. Its methods are cheap, never block, and are safe for
// concurrent use.
type Limiter interface {
	// IsRegistered reports whether AdmitHandshake applies to a tenant.
	IsRegistered(tenant string) bool
	// AdmitHandshake returns an error with the message for the client if a handshake must be
	// refused. The canResume argument is true if the client may send a resume token later. The
	// last arguments are the tenant's other sockets and the unused connection slots on this
	// node. The flooding result is true if the tenant's handshakes exceed its share of the node.
	AdmitHandshake(tenant string, canResume bool, sockets, freeSlots int) (flooding bool, err error)
}

// RefuseTenantLimit rejects a client whose tenant has reached a limit. The message that is sent
// names the limit and its value.
var RefuseTenantLimit = NewRefusal(429, "tenant_limit", "the tenant has reached a limit; the actual message names the limit and its value", 5).withCloseCode(cause.TenantLimit)

// limitedTenant returns the registered tenant for which a request opens a client connection, or "".
// Only a client of hawser's own protocol that can send commands can resume a session.
func (a *Admission) limitedTenant(request *Request) (tenant string, canResume bool) {
	if a.limiter == nil {
		return "", false
	}
	r := request.HTTP
	tenant, canResume = request.Tenant, !request.Protocol.IsDialect()
	if request.Fallback && wantsStream(r) && !isCommand(r) && r.Method != http.MethodOptions {
		tenant, _, _ = a.ReadPath(r)
		canResume = r.Method == http.MethodPost
	}
	if !a.limiter.IsRegistered(tenant) {
		return "", false
	}
	return tenant, canResume
}

// admitTenant applies the limits of a registered tenant to a socket. The socket is counted, or it
// has been refused because of the accept rate.
//
// The accept rate applies before the tenant is known, so a flood for one tenant would get the
// clients of all tenants refused. To prevent this, a flooding tenant's socket returns its token.
// Another tenant's socket that found no token is still admitted if the remaining handshakes of
// the registered tenants are within the accept rate. The node can therefore admit up to twice
// that rate if registered and unregistered tenants connect at once.
func (a *Admission) admitTenant(in *Entry, tenant string, canResume bool) *Refusal {
	a.callers.setTenant(in.caller, strings.Clone(tenant))
	a.mu.Lock()
	sockets, free := a.perTenant[tenant], math.MaxInt32
	if a.limits.MaxConns > 0 {
		free = a.limits.MaxConns - a.conns
	}
	a.mu.Unlock()
	flooding, err := a.limiter.AdmitHandshake(tenant, canResume, sockets, free)

	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	withinRate := flooding || a.tenantBucket == nil || a.tenantBucket.AllowN(now, 1)
	if flooding && in.hasToken && a.bucket != nil {
		a.bucket.AllowN(now, -1)
	}
	if !in.Counted && withinRate {
		in.refusal = a.countHeld(in)
	}
	if in.Counted {
		a.perTenant[tenant]++
		in.Remote = withTenant(in.Remote, tenant)
	}
	if err != nil {
		in.refusal, in.CloseAtOnce = RefuseTenantLimit.withMessage(err.Error()), flooding
	}
	return in.refusal
}

// countHeld turns a refused socket that is held open into a connection, without applying the
// accept rate. It returns a refusal if another limit prevents that. The caller must hold a.mu.
func (a *Admission) countHeld(in *Entry) *Refusal {
	remote := countedAddr(in.from)
	switch l := a.limits; {
	case l.MaxConns > 0 && a.conns >= l.MaxConns:
		return RefuseFull
	case l.MaxConnsPerIP > 0 && remote.IsValid() && a.perIP[remote] >= l.MaxConnsPerIP:
		return RefusePerIP
	}
	a.held--
	a.conns++
	in.Remote, in.Counted = a.countAddr(remote), true
	return nil
}

// tenantZone starts the zone of an address that carries a tenant. The address for Leave is the only
// admission state that every kind of connection keeps, and a counted address has no zone of its own.
const tenantZone = "tenant:"

// withTenant adds a tenant to an address for Leave. The address may be invalid.
func withTenant(remote netip.Addr, tenant string) netip.Addr {
	if !remote.IsValid() {
		remote = noAddr
	}
	return netip.AddrFrom16(remote.As16()).WithZone(tenantZone + tenant)
}

// noAddr stands for an invalid address in withTenant. It is a multicast address, so no client has it.
var noAddr = netip.IPv6LinkLocalAllNodes()

// splitTenant reverses withTenant. The tenant is "" if the address does not carry one.
func splitTenant(tagged netip.Addr) (remote netip.Addr, tenant string) {
	tenant, ok := strings.CutPrefix(tagged.Zone(), tenantZone)
	if !ok {
		return tagged, ""
	}
	if remote = tagged.WithZone("").Unmap(); remote == noAddr {
		remote = netip.Addr{}
	}
	return remote, tenant
}

// uncountTenant removes a socket from its tenant's count, and returns its plain address. The
// caller must hold a.mu.
func (a *Admission) uncountTenant(tagged netip.Addr) netip.Addr {
	remote, tenant := splitTenant(tagged)
	if n := a.perTenant[tenant]; n > 1 {
		a.perTenant[tenant] = n - 1
	} else if n == 1 {
		delete(a.perTenant, tenant)
	}
	return remote
}
