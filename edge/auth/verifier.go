package auth

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"hawser/actors/ports"
	"hawser/proto/names"
)

// Options are what a Verifier gets from outside. The zero value works.
type Options struct {
	// Clock judges expiry and spaces fetches. Nil: the system's.
	Clock ports.Clock
	// HTTPClient fetches the key set. Nil: one of its own, which follows a
	// redirect only from https to https. Config.JWKSTimeout applies to either.
	HTTPClient *http.Client
	// Log gets key set changes, failed fetches, and a warning for each token with an invalid
	// grant. Nil: none.
	Log *slog.Logger
	// Observe is called once per verification with its outcome, before done is, on the
	// same goroutine. Nil: outcomes are not counted.
	Observe func(Reason)
	// Omitted is called with how many claims of a good token were too long to be
	// public, if any: see Config.PublicClaims. Nil: they are not counted.
	Omitted func(claims int)
}

// Verifier checks client tokens. Verify, Stats and Reload may be called from
// any goroutine, at any time.
type Verifier struct {
	// Immutable after New.
	clock   ports.Clock
	log     *slog.Logger
	observe func(Reason)
	omitted func(claims int)
	remote  *remoteKeys // nil without Config.JWKSURL

	rules atomic.Pointer[rules] // swapped by Reload
}

var _ ports.Authenticator = (*Verifier)(nil)

// rules is a Config made ready for use. Immutable.
type rules struct {
	Config
	keys       keyring
	algorithms []string // that any key, here or in the key set, may have
}

// New makes a verifier, or returns which field of cfg cannot work. Without
// Config.JWKSURL it is ready at once; with it, Open starts the fetching.
func New(cfg Config, opts Options) (*Verifier, error) {
	r, err := newRules(cfg)
	if err != nil {
		return nil, err
	}
	if opts.Clock == nil {
		opts.Clock = systemClock{}
	}
	if opts.Log == nil {
		opts.Log = slog.New(slog.DiscardHandler)
	}
	if opts.Observe == nil {
		opts.Observe = func(Reason) {}
	}
	if opts.Omitted == nil {
		opts.Omitted = func(int) {}
	}
	v := &Verifier{clock: opts.Clock, log: opts.Log, observe: opts.Observe, omitted: opts.Omitted}
	v.rules.Store(r)
	if cfg.JWKSURL != "" {
		v.remote = newRemoteKeys(cfg, opts)
	}
	return v, nil
}

type systemClock struct{}

func (systemClock) Now() time.Time { return time.Now() }

func newRules(cfg Config) (*rules, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	keys, err := cfg.staticKeys()
	if err != nil {
		return nil, err
	}
	return &rules{Config: cfg, keys: keys, algorithms: usable(cfg, keys)}, nil
}

// usable returns the algorithms of all keys: a token with another is refused before its
// key is looked up.
func usable(cfg Config, keys keyring) []string {
	var algs []string
	for _, alg := range Algorithms() {
		fromSet := cfg.JWKSURL != "" && !isSymmetric(alg) // symmetric keys are not published
		if cfg.allows(alg) && (fromSet || hasAlgorithm(keys, alg)) {
			algs = append(algs, alg)
		}
	}
	return algs
}

func hasAlgorithm(ring keyring, alg string) bool { return len(ring.all(alg)) > 0 }

func isSymmetric(alg string) bool { return strings.HasPrefix(alg, "HS") }

// Open starts fetching the key set, if there is one, until Close or until ctx
// ends. It does not wait for the first fetch: tokens that need it do. It
// panics when called twice or after Close.
func (v *Verifier) Open(ctx context.Context) {
	if v.remote != nil {
		v.remote.open(ctx)
	}
}

// Close stops the fetching and waits for it. Verifications that wait for a key end with
// 503. Keys that are known stay usable.
func (v *Verifier) Close() {
	if v.remote != nil {
		v.remote.close()
	}
}

// Reload takes over secrets, public keys and rules from cfg for tokens that
// come later; connections that are open stay. The key set itself cannot change
// this way: a cfg with another JWKSURL or other times for it is refused, and
// so is one that does not validate.
func (v *Verifier) Reload(cfg Config) error {
	r, err := newRules(cfg)
	if err != nil {
		return err
	}
	old := v.rules.Load()
	if cfg.JWKSURL != old.JWKSURL || cfg.JWKSRefresh != old.JWKSRefresh ||
		cfg.JWKSMinInterval != old.JWKSMinInterval || cfg.JWKSTimeout != old.JWKSTimeout {
		return fmt.Errorf("auth: reload: JWKSURL and its times cannot change while running: restart the node")
	}
	v.rules.Store(r)
	return nil
}

// Stats returns the state of the key set. Zero without Config.JWKSURL.
func (v *Verifier) Stats() KeySetStats {
	if v.remote == nil {
		return KeySetStats{}
	}
	return v.remote.snapshot()
}

// Verify implements actors.Authenticator. done gets an *Error for a token that
// is refused. It is called before Verify returns, unless the token names a key
// that has to be fetched first: then later, on the fetching goroutine, so it
// must not block. It is called exactly once in either case.
func (v *Verifier) Verify(tenant, text string, done func(ports.Identity, error)) {
	r := v.rules.Load()
	if text == "" {
		v.finish(done, ports.Identity{}, r.anonymous())
		return
	}
	t, err := parseToken(text, r.MaxTokenBytes)
	if err != nil {
		v.finish(done, ports.Identity{}, err)
		return
	}
	keys, guess, err := v.find(r, t.header)
	if err != nil {
		v.finish(done, ports.Identity{}, err)
		return
	}
	if len(keys) == 0 && v.remote != nil {
		v.verifyLater(r, t, tenant, guess, done)
		return
	}
	id, err := v.judge(r, t, keys, tenant, v.clock.Now())
	if guess && isUnproven(err) {
		v.verifyLater(r, t, tenant, guess, done)
		return
	}
	v.publish(r, t, &id, err)
	v.finish(done, id, err)
}

// verifyLater waits until a fetch has the token's key. It is apart from Verify, so that
// its closure costs the usual path nothing.
func (v *Verifier) verifyLater(r *rules, t token, tenant string, guess bool, done func(ports.Identity, error)) {
	v.remote.await(wanted{t.header.keyID, guess}, func(settled bool, err error) {
		var id ports.Identity
		var keys []key
		if err == nil {
			keys, _, err = v.find(r, t.header)
		}
		if err == nil {
			id, err = v.judge(r, t, keys, tenant, v.clock.Now())
		}
		if !settled && isUnproven(err) {
			v.verifyLater(r, t, tenant, guess, done)
			return
		}
		v.publish(r, t, &id, err)
		v.finish(done, id, err)
	})
}

// isUnproven reports whether err means that no known key has signed a token.
func isUnproven(err error) bool {
	reason := ReasonOf(err)
	return reason == ReasonBadSignature || reason == ReasonUnknownKey
}

func (v *Verifier) finish(done func(ports.Identity, error), id ports.Identity, err error) {
	v.observe(ReasonOf(err))
	done(id, err)
}

func (r *rules) anonymous() error {
	if r.AllowAnonymous {
		return nil
	}
	return refuse(ReasonMissing, "token missing: this server lets no one in without")
}

// find looks a token's keys up. No keys and no error means that none has been
// heard of. guess says that the token names none of them, and that a newer key
// set may have the right one.
func (v *Verifier) find(r *rules, h header) (keys []key, guess bool, err error) {
	if !slices.Contains(r.algorithms, h.alg) {
		return nil, false, r.refuseAlgorithm(h.alg)
	}
	var published keyring
	if v.remote != nil {
		published = v.remote.ring()
	}
	for _, ring := range [2]keyring{r.keys, published} {
		if all := ring[h.keyID]; h.keyID != "" && len(all) > 0 {
			if keys = ofAlgorithm(all, h.alg); len(keys) == 0 {
				err = refuse(ReasonBadSignature, "token algorithm %s is not that of its key %q", h.alg, names.Clip(h.keyID))
			}
			return keys, false, err
		}
	}
	keys = concat(ofAlgorithm(r.keys[""], h.alg), ofAlgorithm(published[""], h.alg))
	guess = v.remote != nil && !isSymmetric(h.alg) && (h.keyID == "" || len(keys) > 0)
	if h.keyID != "" {
		return keys, guess, nil
	}
	// RFC 7515 §4.1.4: kid is a hint, and optional. Issuers with one key leave
	// it out, so every key that takes the algorithm may be meant.
	all := concat(r.keys.all(h.alg), published.all(h.alg))
	switch {
	case len(all) <= maxTried:
		return all, guess, nil
	case len(keys) == 0:
		return nil, false, refuse(ReasonUnknownKey, "token names no key, and %d keys may have signed it: want a kid in its header", len(all))
	}
	return keys, guess, nil
}

func (r *rules) refuseAlgorithm(alg string) *Error {
	switch {
	case len(r.algorithms) == 0:
		return refuse(ReasonUnknownKey, "token cannot be checked: this server has no keys and takes only clients without one")
	case strings.EqualFold(alg, "none") || alg == "":
		return refuse(ReasonBadSignature, "token is unsigned: want one of %s", strings.Join(r.algorithms, ", "))
	default:
		return refuse(ReasonBadSignature, "token algorithm %q is not accepted: want one of %s",
			names.Clip(alg), strings.Join(r.algorithms, ", "))
	}
}

// judge checks signature and claims.
func (v *Verifier) judge(r *rules, t token, keys []key, tenant string, now time.Time) (ports.Identity, error) {
	if len(keys) == 0 {
		return ports.Identity{}, unknownKey(t.header.keyID)
	}
	if !signedByOne(t, keys) {
		return ports.Identity{}, refuse(ReasonBadSignature, "token signature does not verify")
	}
	c, err := parseClaims(t.payload, r.claimNames())
	if err != nil {
		return ports.Identity{}, refuse(ReasonBadClaims, "token %v", err)
	}
	if err := r.checkTimes(c, now); err != nil {
		return ports.Identity{}, err
	}
	if err := r.checkIssuer(c); err != nil {
		return ports.Identity{}, err
	}
	if err := r.checkTenant(c, tenant); err != nil {
		return ports.Identity{}, err
	}
	if c.ignored != nil {
		v.log.Warn("ignoring a grant with an invalid channel name in a token", "tenant", tenant, "err", c.ignored)
	}
	return ports.Identity{User: c.user, Expires: r.until(c), Subscribe: c.subscribe, Publish: c.publish}, nil
}

// until is when the session must end or have a new token. The leeway is in it:
// without, a token accepted during its leeway would end at once.
func (r *rules) until(c claims) time.Time {
	if c.expires.IsZero() {
		return time.Time{}
	}
	return c.expires.Add(r.Leeway)
}

func unknownKey(keyID string) *Error {
	if keyID == "" {
		return refuse(ReasonUnknownKey, "token names no key, and there is none for its algorithm")
	}
	return refuse(ReasonUnknownKey, "token has an unknown key id %q", names.Clip(keyID))
}

func signedByOne(t token, keys []key) bool {
	return slices.ContainsFunc(keys, func(k key) bool {
		return k.method(t.header.alg).Verify(t.signed, t.signature, k.material) == nil
	})
}

func (r *rules) checkTimes(c claims, now time.Time) error {
	if c.expires.IsZero() && r.RequireExpiry {
		return refuse(ReasonBadClaims, "token has no exp: want an expiry")
	}
	if past := now.Sub(c.expires); !c.expires.IsZero() && past >= r.Leeway {
		return refuse(ReasonExpired, "token expired %s ago", about(past))
	}
	if ahead := c.notBefore.Sub(now); !c.notBefore.IsZero() && ahead > r.Leeway {
		return refuse(ReasonNotYet, "token is not good before %s from now", about(ahead))
	}
	if ahead := c.issuedAt.Sub(now); !c.issuedAt.IsZero() && ahead > r.Leeway {
		return refuse(ReasonNotYet, "token was issued %s in the future: compare the clocks", about(ahead))
	}
	return nil
}

func (r *rules) checkIssuer(c claims) error {
	if len(r.Issuers) > 0 && !slices.Contains(r.Issuers, c.issuer) {
		return refuse(ReasonWrongIssuer, "token is from issuer %q, which is not accepted", names.Clip(c.issuer))
	}
	return nil
}

// checkAudience takes the client that a token was made for in place of an aud
// that is absent.
func (r *rules) checkAudience(c claims) error {
	if len(r.Audiences) == 0 {
		return nil
	}
	audience := c.audience
	if len(audience) == 0 && c.client != "" {
		audience = []string{c.client}
	}
	if slices.ContainsFunc(audience, r.isAudience) {
		return nil
	}
	return refuse(ReasonWrongAudience, "token is for %s, not for audience %s", quoted(audience), quoted(r.Audiences))
}

func (r *rules) isAudience(name string) bool { return slices.Contains(r.Audiences, name) }

// audiencePrefix before a tenant keeps the audiences of hawser apart from
// those of other services at the same issuer.
const audiencePrefix = "hawser:"

func (r *rules) checkTenant(c claims, tenant string) error {
	if err := r.checkAudience(c); err != nil {
		return err
	}
	switch {
	case r.Tenant != "":
		return r.checkOnlyTenant(c, tenant)
	case c.tenants != nil && !slices.Contains(c.tenants, tenant):
		return refuse(ReasonWrongTenant, "token is for tenant %s, not for %q", quoted(c.tenants), names.Clip(tenant))
	case c.tenants != nil && (r.TenantClaim != "" || len(r.Audiences) > 0):
		return nil
	case r.TenantClaim != "" && !slices.Contains(c.audience, audiencePrefix+tenant):
		return refuse(ReasonWrongTenant, "token has no claim %q, which has to name the tenant", names.Clip(r.TenantClaim))
	}
	// The name of an API is not that of a tenant, were there one of this name.
	others := slices.DeleteFunc(slices.Clone(c.audience), r.isAudience)
	if namesTenant(others, tenant) || slices.Contains(c.audience, audiencePrefix+tenant) {
		return nil
	}
	return refuse(ReasonWrongTenant, "token is for %s, not for tenant %q: want aud %q",
		quoted(c.audience), names.Clip(tenant), names.Clip(audiencePrefix+tenant))
}

// checkOnlyTenant takes each good token for the one tenant, but those that say
// for themselves that they are for another.
func (r *rules) checkOnlyTenant(c claims, tenant string) error {
	marked := slices.DeleteFunc(slices.Clone(c.audience), func(a string) bool { return !strings.HasPrefix(a, audiencePrefix) })
	if tenant == r.Tenant && (len(marked) == 0 || slices.Contains(marked, audiencePrefix+tenant)) {
		return nil
	}
	if tenant != r.Tenant {
		marked = []string{r.Tenant}
	}
	return refuse(ReasonWrongTenant, "token is for tenant %s, not for %q", quoted(marked), names.Clip(tenant))
}

func namesTenant(audience []string, tenant string) bool {
	return tenant != "" && slices.ContainsFunc(audience, func(a string) bool {
		return strings.TrimPrefix(a, audiencePrefix) == tenant
	})
}

// quoted shows the first of a list that a client wrote.
func quoted(list []string) string {
	switch len(list) {
	case 0:
		return "nobody"
	case 1:
		return fmt.Sprintf("%q", names.Clip(list[0]))
	default:
		return fmt.Sprintf("%q and %d more", names.Clip(list[0]), len(list)-1)
	}
}
