package tenants

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"hawser/proto/names"
)

const (
	maxReasonBytes = 256
	maxPoolBytes   = 63
)

// Tenant is a registered tenant. It must not be modified after it has been added to a Set.
type Tenant struct {
	Name string `json:"name"`
	// Created is the time of registration in Unix milliseconds. It is greater than the
	// value of any earlier tenant with the same name, and a restore from a backup keeps it.
	Created int64 `json:"created_ms"`
	// Successor is true if the name belonged to a removed tenant. A successor must not inherit
	// the data that is stored under its name.
	Successor bool `json:"successor,omitempty"`
	// Version increases with every change to the tenant.
	Version uint64 `json:"version"`
	Settings

	placeholderKey string // a setting whose secret is a placeholder, or ""; set by FromRecord
}

// Settings holds the properties of a tenant that an operator can change.
type Settings struct {
	// Suspended is true while the tenant's clients are disconnected and rejected. Its data is kept.
	Suspended bool `json:"suspended,omitempty"`
	// Reason explains a suspension.
	Reason string `json:"reason,omitempty"`
	// Pool is the pool of nodes that serves the tenant. It is empty for the default pool.
	Pool string `json:"pool,omitempty"`
	// Auth holds the keys that verify the tokens of the tenant's clients. Without keys, the node-wide keys apply.
	Auth Auth `json:"auth,omitzero"`
	// Origins lists the origins of the web pages that may connect. If it is empty, edge.origins applies.
	Origins []string `json:"origins,omitempty"`
	// APIKeys lists the keys with which the tenant's backends use the application API.
	APIKeys []APIKey `json:"api_keys,omitempty"`
	// NATS holds the passwords with which the tenant's backends connect to the embedded NATS servers.
	NATS NATS `json:"nats,omitzero"`
	// Hooks holds the endpoint of the tenant's backend, which replaces the node-wide hooks.
	Hooks Hooks `json:"hooks,omitzero"`
	// Webhooks lists up to four receivers of the tenant's events.
	Webhooks []Webhook `json:"webhooks,omitempty"`
	// Pusher is the tenant's app for clients and backends that use the Pusher protocol.
	Pusher PusherApp `json:"pusher,omitzero"`
	// Limits caps the tenant's connections, messages and stored data in the whole cluster.
	Limits Limits `json:"limits,omitzero"`
	// Identity is set if the name has belonged to another tenant; see Registration. The cluster
	// assigns it, and the admin API neither shows nor accepts it.
	Identity int64 `json:"identity,omitempty"`
}

// Validate reports the settings that cannot work.
func (t *Tenant) Validate() error {
	return errors.Join(names.CheckTenant(t.Name), CheckReason(t.Reason), CheckPool(t.Pool),
		t.validateAuth(), t.validateNATS(), t.validateHooks(), t.Pusher.validate(), t.validateLimits())
}

// CheckReason returns an error unless the reason for a suspension is one short line of text.
func CheckReason(reason string) error {
	if len(reason) > maxReasonBytes {
		return fmt.Errorf("reason is %d bytes long: must be at most %d", len(reason), maxReasonBytes)
	}
	if !utf8.ValidString(reason) || strings.ContainsFunc(reason, unicode.IsControl) {
		return errors.New("reason must be one line of text without control characters")
	}
	return nil
}

// CheckPool returns an error unless pool is empty or a valid pool name.
func CheckPool(pool string) error {
	if pool != "" && (len(pool) > maxPoolBytes || !names.IsToken(pool)) {
		return fmt.Errorf("pool %q must consist of at most %d letters, digits, underscores and hyphens", names.Clip(pool), maxPoolBytes)
	}
	return nil
}
