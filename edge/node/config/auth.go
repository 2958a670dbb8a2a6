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
	// HMACSecret is the shared secret for verifying HS256 tokens. It must be at least 32 bytes
	// long, 48 for HS384 and 64 for HS512. Generate a secret with "hawser token keygen".
	HMACSecret Secret `yaml:"hmac_secret" reload:"live"`
	// HMACPrevious is the previous value of hmac_secret during a rotation. Its tokens remain valid
	// until you remove this setting.
	HMACPrevious Secret `yaml:"hmac_previous" reload:"live"`
	// PublicKeys are PEM files that contain the public keys for verifying tokens. RSA, EC and
	// Ed25519 keys are supported. If the tokens include a key ID, or if jwks_url is set, write
	// each entry as KID=FILE.
	PublicKeys []string `yaml:"public_keys" reload:"live"`
	// JWKSURL is the URL of an identity provider's signing keys (RFC 7517). The URL must use HTTPS
	// unless its host is internal: a private IP address, or a name outside the public DNS, such as
	// keycloak or keycloak.auth.svc.
	JWKSURL string `yaml:"jwks_url" reload:"live"`
	// JWKSRefresh is how often the node fetches the signing keys from jwks_url. Default 15m. An
	// unknown key ID causes an early fetch, at most every 30s.
	JWKSRefresh time.Duration `yaml:"jwks_refresh" range:"30s..24h" reload:"live"`
	// JWKSTimeout is the timeout for each request to jwks_url. Default 5s.
	JWKSTimeout time.Duration `yaml:"jwks_timeout" range:"100ms..1m" reload:"live"`
	// Audience is the list of accepted values for a token's "aud" claim. If a token has no "aud"
	// claim, its "client_id" or "azp" claim is checked instead. Without this list, "aud" must name
	// the tenant as NAME or hawser:NAME. With it, the "tenant" claim may do so.
	Audience []string `yaml:"audience" reload:"live"`
	// Issuer is the list of accepted values for a token's "iss" claim. If the list is
	// empty, any issuer is accepted.
	Issuer []string `yaml:"issuer" reload:"live"`
	// Tenant is a fixed tenant for all tokens. If this setting is empty, each token must specify
	// its tenant.
	Tenant string `yaml:"tenant" reload:"live"`
	// TenantClaim is the claim that contains the token's tenant or list of tenants. A name such as
	// "app_metadata.tenant" selects a nested claim. Choose a claim that users cannot set
	// themselves. By default, the "tenant" or "aud" claim is used.
	TenantClaim string `yaml:"tenant_claim" reload:"live"`
	// PermissionsClaim is the claim that grants access to channels. Default hw. Its name may be
	// nested, and its value looks like {"sub": ["room:*"], "pub": ["room:*"]}.
	PermissionsClaim string `yaml:"permissions_claim" reload:"live"`
	// UserClaim is the claim that contains the user ID, as a string or an integer. Default sub. It
	// may be nested, and applies to all tokens, including those of tenants and in Centrifugo's
	// format. Choose a claim that users cannot set themselves. If it is not "sub", a token without
	// the claim is rejected.
	UserClaim string `yaml:"user_claim" reload:"live"`
	// Algorithms are the accepted signature algorithms, such as ES256. By default, every algorithm
	// of the configured keys is accepted.
	Algorithms []string `yaml:"algorithms" reload:"live"`
	// MaxTokenBytes is the maximum size of a token. Default 16KiB. The limits
	// edge.max_message_bytes and edge.max_header_bytes also apply.
	MaxTokenBytes Size `yaml:"max_token_bytes" range:"256B..1MiB" reload:"live"`
	// Leeway is the clock skew that is tolerated when checking the "exp", "nbf" and "iat"
	// claims. Default 30s.
	Leeway time.Duration `yaml:"leeway" range:"0s..5m" reload:"live"`
	// PublicClaims are the claims that other clients may see, such as "name" and "picture". They
	// appear in presence lists, and in publications if the rule sets "sender: true". A nested
	// claim such as "profile.name" keeps that whole name. Claims beyond a total of 1KiB per token
	// are omitted.
	PublicClaims []string `yaml:"public_claims" reload:"live"`
	// AppClaims are the token claims that are passed to the backend but never to other clients.
	// They arrive in the app_claims field, in gRPC metadata, or in NATS headers such as
	// Hw-Claim-role. They may be nested, and are limited to 1KiB per token in total.
	AppClaims []string `yaml:"app_claims" reload:"live"`
	// AllowAnonymous allows clients to connect without a token. Default false. If a client does
	// send a token, the token must be valid.
	AllowAnonymous bool `yaml:"allow_anonymous" reload:"live"`
	// ResumeSecret is the secret for signing resume tokens. It must be at least 32 bytes long.
	// Without it, sessions can be resumed only on the same node. After a change, each node accepts
	// the old secret until it is restarted or upgraded.
	ResumeSecret Secret `yaml:"resume_secret" reload:"live"`
	// ResumeWindow is how long a session can be resumed after a disconnect. Default 2m. A
	// value of 0s disables session resumption.
	ResumeWindow time.Duration `yaml:"resume_window" range:"0s..24h" reload:"live"`
	// MaxSessionsPerUser is the maximum number of concurrent sessions per user across the cluster.
	// Default 0. A value of 0 means no limit. When a user exceeds the limit, the user's oldest
	// session is closed with code 4430. A lower limit applies when the user next connects or
	// disconnects, and ignores connections that were opened without a limit.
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
