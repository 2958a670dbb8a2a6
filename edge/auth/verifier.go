package auth

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"hawser/actors/ports"
	"hawser/proto/names"
)

// Options holds the optional dependencies of a Verifier. The zero value is ready to use.
type Options struct {
	// Clock is used to check expiry and to rate-limit fetches. If it is nil, the system
	// clock is used.
	Clock ports.Clock
	// HTTPClient fetches the key set. If it is nil, the Verifier creates a client that
	// uses plain HTTP only within a private network. Config.JWKSTimeout applies in both
	// cases.
	HTTPClient *http.Client
	// Log receives key set changes, failed fetches, and a warning for each token with an
	// invalid grant. If it is nil, nothing is logged.
	Log *slog.Logger
	// Observe is called with the result of each verification, just before the done callback
	// and on the same goroutine. Observe may be nil.
	Observe func(Reason)
	// Omitted is called when a valid token has claims that are too large to pass on. The
	// argument is the number of such claims. See Config.PublicClaims. The callback may be
	// nil.
	Omitted func(claims int)
	// Tenant returns a tenant's own keys, or nil if the keys of the Config apply to the tenant.
	// It must not block, and must return the same pointer until the keys change. The function
	// may be nil.
	Tenant func(name string) *Tenant
	// IsLoading reports whether the node is still loading the tenants' keys. A token that fails
	// verification then gets a temporary error. The function must not block, and may be nil.
	IsLoading func() bool
}

// Verifier verifies client tokens. Verify, Stats and Reload are safe for concurrent use.
type Verifier struct {
	// Immutable after New.
	clock     ports.Clock
	log       *slog.Logger
	observe   func(Reason)
	omitted   func(claims int)
	isLoading func() bool // may be nil
	opts      Options
	tenants   *tenantVerifiers // nil if Options.Tenant is nil

	rules atomic.Pointer[rules] // replaced by Reload while mu is held

	droppedClaims sync.Once // logs the first claims from a backend that no setting selects

	mu     sync.Mutex
	ctx    context.Context // guarded by mu; the argument of Open, or nil
	closed bool            // guarded by mu
}

var _ ports.Authenticator = (*Verifier)(nil)

// rules is a validated Config with its keys parsed. It is immutable.
type rules struct {
	Config
	keys       keyring
	remote     *remoteKeys // nil if JWKSURL is empty
	centrifugo []key       // the keys of Config.Centrifugo
	algorithms []string    // algorithms that a configured or fetched key could support
	isTenants  bool        // the keys come from a Tenant
}

// New returns a Verifier, or an error if cfg is invalid. If Config.JWKSURL is set, call
// Open to start fetching the key set. Otherwise the Verifier is ready immediately.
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
	v := &Verifier{clock: opts.Clock, log: opts.Log, observe: opts.Observe, omitted: opts.Omitted, isLoading: opts.IsLoading, opts: opts}
	v.rules.Store(r)
	if cfg.JWKSURL != "" {
		r.remote = newRemoteKeys(cfg, opts)
	}
	if opts.Tenant != nil {
		v.tenants = &tenantVerifiers{opts: opts}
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
	centrifugo, err := cfg.Centrifugo.parse()
	if err != nil {
		return nil, err
	}
	return &rules{Config: cfg, keys: keys, centrifugo: centrifugo, algorithms: usableAlgorithms(cfg, keys)}, nil
}

// usableAlgorithms returns the algorithms that at least one key could support. A token that
// uses any other algorithm is rejected before its key is looked up.
func usableAlgorithms(cfg Config, keys keyring) []string {
	var algs []string
	for _, alg := range Algorithms() {
		fromSet := cfg.JWKSURL != "" && !isSymmetric(alg) // symmetric keys are never taken from a key set
		if cfg.isAlgorithmAllowed(alg) && (fromSet || hasAlgorithm(keys, alg)) {
			algs = append(algs, alg)
		}
	}
	return algs
}

func hasAlgorithm(ring keyring, alg string) bool { return len(ring.keysForAlgorithm(alg)) > 0 }

func isSymmetric(alg string) bool { return strings.HasPrefix(alg, "HS") }

// Open starts fetching the key set, if one is configured. Fetching continues until Close is
// called or ctx is canceled. Open does not wait for the first fetch, but verifications that
// need the key set will wait. Open panics if it is called twice or after Close.
func (v *Verifier) Open(ctx context.Context) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.ctx = ctx
	if remote := v.rules.Load().remote; remote != nil {
		remote.open(ctx)
	}
	if v.tenants != nil {
		v.tenants.open(ctx)
	}
}

// Close stops fetching the key set and waits for the fetching goroutine to exit.
// Verifications that are waiting for a key fail with 503. Keys that were already fetched
// remain usable.
func (v *Verifier) Close() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.closed = true
	if remote := v.rules.Load().remote; remote != nil {
		remote.close()
	}
	if v.tenants != nil {
		v.tenants.close()
	}
}

// Reload applies cfg to future verifications, and to those that are waiting for a key. It does not
// affect open connections. If JWKSURL changes, the keys from the old URL are discarded at once.
// Reload returns an error only if cfg is invalid.
func (v *Verifier) Reload(cfg Config) error {
	r, err := newRules(cfg)
	if err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	old := v.rules.Load().remote
	switch {
	case cfg.JWKSURL == "":
	case old != nil && old.url == cfg.JWKSURL:
		r.remote = old
		old.setTiming(cfg)
	default:
		r.remote = newRemoteKeys(cfg, v.opts)
		if r.remote.closed = v.closed; v.ctx != nil && !v.closed {
			r.remote.open(v.ctx)
		}
	}
	v.rules.Store(r)
	if old != nil && old != r.remote {
		old.close()
	}
	return nil
}

// Config returns the current configuration. The caller must not modify its slices.
func (v *Verifier) Config() Config { return v.rules.Load().Config }

// Stats returns the state of the key set. It returns the zero value if Config.JWKSURL is
// empty.
func (v *Verifier) Stats() KeySetStats {
	r := v.rules.Load()
	if r.remote == nil {
		return KeySetStats{}
	}
	return r.remote.snapshot()
}

// Verify implements ports.Authenticator. It calls done exactly once, passing an *Error if
// the token is rejected. Normally, done is called before Verify returns. If the token's key
// must be fetched first, done is called later on the fetching goroutine. The callback must
// therefore not block.
func (v *Verifier) Verify(tenant, text string, done func(ports.Identity, error)) {
	if text == "" {
		v.finishVerification(done, ports.Identity{}, v.forTenant(tenant).rules.Load().checkAnonymous())
		return
	}
	v.verify(scope{tenant: tenant}, text, done)
}

// verify checks that a token is valid for the given scope, as described for Verify.
func (v *Verifier) verify(want scope, text string, done func(ports.Identity, error)) {
	v = v.forTenant(want.tenant)
	r := v.rules.Load()
	t, err := parseToken(text, r.MaxTokenBytes)
	if err != nil {
		v.finishVerification(done, ports.Identity{}, err)
		return
	}
	v.verifyParsed(r, t, want, done)
}

func (v *Verifier) verifyParsed(r *rules, t token, want scope, done func(ports.Identity, error)) {
	keys, guess, err := r.findKeys(t.header)
	if err != nil {
		v.finishVerification(done, ports.Identity{}, err)
		return
	}
	if len(keys) == 0 && r.remote != nil {
		v.verifyLater(r, t, want, guess, done)
		return
	}
	id, err := v.checkToken(r, t, keys, want, v.clock.Now())
	if guess && isUnproven(err) {
		v.verifyLater(r, t, want, guess, done)
		return
	}
	v.attachClaims(r, t, &id, err)
	v.finishVerification(done, id, err)
}

// verifyLater verifies a token after the key set has been fetched. It is a separate
// function so that the common path through Verify does not allocate a closure.
func (v *Verifier) verifyLater(r *rules, t token, want scope, guess bool, done func(ports.Identity, error)) {
	r.remote.awaitKey(keyRequest{t.header.keyID, guess}, func(settled bool, err error) {
		if now := v.rules.Load(); now != r {
			v.verifyParsed(now, t, want, done)
			return
		}
		var id ports.Identity
		var keys []key
		if err == nil {
			keys, _, err = r.findKeys(t.header)
		}
		if err == nil {
			id, err = v.checkToken(r, t, keys, want, v.clock.Now())
		}
		if !settled && isUnproven(err) {
			v.verifyLater(r, t, want, guess, done)
			return
		}
		v.attachClaims(r, t, &id, err)
		v.finishVerification(done, id, err)
	})
}

// isUnproven reports whether err indicates that the token was not signed by any of the
// known keys.
func isUnproven(err error) bool {
	reason := ReasonOf(err)
	return reason == ReasonBadSignature || reason == ReasonUnknownKey
}

func (v *Verifier) finishVerification(done func(ports.Identity, error), id ports.Identity, err error) {
	if isUnproven(err) && v.isLoading != nil && v.isLoading() {
		err = temporaryError(ReasonKeysUnavailable, "this node has not received the current signing keys yet; try again")
	}
	v.observe(ReasonOf(err))
	done(id, err)
}

func (r *rules) checkAnonymous() error {
	if r.AllowAnonymous {
		return nil
	}
	return permanentError(ReasonMissing, "token missing; this server does not allow anonymous clients")
}

// findKeys returns the candidate keys for a token. An empty result with a nil error
// indicates that the key is not known yet. The "guess" result is true if the token does not
// identify a specific key. A newer key set might then contain the right key.
func (r *rules) findKeys(h header) (keys []key, guess bool, err error) {
	if !slices.Contains(r.algorithms, h.alg) {
		return nil, false, r.algorithmError(h.alg)
	}
	var published keyring
	if r.remote != nil {
		published = r.remote.useRing()
	}
	for _, ring := range [2]keyring{r.keys, published} {
		if all := ring[h.keyID]; h.keyID != "" && len(all) > 0 {
			if keys = ofAlgorithm(all, h.alg); len(keys) == 0 {
				err = permanentError(ReasonBadSignature, "token uses the algorithm %s, which its key %q does not support", h.alg, names.Clip(h.keyID))
			}
			return keys, false, err
		}
	}
	keys = concat(ofAlgorithm(r.keys[""], h.alg), ofAlgorithm(published[""], h.alg))
	guess = r.remote != nil && !isSymmetric(h.alg) && (h.keyID == "" || len(keys) > 0)
	if h.keyID != "" {
		return keys, guess, nil
	}
	// The kid is an optional hint (RFC 7515 §4.1.4). Issuers with a single key often omit
	// it, so every key that supports the algorithm is a candidate.
	all := concat(r.keys.keysForAlgorithm(h.alg), published.keysForAlgorithm(h.alg))
	switch {
	case len(all) <= maxTried:
		return all, guess, nil
	case len(keys) == 0:
		return nil, false, permanentError(ReasonUnknownKey, "token does not specify a key ID, and %d keys could have signed it; add \"kid\" to the token's header", len(all))
	}
	return keys, guess, nil
}

func (r *rules) algorithmError(alg string) *Error {
	switch {
	case len(r.algorithms) == 0:
		return permanentError(ReasonUnknownKey, "token cannot be verified because this server is configured without keys and accepts only anonymous clients")
	case strings.EqualFold(alg, "none") || alg == "":
		return permanentError(ReasonBadSignature, "token is unsigned; sign it with one of these algorithms: %s", strings.Join(r.algorithms, ", "))
	default:
		return permanentError(ReasonBadSignature, "token algorithm %q is not accepted; use one of these algorithms: %s",
			names.Clip(alg), strings.Join(r.algorithms, ", "))
	}
}

// checkToken verifies a token's signature and claims, and returns the identity that the
// token describes.
func (v *Verifier) checkToken(r *rules, t token, keys []key, want scope, now time.Time) (ports.Identity, error) {
	if len(keys) == 0 {
		return ports.Identity{}, unknownKey(t.header.keyID)
	}
	signer := findSigner(t, keys)
	if signer == nil {
		return ports.Identity{}, r.badSignatureError(t.header.alg)
	}
	if r.RevokedKeys.Has(signer.fingerprints) {
		return ports.Identity{}, permanentError(ReasonBadSignature, "token is signed with a key that was revoked")
	}
	c, err := parseClaims(t.payload, r.claimNames())
	if err != nil {
		return ports.Identity{}, permanentError(ReasonBadClaims, "invalid token payload: %v", err)
	}
	if err := r.checkTimes(c, now); err != nil {
		return ports.Identity{}, err
	}
	if err := r.checkIssuer(c); err != nil {
		return ports.Identity{}, err
	}
	if err := r.checkTenant(c, want.tenant); err != nil {
		return ports.Identity{}, err
	}
	if err := r.checkScope(c, want); err != nil {
		return ports.Identity{}, err
	}
	if c.ignored != nil {
		v.log.Warn("token contains a grant with an invalid channel name; ignoring the grant", "tenant", want.tenant, "err", c.ignored)
	}
	return ports.Identity{
		User:         c.user,
		Expires:      r.sessionExpiry(c),
		Issued:       c.issueTime(),
		TokenExpires: r.sessionExpiry(c),
		Subscribe:    c.subscribe,
		Publish:      c.publish,
	}, nil
}

// sessionExpiry returns the session's deadline for presenting a new token. It includes the
// leeway, because a token that is accepted during the leeway would otherwise expire
// immediately.
func (r *rules) sessionExpiry(c claims) time.Time {
	if c.expires.IsZero() {
		return time.Time{}
	}
	return c.expires.Add(r.Leeway)
}

func unknownKey(keyID string) *Error {
	if keyID == "" {
		return permanentError(ReasonUnknownKey, "token does not specify a key ID, and none of the server's keys supports the token's algorithm")
	}
	return permanentError(ReasonUnknownKey, "token has an unknown key ID %q", names.Clip(keyID))
}

// badSignature returns the error for a token that none of the candidate keys has signed.
// The advice depends only on the token's algorithm, so it does not reveal anything about the
// server's keys.
func badSignature(alg string) *Error {
	if isSymmetric(alg) {
		return permanentError(ReasonBadSignature, "token signature is invalid; sign the token with the exact text of the server's auth.hmac_secret")
	}
	return permanentError(ReasonBadSignature, "token signature is invalid; check that the signing key matches one of the server's public keys")
}

// findSigner returns the key that has signed a token, or nil.
func findSigner(t token, keys []key) *key {
	for i, k := range keys {
		if k.method(t.header.alg).Verify(t.signed, t.signature, k.material) == nil {
			return &keys[i]
		}
	}
	return nil
}

func (r *rules) checkTimes(c claims, now time.Time) error {
	if c.expires.IsZero() && (r.RequireExpiry || c.channel != "") {
		return permanentError(ReasonBadClaims, "token has no \"exp\" claim; an expiration time is required")
	}
	if past := now.Sub(c.expires); !c.expires.IsZero() && past >= r.Leeway {
		return permanentError(ReasonExpired, "token expired %s ago", formatDuration(past))
	}
	if ahead := c.notBefore.Sub(now); !c.notBefore.IsZero() && ahead > r.Leeway {
		return permanentError(ReasonNotYet, "token is not valid yet; it becomes valid in %s", formatDuration(ahead))
	}
	if ahead := c.issuedAt.Sub(now); !c.issuedAt.IsZero() && ahead > r.Leeway {
		return permanentError(ReasonNotYet, "token was issued %s in the future; check the clocks of the issuer and the server", formatDuration(ahead))
	}
	return nil
}

func (r *rules) checkIssuer(c claims) error {
	if len(r.Issuers) > 0 && !slices.Contains(r.Issuers, c.issuer) {
		return permanentError(ReasonWrongIssuer, "token issuer %q is not accepted by this server", names.Clip(c.issuer))
	}
	return nil
}

// checkAudience checks the aud claim against Config.Audiences. If aud is absent, it instead
// checks the OAuth client that the token was issued to.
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
	if len(audience) == 0 {
		return permanentError(ReasonWrongAudience, `token has no "aud" claim; set it to %q`, names.Clip(r.Audiences[0]))
	}
	return permanentError(ReasonWrongAudience, "token is for %s, not for audience %s", quoteFirst(audience), quoteFirst(r.Audiences))
}

func (r *rules) isAudience(name string) bool { return slices.Contains(r.Audiences, name) }

// audiencePrefix precedes a tenant name in the aud claim. It distinguishes hawser's
// audiences from the audiences of other services that use the same issuer.
const audiencePrefix = "hawser:"

func (r *rules) checkTenant(c claims, tenant string) error {
	if err := r.checkAudience(c); err != nil {
		return err
	}
	switch {
	case r.Tenant != "":
		return r.checkOnlyTenant(c, tenant)
	case c.tenants != nil && len(c.tenants) == 0:
		return permanentError(ReasonWrongTenant, "token's %q claim is empty; set it to %q", names.Clip(r.claimNames().tenant), names.Clip(tenant))
	case c.tenants != nil && !slices.Contains(c.tenants, tenant):
		return permanentError(ReasonWrongTenant, "token is for tenant %s, not for %q", quoteFirst(c.tenants), names.Clip(tenant))
	case c.tenants != nil && (r.TenantClaim != "" || len(r.Audiences) > 0):
		return nil
	case r.TenantClaim != "" && !slices.Contains(c.audience, audiencePrefix+tenant):
		return permanentError(ReasonWrongTenant, "token has no %q claim; set that claim to the name of the tenant", names.Clip(r.TenantClaim))
	}
	// An entry of Config.Audiences is never treated as a tenant name, even if a tenant has
	// the same name.
	others := slices.DeleteFunc(slices.Clone(c.audience), r.isAudience)
	if namesTenant(others, tenant) || slices.Contains(c.audience, audiencePrefix+tenant) {
		return nil
	}
	if len(c.audience) == 0 {
		return permanentError(ReasonWrongTenant, `token has no "aud" claim; set it to %q`, names.Clip(audiencePrefix+tenant))
	}
	if slices.Contains(c.audience, tenant) {
		return permanentError(ReasonWrongTenant, `token names no tenant, because %q is a configured audience; add %q to the "aud" claim, or set auth.tenant`,
			names.Clip(tenant), names.Clip(audiencePrefix+tenant))
	}
	return permanentError(ReasonWrongTenant, "token is for %s, not for tenant %q; set the \"aud\" claim to %q",
		quoteFirst(c.audience), names.Clip(tenant), names.Clip(audiencePrefix+tenant))
}

// checkOnlyTenant applies Config.Tenant. Any valid token is accepted for the configured
// tenant, unless the token's aud claim explicitly lists only other tenants.
func (r *rules) checkOnlyTenant(c claims, tenant string) error {
	marked := slices.DeleteFunc(slices.Clone(c.audience), func(a string) bool { return !strings.HasPrefix(a, audiencePrefix) })
	if tenant == r.Tenant && (len(marked) == 0 || slices.Contains(marked, audiencePrefix+tenant)) {
		return nil
	}
	if tenant != r.Tenant {
		marked = []string{r.Tenant}
	}
	return permanentError(ReasonWrongTenant, "token is for tenant %s, not for %q", quoteFirst(marked), names.Clip(tenant))
}

func namesTenant(audience []string, tenant string) bool {
	return tenant != "" && slices.ContainsFunc(audience, func(a string) bool {
		return strings.TrimPrefix(a, audiencePrefix) == tenant
	})
}

// quoteFirst formats a client-supplied list for an error message. The result contains the
// first entry in quotes and the number of remaining entries.
func quoteFirst(list []string) string {
	switch len(list) {
	case 0:
		return "(none)"
	case 1:
		return fmt.Sprintf("%q", names.Clip(list[0]))
	default:
		return fmt.Sprintf("%q and %d more", names.Clip(list[0]), len(list)-1)
	}
}
