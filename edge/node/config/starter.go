package config

import (
	"crypto/sha256"
	_ "embed"
	"strconv"
	"strings"

	appapi "hawser/edge/backend/api"
)

// Starter is a commented configuration for a small production setup. It expects the file
// named by StarterSecret in the same directory. It contains no API key; use StarterWithKey
// to add one.
//
//go:embed starter.yml
var Starter string

// Names of the files that `hawser config starter` writes next to the configuration file.
const (
	StarterSecret = "secret"  // secret for signing client tokens
	StarterAPIKey = "api-key" // bearer token for the API; used by backends, not by nodes
)

// StarterWithKey returns Starter with the hash of the given API key added. The key is valid
// for all tenants and scopes.
func StarterWithKey(bearer string) string {
	key := appapi.Key{Name: "starter", Tenant: appapi.AnyTenant, Scopes: appapi.Scopes, Hash: sha256.Sum256([]byte(bearer))}
	return strings.Replace(Starter, "keys: []", "keys: ["+strconv.Quote(key.String())+"]", 1)
}
