package config

import (
	"strings"

	appapi "hawser/edge/backend/api"
	"hawser/edge/optional/pgoutbox"
	"hawser/proto/names"
)

// Outbox holds the keys of the outbox section.
type Outbox struct {
	// URL is the address of the database, such as postgres://hawser:PASSWORD@db:5432/shop. If it
	// lists several hosts, the node uses the primary. An empty URL disables the outbox.
	URL Secret `yaml:"url" reload:"live"`
	// Tenants lists the tenants for which the database may run commands, or "*" for all tenants.
	// Required if url is set. A row for any other tenant is set aside.
	Tenants []string `yaml:"tenants" reload:"live"`
}

// checkOutbox validates the outbox section.
func (k *checker) checkOutbox(o Outbox) {
	if scheme, _, _ := strings.Cut(string(o.URL), "://"); o.URL != "" && scheme != "postgres" && scheme != "postgresql" {
		k.fail("outbox.url", o.URL, "must be a URL such as postgres://hawser:PASSWORD@db:5432/shop")
	}
	if o.URL != "" && len(o.Tenants) == 0 {
		k.fail("outbox.tenants", o.Tenants, `must list the tenants for which the database may run commands, or "*" for all tenants`)
	}
	for _, tenant := range o.Tenants {
		if err := names.CheckTenant(tenant); err != nil && tenant != appapi.AnyTenant {
			k.fail("outbox.tenants", tenant, `must be the name of a tenant, or "*" for all tenants (%v)`, err)
		}
	}
}

// checkURL parses the URL, and reads the certificates that it names.
func (o Outbox) checkURL() error {
	if o.URL == "" {
		return nil
	}
	return pgoutbox.CheckURL(string(o.URL))
}
