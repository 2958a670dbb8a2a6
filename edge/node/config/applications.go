package config

import (
	"crypto/sha256"
	"fmt"

	appapi "hawser/edge/backend/api"
)

// Applications holds the keys of the applications section.
type Applications struct {
	// Listen is the address of the backend API, such as 127.0.0.1:8060. An empty address disables
	// the API.
	Listen string `yaml:"listen"`
	// Keys are the API keys that backends may use. Each entry has the form
	// NAME:TENANT:SCOPES:HASH, as printed by "hawser token app". TENANT may be * for all tenants.
	// SCOPES is one or more of "publish", "read", "users" and "purge", separated by plus signs.
	// HASH is the hex-encoded SHA-256 hash of the key.
	Keys []string `yaml:"keys" reload:"live"`
	// KeysFile is a file that contains additional API keys, one per line.
	KeysFile string `yaml:"keys_file" reload:"live"`
	// MaxCalls is the maximum number of concurrent API calls on this node. Default 512.
	// Additional calls are rejected with status 503. Each combination of API key and tenant can
	// use up to three quarters of this limit. Authenticated and unauthenticated connections are
	// each limited to four times this value. Each request can use up to 2MiB of memory.
	MaxCalls int `yaml:"max_calls" range:"1..65536"`
	// TLSCertFile is the PEM certificate chain for the API. Without it, the API does not use TLS.
	TLSCertFile string `yaml:"tls_cert_file"`
	// TLSKeyFile is the PEM private key for tls_cert_file.
	TLSKeyFile string `yaml:"tls_key_file"`
}

// DevAppKey is the API key of the Dev configuration. It is valid for all tenants and
// scopes.
const DevAppKey = "dev"

func devAppKey() string {
	return appapi.Key{Name: "dev", Tenant: appapi.AnyTenant, Scopes: appapi.Scopes, Hash: sha256.Sum256([]byte(DevAppKey))}.String()
}

// ReadKeys returns the API keys from applications.keys and applications.keys_file.
func (a Applications) ReadKeys() ([]appapi.Key, error) {
	var all []appapi.Key
	for _, entry := range a.Keys {
		k, err := appapi.ParseKey(entry)
		if err != nil {
			return nil, fmt.Errorf("applications.keys: %w", err)
		}
		all = append(all, k)
	}
	if a.KeysFile == "" {
		return all, nil
	}
	more, err := appapi.ReadKeys(a.KeysFile)
	if err != nil {
		return nil, fmt.Errorf("applications.keys_file: %w", err)
	}
	return append(all, more...), nil
}

// checkApplications validates the applications section.
func (k *checker) checkApplications(a Applications) {
	for _, entry := range a.Keys {
		if _, err := appapi.ParseKey(entry); err != nil {
			k.fail("applications.keys", clipToken(entry), "must have the form NAME:TENANT:SCOPES:HASH, where HASH is a hex-encoded SHA-256 hash; generate a key with hawser token app (%v)", err)
		}
	}
	k.checkSetTogether("applications.tls_cert_file", a.TLSCertFile, "applications.tls_key_file", a.TLSKeyFile)
}
