package module

import (
	"hawser/edge/backend/webhook"
	"hawser/proto/support/channelrule"
)

// Tenant is a registered tenant.
type Tenant struct {
	Name string
	// Settings is a JSON object with one member for each protocol that the tenant has settings for.
	// It is nil if there are none.
	Settings []byte
	// IsRemoved is true if the tenant no longer exists. The node then closes its connections.
	IsRemoved bool
}

// TenantService applies the settings that registered tenants have for a protocol. Receivers and
// Trouble must be safe for concurrent use. The node calls the other methods, Service.Stage and its
// commit function one at a time.
type TenantService interface {
	// Check reports the settings that must not be stored.
	Check(t Tenant) error
	// Warnings describes the settings that are valid but may not work as intended.
	Warnings(t Tenant, n Surroundings) []string
	// Receivers returns the tenant's webhooks.
	Receivers(t Tenant) []webhook.Receiver
	// Protect adds the rules that changed tenants imply, before the node applies any of their settings.
	// Like Apply, it reports whether the result of ImplyRules has changed.
	Protect(changed []Tenant) (rulesChanged bool)
	// Apply puts the same changes into effect, after the tenants' origins, hooks and suspensions.
	Apply(changed []Tenant) (rulesChanged bool)
	// ImplyRules is like RuleSource.ImplyRules for the section together with the tenants.
	ImplyRules(s Section, rules []channelrule.Rule) []channelrule.Rule
	// Trouble describes the settings that the node cannot serve, or returns "".
	Trouble() string
}
