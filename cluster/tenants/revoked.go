package tenants

import (
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/ring"
	"hawser/cluster/settings"
	clusterv1 "hawser/proto/cluster/v1"
)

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

// RemovedBy returns the sorted fingerprints of the credentials that s has and "next" lacks.
func (s Settings) RemovedBy(next Settings) []string {
	removed := s.credentials()
	for fingerprint := range next.credentials() {
		delete(removed, fingerprint)
	}
	return slices.Sorted(maps.Keys(removed))
}

// Revoked is a set of fingerprints of revoked credentials.
type Revoked map[string]bool

// RevokedIn returns the revoked credentials of the tenants and of the stored settings. The state must
// be complete, unlike the result of ring.Public.
func RevokedIn(state *clusterv1.State) Revoked {
	all := Revoked{}
	for _, fingerprint := range state.GetRevoked() {
		all[fingerprint] = true
	}
	for _, r := range settings.CurrentRevocations(state.GetSettings()) {
		all[r.Fingerprint] = true
	}
	return all
}

func (r Revoked) has(secret Secret) bool {
	return secret != "" && r[settings.Fingerprint(secret.Reveal())]
}

// FindAdded returns the name of a revoked credential that only "next" has, or "".
func (r Revoked) FindAdded(before, next Settings) string {
	names := next.credentials()
	for _, fingerprint := range next.RemovedBy(before) {
		if r[fingerprint] {
			return names[fingerprint]
		}
	}
	return ""
}

// KeepRevoked returns the records of a backup without the credentials that the cluster has revoked. In place
// of a revoked secret, a tenant gets its current keys, or else a random secret, so that it never falls back
// to the node-wide keys.
func KeepRevoked(state *clusterv1.State, saved []*clusterv1.TenantRecord) []*clusterv1.TenantRecord {
	revoked, saved := RevokedIn(state), slices.Clone(saved)
	for i, r := range saved {
		if r.GetRemoved() || revoked.FindAdded(Settings{}, FromRecord(r).Settings) == "" {
			continue
		}
		var current Settings
		if old := ring.FindTenant(state.GetTenants(), r.GetName()); ring.IsRegistered(old) {
			current = FromRecord(old).Settings
		}
		saved[i] = proto.CloneOf(r)
		saved[i].Document = revoked.removeFrom(FromRecord(r).Settings, current).Encode()
	}
	return saved
}

func (r Revoked) removeFrom(s, current Settings) Settings {
	switch {
	case !r.has(s.Auth.HMACSecret) && !r.has(s.Auth.HMACPrevious):
	case current.Auth.HasKeys():
		s.Auth = current.Auth
	default:
		s.Auth.HMACSecret, s.Auth.HMACPrevious = NewSigningSecret(), ""
	}
	switch {
	case !r.has(s.Pusher.Secret) && !r.has(s.Pusher.PreviousSecret):
	case current.Pusher.ID != "":
		s.Pusher = current.Pusher
	default:
		s.Pusher.Secret, s.Pusher.PreviousSecret = NewPusherApp().Secret, ""
	}
	s.APIKeys = slices.DeleteFunc(s.APIKeys, func(k APIKey) bool { return r.has(k.canonicalHash()) })
	s.NATS.Credentials = slices.DeleteFunc(s.NATS.Credentials, func(c NATSCredential) bool { return r.has(c.Hash) })
	return s
}
