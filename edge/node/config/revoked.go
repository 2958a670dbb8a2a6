package config

import (
	"encoding/hex"
	"encoding/pem"
	"reflect"
	"slices"
	"strings"

	"hawser/cluster/settings"
	appapi "hawser/edge/backend/api"
	"hawser/edge/protocols/module"
	"hawser/proto/textfile"
)

// A credential is a secret, a public key or an API key in a stored key.
type credential struct {
	settings.Revocation
	name string // identifies the credential to an operator, but is not secret
}

// credentials returns the credentials of c, including those in the files that it refers to. A
// fingerprint does not depend on the key's name, ID or scopes.
func (c Config) credentials() (all []credential) {
	c, _ = c.replaceTextFiles(textfile.Read) // CheckFiles reports an unreadable file
	owners := map[string]string{}
	for _, s := range sectionsOf[module.SecretOwner](&c) {
		s.ListOwners(owners)
	}
	for _, k := range storedKeys() {
		add := func(name, value string) {
			r := settings.Revocation{Key: k.Path, Fingerprint: settings.Fingerprint(value), Tenant: owners[value]}
			all = append(all, credential{r, name})
		}
		visitTexts(reflect.ValueOf(c).FieldByIndex(k.index), func(v reflect.Value) {
			switch text := v.String(); {
			case v.Type() == reflect.TypeFor[Secret]():
				add("(secret)", text)
			case k.Path == "applications.keys":
				key, _ := appapi.ParseKey(text) // checkApplications reports an invalid key
				add(key.Name, hex.EncodeToString(key.Hash[:]))
			case strings.Contains(k.Path, "public_key"):
				_, text = cutKeyID(text)
				for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
					add("(public key)", string(block.Bytes))
				}
			}
		})
	}
	return all
}

// visitTexts calls visit for each string in v that is not empty.
func visitTexts(v reflect.Value, visit func(reflect.Value)) {
	switch v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			visitTexts(v.Index(i), visit)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			visitTexts(v.Field(i), visit)
		}
	case reflect.String:
		if v.Len() > 0 {
			visit(v)
		}
	}
}

func fingerprintsOf(revoked []settings.Revocation) map[string]bool {
	all := make(map[string]bool, len(revoked))
	for _, r := range revoked {
		all[r.Fingerprint] = true
	}
	return all
}

// RemovedBy returns the credentials of c that "next" neither has nor lists as revoked.
func (c Config) RemovedBy(next Config) (removed []settings.Revocation) {
	known := fingerprintsOf(next.Revoked)
	for _, kept := range next.credentials() {
		known[kept.Fingerprint] = true
	}
	for _, old := range c.credentials() {
		if !known[old.Fingerprint] {
			removed = append(removed, old.Revocation)
		}
	}
	return removed
}

// FindAdded returns the key of a credential that c has and "before" lacks, and whose fingerprint is in a
// list. It returns "" if there is none.
func (c Config) FindAdded(before Config, fingerprints []string) string {
	for _, r := range c.RemovedBy(before) {
		if slices.Contains(fingerprints, r.Fingerprint) {
			return r.Key
		}
	}
	return ""
}

// IsRevoked reports whether the cluster has revoked a secret.
func (c Config) IsRevoked(secret string) bool {
	return fingerprintsOf(c.Revoked)[settings.Fingerprint(secret)]
}

func (k *checker) checkRevoked(c Config) {
	if len(c.Revoked) == 0 {
		return
	}
	revoked := fingerprintsOf(c.Revoked)
	for _, found := range c.credentials() {
		if revoked[found.Fingerprint] {
			k.fail(found.Key, found.name, "this credential was revoked and can never be used again; "+
				"the settings are probably outdated, so compare them with hawser config show")
		}
	}
}

// AdmitsClients reports whether a credential is one with which clients log in.
func AdmitsClients(r settings.Revocation) bool {
	isSigningKey := r.Key == "auth.public_keys" || strings.HasPrefix(r.Key, "auth.hmac_")
	return isSigningKey || strings.HasPrefix(r.Key, "centrifugo.token_") || r.Tenant != ""
}
