package credentials

import (
	"fmt"
	"strings"
	"testing"

	"hawser/cluster/tenants"
	clusterv1 "hawser/proto/cluster/v1"
)

func TestCredentialsWithoutEffect(t *testing.T) {
	type nodes = map[string]*clusterv1.BackendPorts
	checking, open, external := &clusterv1.BackendPorts{Nats: true, NatsChecksTenants: true}, &clusterv1.BackendPorts{Nats: true}, &clusterv1.BackendPorts{Api: true}
	password, _ := tenants.NewNATSCredential("shop")
	key, _ := tenants.NewAPIKey("acme", "shop")
	plain := newTenant("acme", 1, tenants.Settings{})
	withPassword := newTenant("acme", 1, tenants.Settings{NATS: tenants.NATS{Credentials: []tenants.NATSCredential{password}}})
	withKey := newTenant("acme", 1, tenants.Settings{APIKeys: []tenants.APIKey{key}})
	for name, c := range map[string]struct {
		ports  Ports
		tenant *tenants.Tenant
		want   string // part of the reason; empty if the credential works
	}{
		"NATS with TLS":         {Ports{Nodes: nodes{"a": checking, "b": external}}, withPassword, ""},
		"one node without TLS":  {Ports{Nodes: nodes{"a": checking, "b": open}}, withPassword, "nats.tls is off on b"},
		"external NATS":         {Ports{Nodes: nodes{"a": external}}, withPassword, "external NATS"},
		"API on one node":       {Ports{Nodes: nodes{"a": open, "b": external}}, withKey, ""},
		"only NATS with TLS":    {Ports{Nodes: nodes{"a": checking}}, withKey, ""},
		"no API":                {Ports{Nodes: nodes{"a": open}}, withKey, "applications.listen"},
		"only Centrifugo's API": {Ports{Nodes: nodes{"a": open}, GatewayTenants: []string{"acme"}}, withKey, ""},
		"an older node":         {Ports{Nodes: nodes{"a": open, "b": nil}}, withKey, ""},
	} {
		err := c.ports.CheckAdded(plain, c.tenant)
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: adding: got %v, want %q", name, err, c.want)
		}
		passwords, keys := c.ports.FindIneffective(tenants.NewSet(c.tenant))
		if got := passwords + keys; (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got the report %q, want %q", name, got, c.want)
		}
		if err := c.ports.CheckAdded(c.tenant, c.tenant); err != nil {
			t.Errorf("%s: a stored credential prevents other changes: %v", name, err)
		}
	}
}
