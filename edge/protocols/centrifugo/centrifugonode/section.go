package centrifugonode

import (
	_ "embed"
	"fmt"
	"slices"

	"hawser/edge/auth"
	"hawser/edge/protocols/centrifugo"
	"hawser/edge/protocols/module"
	"hawser/proto/names"
	"hawser/proto/support/channelrule"
	"hawser/proto/support/secret"
	"hawser/proto/textfile"
)

// Section holds the keys of the centrifugo section.
type Section struct {
	// Tenant is the tenant of all clients and backends that use the Centrifugo protocol. If
	// this setting is empty, the protocol is disabled. The "hawser dev" command sets it to
	// "demo". A change closes the Centrifugo connections of the previous tenant.
	Tenant string `yaml:"tenant" reload:"live" scope:"cluster"`
	// TokenSecret is the HMAC secret for connection and subscription tokens in Centrifugo's
	// format. In these tokens, the "exp" and "aud" claims are optional. Tokens that are not
	// signed with this secret or with token_public_key_file are verified according to the auth
	// section. Use a secret of at least 32 bytes that differs from auth.hmac_secret.
	TokenSecret secret.Text `yaml:"token_secret" reload:"live" scope:"confidential"`
	// TokenPreviousSecret is the previous value of token_secret during a rotation. Tokens
	// signed with the previous secret remain valid until you remove this setting.
	TokenPreviousSecret secret.Text `yaml:"token_previous_secret" reload:"live" scope:"confidential"`
	// TokenPublicKeyFile is a PEM file with an RSA, EC or Ed25519 public key for tokens in
	// Centrifugo's format. The audience of these tokens is not checked, so use a key that signs
	// tokens for no other service. For an identity provider's keys, use the auth section.
	TokenPublicKeyFile string `yaml:"token_public_key_file" reload:"live" scope:"cluster"`
	// APIKey is a key that backends can send in the X-API-Key header to use all methods of
	// Centrifugo's HTTP API. The keys in applications.keys are accepted as well.
	APIKey secret.Text `yaml:"api_key" reload:"live" scope:"confidential"`
	// ForcePushJoinLeave lists channel patterns, such as "chat:*". In these channels, Centrifugo
	// clients receive join and leave events even if they do not set the joinLeave option. The
	// channel's rule must enable presence. A change applies to new subscriptions.
	ForcePushJoinLeave []string `yaml:"force_push_join_leave" reload:"live" scope:"cluster"`
}

// devSecret is the token secret of "hawser dev". Centrifugo's examples use the same one.
const devSecret = "secret"

//go:embed section.go
var source string

// Source implements module.Section.
func (*Section) Source() string { return source }

// SetDefaults implements module.Section.
func (s *Section) SetDefaults(dev bool) {
	if dev {
		s.Tenant, s.TokenSecret = "demo", devSecret
	}
}

// HasKeys reports whether tokens in Centrifugo's format can be verified.
func (s *Section) HasKeys() bool {
	return s.Tenant != "" && (s.TokenSecret != "" || s.TokenPublicKeyFile != "")
}

// keys returns the keys for tokens in Centrifugo's format. It reads
// centrifugo.token_public_key_file.
func (s *Section) keys() (auth.CentrifugoKeys, error) {
	keys := auth.CentrifugoKeys{Tenant: s.Tenant, Secret: s.TokenSecret.Reveal(), PreviousSecret: s.TokenPreviousSecret.Reveal()}
	if s.TokenPublicKeyFile == "" {
		return keys, nil
	}
	var err error
	if keys.PublicKey, err = textfile.Read(s.TokenPublicKeyFile); err != nil {
		return keys, fmt.Errorf("centrifugo.token_public_key_file: %w", err)
	}
	return keys, nil
}

// Check implements module.Section.
func (s *Section) Check(k module.Checker, n module.Surroundings) {
	switch {
	case s.Tenant == "" && s.TokenSecret+s.TokenPreviousSecret+s.APIKey == "" && s.TokenPublicKeyFile == "" && len(s.ForcePushJoinLeave) == 0:
	case s.Tenant == "" && s.TokenSecret == devSecret: // the protocol was disabled for "hawser dev"
	case s.Tenant == "":
		k.Fail("centrifugo.tenant", s.Tenant, "required if any other key of the centrifugo section is set")
	case names.CheckTenant(s.Tenant) != nil:
		k.Fail("centrifugo.tenant", s.Tenant, "must be a single name of letters, digits, underscores and hyphens")
	}
	for _, pattern := range s.ForcePushJoinLeave {
		k.CheckPattern("centrifugo.force_push_join_leave", pattern)
	}
	if s.TokenPreviousSecret != "" && s.TokenSecret == "" {
		k.Fail("centrifugo.token_previous_secret", s.TokenPreviousSecret, "requires centrifugo.token_secret")
	}
	for _, one := range []struct {
		key   string
		value secret.Text
	}{{"centrifugo.token_secret", s.TokenSecret}, {"centrifugo.token_previous_secret", s.TokenPreviousSecret}} {
		if one.value != "" && slices.Contains(n.HMACSecrets, one.value) {
			k.Fail(
				one.key,
				one.value,
				"must differ from auth.hmac_secret and auth.hmac_previous; otherwise a token for any tenant would be accepted in centrifugo.tenant",
			)
		}
	}
}

// Warnings returns warnings about secrets that can be guessed, and about channels that
// Centrifugo would protect because of their names.
func (s *Section) Warnings(n module.Surroundings) []string {
	var all []string
	if n.IsLocal {
		return nil
	}
	if rule, known := channelrule.Find(n.Rules, s.Tenant, "$private"); s.Tenant != "" && known && rule.Subscribe == channelrule.Allow {
		all = append(all, `channels: every client may subscribe to channels that start with "$", which Centrifugo treats as private; `+
			`add a first rule such as {pattern: "$*", subscribe: token}`)
	}
	if n := len(s.TokenSecret.Reveal()); n > 0 && n < minSecretBytes {
		all = append(all, fmt.Sprintf("centrifugo.token_secret: the secret is only %d bytes long, so anyone who has a token may be able to guess it; "+
			"use at least %d random bytes", n, minSecretBytes))
	}
	if n := len(s.APIKey.Reveal()); n > 0 && n < minSecretBytes/2 {
		all = append(all, fmt.Sprintf("centrifugo.api_key: the key is only %d bytes long, and the API is served on the client port; "+
			"use at least %d random bytes", n, minSecretBytes/2))
	}
	return all
}

// minSecretBytes is the minimum key length for HS256 (RFC 7518, section 3.2).
const minSecretBytes = 32

// ConfigureVerifier implements module.KeySource.
func (s *Section) ConfigureVerifier(c *auth.Config) (err error) {
	if s.HasKeys() {
		c.Centrifugo, err = s.keys()
	}
	return err
}

// CheckFiles implements module.Section.
func (s *Section) CheckFiles() error { return s.ConfigureVerifier(new(auth.Config)) }

// Normalize implements module.Section.
func (s *Section) Normalize(hashPEM func(path string) string) {
	s.TokenPublicKeyFile = hashPEM(s.TokenPublicKeyFile)
}

// Summarize implements module.Section.
func (s *Section) Summarize() module.Summary {
	sum := module.Summary{
		Name:           "Centrifugo",
		AdmitsClients:  s.HasKeys(),
		AdmitsBackends: s.APIKey != "",
		APITenant:      s.Tenant,
		HasCommonKeys:  true,
		TokenSecrets: []module.TokenSecret{
			{Key: "centrifugo.token_secret", PublicKey: "centrifugo.token_public_key_file", Value: s.TokenSecret},
			{Key: "centrifugo.token_previous_secret", PublicKey: "centrifugo.token_public_key_file", Value: s.TokenPreviousSecret},
		},
	}
	if s.HasKeys() || s.APIKey != "" {
		sum.Credentials = map[string]string{s.Tenant: "the keys in the centrifugo section"}
	}
	if s.Tenant != "" {
		sum.DevPath, sum.DevNote = centrifugo.Path, "tenant "+s.Tenant
	}
	return sum
}
