package config

import (
	"fmt"
	"strings"
	"time"

	"hawser/edge/auth"
	"hawser/edge/protocols/module"
	"hawser/proto/textfile"
)

// Auth holds the keys of the auth section.
type Auth struct {
	// HMACSecret is the shared secret for verifying HS256 tokens. It must be at least 32
	// bytes long (RFC 7518 §3.2). HS384 tokens require a secret of at least 48 bytes, and
	// HS512 tokens require at least 64 bytes. Generate a secret with "hawser token keygen".
	HMACSecret Secret `yaml:"hmac_secret" reload:"live"`
	// HMACPrevious is the previous value of hmac_secret during a rotation. Tokens signed
	// with the previous secret remain valid until you remove this setting.
	HMACPrevious Secret `yaml:"hmac_previous" reload:"live"`
	// PublicKeys are PEM files that contain the public keys for verifying tokens. Use RSA
	// keys for the RS and PS algorithms (RS256 to PS512), EC keys for ES256 to ES512, and
	// Ed25519 keys for EdDSA. Each entry is a file path, or the PEM text itself. If the tokens include a
	// key ID, write the entry as KID=FILE, where KID is the key ID. If jwks_url is also set, every entry
	// must specify a key ID.
	PublicKeys []string `yaml:"public_keys" reload:"live"`
	// JWKSURL is the URL of an identity provider's signing keys (RFC 7517). The URL must
	// use HTTPS unless its host is internal: a private IP address, or a name outside the public DNS,
	// such as keycloak or keycloak.auth.svc. You can find the URL in the jwks_uri
	// field of the provider's /.well-known/openid-configuration document.
	JWKSURL string `yaml:"jwks_url" reload:"live"`
	// JWKSRefresh is how often the node fetches the signing keys from jwks_url. Default
	// 15m. A token with an unknown key ID causes the node to fetch the keys early, but not
	// more than once every 30s.
	JWKSRefresh time.Duration `yaml:"jwks_refresh" range:"30s..24h" reload:"live"`
	// JWKSTimeout is the timeout for each request to jwks_url. Default 5s. If a client's
	// token has an unknown key ID, the client waits while the node fetches the keys. The
	// wait never exceeds edge.connect_timeout.
	JWKSTimeout time.Duration `yaml:"jwks_timeout" range:"100ms..1m" reload:"live"`
	// Audience is the list of accepted values for a token's "aud" claim. Use the name of
	// your API, or the ID that the identity provider assigned to your application. If a
	// token has no "aud" claim, its "client_id" or "azp" claim is checked instead. Amazon
	// Cognito access tokens rely on this fallback. If the list is empty, the "aud" claim
	// must specify the tenant, in the form NAME or hawser:NAME. If the list is not empty,
	// the token may specify its tenant in the "tenant" claim instead.
	Audience []string `yaml:"audience" reload:"live"`
	// Issuer is the list of accepted values for a token's "iss" claim. If the list is
	// empty, any issuer is accepted.
	Issuer []string `yaml:"issuer" reload:"live"`
	// Tenant is a fixed tenant for all tokens. Use it if the identity provider has no
	// concept of tenants. If this setting is empty, each token must specify its tenant.
	Tenant string `yaml:"tenant" reload:"live"`
	// TenantClaim is the claim that contains the token's tenant or list of tenants.
	// Examples are "tid" for Microsoft Entra, "https://example.org/tenant" for Auth0, and
	// "app_metadata.tenant" for a nested claim. Choose a claim that users cannot set
	// themselves. If this setting is empty, the node uses the "tenant" claim or the "aud"
	// claim.
	TenantClaim string `yaml:"tenant_claim" reload:"live"`
	// PermissionsClaim is the claim that grants access to channels. Default hw. Write the claim's
	// name in the same way as for tenant_claim. The claim's value looks like {"sub": ["room:*"],
	// "pub": ["room:*"]}.
	PermissionsClaim string `yaml:"permissions_claim" reload:"live"`
	// UserClaim is the claim that contains the user ID, as a string or an integer. Default sub. Write
	// the claim's name in the same way as for tenant_claim, and choose a claim that users cannot set
	// themselves. The setting applies to all connection and subscription tokens, including those of
	// tenants and in Centrifugo's format. If it is not "sub", a token without the claim is rejected.
	UserClaim string `yaml:"user_claim" reload:"live"`
	// Algorithms are the accepted signature algorithms, such as ES256. If the list is
	// empty, the node accepts every algorithm that the configured keys support. Unsigned
	// tokens are always rejected.
	Algorithms []string `yaml:"algorithms" reload:"live"`
	// MaxTokenBytes is the maximum size of a token. Default 16KiB. If a user belongs to
	// many groups, the token can be as large as 11KiB. Clients send the token in their
	// first message or in a header, so edge.max_message_bytes and edge.max_header_bytes
	// also limit its size.
	MaxTokenBytes Size `yaml:"max_token_bytes" range:"256B..1MiB" reload:"live"`
	// Leeway is the clock skew that is tolerated when checking the "exp", "nbf" and "iat"
	// claims. Default 30s.
	Leeway time.Duration `yaml:"leeway" range:"0s..5m" reload:"live"`
	// PublicClaims are the claims that other clients may see, such as "name" and
	// "picture". They can come from a token, a hook or the API. Claim names use the same
	// syntax as tenant_claim. A nested claim such as
	// "profile.name" is passed on under that whole name, without the rest of "profile".
	// These claims appear in presence lists. If the channel rule sets "sender:
	// true", they are also attached to the user's publications. Their total size is limited
	// to 1KiB per token. Claims that do not fit are omitted, and a metric records the
	// omission.
	PublicClaims []string `yaml:"public_claims" reload:"live"`
	// AppClaims are the token claims that are passed to the backend but never to other
	// clients. Hooks, webhooks and events carry these claims in the app_claims field, and gRPC
	// calls carry them in metadata. NATS messages carry each claim in a header, such as
	// Hw-Claim-role for the "role" claim. As with public_claims, a claim may be nested, such as
	// "realm_access.roles", and the total size of these claims is limited to 1KiB per token.
	AppClaims []string `yaml:"app_claims" reload:"live"`
	// AllowAnonymous allows clients to connect without a token. Default false. The "hawser
	// dev" command enables this setting. If a client does send a token, the token must be
	// valid.
	AllowAnonymous bool `yaml:"allow_anonymous" reload:"live"`
	// ResumeSecret is the secret for signing resume tokens. It must be at least 32 bytes
	// long and identical on all nodes. If this setting is empty, the node generates a
	// random secret and keeps it in node.data_dir. Sessions can then be resumed only on the
	// same node. After a change, each node accepts the tokens of the old secret until
	// it is restarted or upgraded, so that connected clients keep their sessions.
	ResumeSecret Secret `yaml:"resume_secret" reload:"live"`
	// ResumeWindow is how long a session can be resumed after a disconnect. Default 2m. A
	// value of 0s disables session resumption.
	ResumeWindow time.Duration `yaml:"resume_window" range:"0s..24h" reload:"live"`
	// MaxSessionsPerUser is the maximum number of concurrent sessions per user across the
	// cluster. Default 0. A value of 0 means no limit. When a user exceeds the limit, the
	// user's oldest session is closed with code 4430. Use the same value on all nodes.
	// A lower limit is enforced when the user next connects or disconnects. Connections that were
	// opened while there was no limit are not counted.
	MaxSessionsPerUser int `yaml:"max_sessions_per_user" range:"0..1000000" reload:"live"`
}

func (a Auth) hasKey() bool { return a.HMACSecret != "" || len(a.PublicKeys) > 0 || a.JWKSURL != "" }

// Verifier returns the token verification settings for package auth. It reads the files
// listed in auth.public_keys.
func (c Config) Verifier() (auth.Config, error) {
	a := c.Auth
	keys, err := a.readPublicKeys()
	if err != nil {
		return auth.Config{}, err
	}
	v := auth.DefaultConfig()
	v.HMACSecret, v.HMACPrevious = a.HMACSecret.Reveal(), a.HMACPrevious.Reveal()
	v.PublicKeys, v.RevokedKeys = keys, c.revokedPublicKeys()
	v.JWKSURL, v.JWKSRefresh, v.JWKSTimeout = a.JWKSURL, a.JWKSRefresh, a.JWKSTimeout
	v.Issuers, v.Audiences = a.Issuer, a.Audience
	v.Tenant, v.TenantClaim, v.PermissionsClaim = a.Tenant, a.TenantClaim, a.PermissionsClaim
	v.UserClaim = a.UserClaim
	v.Algorithms, v.MaxTokenBytes = a.Algorithms, int(a.MaxTokenBytes)
	v.Leeway, v.AllowAnonymous = a.Leeway, a.AllowAnonymous
	v.KeysOptional = c.hasIdentifyingHook()
	v.KeysOptional = v.KeysOptional || c.Source == Awaited
	v.PublicClaims, v.AppClaims = a.PublicClaims, a.AppClaims
	for _, s := range sectionsOf[module.KeySource](&c) {
		if err := s.ConfigureVerifier(&v); err != nil {
			return auth.Config{}, err
		}
	}
	return v, v.Validate()
}

func (c Auth) readPublicKeys() ([]auth.PublicKey, error) {
	var keys []auth.PublicKey
	for _, entry := range c.PublicKeys {
		id, path := cutKeyID(entry)
		text, err := textfile.Read(path)
		if err != nil {
			return nil, fmt.Errorf("auth.public_keys: %w", err)
		}
		keys = append(keys, auth.PublicKey{ID: id, PEM: text})
	}
	return keys, nil
}

// cutKeyID splits an entry of the form KID=FILE. The key ID may end with base64 padding
// (=).
func cutKeyID(entry string) (id, path string) {
	id, path, named := strings.Cut(entry, "=")
	if !named || textfile.IsPEM(id) { // PEM text has base64 padding too
		return "", entry
	}
	bare := strings.TrimLeft(path, "=")
	return id + path[:len(path)-len(bare)], bare
}
