package api

import "crypto/sha256"

// Tenants supplies the keys and the state of registered tenants. Its methods are safe for
// concurrent use and do not block.
type Tenants interface {
	// FindKey returns the tenant's key that has the given hash, or nil.
	FindKey(hash [sha256.Size]byte) *Key
	// CheckTenant returns an error from NewError if calls for the tenant must be rejected.
	CheckTenant(tenant string) error
}

// tenantError rejects a call because of the state of its tenant. It does not indicate a fault.
type tenantError struct{ error }

// Unwrap returns the error that carries the status.
func (e tenantError) Unwrap() error { return e.error }

// lookUpKey returns the key for a bearer token, or nil. The keys of tenants are found by their
// hash in a map. The time that this takes cannot reveal a key, because SHA-256 is one-way.
func (s *Server) lookUpKey(bearer string) *Key { return s.findByHash(sha256.Sum256([]byte(bearer))) }

// findByHash is like lookUpKey. Both record the use of the key.
func (s *Server) findByHash(hash [sha256.Size]byte) (k *Key) {
	if s.tenants != nil {
		k = s.tenants.FindKey(hash)
	}
	if k == nil {
		k = findHash(s.access.Load().Keys, hash)
	}
	if k != nil && s.recordUse != nil {
		s.recordUse(hash)
	}
	return k
}

// Keys returns the keys of the current Access. The caller must not modify them.
func (s *Server) Keys() []Key { return s.access.Load().Keys }

var errKeysLoading = tenantError{newError(503, "this node has not received the current API keys yet; retry, or send the call to another node")}

var errKeysOutdated = tenantError{newError(503,
	"this node is out of contact with its cluster and may have missed the revocation of a key; retry, or send the call to another node")}

// mayBeValid reports whether a bearer token that lookUpKey has not found may nevertheless be a
// tenant's key. It repeats the lookup, because the keys may have arrived in the meantime.
func (s *Server) mayBeValid(bearer string) bool {
	return s.isCatchingUp() || s.isLoading != nil && (s.isLoading() || s.lookUpKey(bearer) != nil)
}

func (s *Server) isCatchingUp() bool { return s.catchingUp != nil && s.catchingUp() }

var errRevoked = newError(401, "the API key was revoked while the request was in progress")

// authorize checks that the caller may start an operation now, and returns the operation's tenant.
// A request can outlive its key while its body arrives or its earlier operations run.
func (s *Server) authorize(c *caller, scope Scope, requested string) (tenant string, err error) {
	if s.isCatchingUp() {
		return "", errKeysLoading
	}
	if s.awaitKeys != nil && !s.awaitKeys() {
		return "", errKeysOutdated
	}
	k := c.key
	if c.currentKey != nil {
		if k = c.currentKey(); k == nil || k.Tenant != c.key.Tenant {
			return "", errRevoked
		}
	}
	if err := k.checkScope(scope); err != nil {
		return "", err
	}
	return s.admitTenant(k, requested)
}

// admitTenant is like Key.resolveTenant, but also rejects a tenant that is suspended or removed.
func (s *Server) admitTenant(k *Key, requested string) (string, error) {
	tenant, err := k.resolveTenant(requested)
	if err != nil {
		return "", err
	}
	return tenant, s.checkTenant(tenant)
}

func (s *Server) checkTenant(tenant string) error {
	if s.tenants == nil {
		return nil
	}
	if err := s.tenants.CheckTenant(tenant); err != nil {
		return tenantError{err}
	}
	return nil
}
