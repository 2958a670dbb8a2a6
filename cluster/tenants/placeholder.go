package tenants

import (
	"fmt"
	"slices"

	"hawser/proto/support/secret"
)

// A keyedSecret is a secret with the name of its setting.
type keyedSecret struct {
	key   string
	value Secret
}

// placeholders returns the secrets that are placeholders. It omits hashes, which have a fixed format.
func (s Settings) placeholders() []keyedSecret {
	all := []keyedSecret{
		{"auth.hmac_secret", s.Auth.HMACSecret},
		{"auth.hmac_previous", s.Auth.HMACPrevious},
		{"hooks.token", s.Hooks.Token},
		{"pusher.secret", s.Pusher.Secret},
		{"pusher.previous_secret", s.Pusher.PreviousSecret},
	}
	for _, w := range s.Webhooks {
		for _, value := range w.Secrets {
			all = append(all, keyedSecret{"webhooks.secrets", value})
		}
	}
	return slices.DeleteFunc(all, func(k keyedSecret) bool {
		return k.value == "" || !secret.IsPlaceholder(k.value.Reveal())
	})
}

// CheckPlaceholders returns an error if a secret is a placeholder.
func (s Settings) CheckPlaceholders() error {
	if found := s.placeholders(); len(found) > 0 {
		return fmt.Errorf("%s %s", found[0].key, secret.PlaceholderProblem(found[0].value.Reveal()))
	}
	return nil
}

// IsSuspended reports whether an operator has suspended the tenant, or one of its secrets is a
// placeholder, which an older stored record may contain.
func (t *Tenant) IsSuspended() bool { return t.Suspended || t.placeholderKey != "" }

// DescribePlaceholders names the first tenant that uses a placeholder as a secret, and counts the others. It
// returns "" if there is none.
func (s *Set) DescribePlaceholders() string {
	first, others := "", 0
	for t := range s.All() {
		switch {
		case t.placeholderKey == "":
		case first == "":
			first = fmt.Sprintf("tenant %s is not served, because its %s is a placeholder that anyone could guess",
				t.Name, t.placeholderKey)
		default:
			others++
		}
	}
	if others > 0 {
		return fmt.Sprintf("%s, and the same applies to %d more tenants", first, others)
	}
	return first
}
