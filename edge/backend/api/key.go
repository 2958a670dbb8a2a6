package api

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"hawser/proto/names"
	"hawser/proto/support/secret"
	"hawser/proto/textfile"
)

// Scope is a group of methods that a key may use.
type Scope string

// The scopes that can be granted to a key.
const (
	ScopePublish Scope = "publish" // publish, broadcast, send
	ScopeRead    Scope = "read"    // history, presence, count, channels, sessions, blocked
	ScopeUsers   Scope = "users"   // disconnect, subscribe, unsubscribe, refresh, block, unblock
	ScopePurge   Scope = "purge"   // purge
)

// Scopes lists all scopes.
var Scopes = []Scope{ScopePublish, ScopeRead, ScopeUsers, ScopePurge}

// AnyTenant is the Tenant value of a key that is valid for all tenants.
const AnyTenant = "*"

// Key describes an API key and its permissions. It stores only a hash of the bearer token,
// not the token itself.
type Key struct {
	Name   string // identifies the key in logs
	Tenant string // a tenant name, or AnyTenant
	Scopes []Scope
	Hash   [sha256.Size]byte // SHA-256 hash of the bearer token
}

// NewKey generates a random bearer token and returns it together with the corresponding
// Key.
func NewKey(name, tenant string, scopes []Scope) (bearer string, k Key, err error) {
	bearer = secret.APIKeyPrefix + rand.Text()
	k = Key{name, tenant, scopes, sha256.Sum256([]byte(bearer))}
	return bearer, k, k.check()
}

// check returns an error if ParseKey would be unable to parse the result of k.String.
func (k Key) check() error {
	if !names.IsToken(k.Name) {
		return fmt.Errorf("API key %q: the name may contain only letters, digits, underscores and hyphens", names.Clip(k.Name))
	}
	if err := names.CheckTenant(k.Tenant); err != nil && k.Tenant != AnyTenant {
		return fmt.Errorf("API key %s: %w (use * for all tenants)", k.Name, err)
	}
	for _, scope := range k.Scopes {
		if !slices.Contains(Scopes, scope) {
			return fmt.Errorf("API key %s: unknown scope %q; the valid scopes are \"publish\", \"read\", \"users\" and \"purge\" (separate multiple scopes with \"+\")", k.Name, names.Clip(string(scope)))
		}
	}
	return nil
}

// String formats k in the form that ParseKey accepts.
func (k Key) String() string {
	scopes := make([]string, len(k.Scopes))
	for i, s := range k.Scopes {
		scopes[i] = string(s)
	}
	return strings.Join([]string{k.Name, k.Tenant, strings.Join(scopes, "+"), hex.EncodeToString(k.Hash[:])}, ":")
}

// ParseKey parses a configuration entry of the form NAME:TENANT:SCOPES:SHA256. Its errors
// never include the SHA256 part, because the user may have entered the bearer token in
// place of the hash by mistake.
func ParseKey(entry string) (k Key, err error) {
	parts := strings.Split(entry, ":")
	if len(parts) != 4 {
		return k, fmt.Errorf("API key entry has %d parts; the format is NAME:TENANT:SCOPES:SHA256", len(parts))
	}
	k.Name, k.Tenant = parts[0], parts[1]
	for scope := range strings.SplitSeq(parts[2], "+") {
		k.Scopes = append(k.Scopes, Scope(scope))
	}
	if err := k.check(); err != nil {
		return k, err
	}
	if n, err := hex.Decode(k.Hash[:], []byte(parts[3][:min(len(parts[3]), 2*len(k.Hash))])); err != nil || n != len(k.Hash) || len(parts[3]) != 2*n {
		return k, fmt.Errorf("API key %s: the last part must be the SHA-256 hash of the token, in hex", k.Name)
	}
	return k, nil
}

// ReadKeys reads a file that contains one key per line. Empty lines and lines that start
// with # are skipped.
func ReadKeys(path string) (keys []Key, err error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	number := 0
	for line := range strings.Lines(text) {
		number++
		if line = strings.TrimSpace(line); line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		k, err := ParseKey(line)
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, number, err)
		}
		keys = append(keys, k)
	}
	return keys, nil
}

// findKey returns the key that matches the given bearer token, or nil if no key matches. To
// prevent timing attacks, it compares hashes rather than tokens, uses a constant-time
// comparison, and always checks every key.
func findKey(keys []Key, bearer string) *Key { return findHash(keys, sha256.Sum256([]byte(bearer))) }

func findHash(keys []Key, hash [sha256.Size]byte) (found *Key) {
	for i := range keys {
		if subtle.ConstantTimeCompare(hash[:], keys[i].Hash[:]) == 1 {
			found = &keys[i]
		}
	}
	return found
}

// unknownKeyError returns the error for a bearer token that does not match any key. It
// recognizes two values that are easily mistaken for an API key. The message depends only on
// the format of the token and never includes the token itself.
func unknownKeyError(bearer string) error {
	if _, err := ParseKey(bearer); err == nil {
		return newError(401, "no such key: the value looks like an entry from applications.keys; "+
			"send the key itself, which starts with "+secret.APIKeyPrefix)
	}
	if strings.HasPrefix(bearer, "hwa_") {
		return newError(401, "no such key: the value looks like an admin token; to create an API key, run \"hawser token app\"")
	}
	return newError(401, "no such key; check that the API key is correct, and that it belongs to a tenant or is listed in applications.keys on this node")
}

// resolveTenant returns the tenant that a call applies to, given the tenant specified in
// the request. It returns an error if the key is not valid for that tenant.
func (k *Key) resolveTenant(requested string) (string, error) {
	switch {
	case k.Tenant == AnyTenant && requested == "":
		return "", newError(400, "the \"tenant\" field is required because this API key is valid for all tenants")
	case k.Tenant == AnyTenant:
		if err := names.CheckTenant(requested); err != nil {
			return "", newError(400, err.Error())
		}
		return requested, nil
	case requested != "" && requested != k.Tenant:
		return "", newError(403, "the \"tenant\" field does not match the tenant of the API key or NATS subject")
	}
	return k.Tenant, nil
}
