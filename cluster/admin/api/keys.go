package api

import "time"

// APIKeys lists the keys with which backends use the application API and embedded NATS.
type APIKeys struct {
	// Keys is sorted by tenant and name.
	Keys []APIKey `json:"keys"`
	// Since is when the records of use begin. The nodes keep them in memory and pass them on to each
	// other, so they begin again after all nodes have been stopped at the same time.
	Since time.Time `json:"since"`
	// Unanswered lists the nodes that did not respond in time. Uses on these nodes may be missing.
	Unanswered []string `json:"unanswered,omitempty"`
}

// APIKey describes a key without its secret.
type APIKey struct {
	// Name identifies the key in logs and errors.
	Name string `json:"name"`
	// Tenant is the tenant that the key is valid for, or "*" for all tenants.
	Tenant string `json:"tenant"`
	// Scopes lists the groups of methods that the key may use.
	Scopes []string `json:"scopes"`
	// Source is "applications" for a key in that section of the configuration, and "tenant" for a key in
	// the settings of a registered tenant.
	Source string `json:"source"`
	// LastUsed is when a backend last presented the key to any node, or had a NATS connection open with
	// it. It is absent if that has not happened since the records began.
	LastUsed *time.Time `json:"last_used,omitempty"`
}
