package centrifugo

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"hawser/actors/ports"
	"hawser/edge/auth"
	"hawser/edge/protocols/centrifugo/centrifugoproxy"
	"hawser/proto/codec"
	"hawser/proto/names"
	"hawser/proto/support/status"
)

var (
	errNoProxy        = status.Temporary(status.Unavailable, "centrifugo.proxies has changed; try again")
	errLoginExpired   = status.Permanent(statusTokenExpired, "the proxy reports that the login has expired")
	errUnknownChannel = status.Permanent(statusUnknownChannel, "the login lists a channel of an unknown namespace")
	errNeedsUser      = status.Permanent(status.Forbidden, "the token has no user")
)

// Introduce implements ports.Proxy.
func (d *Dialect) Introduce(p ports.Peer, h ports.Handshake) (intro ports.Introduction) {
	s := d.settings.Load()
	visit(p, func(t *translator, _ *ports.Translation) {
		if t.phase != phaseConnecting {
			return
		}
		intro.Greeting = t.work.opening.greeting
		intro.Identifies = !t.renews && s.policy.Find(centrifugoproxy.Connect, "") != nil
		mayExpire := t.renews || intro.Identifies
		intro.Renews = mayExpire && s.policy.Find(centrifugoproxy.Refresh, "") != nil
		t.renewedByProxy = intro.Renews
		t.setCaller(centrifugoproxy.Caller{
			Header:       pick(h.Header, s.headers),
			ClientHeader: pick(intro.ClientHeader, s.clientHeaders),
			Meta:         t.caller().Meta,
		})
	})
	return intro
}

// Connect implements ports.Proxy.
func (d *Dialect) Connect(p ports.Peer, l ports.LoginRequest, session string, done func(ports.Identity, error)) {
	policy := d.policy()
	proxy := policy.Find(centrifugoproxy.Connect, "")
	r := centrifugoproxy.Request{
		Client:  session,
		Name:    l.ClientName,
		Version: l.ClientVersion,
		Payload: l.Data,
		Tenant:  l.Tenant,
		Remote:  l.Remote,
		Trace:   l.Trace,
	}
	d.ask(p, proxy, connectID, r, func(result *centrifugoproxy.Result, err error) {
		if err == nil && result == nil && !policy.AllowsTokenless {
			err = refuse(p, connectID, &centrifugoproxy.Response{
				Disconnect: &centrifugoproxy.Disconnect{Code: closeBadRequest, Reason: "bad request"},
			})
		}
		if err != nil || result == nil {
			done(ports.Identity{}, err)
			return
		}
		id, err := d.applyLogin(p, ports.Identity{User: result.User, Channels: result.Channels}, result)
		if err != nil {
			err = refuse(p, connectID, &centrifugoproxy.Response{
				Error: &centrifugoproxy.Error{Code: errorExpired, Message: "expired"},
			})
			done(id, err)
			return
		}
		done(d.completeChannels(id))
	})
}

// completeChannels adds the personal channel, and rejects the channels of unknown namespaces.
func (d *Dialect) completeChannels(id ports.Identity) (ports.Identity, error) {
	if slices.ContainsFunc(id.Channels, d.policy().IsUnknown) {
		return ports.Identity{}, errUnknownChannel
	}
	prefix := d.policy().PersonalPrefix
	if prefix != "" && id.User != "" && names.CheckChannel(prefix+id.User) == nil &&
		!slices.Contains(id.Channels, prefix+id.User) {
		id.Channels = append(slices.Clip(id.Channels), prefix+id.User)
	}
	return id, nil
}

// Renew implements ports.Proxy.
func (d *Dialect) Renew(p ports.Peer, l ports.LoginRequest, session string, done func(ports.Identity, error)) {
	r := centrifugoproxy.Request{Client: session, User: l.Identity.User, Tenant: l.Tenant}
	d.ask(p, d.policy().Find(centrifugoproxy.Refresh, ""), 0, r, func(result *centrifugoproxy.Result, err error) {
		if until := graceAfter(p, err); !until.IsZero() {
			l.Identity.Expires = until
			done(l.Identity, nil)
			return
		}
		if err != nil || result == nil || result.Expired || result.ExpireAt == 0 {
			done(ports.Identity{}, errLoginExpired)
			return
		}
		done(d.applyLogin(p, l.Identity, result))
	})
}

// A login outlasts about a minute of failed refresh requests. Otherwise, a restart of the backend
// would disconnect clients just when they cannot log in again.
const (
	refreshGrace       = 20 * time.Second // the request is repeated after three quarters of this time
	maxFailedRefreshes = 4
)

// graceAfter records the outcome of a refresh request. It returns the login's new expiry time if
// the request should be repeated, and the zero time otherwise.
func graceAfter(p ports.Peer, err error) (until time.Time) {
	visit(p, func(t *translator, out *ports.Translation) {
		switch {
		case !errors.As(err, new(outageError)):
			if t.subs != nil {
				t.subs.failedRefreshes = 0
			}
		case t.ensureSubscriptions().failedRefreshes < maxFailedRefreshes:
			t.subs.failedRefreshes++
			until = out.Now.Add(refreshGrace)
		}
	})
	return until
}

// applyLogin applies the result of the connect proxy or the refresh proxy.
func (d *Dialect) applyLogin(p ports.Peer, id ports.Identity, r *centrifugoproxy.Result) (_ ports.Identity, err error) {
	if info := d.compactInfo(r.Info(), true); info != nil {
		id.Claims = info
	}
	id.Expires = expiryOf(r.ExpireAt)
	visit(p, func(t *translator, out *ports.Translation) {
		if !id.Expires.IsZero() && !id.Expires.After(out.Now) {
			err = errLoginExpired
		}
		t.setMeta(r.Meta)
		if t.phase == phaseConnecting {
			t.work.opening.data, t.work.opening.options = r.Data(), r.Subs
		}
	})
	return id, err
}

// expiryOf converts an "expire_at" field, in which 0 means never.
func expiryOf(expireAt int64) time.Time {
	if expireAt == 0 {
		return time.Time{}
	}
	seconds := int64(auth.ToUnixSeconds(float64(max(expireAt, 1))))
	// The upper limit is in the year 2242, so durations do not overflow.
	return time.Unix(min(seconds, 1<<33), 0)
}

// compactInfo returns nil for an info that cannot be shown to other clients, as for the info in a token.
func (d *Dialect) compactInfo(info []byte, ofConnection bool) []byte {
	compact, err := codec.CompactMemberData(info)
	if err == nil && ofConnection {
		err = codec.CheckClaims(compact)
	}
	if err != nil {
		d.settings.Load().log.Warn(`the "info" from a Centrifugo proxy is omitted; it must be JSON of at most 1 KiB, and an object for a connection`)
		return nil
	}
	if len(compact) == 0 {
		return nil
	}
	return compact
}

// peekClaims returns a JWT's claims if a proxy or a namespace needs them. It does not verify the token.
func (d *Dialect) peekClaims(token string) map[string]json.RawMessage {
	s := d.settings.Load()
	needsClaims := s.keepsMeta || len(s.policy.Namespaces) > 0
	if !needsClaims || !ports.IsJWT(token) {
		return nil
	}
	return decodeClaims(token)
}

// decodeClaims returns a JWT's claims without verifying it, or nil if the token is not a JWT.
func decodeClaims(token string) map[string]json.RawMessage {
	_, rest, _ := strings.Cut(token, ".")
	encoded, _, _ := strings.Cut(rest, ".")
	payload, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(encoded, "="))
	var claims map[string]json.RawMessage
	if err != nil || json.Unmarshal(payload, &claims) != nil {
		return nil
	}
	return claims
}

// maxClientHeaders limits the headers of a connect command that a login keeps.
const maxClientHeaders = 64

// canonicalHeaders returns the headers of a connect command under their canonical names.
func canonicalHeaders(all map[string]string) map[string]string {
	if len(all) == 0 {
		return nil
	}
	canonical := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(all))[:min(len(all), maxClientHeaders)] {
		key := http.CanonicalHeaderKey(strings.ToValidUTF8(name, "\uFFFD"))
		canonical[key] = strings.ToValidUTF8(all[name], "\uFFFD")
	}
	return canonical
}

func pick(all map[string]string, names []string) (picked map[string]string) {
	for _, name := range names {
		if value, ok := all[name]; ok {
			if picked == nil {
				picked = map[string]string{}
			}
			picked[name] = value
		}
	}
	return picked
}

func (t *translator) caller() centrifugoproxy.Caller {
	if t.subs == nil || t.subs.caller == nil {
		return centrifugoproxy.Caller{}
	}
	return *t.subs.caller
}

func (t *translator) setCaller(c centrifugoproxy.Caller) {
	if len(c.Header)+len(c.ClientHeader)+len(c.Meta) > 0 {
		t.ensureSubscriptions().caller = new(c)
	}
}

// setMeta keeps the previous meta if the argument is nil.
func (t *translator) setMeta(meta []byte) {
	if c := t.caller(); meta != nil && t.dialect.settings.Load().keepsMeta {
		c.Meta = meta
		t.setCaller(c)
	}
}
