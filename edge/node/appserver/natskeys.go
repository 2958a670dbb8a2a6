package appserver

import "hawser/cluster/fabric/gate"

// NATSKeys lets backends log in to the embedded NATS server with API keys. That server starts before the
// application API, so the function returns nil until the API is open.
type NATSKeys func() *Server

var _ gate.Keys = NATSKeys(nil)

// IsCurrent implements gate.Keys.
func (get NATSKeys) IsCurrent() bool {
	sv := get()
	return sv != nil && !sv.env.IsCatchingUp() && sv.deps.Fabric.Absence().Serves()
}

// Has implements gate.Keys.
func (get NATSKeys) Has(secret string) bool {
	sv := get()
	return sv != nil && sv.app.HasKey(secret)
}

// LogIn implements gate.Keys. It must not be called before IsCurrent has returned true.
func (get NATSKeys) LogIn(tenant, secret string) (gate.Key, error) {
	login, err := get().app.LogIn(tenant, secret)
	if err != nil {
		return nil, err
	}
	return login, nil
}
