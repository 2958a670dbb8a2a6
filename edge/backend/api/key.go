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
	"hawser/proto/textfile"
)

// Scope is a group of methods that a key may use.
type Scope string

// The scopes.
const (
	ScopePublish Scope = "publish" // publish, broadcast, send
	ScopeRead    Scope = "read"    // history, presence, count, channels, sessions, blocked
	ScopeUsers   Scope = "users"   // disconnect, subscribe, unsubscribe, refresh, block, unblock
)

// Scopes lists all of them.
var Scopes = []Scope{ScopePublish, ScopeRead, ScopeUsers}

// AnyTenant is the Tenant of a key that is good for all of them.
const AnyTenant = "*"

// Key is what an application may do, and how it proves that. The bearer token
// itself is nowhere.
type Key struct {
	Name   string // for logs
	Tenant string // or AnyTenant
	Scopes []Scope
	Hash   [sha256.Size]byte // of the bearer token
}

// NewKey draws a bearer token and returns it with its key.
func NewKey(name, tenant string, scopes []Scope) (bearer string, k Key, err error) {
	bearer = "hwk_" + rand.Text()
	k = Key{name, tenant, scopes, sha256.Sum256([]byte(bearer))}
	return bearer, k, k.check()
}

// check reports what keeps k from being written and read again.
func (k Key) check() error {
	if !names.IsToken(k.Name) {
		return fmt.Errorf("app: key %q: want a name of letters, digits, _ and -", names.Clip(k.Name))
	}
	if err := names.CheckTenant(k.Tenant); err != nil && k.Tenant != AnyTenant {
		return fmt.Errorf("app: key %s: %w, or *", k.Name, err)
	}
	for _, scope := range k.Scopes {
		if !slices.Contains(Scopes, scope) {
			return fmt.Errorf("app: key %s: scope %q: want publish, read or users, with + between", k.Name, names.Clip(string(scope)))
		}
	}
	return nil
}

// String is k as ParseKey reads it.
func (k Key) String() string {
	scopes := make([]string, len(k.Scopes))
	for i, s := range k.Scopes {
		scopes[i] = string(s)
	}
	return strings.Join([]string{k.Name, k.Tenant, strings.Join(scopes, "+"), hex.EncodeToString(k.Hash[:])}, ":")
}

// ParseKey reads NAME:TENANT:SCOPES:SHA256, as in the configuration. Its errors
// show no hash, as the token itself may stand in its place.
func ParseKey(entry string) (k Key, err error) {
	parts := strings.Split(entry, ":")
	if len(parts) != 4 {
		return k, fmt.Errorf("app: key has %d parts: want NAME:TENANT:SCOPES:SHA256", len(parts))
	}
	k.Name, k.Tenant = parts[0], parts[1]
	for scope := range strings.SplitSeq(parts[2], "+") {
		k.Scopes = append(k.Scopes, Scope(scope))
	}
	if err := k.check(); err != nil {
		return k, err
	}
	if n, err := hex.Decode(k.Hash[:], []byte(parts[3][:min(len(parts[3]), 2*len(k.Hash))])); err != nil || n != len(k.Hash) || len(parts[3]) != 2*n {
		return k, fmt.Errorf("app: key %s: want the SHA-256 of its token in hex at the end", k.Name)
	}
	return k, nil
}

// ReadKeys reads the keys of a file, one a line. Empty lines, and those that begin
// with #, are skipped.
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

// find returns the key of a bearer token; nil: there is none. It compares with
// each key in constant time, and hashes instead of tokens, so that how long it
// takes says nothing.
func find(keys []Key, bearer string) (found *Key) {
	hash := sha256.Sum256([]byte(bearer))
	for i := range keys {
		if subtle.ConstantTimeCompare(hash[:], keys[i].Hash[:]) == 1 {
			found = &keys[i]
		}
	}
	return found
}

// tenantOf is the tenant that a call is about.
func (k *Key) tenantOf(asked string) (string, error) {
	switch {
	case k.Tenant == AnyTenant && asked == "":
		return "", refusal(400, "this key is for all tenants: say which one in tenant")
	case k.Tenant == AnyTenant:
		if err := names.CheckTenant(asked); err != nil {
			return "", refusal(400, err.Error())
		}
		return asked, nil
	case asked != "" && asked != k.Tenant:
		return "", refusal(403, "that is another tenant than the key, or the subject, is for")
	}
	return k.Tenant, nil
}
