package auth

import (
	"bytes"
	"cmp"
	"crypto"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"hawser/actors/ports"
	"hawser/proto/codec"
	"hawser/proto/names"
)

// maxTokenChannels limits the server-side subscriptions that one token can request.
const maxTokenChannels = 1024

// CentrifugoKeys are the keys for tokens in Centrifugo's format. Such tokens need neither an
// expiry time nor an audience, so they are accepted only from Centrifugo clients.
type CentrifugoKeys struct {
	// Tenant, if not empty, is the only tenant for which the keys are valid. It keeps the keys from
	// another tenant while a reload changes both.
	Tenant string
	// Secret and PreviousSecret verify HS256, HS384 and HS512 tokens. They may have any length,
	// because an existing application must be able to keep its secret.
	Secret, PreviousSecret string
	// PublicKey is a public key in the format of PublicKey.PEM.
	PublicKey string
	// Audience and Issuer, if not empty, are required in every token that these keys verify.
	Audience, Issuer string
}

func (c CentrifugoKeys) isFor(tenant string) bool { return c.Tenant == "" || c.Tenant == tenant }

func (c CentrifugoKeys) parse() ([]key, error) {
	var keys []key
	for _, secret := range []string{c.Secret, c.PreviousSecret} {
		if secret != "" {
			keys = append(keys, key{methods: secretMethods, material: []byte(secret)})
		}
	}
	if c.PublicKey == "" {
		return keys, nil
	}
	k, err := parsePublicPEM(c.PublicKey)
	if err != nil {
		return nil, fmt.Errorf("centrifugo.token_public_key_file: %w", err)
	}
	return append(keys, k), nil
}

// checkCentrifugoKey validates the public key for Centrifugo's format. If the key also verified
// other tokens, those tokens would escape the checks of their issuer, audience and tenant.
func (c Config) checkCentrifugoKey() error {
	if c.Centrifugo.PublicKey == "" {
		return nil
	}
	keys, err := CentrifugoKeys{PublicKey: c.Centrifugo.PublicKey}.parse()
	if err != nil {
		return err
	}
	own := keys[0].material.(interface{ Equal(crypto.PublicKey) bool })
	for i, p := range c.PublicKeys {
		if other, err := parsePublicPEM(p.PEM); err == nil && own.Equal(other.material) {
			return fmt.Errorf("centrifugo.token_public_key_file must contain a different key than "+
				"auth.public_keys[%d]; otherwise a token for any tenant would be accepted in centrifugo.tenant", i)
		}
	}
	return nil
}

// CentrifugoSubscription is the content of a Centrifugo client's subscription token.
type CentrifugoSubscription struct {
	Info           []byte // the member's data in the channel as JSON, or nil
	ports.Identity        // holds the token's times; Expires is when the subscription ends
}

// centrifugoClaims holds the claims of a token in Centrifugo's format.
type centrifugoClaims struct {
	claims
	info     []byte
	channels []string
	validTo  time.Time // when the connection or subscription expires
}

// Leeway returns the time for which a connection outlives its token.
func (v *Verifier) Leeway() time.Duration { return v.rules.Load().Leeway }

// VerifyCentrifugo is like Verify, but also accepts connection tokens that were signed with
// Config.Centrifugo. The caller must pass the tenant to which those keys belong.
func (v *Verifier) VerifyCentrifugo(tenant, text string, done func(ports.Identity, error)) {
	v = v.forTenant(tenant)
	r := v.rules.Load()
	t, err := parseToken(text, r.MaxTokenBytes)
	if err != nil {
		v.Verify(tenant, text, done)
		return
	}
	if !r.Centrifugo.isFor(tenant) || !r.isSignedForCentrifugo(t) {
		if err := r.checkOtherKeys(t, true); err != nil {
			v.finishVerification(done, ports.Identity{}, err)
			return
		}
		v.Verify(tenant, text, func(id ports.Identity, err error) { done(id, r.mentionCentrifugoKeys(t, err)) })
		return
	}
	c, err := r.checkCentrifugoToken(t, scope{tenant: tenant}, v.clock.Now())
	if err != nil {
		v.finishVerification(done, ports.Identity{}, err)
		return
	}
	id := r.identityOf(c)
	v.attachClaims(r, t, &id, nil)
	if info := v.compactInfo(c.info, true); info != nil {
		id.Claims = info
	}
	v.finishVerification(done, id, nil)
}

func (r *rules) identityOf(c centrifugoClaims) ports.Identity {
	return ports.Identity{
		User:          c.user,
		Issued:        c.issueTime(),
		Expires:       r.sessionExpiry(claims{expires: c.validTo}),
		TokenExpires:  r.sessionExpiry(claims{expires: cmp.Or(c.expires, c.validTo)}),
		Subscribe:     c.subscribe,
		Publish:       c.publish,
		Channels:      c.channels,
		TokenChannels: c.channels,
	}
}

// VerifyCentrifugoSubscription is like VerifySubscription, but also accepts subscription tokens
// that were signed with Config.Centrifugo.
func (v *Verifier) VerifyCentrifugoSubscription(
	tenant, user, channel, text string,
	done func(CentrifugoSubscription, error),
) {
	v = v.forTenant(tenant)
	r := v.rules.Load()
	t, err := parseToken(text, r.MaxTokenBytes)
	if err == nil && r.Centrifugo.isFor(tenant) && r.isSignedForCentrifugo(t) {
		var c centrifugoClaims
		if c, err = r.checkCentrifugoToken(t, scope{tenant, user, channel}, v.clock.Now()); err == nil {
			v.observe(ReasonOK)
			done(CentrifugoSubscription{v.compactInfo(c.info, false), r.identityOf(c)}, nil)
			return
		}
	} else if err == nil {
		if err = r.checkOtherKeys(t, false); err == nil {
			v.verify(scope{tenant, user, channel}, text, func(id ports.Identity, err error) {
				done(CentrifugoSubscription{Identity: id}, subscriptionError(r.mentionCentrifugoKeys(t, err)))
			})
			return
		}
	}
	v.observe(ReasonOf(err))
	done(CentrifugoSubscription{}, subscriptionError(err))
}

// PeekCentrifugoSubscription returns the user of a subscription token and the time when the
// subscription ends, as in CentrifugoSubscription. It does not verify the token.
func (v *Verifier) PeekCentrifugoSubscription(text string) (user string, expires time.Time) {
	r := v.rules.Load()
	t, _ := parseToken(text, r.MaxTokenBytes)
	o, _ := parseObject(t.payload)
	user, _ = o.readUser(r.claimNames().user)
	validTo, _ := o.readValidTo()
	return user, r.sessionExpiry(claims{expires: validTo})
}

func (r *rules) isSignedForCentrifugo(t token) bool {
	signer := findSigner(t, ofAlgorithm(r.centrifugo, t.header.alg))
	return signer != nil && !r.RevokedKeys.Has(signer.fingerprints)
}

// checkOtherKeys returns an error if a token that Config.Centrifugo does not verify must not be
// passed on to the other keys. It reads claims that are not verified, but only to reject.
func (r *rules) checkOtherKeys(t token, connection bool) error {
	if len(r.centrifugo) > 0 && !slices.Contains(r.algorithms, t.header.alg) {
		return permanentError(ReasonBadSignature,
			"token signature is invalid; sign the token with the server's centrifugo.token_secret or with the key "+
				"for centrifugo.token_public_key_file")
	}
	if o, _ := parseObject(t.payload); connection && o["channel"] != nil {
		return errSubscriptionToken()
	}
	return nil
}

func errSubscriptionToken() error {
	return permanentError(ReasonWrongScope,
		`token has a "channel" claim, so it is a subscription token; send it in a subscribe command`)
}

// checkCentrifugoToken checks the claims of a token whose signature is valid.
func (r *rules) checkCentrifugoToken(t token, want scope, now time.Time) (centrifugoClaims, error) {
	o, err := parseObject(t.payload)
	var c centrifugoClaims
	if err == nil {
		err = o.checkNotRefresh()
	}
	if err == nil {
		c, err = o.readCentrifugoClaims(r.claimNames())
	}
	if err != nil {
		return c, permanentError(ReasonBadClaims, "invalid token payload: %v", err)
	}
	issuer, _ := o.stringField("iss") // a claim of another type matches no issuer
	switch own := r.Centrifugo; {
	case own.Audience != "" && !slices.Contains(c.audience, own.Audience):
		return c, permanentError(ReasonWrongAudience, `token's "aud" claim does not match centrifugo.token_audience`)
	case own.Issuer != "" && issuer != own.Issuer:
		return c, permanentError(ReasonWrongIssuer, `token's "iss" claim does not match centrifugo.token_issuer`)
	case want.channel == "" && o["channel"] != nil:
		return c, errSubscriptionToken()
	case want.channel != "" && c.channel == "":
		return c, permanentError(ReasonWrongScope, `token has no "channel" claim; set it to the name of the channel`)
	}
	if err := r.checkScope(c.claims, want); err != nil {
		return c, err
	}
	// The leeway does not apply to the expiry time here, because Centrifugo clients replace an
	// expired token without involving the user.
	for _, end := range []time.Time{c.expires, c.validTo} {
		if !end.IsZero() && !now.Before(end) {
			return c, permanentError(ReasonExpired, "token expired %s ago", formatDuration(now.Sub(end)))
		}
	}
	if ahead := c.notBefore.Sub(now); !c.notBefore.IsZero() && ahead > r.Leeway {
		return c, permanentError(ReasonNotYet, "token is not valid yet; it becomes valid in %s", formatDuration(ahead))
	}
	// Centrifugo ignores iat, so a future time is no reason to reject the token. But it must not
	// count as proof that the token was issued after a token demand.
	if c.issuedAt.Sub(now) > r.Leeway {
		c.issuedAt = time.Time{}
	}
	onlyTenant := rules{Config: Config{Tenant: want.tenant}}
	return c, onlyTenant.checkOnlyTenant(c.claims, want.tenant)
}

func (o object) readCentrifugoClaims(at claimNames) (c centrifugoClaims, err error) {
	if c.user, err = o.readUser(at.user); err != nil {
		return c, err
	}
	if err := cmp.Or(o.readPermissions(&c.claims, at.permissions), o.normalizeTimes().readTimes(&c.claims)); err != nil {
		return c, err
	}
	if c.audience, err = o.listField("aud", maxAudiences); err != nil {
		return c, err
	}
	if c.channel != "" {
		return c, fmt.Errorf(`%s.channel is not supported with this key; use the "channel" claim`,
			names.Clip(at.permissions))
	}
	if c.channel, err = o.stringField("channel"); err != nil {
		return c, err
	}
	if c.validTo, err = o.readValidTo(); err != nil {
		return c, err
	}
	if c.info, err = o.readInfo(); err != nil {
		return c, err
	}
	c.channels, err = o.readChannels()
	return c, err
}

// readValidTo returns the time when the connection or subscription expires, or the zero time if
// it never expires.
func (o object) readValidTo() (time.Time, error) {
	times := o.normalizeTimes()
	switch t, err := times.timeField("expire_at"); {
	case err != nil || string(times["expire_at"]) == "0": // 0 means that only the token expires
		return time.Time{}, err
	case !t.IsZero():
		return t, nil
	}
	return times.timeField("exp")
}

// normalizeTimes returns the claims that hold times as NumericDate values. Centrifugo also accepts
// numbers in quotes, and times in smaller units. Invalid values are left for timeField to report.
func (o object) normalizeTimes() object {
	times := object{}
	for _, name := range []string{"exp", "expire_at", "nbf", "iat"} {
		raw, found := o[name]
		if !found {
			continue
		}
		var number json.Number
		_ = json.Unmarshal(raw, &number) // Float64 fails if this has failed
		if value, err := number.Float64(); err == nil {
			raw = strconv.AppendFloat(nil, ToUnixSeconds(value), 'g', -1, 64)
		}
		times[name] = raw
	}
	return times
}

// earliestMilliseconds is the start of 2010, before which no token was issued. A smaller number is not a time in
// milliseconds, but a placeholder for "never" in seconds, such as 999999999999.
const earliestMilliseconds = 1262304000e3

// ToUnixSeconds converts a Unix time in seconds, milliseconds, microseconds or nanoseconds to seconds.
// It selects the largest unit in which the time precedes the year 10000, which is the right one for all
// times since 2010. Centrifugo reads all timestamps as seconds, so it never expires a token with a smaller unit.
func ToUnixSeconds(value float64) float64 {
	if value < earliestMilliseconds {
		return min(value, maxNumeric)
	}
	for _, perSecond := range []float64{1e3, 1e6} {
		if value/perSecond <= maxNumeric {
			return value / perSecond
		}
	}
	return value / 1e9
}

func (o object) readInfo() ([]byte, error) {
	encoded, err := o.stringField("b64info")
	if err != nil || encoded == "" {
		return o["info"], err
	}
	info, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return nil, errors.New(`"b64info" is not valid base64`)
	}
	return info, nil
}

// readChannels returns the sorted channels of the "channels" and "subs" claims.
func (o object) readChannels() ([]string, error) {
	channels, err := o.listField("channels", maxTokenChannels)
	if err != nil {
		return nil, err
	}
	if raw := o["subs"]; raw != nil && !isNull(raw) && !isEmptyArray(raw) {
		subs, err := parseObject(raw)
		if err != nil {
			return nil, fmt.Errorf("subs: %w", err)
		}
		channels = slices.AppendSeq(channels, maps.Keys(subs))
	}
	slices.Sort(channels)
	channels = slices.Compact(channels)
	if len(channels) > maxTokenChannels {
		return nil, fmt.Errorf("the token lists %d channels; the limit is %d", len(channels), maxTokenChannels)
	}
	for _, channel := range channels {
		if err := names.CheckChannel(channel); err != nil {
			return nil, fmt.Errorf("channels: %w", err)
		}
	}
	return channels, nil
}

// compactInfo returns the "info" claim without white space. If the claim cannot be shown to other
// clients, compactInfo counts it as omitted and returns nil, so that the user can still connect.
func (v *Verifier) compactInfo(info json.RawMessage, mustBeObject bool) []byte {
	compact, err := codec.CompactMemberData(info)
	if err == nil && len(compact) == 0 {
		return nil
	}
	isSmallObject := bytes.HasPrefix(compact, []byte("{")) && len(compact) <= MaxPublicBytes
	hasWrongShape := mustBeObject && !isSmallObject
	if err != nil || hasWrongShape {
		v.omitted(1)
		return nil
	}
	return compact
}
