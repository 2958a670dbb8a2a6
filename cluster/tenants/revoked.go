package tenants

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/ring"
	"hawser/cluster/settings"
	clusterv1 "hawser/proto/cluster/v1"
)

// maxRevoked keeps Settings.Revoked within 15 KB, so that it always fits into ring.MaxTenantBytes.
const maxRevoked = 1000

// credentials returns the names of the credentials that log in to hawser, by their fingerprints.
func (s Settings) credentials() map[string]string {
	all := map[string]string{}
	add := func(name string, secret Secret) {
		if secret != "" {
			all[settings.Fingerprint(secret.Reveal())] = name
		}
	}
	add("auth.hmac_secret", s.Auth.HMACSecret)
	add("auth.hmac_previous", s.Auth.HMACPrevious)
	add("pusher.secret", s.Pusher.Secret)
	add("pusher.previous_secret", s.Pusher.PreviousSecret)
	for _, k := range s.APIKeys {
		add("the API key "+k.Name, k.canonicalHash())
	}
	for _, c := range s.NATS.Credentials {
		add("the NATS credential "+c.Name, c.Hash)
	}
	return all
}

func (k APIKey) canonicalHash() Secret { return Secret(strings.ToLower(k.Hash.Reveal())) }

// IsRevoked reports whether s lists a secret or a hash as revoked.
func (s Settings) IsRevoked(secret Secret) bool {
	return secret != "" && slices.Contains(s.Revoked, settings.Fingerprint(secret.Reveal()))
}

// RevokeRemoved returns a copy of s that also revokes the credentials that only "before" has.
func (s Settings) RevokeRemoved(before Settings) Settings {
	removed := before.credentials()
	for fingerprint := range s.credentials() {
		delete(removed, fingerprint)
	}
	return s.withRevoked(slices.Sorted(maps.Keys(removed)))
}

func (s Settings) withRevoked(fingerprints []string) Settings {
	s.Revoked = slices.Clone(s.Revoked)
	for _, fingerprint := range fingerprints {
		if !slices.Contains(s.Revoked, fingerprint) {
			s.Revoked = append(s.Revoked, fingerprint)
		}
	}
	s.Revoked = s.Revoked[max(0, len(s.Revoked)-maxRevoked):]
	return s
}

func (t *Tenant) validateRevoked() error {
	current := t.credentials()
	for _, fingerprint := range t.Revoked {
		if name, found := current[fingerprint]; found {
			return fmt.Errorf("%s was revoked and can never be used again; the settings are probably outdated", name)
		}
	}
	return nil
}

// KeepRevoked returns the records of a backup without the credentials that the cluster has revoked since.
// A revoked signing secret is replaced by the current keys, so that the tenant does not fall back to
// the node-wide keys.
func KeepRevoked(current, saved []*clusterv1.TenantRecord) []*clusterv1.TenantRecord {
	saved = slices.Clone(saved)
	for i, r := range saved {
		old := ring.FindTenant(current, r.GetName())
		if r.GetRemoved() || !ring.IsRegistered(old) {
			continue
		}
		now, s := FromRecord(old).Settings, FromRecord(r).Settings
		if len(now.Revoked) == 0 || slices.Equal(now.Revoked, s.Revoked) {
			continue
		}
		s = s.withRevoked(now.Revoked)
		if s.IsRevoked(s.Auth.HMACSecret) || s.IsRevoked(s.Auth.HMACPrevious) {
			s.Auth = now.Auth
		}
		if s.IsRevoked(s.Pusher.Secret) || s.IsRevoked(s.Pusher.PreviousSecret) {
			s.Pusher = now.Pusher
		}
		s.APIKeys = slices.DeleteFunc(s.APIKeys, func(k APIKey) bool { return s.IsRevoked(k.canonicalHash()) })
		s.NATS.Credentials = slices.DeleteFunc(s.NATS.Credentials, func(c NATSCredential) bool { return s.IsRevoked(c.Hash) })
		saved[i] = proto.CloneOf(r)
		saved[i].Document = s.Encode()
	}
	return saved
}
