package auth

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/proto/codec"
)

// Limits of Config.PublicClaims.
const (
	maxPublicNames     = 16
	maxPublicNameBytes = 128
	// MaxPublicBytes is how long the JSON object of a user's public claims may be.
	MaxPublicBytes = codec.MaxClaimsBytes
)

func (c Config) checkPublicClaims() error {
	return cmp.Or(checkNames("PublicClaims", c.PublicClaims), checkNames("AppClaims", c.AppClaims))
}

func checkNames(field string, names []string) error {
	if n := len(names); n > maxPublicNames {
		return fmt.Errorf("auth: %s has %d names: want at most %d", field, n, maxPublicNames)
	}
	for _, name := range names {
		if len(name) == 0 || len(name) > maxPublicNameBytes {
			return fmt.Errorf("auth: %s has a name of %d bytes: want 1 to %d", field, len(name), maxPublicNameBytes)
		}
	}
	return nil
}

// publish adds to id what other clients, and what applications, may see of the bearer of a
// good token.
func (v *Verifier) publish(r *rules, t token, id *ports.Identity, err error) {
	if err != nil {
		return
	}
	public, omitted := chosenClaims(r.PublicClaims, t.payload)
	private, more := chosenClaims(r.AppClaims, t.payload)
	if id.Claims, id.Private = public, private; omitted+more > 0 {
		v.omitted(omitted + more)
	}
}

// chosenClaims makes one JSON object of the claims of these names;
// nil when the token has none of them. A claim that does not fit, as a picture
// that is no link but the picture itself, is left out and counted: it must not
// keep its user out. The ones before and behind it stay.
func chosenClaims(names []string, payload []byte) (claims []byte, omitted int) {
	if len(names) == 0 {
		return nil, 0
	}
	all, err := parseObject(payload)
	if err != nil {
		return nil, 0 // cannot be: the payload has been parsed before
	}
	return all.choose(names)
}

var _ actors.ClaimFilter = (*Verifier)(nil)

// FiltersClaims implements actors.ClaimFilter.
func (v *Verifier) FiltersClaims() bool {
	r := v.rules.Load()
	return len(r.PublicClaims)+len(r.AppClaims) > 0
}

// SplitClaims implements actors.ClaimFilter. A member of claims that is null removes the private
// claim of that name.
func (v *Verifier) SplitClaims(claims, private []byte) (public, updated []byte) {
	r := v.rules.Load()
	public, omitted := chosenClaims(r.PublicClaims, claims)
	merged := make(object)
	for _, raw := range [][]byte{private, claims} {
		members, _ := parseObject(raw) // private may be nil
		maps.Copy(merged, members)
	}
	updated, more := merged.choose(r.AppClaims)
	if omitted+more > 0 {
		v.omitted(omitted + more)
	}
	return public, updated
}

// choose is chosenClaims for a parsed object. It removes the chosen members from o.
func (o object) choose(names []string) (claims []byte, omitted int) {
	for _, name := range names {
		value, found := o[name]
		if !found || isNull(value) {
			continue
		}
		delete(o, name) // a name may be there twice
		member, ok := memberOf(name, value)
		if !ok || len("{}")+len(claims)+len(member) > MaxPublicBytes {
			omitted++
			continue
		}
		claims = append(append(claims, ','), member...)
	}
	if claims == nil {
		return nil, omitted
	}
	claims[0] = '{'
	return append(claims, '}'), omitted
}

// memberOf is a member of a JSON object without white space, as it may become
// a header.
func memberOf(name string, value json.RawMessage) (member []byte, ok bool) {
	if len(value) > MaxPublicBytes || codec.IsTooDeep(value) {
		return nil, false
	}
	key, err := json.Marshal(name)
	if err != nil {
		return nil, false
	}
	b := bytes.NewBuffer(append(key, ':'))
	if err := json.Compact(b, value); err != nil {
		return nil, false
	}
	return b.Bytes(), true
}
