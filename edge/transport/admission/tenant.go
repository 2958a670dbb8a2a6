package admission

import (
	"net/http"
	"strings"
)

// Tenant holds the handshake settings of one tenant. It is immutable.
type Tenant struct {
	policy  *originPolicy // nil if the node-wide origins apply
	headers []string      // nil if Config.PassHeaders applies
}

// UnknownTenant stands for every tenant while the node has not learned the settings of the tenants.
var UnknownTenant = new(Tenant)

// NewTenant returns the settings of a tenant. The origins must already be validated. If there are
// none, Limits.Origins applies. If passHeaders is nil, Config.PassHeaders applies.
func NewTenant(name string, origins, passHeaders []string) *Tenant {
	t := &Tenant{headers: passHeaders}
	if len(origins) > 0 {
		t.policy = newOriginPolicy(Limits{Origins: origins})
		t.policy.tenant = name
	}
	return t
}

func (a *Admission) findTenant(name string) *Tenant {
	if a.tenant == nil {
		return nil
	}
	return a.tenant(name)
}

// policyOf returns the policy that decides which web pages may connect to a tenant.
func (a *Admission) policyOf(tenant string) *originPolicy {
	if t := a.findTenant(tenant); t != nil && t.policy != nil {
		return t.policy
	}
	return a.policy.Load()
}

// lacksOrigins reports whether r comes from a web page while its tenant's origins are unknown. The page
// must not connect yet, because a node to which the client is relayed does not check the origins again.
func (a *Admission) lacksOrigins(r *http.Request, tenant string) bool {
	return pageOf(r) != "" && a.findTenant(tenant) == UnknownTenant
}

// checkOrigin checks the origin of a WebSocket handshake, in which a browser always sends one.
func (a *Admission) checkOrigin(r *http.Request, tenant string) *Refusal {
	if pageOf(r) == "" {
		return nil
	}
	if a.lacksOrigins(r, tenant) {
		return RefuseNotReady
	}
	if p := a.policyOf(tenant); !p.allows(r) {
		a.logOrigin(p, r)
		return p.refusal()
	}
	return nil
}

var refuseTenantOrigin = RefuseOrigin.withMessage("this origin is not allowed to connect; see the tenant's origins setting")

// refusal returns a form of RefuseOrigin that names the setting from which p was built.
func (p *originPolicy) refusal() *Refusal {
	if p.tenant != "" {
		return refuseTenantOrigin
	}
	return RefuseOrigin
}

// PassHeaders returns the names of the request headers that are passed to a tenant's backend.
func (a *Admission) PassHeaders(tenant string) []string {
	if t := a.findTenant(tenant); t != nil && t.headers != nil {
		return t.headers
	}
	return a.requests.Load().passHeaders
}

// tenantOf returns the tenant that the URL of a plain HTTP request names, without validating it.
func tenantOf(r *http.Request) string {
	rest, found := strings.CutPrefix(r.URL.Path, WebSocketPath)
	if !found {
		return r.URL.Query().Get("tenant")
	}
	tenant, _, _ := strings.Cut(rest, "/")
	return tenant
}
