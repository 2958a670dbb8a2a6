package auth

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/proto/codec"
)

// Limits on Config.PublicClaims and Config.AppClaims.
const (
	maxPublicNames     = 16
	maxPublicNameBytes = 128
	// MaxPublicBytes is the maximum size of the JSON object that holds a user's public
	// claims.
	MaxPublicBytes = codec.MaxClaimsBytes
)

func (c Config) checkPublicClaims() error {
	return cmp.Or(checkNames("auth.public_claims", c.PublicClaims), checkNames("auth.app_claims", c.AppClaims))
}

func checkNames(field string, names []string) error {
	if n := len(names); n > maxPublicNames {
		return fmt.Errorf("%s lists %d claims; the limit is %d", field, n, maxPublicNames)
	}
	for _, name := range names {
		if len(name) == 0 || len(name) > maxPublicNameBytes {
			return fmt.Errorf("%s contains a claim name that is %d bytes long; each name must be between 1 and %d bytes", field, len(name), maxPublicNameBytes)
		}
	}
	return nil
}

// attachClaims copies the public claims and the backend-only claims from a token to id. It
// does nothing if err is not nil.
func (v *Verifier) attachClaims(r *rules, t token, id *ports.Identity, err error) {
	if err != nil {
		return
	}
	public, omitted := selectClaims(r.PublicClaims, t.payload)
	private, more := selectClaims(r.AppClaims, t.payload)
	if id.Claims, id.Private = public, private; omitted+more > 0 {
		v.omitted(omitted + more)
	}
}

// selectClaims returns a JSON object with the specified claims, or nil if the token does
// not contain any of them. A claim that is too large, such as an inline image, is omitted
// so that the user can still connect. The remaining claims are included. selectClaims also
// returns the number of omitted claims.
func selectClaims(names []string, payload []byte) (claims []byte, omitted int) {
	if len(names) == 0 {
		return nil, 0
	}
	all, err := parseObject(payload)
	if err != nil {
		return nil, 0 // cannot happen, because the payload was parsed earlier
	}
	return extractClaims(names, all.valueOf)
}

var _ actors.ClaimFilter = (*Verifier)(nil)

// SplitClaims implements actors.ClaimFilter. If a field of the "claims" argument is null,
// the private claim with the same name is removed. A field replaces the claims that are nested in it.
func (v *Verifier) SplitClaims(claims, private []byte) (public, updated []byte) {
	r := v.rules.Load()
	public, omitted := selectClaims(r.PublicClaims, claims)
	given, _ := parseObject(claims)
	kept, _ := parseObject(private) // nil if there are no private claims
	updated, more := extractClaims(r.AppClaims, func(name string) json.RawMessage {
		if given.hasParentOf(name) {
			return given.valueOf(name)
		}
		return kept[name]
	})
	if omitted+more > 0 {
		v.omitted(omitted + more)
	}
	if len(given) > 0 && len(r.PublicClaims)+len(r.AppClaims) == 0 {
		v.droppedClaims.Do(func() {
			v.log.Warn("the claims from the backend are dropped; list those that other clients may see in " +
				"auth.public_claims, and those that your backend needs in auth.app_claims")
		})
	}
	return public, updated
}

// valueOf returns the claim at a path (see lookup), or nil.
func (o object) valueOf(path string) json.RawMessage {
	within, last := o.lookup(path)
	return within[last]
}

// hasParentOf reports whether o has the claim at a path, or a field in which that claim would be nested.
func (o object) hasParentOf(path string) bool {
	for i := range len(path) {
		if path[i] == '.' && o[path[:i]] != nil {
			return true
		}
	}
	return o[path] != nil
}

// extractClaims is like selectClaims, but gets each claim from a function. A nested claim has its
// whole path as its name.
func extractClaims(names []string, valueOf func(string) json.RawMessage) (claims []byte, omitted int) {
	for i, name := range names {
		value := valueOf(name)
		if value == nil || isNull(value) || slices.Contains(names[:i], name) {
			continue
		}
		member, ok := encodeMember(name, value)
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

// encodeMember encodes one field of a JSON object without whitespace, because the result
// may be sent in a header.
func encodeMember(name string, value json.RawMessage) (member []byte, ok bool) {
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
