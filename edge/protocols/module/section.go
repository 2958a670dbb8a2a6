package module

import (
	"hawser/edge/auth"
	"hawser/edge/backend/webhook"
	"hawser/proto/support/bytesize"
	"hawser/proto/support/channelrule"
	"hawser/proto/support/secret"
)

// Section is a pointer to the struct that holds a protocol's configuration keys. Each field has the
// tags that the node's configuration defines, and a scope tag, which is "cluster" or "confidential".
// A Section may also be a RuleSource, a WebhookSource or a KeySource.
type Section interface {
	// Source returns the Go file that declares the struct. Its comments document the keys.
	Source() string
	// SetDefaults sets the default values, or those of "hawser dev".
	SetDefaults(dev bool)
	// Check reports the invalid values.
	Check(k Checker, n Surroundings)
	// Warnings returns messages about settings that are valid but probably unintended.
	Warnings(n Surroundings) []string
	// CheckFiles returns an error if a file that the section refers to is unusable.
	CheckFiles() error
	// Normalize makes the section comparable between nodes, by replacing paths with the contents of
	// their files. It must not modify the items of a list in place.
	Normalize(hashPEM func(path string) string)
	// Summarize describes the effects of the section on the rest of the configuration.
	Summarize() Summary
	// Open creates the protocol's service. The node calls it even if the protocol is disabled.
	Open(h Host) (Service, error)
}

// Summary describes the effects of a Section.
type Summary struct {
	Name string // the name of the product
	// AdmitsClients is true if clients can connect without a key from the auth section.
	AdmitsClients bool
	// Authenticates is true if the section has its own way to identify or authorize clients.
	Authenticates bool
	// Decides is true if rules with the access level "app" work without hooks.
	Decides bool
	// AddsChannels is true if channels exist even without a configured rule.
	AddsChannels bool
	// AdmitsBackends is true if backends can call the API without a key from the applications section.
	AdmitsBackends bool
	// APITenant names the tenant whose API keys the protocol's backend API accepts. It may be empty.
	APITenant string
	// Credentials describes the credentials that the section has for each tenant.
	Credentials map[string]string
	// TokenSecrets lists the secrets with which tokens are verified.
	TokenSecrets []TokenSecret
	// HasCommonKeys is true if applications use the names of the keys for their own environment
	// variables, so that such a variable is not a misspelled setting.
	HasCommonKeys bool
	// DevPath and DevNote describe the endpoint in the banner of "hawser dev". They may be empty.
	DevPath, DevNote string
}

// TokenSecret is a setting with a secret for tokens.
type TokenSecret struct {
	Key       string
	PublicKey string // the setting that takes a public key instead
	Value     secret.Text
}

// Surroundings holds the settings of other sections that a Section may depend on.
type Surroundings struct {
	Rules       []channelrule.Rule // the configured rules, with their defaults
	IsLocal     bool               // the client port listens only on a loopback address
	MaxPayload  bytesize.Size      // the message limit of the embedded NATS server; 0 if NATS is external
	HMACSecrets []secret.Text      // the secrets of the auth section
	Webhooks    []string           // the names in the webhooks section
	Origins     []string           // edge.origins
}

// Checker collects validation errors.
type Checker interface {
	// Fail reports an invalid value. The reason is a format string.
	Fail(key string, value any, reason string, args ...any)
	// CheckTags validates the fields of a list item by their tags.
	CheckTags(item any, prefix string)
	// CheckEnum requires one of the given words.
	CheckEnum(key, value string, words []string)
	// CheckPattern requires a channel name or a pattern.
	CheckPattern(key, pattern string)
	// CheckWebhook validates a webhook's URL and reports whether it is valid. Each call counts
	// toward the limit on the number of webhooks.
	CheckWebhook(key, url string) bool
}

// Item is implemented by the item type of a Section's list of mappings.
type Item interface {
	// WithDefaults returns the item with its defaults applied.
	WithDefaults() Item
	// Syntax returns the name of an item, its required keys and an example list, for error messages.
	Syntax() (noun, required, example string)
}

// RuleSource is a Section that implies channel rules. An implied rule has the Number of the rule
// that it derives from, or 0.
type RuleSource interface {
	// ImplyRules returns the rules that a node applies instead of the given ones.
	ImplyRules(rules []channelrule.Rule) []channelrule.Rule
	// ImplyStorage adds rules that give channels a history in all tenants.
	ImplyStorage(rules []channelrule.Rule) []channelrule.Rule
	// StorageWarning returns a message, or "", for a reload from the given section that changes the
	// streams, which only a restart can do.
	StorageWarning(before Section) string
}

// WebhookSource is a Section that configures webhooks.
type WebhookSource interface {
	// Webhooks returns only the names and URLs of the webhooks. It reads no files.
	Webhooks() []webhook.Receiver
	// Receivers returns the complete webhooks.
	Receivers() ([]webhook.Receiver, error)
}

// SecretOwner is a Section with secrets that admit the clients of only one tenant.
type SecretOwner interface {
	// ListOwners adds these secrets to a map. The section's files have already been read.
	ListOwners(tenantBySecret map[string]string)
}

// KeySource is a Section that affects the verification of tokens.
type KeySource interface {
	// ConfigureVerifier adds the section's keys.
	ConfigureVerifier(c *auth.Config) error
}
