package config

import (
	"encoding/hex"
	"reflect"
	"slices"
	"strings"

	"hawser/cluster/settings"
	appapi "hawser/edge/backend/api"
	"hawser/edge/protocols/module"
	"hawser/proto/support/fingerprint"
	"hawser/proto/textfile"
)

// A credential is a secret, a public key or an API key in a stored key.
type credential struct {
	fingerprint.Credential
	key    string // the Key.Path
	name   string // identifies the credential to an operator, but is not secret
	tenant string // as in settings.Revocation
}

// credentials returns the credentials of c, including those in the files that it refers to. A
// fingerprint does not depend on the key's name, ID, scopes or encoding.
func (c Config) credentials() (all []credential) {
	c, _ = c.replaceTextFiles(textfile.Read) // CheckFiles reports an unreadable file
	owners := map[string]string{}
	for _, s := range sectionsOf[module.SecretOwner](&c) {
		s.ListOwners(owners)
	}
	for _, k := range storedKeys() {
		visitTexts(reflect.ValueOf(c).FieldByIndex(k.index), func(v reflect.Value) {
			text := v.String()
			add := func(name string, f fingerprint.Credential) {
				all = append(all, credential{f, k.Path, name, owners[text]})
			}
			switch isSecret := v.Type() == reflect.TypeFor[Secret](); {
			case isSecret && k.name() == "api_key":
				add("(secret)", fingerprint.OfAPIKey(text))
			case isSecret:
				add("(secret)", fingerprint.OfSecret(text))
			case k.Path == "applications.keys":
				add(parseAPIKey(text))
			case holdsPublicKeys(k.Path):
				_, keys := cutKeyID(text)
				for _, f := range fingerprint.OfPEM(keys) {
					add("(public key)", f)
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

func holdsPublicKeys(path string) bool { return strings.Contains(path, "public_key") }

func fingerprintsOf(revoked []settings.Revocation) fingerprint.Set {
	all := make(fingerprint.Set, len(revoked))
	for _, r := range revoked {
		all[r.Fingerprint] = true
	}
	return all
}

// revokedPublicKeys returns the fingerprints of the revoked public keys.
func (c Config) revokedPublicKeys() fingerprint.Set {
	return fingerprintsOf(slices.DeleteFunc(slices.Clone(c.Revoked), func(r settings.Revocation) bool {
		return !holdsPublicKeys(r.Key)
	}))
}

// credentialsOutside returns the credentials of c that "other" does not have in any form.
func (c Config) credentialsOutside(other Config) []credential {
	known := fingerprint.Set{}
	for _, kept := range other.credentials() {
		known.Add(kept.Credential)
	}
	return slices.DeleteFunc(c.credentials(), func(own credential) bool { return known.Has(own.Credential) })
}

// RemovedBy returns the credentials of c that "next" neither has nor lists as revoked.
func (c Config) RemovedBy(next Config) (removed []settings.Revocation) {
	listed := fingerprintsOf(next.Revoked)
	for _, old := range c.credentialsOutside(next) {
		for _, f := range old.Recorded {
			if !listed[f] {
				removed = append(removed, settings.Revocation{Key: old.key, Fingerprint: f, Tenant: old.tenant})
			}
		}
	}
	return removed
}

// FindAdded returns the key of a revoked credential that c has and "before" lacks, or "".
func (c Config) FindAdded(before Config, revoked fingerprint.Set) string {
	for _, added := range c.credentialsOutside(before) {
		if revoked.Has(added.Credential) {
			return added.key
		}
	}
	return ""
}

// IsRevoked reports whether the cluster has revoked a secret.
func (c Config) IsRevoked(secret string) bool {
	return fingerprintsOf(c.Revoked).Has(fingerprint.OfSecret(secret))
}

// WithoutRevokedAPIKeys returns c without the API keys that findRevoked tolerates, so that they grant no access.
func (c Config) WithoutRevokedAPIKeys() Config {
	revoked := fingerprintsOf(c.Revoked)
	c.Applications.Keys = slices.DeleteFunc(slices.Clone(c.Applications.Keys), func(text string) bool {
		_, credential := parseAPIKey(text)
		return revoked.Has(credential)
	})
	if revoked.Has(fingerprint.OfAPIKey(c.Centrifugo.APIKey.Reveal())) {
		c.Centrifugo.APIKey = ""
	}
	return c
}

// parseAPIKey returns the name and the fingerprints of an entry of applications.keys.
func parseAPIKey(text string) (name string, f fingerprint.Credential) {
	key, _ := appapi.ParseKey(text) // checkApplications reports an invalid key
	return key.Name, fingerprint.OfHash(hex.EncodeToString(key.Hash[:]))
}

// findRevoked returns the revoked credentials of c. Stored settings may hold one in another form than
// the revoked one. Such a credential is tolerated, because a node must be able to start with its stored
// settings. The leader uses FindAdded to refuse new ones.
func (c Config) findRevoked() (refused, tolerated []credential) {
	if len(c.Revoked) == 0 {
		return nil, nil
	}
	revoked := fingerprintsOf(c.Revoked)
	for _, found := range c.credentials() {
		switch {
		case !revoked.Has(found.Credential):
		case c.Source == FromCluster && !revoked[found.Recorded[0]]:
			tolerated = append(tolerated, found)
		default:
			refused = append(refused, found)
		}
	}
	return refused, tolerated
}

func (k *checker) checkRevoked(c Config) {
	refused, _ := c.findRevoked()
	for _, found := range refused {
		k.fail(found.key, found.name, "this credential was revoked and can never be used again; "+
			"the settings are probably outdated, so compare them with hawser config show")
	}
}

func (c Config) revokedWarnings() (all []string) {
	_, tolerated := c.findRevoked()
	for _, found := range tolerated {
		all = append(all, found.key+" "+found.name+
			": this credential was revoked in another form; replace it with hawser config apply --revoke")
	}
	return all
}

// AdmitsClients reports whether a credential is one with which clients log in.
func AdmitsClients(r settings.Revocation) bool {
	isSigningKey := r.Key == "auth.public_keys" || strings.HasPrefix(r.Key, "auth.hmac_")
	return isSigningKey || strings.HasPrefix(r.Key, "centrifugo.token_") || r.Tenant != ""
}
