package config

import (
	"crypto/sha256"
	"fmt"

	appapi "hawser/edge/backend/api"
)

// Applications is the section applications.
type Applications struct {
	// Listen is the address of the API for applications, HTTP and gRPC, such as
	// 127.0.0.1:8060. Empty means that there is none; hawser dev has one.
	Listen string `yaml:"listen"`
	// Keys are what applications may call with: each NAME:TENANT:SCOPES:HASH, with *
	// for all tenants, the scopes publish, read and users with + between, and the
	// SHA-256 of the key in hex. hawser token app makes one.
	Keys []string `yaml:"keys" reload:"live"`
	// KeysFile has more of them, one a line. It is read again with SIGHUP.
	KeysFile string `yaml:"keys_file" reload:"live"`
	// MaxCalls is the maximum number of API calls in progress on this node. Default 512.
	// Further calls get 503. One key can use three quarters of them for one tenant. The
	// node keeps up to four times as many connections with a key open, and as many without.
	// A request can take 2MiB of memory.
	MaxCalls int `yaml:"max_calls" range:"1..65536"`
	// TLSCertFile is the PEM certificate chain for https:// on listen. Empty means
	// http://, and gRPC without TLS.
	TLSCertFile string `yaml:"tls_cert_file"`
	// TLSKeyFile is the PEM private key of tls_cert_file.
	TLSKeyFile string `yaml:"tls_key_file"`
}

// DevAppKey is the key of Dev: for all tenants, with all scopes.
const DevAppKey = "dev"

func devAppKey() string {
	return appapi.Key{Name: "dev", Tenant: appapi.AnyTenant, Scopes: appapi.Scopes, Hash: sha256.Sum256([]byte(DevAppKey))}.String()
}

// ReadKeys returns the keys of both settings. It reads keys_file.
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

// applications checks the API for applications.
func (k *checker) applications(a Applications) {
	for _, entry := range a.Keys {
		if _, err := appapi.ParseKey(entry); err != nil {
			k.fail("applications.keys", clipToken(entry), "NAME:TENANT:SCOPES:SHA-256 in hex; hawser token app makes one (%v)", err)
		}
	}
	k.together("applications.tls_cert_file", a.TLSCertFile, "applications.tls_key_file", a.TLSKeyFile)
}
