package api

import (
	"fmt"
	"slices"

	appv1 "hawser/proto/app/v1"
	"hawser/proto/names"
)

// Login is the API key of a connection to the embedded NATS server. The node that holds the connection
// authorizes its requests, because the node that serves a request cannot tell who has sent it. A Login is
// safe for concurrent use, and its methods do not block.
type Login struct {
	server *Server
	key    *Key // as it was at the time of the login
	tenant string
}

// HasKey reports whether a bearer token is an API key.
func (s *Server) HasKey(bearer string) bool { return s.lookUpKey(bearer) != nil }

// LogIn authenticates a NATS connection, whose user name is the tenant. The name may be empty if the key is
// valid for only one tenant. Status 400 means that the key is valid, but does not fit the name. No error
// contains the name, which may be a misplaced secret.
func (s *Server) LogIn(tenant, bearer string) (*Login, error) {
	k := s.lookUpKey(bearer)
	switch {
	case k == nil && s.mayBeValid(bearer):
		return nil, errKeysLoading
	case k == nil:
		return nil, unknownKeyError(bearer)
	case k.Tenant == AnyTenant && names.CheckTenant(tenant) != nil:
		return nil, newError(400,
			fmt.Sprintf("API key %s is valid for all tenants, so the user name must be a tenant", k.Name))
	case k.Tenant != AnyTenant && tenant != "" && tenant != k.Tenant:
		return nil, newError(400,
			fmt.Sprintf("the user name must be %s, which is the tenant of API key %s", k.Tenant, k.Name))
	}
	tenant, err := s.admitTenant(k, tenant)
	if err != nil {
		return nil, err
	}
	return &Login{s, k, tenant}, nil
}

// Tenant returns the tenant that the connection acts for.
func (l *Login) Tenant() string { return l.tenant }

// Verify returns an error if the key has been removed, if its tenant or its scopes have changed, or if
// the tenant is suspended or removed.
func (l *Login) Verify() error {
	k := l.server.findByHash(l.key.Hash)
	if k == nil || k.Tenant != l.key.Tenant || !slices.Equal(k.Scopes, l.key.Scopes) {
		return errRevoked
	}
	return l.server.checkTenant(l.tenant)
}

// Authorize returns an error unless the key has the scope of a method. For a batch, the key needs the
// scopes of all commands in the body.
func (l *Login) Authorize(method string, body []byte) error {
	request, known := l.server.requests[method]
	if !known {
		return unknownMethodError(method)
	}
	q := request.Zero().Interface()
	if _, isBatch := q.(*appv1.BatchRequest); !isBatch {
		return l.key.checkScope(scopeOf(q))
	}
	batch := new(appv1.BatchRequest)
	if err := plainJSON.unmarshal(body, batch); err != nil {
		return err
	}
	for _, command := range batch.GetCommands() {
		if q := requestOf(command); q != nil { // an empty command fails by itself
			if err := l.key.checkScope(scopeOf(q)); err != nil {
				return err
			}
		}
	}
	return nil
}
