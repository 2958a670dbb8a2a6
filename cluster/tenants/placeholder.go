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

// CheckPlaceholders returns an error if a secret is a placeholder that the stored settings do not have. A
// stored one may stay or move to another key, so that it blocks neither other changes nor its own rotation.
func (s Settings) CheckPlaceholders(stored Settings) error {
	known := stored.placeholders()
	for _, p := range s.placeholders() {
		if !slices.ContainsFunc(known, func(k keyedSecret) bool { return k.value == p.value }) {
			return fmt.Errorf("%s %s", p.key, secret.PlaceholderProblem(p.value.Reveal()))
		}
	}
	return nil
}

// DescribePlaceholders names the first tenant that uses a placeholder as a secret, and counts the others. It
// returns "" if there is none.
func (s *Set) DescribePlaceholders() string {
	first, others := "", 0
	for t := range s.All() {
		switch {
		case t.placeholderKey == "":
		case first == "":
			first = fmt.Sprintf("a placeholder that anyone could guess is used as the secret in %s of tenant %s",
				t.placeholderKey, t.Name)
		default:
			others++
		}
	}
	if others > 0 {
		return fmt.Sprintf("%s, and in %d more tenants", first, others)
	}
	return first
}
