package hooks

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"hawser/actors/ports"
	appv1 "hawser/proto/app/v1"
	"hawser/proto/codec"
	"hawser/proto/names"
)

const (
	// maxGrants is the maximum length of each list of channels in the connect hook's
	// response.
	maxGrants = 64
	// maxExpiresMs is the upper limit for expires_ms. It is 100 years, which fits in a
	// time.Duration.
	maxExpiresMs = 100 * 365 * 24 * 3600 * 1000
)

// validate checks the values in the connect hook's response. If a grant contains an invalid
// channel name, the grant is dropped instead of causing an error, so that the user can
// still connect.
func (c *Client) validate(r *request, res result) result {
	if err := checkRaw(r, res.decision); err != nil {
		return result{failure: failInvalid(err)}
	}
	d, ok := res.decision.(*appv1.ConnectDecision)
	if !ok || d.Error != nil {
		return res
	}
	if err := c.checkConnect(d); err != nil {
		return result{failure: failInvalid(err)}
	}
	keepValid := func(member string, list []string, check func(string) error) []string {
		return slices.DeleteFunc(list, func(name string) bool {
			err := check(name)
			if err != nil {
				c.cfg.Log.Warn("hook response contains a grant with an invalid channel name; ignoring the grant",
					"hook", r.hook, "member", member, "err", err)
			}
			return err != nil
		})
	}
	checkGrant := func(pattern string) error { return names.CheckGrant(pattern, d.User) }
	d.Subscribe = keepValid("subscribe", d.Subscribe, checkGrant)
	d.Publish = keepValid("publish", d.Publish, checkGrant)
	d.Channels = keepValid("channels", d.Channels, names.CheckChannel)
	return res
}

func (c *Client) checkConnect(d *appv1.ConnectDecision) error {
	if err := checkContext(d.Context); err != nil {
		return err
	}
	if d.User != "" {
		if err := names.CheckUser(d.User); err != nil {
			return fmt.Errorf("user: %w", err)
		}
	}
	if n := max(len(d.Subscribe), len(d.Publish), len(d.Channels)); n > maxGrants {
		return fmt.Errorf("the \"subscribe\", \"publish\" or \"channels\" field contains %d entries; the limit is %d",
			n, maxGrants)
	}
	if len(d.Claims) > 0 && !codec.IsObject(d.Claims) { // the claim filter enforces the size limit
		return errors.New("the \"claims\" field must be a JSON object")
	}
	return nil
}

// mergeIdentity combines the connect hook's response with the identity from the client's
// token.
func (c *Client) mergeIdentity(d *appv1.ConnectDecision, token ports.Identity) ports.Identity {
	id := token
	id.Subprotocol, id.Context = cmp.Or(d.Subprotocol, id.Subprotocol), cmp.Or(d.Context, id.Context)
	id.Greeting = cmp.Or(greetingOf(d), id.Greeting)
	if d.User != "" {
		id.User = d.User
	}
	switch {
	case d.Claims == nil:
	case c.cfg.ClaimFilter == nil:
		id.Claims = nil
	default:
		id.Claims, id.Private = c.cfg.ClaimFilter.SplitClaims(d.Claims, token.Private)
	}
	if d.ExpiresMs > 0 {
		if at := time.Now().Add(LifetimeOf(d.ExpiresMs)); id.Expires.IsZero() || at.Before(id.Expires) {
			id.Expires = at
		}
	}
	// The grants and the user ID may come from different sources, so check them together.
	isUnsafe := func(pattern string) bool { return names.CheckGrant(pattern, id.User) != nil }
	id.Subscribe = slices.DeleteFunc(slices.Concat(d.Subscribe, token.Subscribe), isUnsafe)
	id.Publish = slices.DeleteFunc(slices.Concat(d.Publish, token.Publish), isUnsafe)
	id.Channels, id.ByApp = slices.Clone(d.Channels), true
	for _, channel := range token.Channels {
		if !slices.Contains(d.Channels, channel) {
			id.Channels = append(id.Channels, channel)
		}
	}
	return id
}

// LifetimeOf converts the expires_ms field of a response.
func LifetimeOf(expiresMs uint64) time.Duration {
	return time.Duration(min(expiresMs, maxExpiresMs)) * time.Millisecond
}
