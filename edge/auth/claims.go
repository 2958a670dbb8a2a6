package auth

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"hawser/proto/names"
)

// Limits on claims.
const (
	maxPatterns  = 64            // maximum number of subscribe and publish patterns combined
	maxAudiences = 256           // maximum number of entries in the aud or tenant claim; Keycloak lists every client of a realm
	maxNumeric   = 253402300799. // latest accepted time, in Unix seconds (the end of the year 9999)
)

// claims holds the claims that hawser reads from a token's payload.
type claims struct {
	user               string
	issuer             string
	audience           []string
	client             string   // the OAuth client that the token was issued to; set only if aud is absent
	tenants            []string // values of the tenant claim; nil if the claim is absent
	expires            time.Time
	notBefore          time.Time
	issuedAt           time.Time
	subscribe, publish []string
	channel            string // the channel that a subscription token grants; empty in a connection token
	ignored            error  // why an invalid pattern was dropped from subscribe or publish, or nil
	unknownField       string // alphabetically first field of the permissions claim that hawser does not read
}

// issueTime returns the value for ports.Identity.Issued.
func (c claims) issueTime() time.Time {
	if c.issuedAt.IsZero() {
		return time.Unix(0, 0)
	}
	return c.issuedAt
}

// claimNames holds the names of the custom claims that a provider uses for the user, the tenant
// and the permissions.
type claimNames struct {
	user        string
	tenant      string // name of the tenant claim, or empty if no claim is used to select the tenant
	permissions string
}

// The default names of the custom claims.
const (
	tenantClaim      = "tenant"
	permissionsClaim = "hw"
)

// object is a JSON object whose field names are matched exactly. Decoding into a struct
// would match "SUB" to "sub", which could let a user-controlled claim override a trusted
// claim.
type object map[string]json.RawMessage

func parseObject(raw []byte) (object, error) {
	if !utf8.Valid(raw) {
		return nil, errors.New("not valid UTF-8")
	}
	var o object
	if err := json.Unmarshal(raw, &o); err != nil || o == nil {
		return nil, errors.New("not a JSON object")
	}
	return o, nil
}

// parseClaims parses a token's payload and runs the checks that do not depend on the
// current time.
func parseClaims(raw []byte, at claimNames) (claims, error) {
	o, err := parseObject(raw)
	if err != nil {
		return claims{}, err
	}
	if err := o.checkNotRefresh(); err != nil {
		return claims{}, err
	}
	var c claims
	if c.user, err = o.readUser(at.user); err != nil {
		return claims{}, err
	}
	if err := o.readPermissions(&c, at.permissions); err != nil {
		return claims{}, err
	}
	if c.user == "" && c.channel == "" {
		return claims{}, missingUserError(at.user)
	}
	if c.issuer, err = o.stringField("iss"); err != nil {
		return claims{}, err
	}
	if c.audience, err = o.listField("aud", maxAudiences); err != nil {
		return claims{}, err
	}
	if len(c.audience) == 0 {
		c.client = o.clientID()
	}
	if c.tenants, err = o.readTenants(at.tenant); err != nil {
		return claims{}, err
	}
	if err := o.readTimes(&c); err != nil {
		return claims{}, err
	}
	return c, nil
}

// refreshMarks lists the claims with which well-known issuers mark a refresh token.
var refreshMarks = []struct{ claim, value string }{
	{"token_type", "refresh"}, // Django's Simple JWT
	{"type", "refresh"},       // Flask-JWT-Extended
	{"typ", "Refresh"},        // Keycloak
	{"typ", "Offline"},        // Keycloak's refresh token for offline access
}

// checkNotRefresh rejects a refresh token. Such a token often has the same key as an access token,
// but it lives much longer, and only its issuer knows whether it has been revoked.
func (o object) checkNotRefresh() error {
	for _, mark := range refreshMarks {
		value, _ := o.stringField(mark.claim) // a claim of another type is not a mark
		if strings.EqualFold(value, mark.value) {
			return fmt.Errorf("the %q claim is %q, so this is a refresh token; send an access token instead",
				mark.claim, value)
		}
	}
	return nil
}

// readUser returns the user ID, or "" if the token is for an anonymous client. Only the default claim may
// be absent or null for that. Otherwise, a token that has its user in another claim would become a guest's.
func (o object) readUser(claim string) (string, error) {
	within, last := o.lookup(claim)
	isAbsent := within[last] == nil || isNull(within[last])
	if isAbsent && claim != DefaultUserClaim {
		return "", missingUserError(claim)
	}
	user, err := within.idField(last)
	if err != nil || user == "" {
		return "", err
	}
	if err := names.CheckUser(user); err != nil {
		return "", fmt.Errorf("%s: %w", names.Clip(claim), err)
	}
	return user, nil
}

func missingUserError(claim string) error {
	return fmt.Errorf("the %q claim is missing; it must contain the user ID, or auth.user_claim must name the claim "+
		"that does", names.Clip(claim))
}

// clientID returns the OAuth client that the token was issued to. Amazon Cognito access
// tokens omit the aud claim and identify the client in the client_id claim. Keycloak tokens
// may also omit aud, and they identify the client in the azp claim.
func (o object) clientID() string {
	for _, name := range []string{"client_id", "azp"} {
		if id, err := o.stringField(name); err == nil && id != "" {
			return id
		}
	}
	return ""
}

// readTenants reads the tenant claim, which may be a string, an integer or a list of strings.
func (o object) readTenants(name string) ([]string, error) {
	if name == "" {
		return nil, nil
	}
	within, last := o.lookup(name)
	if raw := within[last]; len(raw) > 0 && isDigit(raw[0]) {
		id, err := within.idField(last)
		return []string{id}, err
	}
	return within.listField(last, maxAudiences)
}

// lookup finds the claim at the given path. The path is either a claim name (possibly a
// URL) or a dotted path into nested objects, such as app_metadata.tenant. A claim whose
// name equals the whole path takes precedence. lookup returns the object that contains the
// claim, and the claim's name in that object.
func (o object) lookup(path string) (within object, name string) {
	if _, found := o[path]; found {
		return o, path
	}
	for i := range len(path) {
		if path[i] != '.' {
			continue
		}
		inner, err := parseObject(o[path[:i]])
		if err != nil {
			continue
		}
		if within, name = inner.lookup(path[i+1:]); within[name] != nil {
			return within, name
		}
	}
	return nil, path
}

// readTimes reads the exp, nbf and iat claims, which are NumericDate values (RFC 7519 §2).
func (o object) readTimes(c *claims) error {
	var errs [3]error
	c.expires, errs[0] = o.timeField("exp")
	c.notBefore, errs[1] = o.timeField("nbf")
	c.issuedAt, errs[2] = o.timeField("iat")
	return cmp.Or(errs[:]...)
}

// readPermissions reads the claim that holds the channel patterns.
func (o object) readPermissions(c *claims, name string) error {
	within, last := o.lookup(name)
	raw, found := within[last]
	if !found || isNull(raw) || isEmptyArray(raw) {
		return nil
	}
	hw, err := parseObject(raw)
	if err != nil {
		return fmt.Errorf("%s: %w", names.Clip(last), err)
	}
	for field := range hw {
		if field != "sub" && field != "pub" && field != "channel" && (c.unknownField == "" || field < c.unknownField) {
			c.unknownField = field
		}
	}
	if c.channel, err = hw.channelField(); err != nil {
		return fmt.Errorf("%s: %w", names.Clip(last), err)
	}
	if c.subscribe, err = hw.listField("sub", maxPatterns); err != nil {
		return fmt.Errorf("%s: %w", names.Clip(last), err)
	}
	if c.publish, err = hw.listField("pub", maxPatterns); err != nil {
		return fmt.Errorf("%s: %w", names.Clip(last), err)
	}
	if err := checkPatternCount(c.subscribe, c.publish); err != nil {
		return err
	}
	// An invalid pattern is dropped, but the token remains valid so that the user can still
	// connect.
	isInvalid := func(pattern string) bool {
		err := names.CheckGrant(pattern, c.user)
		c.ignored = cmp.Or(c.ignored, err)
		return err != nil
	}
	c.subscribe, c.publish = slices.DeleteFunc(c.subscribe, isInvalid), slices.DeleteFunc(c.publish, isInvalid)
	return nil
}

// isEmptyArray reports whether a value is [], which is how PHP encodes an empty object.
func isEmptyArray(raw json.RawMessage) bool {
	return raw[0] == '[' && len(bytes.TrimSpace(raw[1:len(raw)-1])) == 0
}

func checkPatternCount(subscribe, publish []string) error {
	if n := len(subscribe) + len(publish); n > maxPatterns {
		return fmt.Errorf("the permissions contain %d patterns; the limit is %d", n, maxPatterns)
	}
	return nil
}

func checkPatterns(subscribe, publish []string) error {
	if err := checkPatternCount(subscribe, publish); err != nil {
		return err
	}
	for _, patterns := range [][]string{subscribe, publish} {
		for _, p := range patterns {
			if err := names.CheckPattern(p); err != nil {
				return fmt.Errorf("permissions: %w", err)
			}
		}
	}
	return nil
}

// stringField returns the value of a string field. It returns "" if the field is absent or null.
func (o object) stringField(name string) (string, error) {
	raw, found := o[name]
	if !found || isNull(raw) {
		return "", nil
	}
	var s string
	if err := json.Unmarshal(raw, &s); err != nil {
		return "", fmt.Errorf("%q is not a string", name)
	}
	return s, nil
}

// idField returns the value of a string field, or the digits of an integer such as 17, -17 or
// 17.0. The API and hooks apply the same rule to user IDs.
func (o object) idField(name string) (string, error) {
	whole, fraction, _ := strings.Cut(string(o[name]), ".")
	if whole != "" && strings.Trim(whole, "-0123456789") == "" && strings.Trim(fraction, "0") == "" {
		return whole, nil
	}
	return o.stringField(name)
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

// listField returns the value of a field, such as aud, that is either a string or a list of
// strings.
func (o object) listField(name string, limit int) ([]string, error) {
	raw, found := o[name]
	if !found || isNull(raw) {
		return nil, nil
	}
	if raw[0] == '"' {
		s, err := o.stringField(name)
		return []string{s}, err
	}
	var all []*string // pointers, so that null can be distinguished from ""
	if err := json.Unmarshal(raw, &all); err != nil {
		return nil, fmt.Errorf("%q must be a string or a list of strings", name)
	}
	if len(all) > limit {
		return nil, fmt.Errorf("%q contains %d entries; the limit is %d", name, len(all), limit)
	}
	list := make([]string, len(all))
	for i, s := range all {
		if s == nil {
			return nil, fmt.Errorf("%q contains a null entry", name)
		}
		list[i] = *s
	}
	return list, nil
}

// timeField parses a field that contains a Unix time in seconds, possibly with a fractional
// part. It returns the zero time if the field is absent.
func (o object) timeField(name string) (time.Time, error) {
	raw, found := o[name]
	if !found || isNull(raw) {
		return time.Time{}, nil
	}
	var s float64
	if err := json.Unmarshal(raw, &s); err != nil {
		return time.Time{}, fmt.Errorf("%q is not a number", name)
	}
	if s < 0 || s > maxNumeric {
		return time.Time{}, fmt.Errorf("%q is out of range; it must be in seconds since 1970", name)
	}
	whole, fraction := math.Modf(s)
	return time.Unix(int64(whole), int64(fraction*1e9)), nil
}

func isNull(raw json.RawMessage) bool { return string(raw) == "null" }
