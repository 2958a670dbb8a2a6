package credentials

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"hawser/cluster/tenants"
	clusterv1 "hawser/proto/cluster/v1"
)

// Ports describes where a cluster checks the credentials of tenants' backends.
type Ports struct {
	// Nodes has an entry for each member of the cluster. The entry is nil if the node's ports are unknown.
	Nodes map[string]*clusterv1.BackendPorts
	// GatewayTenants lists the tenants whose API keys are also valid on the client port.
	GatewayTenants []string
}

// CheckNATS returns the reason why the NATS passwords of tenants have no effect, or nil.
func (p Ports) CheckNATS() error {
	var unchecked []string
	for _, id := range slices.Sorted(maps.Keys(p.Nodes)) {
		if n := p.Nodes[id]; n.GetNats() && !n.GetNatsChecksTenants() {
			unchecked = append(unchecked, id)
		}
	}
	switch {
	case len(unchecked) > 0:
		return fmt.Errorf("nats.tls is off on %s, where a tenant's password is not checked and restricts nothing; set nats.tls to accept or required on every node", abridge(unchecked))
	case !p.mayHave((*clusterv1.BackendPorts).GetNats):
		return errors.New("no node has an embedded NATS server with nats.listen and nats.tls; with external NATS, create the users and their permissions on that server")
	}
	return nil
}

// CheckAPI returns the reason why the API keys of a tenant have no effect, or nil.
func (p Ports) CheckAPI(tenant string) error {
	if slices.Contains(p.GatewayTenants, tenant) || p.mayHave(checksKeys) {
		return nil
	}
	return errors.New("no node serves the application API; set applications.listen or nats.tls, and restart the nodes")
}

func checksKeys(n *clusterv1.BackendPorts) bool {
	isOnNATS := n.GetNats() && n.GetNatsChecksTenants()
	return n.GetApi() || isOnNATS
}

func (p Ports) mayHave(port func(*clusterv1.BackendPorts) bool) bool {
	for _, n := range p.Nodes {
		if n == nil || port(n) {
			return true
		}
	}
	return false
}

// CheckAdded returns an error if a change adds a credential that would have no effect. The tenant
// "before" is nil for a registration, which may include API keys, because "hawser tenant add"
// generates one by default.
func (p Ports) CheckAdded(before, after *tenants.Tenant) error {
	isNewPassword := func(c tenants.NATSCredential) bool { return before == nil || !before.NATS.Accepts(c.Hash) }
	if err := p.CheckNATS(); err != nil && slices.ContainsFunc(after.NATS.Credentials, isNewPassword) {
		return fmt.Errorf("the NATS password would have no effect: %w", err)
	}
	isNewKey := func(k tenants.APIKey) bool {
		return before != nil && !slices.ContainsFunc(before.APIKeys, func(old tenants.APIKey) bool { return old.Hash == k.Hash })
	}
	if err := p.CheckAPI(after.Name); err != nil && slices.ContainsFunc(after.APIKeys, isNewKey) {
		return fmt.Errorf("the API key would have no effect: %w", err)
	}
	return nil
}

// FindIneffective describes the stored NATS passwords and API keys that have no effect. A result is
// empty if there are none.
func (p Ports) FindIneffective(set *tenants.Set) (passwords, keys string) {
	natsErr, apiErr := p.CheckNATS(), p.CheckAPI("*")
	if natsErr == nil && apiErr == nil {
		return "", ""
	}
	var withPasswords, withKeys []string
	for t := range set.All() {
		if natsErr != nil && len(t.NATS.Credentials) > 0 {
			withPasswords = append(withPasswords, t.Name)
		}
		if apiErr != nil && len(t.APIKeys) > 0 && !slices.Contains(p.GatewayTenants, t.Name) {
			withKeys = append(withKeys, t.Name)
		}
	}
	if len(withPasswords) > 0 {
		passwords = fmt.Sprintf("the NATS passwords of %s have no effect: %v", abridge(withPasswords), natsErr)
	}
	if len(withKeys) > 0 {
		keys = fmt.Sprintf("the API keys of %s have no effect: %v", abridge(withKeys), apiErr)
	}
	return passwords, keys
}

// abridge lists the first few names and counts the others.
func abridge(names []string) string {
	const shown = 3
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}
