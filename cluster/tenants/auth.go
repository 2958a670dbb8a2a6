package tenants

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"hawser/proto/names"
	"hawser/proto/origin"
	"hawser/proto/support/secret"
)

const (
	maxOrigins   = 64
	maxAPIKeys   = 32
	maxNameBytes = 64 // for the name of an API key or a webhook
)

// Auth holds the keys that verify the tokens of a tenant's clients. If it contains a key, the
// node-wide keys are not valid for the tenant. The fields have the same meaning as the keys in the
// auth section of the configuration.
type Auth struct {
	// HMACSecret is the secret with which the tenant's backend signs tokens.
	HMACSecret Secret `json:"hmac_secret,omitempty"`
	// HMACPrevious is the former signing secret, which stays valid during a rotation.
	HMACPrevious Secret `json:"hmac_previous,omitempty"`
	// PublicKeys lists the keys that verify tokens that were signed with a private key.
	PublicKeys []PublicKey `json:"public_keys,omitempty"`
	// JWKSURL is the URL of the signing keys of the tenant's identity provider. It requires an audience.
	JWKSURL string `json:"jwks_url,omitempty"`
	// Issuer lists the accepted values of a token's "iss" claim.
	Issuer []string `json:"issuer,omitempty"`
	// Audience lists the accepted values of a token's "aud" claim.
	Audience []string `json:"audience,omitempty"`
	// AllowAnonymous lets clients connect without a token.
	AllowAnonymous bool `json:"allow_anonymous,omitempty"`
}

// PublicKey is a public key that verifies tokens.
type PublicKey struct {
	// ID is the key ID (kid) of the tokens. It may be empty.
	ID string `json:"id,omitempty"`
	// PEM is the public key in PEM format.
	PEM string `json:"pem"`
}

// APIKey is a key for the application API. Only the hash of the key is stored.
type APIKey struct {
	// Name identifies the key among those of the tenant.
	Name string `json:"name"`
	// Scopes lists the groups of methods that the key may use. An empty list allows all methods.
	Scopes []string `json:"scopes,omitempty"`
	// Hash is the SHA-256 hash of the key, in hex.
	Hash Secret `json:"hash"`
}

// HasKeys reports whether the tenant has its own signing keys or identity provider.
func (a Auth) HasKeys() bool { return a.HMACSecret != "" || len(a.PublicKeys) > 0 || a.JWKSURL != "" }

// NewSigningSecret returns a random value for Auth.HMACSecret.
func NewSigningSecret() Secret { return Secret(rand.Text() + rand.Text() + rand.Text()) }

// NewAPIKey generates a key with all scopes for a tenant. It returns the record to store and
// the key itself, which cannot be recovered from the record.
func NewAPIKey(tenant, name string) (APIKey, string) {
	key := secret.APIKeyPrefix + rand.Text()
	sum := sha256.Sum256([]byte(key))
	return APIKey{Name: name, Hash: Secret(hex.EncodeToString(sum[:]))}, key
}

// Sum decodes k.Hash. It returns false if the hash is malformed.
func (k APIKey) Sum() (sum [sha256.Size]byte, ok bool) {
	if len(k.Hash) != hex.EncodedLen(len(sum)) {
		return sum, false
	}
	_, err := hex.Decode(sum[:], []byte(k.Hash))
	return sum, err == nil
}

// validateAuth checks Auth, Origins and APIKeys. The admin API also parses the signing keys and
// checks the scopes, which requires packages of the edge.
func (t *Tenant) validateAuth() error {
	return errors.Join(t.Auth.validate(), checkOrigins(t.Origins), checkAPIKeys(t.APIKeys))
}

func (a Auth) validate() error {
	switch {
	case a.HMACPrevious != "" && a.HMACSecret == "":
		return errors.New("auth.hmac_previous requires auth.hmac_secret")
	case !a.HasKeys() && (a.AllowAnonymous || len(a.Issuer)+len(a.Audience) > 0):
		return errors.New("auth.issuer, auth.audience and auth.allow_anonymous require auth.hmac_secret, auth.public_keys or auth.jwks_url, because a tenant without keys uses the node-wide auth settings")
	case a.JWKSURL != "" && len(a.Audience) == 0:
		return errors.New("auth.jwks_url requires auth.audience; without it, tokens that the provider issued for other applications would be accepted")
	}
	return nil
}

func checkOrigins(origins []string) error {
	if len(origins) > maxOrigins {
		return fmt.Errorf("origins has %d entries: must have at most %d", len(origins), maxOrigins)
	}
	for _, text := range origins {
		if _, err := origin.ParseRule(text); err != nil {
			return fmt.Errorf("origins contains %q: expected %w", names.Clip(text), err)
		}
	}
	return nil
}

func checkAPIKeys(keys []APIKey) error {
	if len(keys) > maxAPIKeys {
		return fmt.Errorf("api_keys has %d entries: must have at most %d", len(keys), maxAPIKeys)
	}
	for i, k := range keys {
		if err := checkName("API key", k.Name); err != nil {
			return err
		}
		if _, ok := k.Sum(); !ok {
			return fmt.Errorf("API key %s: hash must be the SHA-256 hash of the key, in hex", k.Name)
		}
		if slices.ContainsFunc(keys[:i], func(other APIKey) bool { return other.Name == k.Name }) {
			return fmt.Errorf("the tenant already has an API key named %s", k.Name)
		}
	}
	return nil
}

func checkName(kind, name string) error {
	if !names.IsToken(name) || len(name) > maxNameBytes {
		return fmt.Errorf("%s name %q must consist of 1 to %d letters, digits, underscores and hyphens", kind, names.Clip(name), maxNameBytes)
	}
	return nil
}
