//go:build slow

package guards

import (
	"fmt"
	"syscall"
	"testing"

	"hawser/sim/testbed/postgres"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// outboxBackend inserts rows. Its credential is the entry in outbox.tenants.
var outboxBackend = &backendProtocol{
	issue: func(c *cell, tenant string, _ ...string) (credential, func()) {
		harness.RequirePostgres(c.t, "initdb")
		c.setOutboxTenant(tenant)
		return credential{tenant: tenant}, func() { c.setOutboxTenant("nobody") }
	},
	refusals: map[refusal]string{
		badCredential: `outbox.tenants`,
		wrongTenant:   `outbox.tenants`,
		overRate:      `^waits`,
		suspended:     `^waits`,
	},
	open: func(c *cell, _ credential) backend {
		return func(channel, text string) (result outcome) {
			retries := c.east.Metric("hawser_app_outbox_retries_total")
			c.database.Run(c.t, "DELETE FROM hawser.outbox_failed")
			c.database.Run(c.t, "SELECT hawser.publish($1, $2, to_jsonb($3::text))", c.tenant, channel, text)
			testkit.Eventually(c.t, "the row has been tried", func() bool {
				result = outcome(c.database.Text(c.t,
					"SELECT 'waits' FROM hawser.outbox UNION SELECT reason FROM hawser.outbox_failed"))
				return result != "waits" || c.east.Metric("hawser_app_outbox_retries_total") > retries
			})
			return result
		}
	},
}

// startDatabase starts PostgreSQL if it is installed. Otherwise, the cells of the outbox are skipped.
func (w *world) startDatabase(t *testing.T) {
	if _, err := postgres.Find("initdb"); err == nil {
		w.database = harness.StartPostgres(t)
	}
}

func (c *cell) setOutboxTenant(tenant string) {
	before := c.east.Log.Count("configuration reloaded")
	c.east.Configure(c.configText + fmt.Sprintf("outbox: {url: %q, tenants: [%s]}\n", c.database.URL(), tenant))
	c.east.Signal(syscall.SIGHUP)
	testkit.Eventually(c.t, "the node has reloaded", func() bool {
		return c.east.Log.Count("configuration reloaded") > before
	})
}

// A row over the rate, or of a suspended tenant, is delayed instead of refused.

func checkOutboxRate(c *cell) func() {
	return withBackend(c, func(b backendRun) {
		c.east.patch(c.t, c.tenant, `{"limits":{"messages_per_second":1}}`)
		c.database.Run(c.t, "SELECT hawser.publish($1, $2, '0') FROM generate_series(1, 90)", c.tenant, b.channel)
		c.wantRefused("a row over the rate", b.publish(b.channel, "delayed"), overRate)
		c.wantStored(b.channel, "permitted", "delayed")
		c.east.patch(c.t, c.tenant, `{"limits":null}`)
		c.database.AwaitEmpty(c.t)
		c.wantStored(b.channel, "delayed")
	})
}

func checkOutboxSuspension(c *cell) func() {
	return withBackend(c, func(b backendRun) {
		c.whileSuspended(func() { c.wantRefused("a row", b.publish(b.channel, "delayed"), suspended) })
		c.database.AwaitEmpty(c.t)
		c.wantStored(b.channel, "delayed")
	})
}
