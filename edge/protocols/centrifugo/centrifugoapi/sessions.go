package centrifugoapi

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"hawser/edge/auth"
	"hawser/edge/backend/api"
	"hawser/edge/protocols/centrifugo/centrifugoproxy"
	appv1 "hawser/proto/app/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/names"
	"hawser/proto/support/apilimits"
)

// selection holds the parameters that select connections.
type selection struct {
	User   string `json:"user"`
	Client string `json:"client"`
	// Session is an alternative to Client, because a connection has only one ID in hawser.
	Session string `json:"session"`

	// Ignoring one of these options would select other connections than the caller intends.
	AllUsers    bool            `json:"all_users"`
	LabelFilter json.RawMessage `json:"label_filter"`

	// ifAbsent, unless it is nil, is applied to a client that is not found, because its node may be marked as down.
	ifAbsent *clusterv1.Removal
}

// target is either a user or a session, as package api requires.
type target struct{ user, session string }

// apply calls change for the selected connections, unless there are none. If the selection has a
// client, the client must belong to the user. A backend may rely on that check when it takes the
// client ID from an untrusted request.
func (s selection) apply(x *execution, change func(target) error) outcome {
	err := cmp.Or(x.checkScope(api.ScopeUsers), refuseOption("all_users", s.AllUsers),
		refuseOption("label_filter", !isAbsent(s.LabelFilter)))
	s.Client = cmp.Or(s.Client, s.Session)
	switch {
	case err != nil, s.Session != "" && s.Session != s.Client:
	case s.Client == "" && s.User == "":
		err = notAvailable.errorf(`hawser cannot select all anonymous connections; set "user" or "client"`)
	case s.Client == "":
		err = change(target{user: s.User})
	case apilimits.IsSessionID(s.Client):
		user, connected, lookupErr := x.cluster.UserOf(x.call.Context(), x.call.Key.Tenant, s.Client)
		if err = lookupErr; connected && user == s.User {
			err = change(target{session: s.Client})
		} else if !connected && err == nil && s.ifAbsent != nil {
			err = x.removeAbsent(s.User, s.Client, s.ifAbsent)
		}
	}
	return completed(empty{}, err)
}

// removeAbsent applies a removal to a user, or to a session of that user, on the nodes that are marked as down.
func (x *execution) removeAbsent(user, session string, r *clusterv1.Removal) error {
	if user != "" && names.CheckUser(user) != nil {
		return nil // no session has such a user
	}
	r.ChecksUser = true
	_, err := x.cluster.Change(x.call.Context(), &clusterv1.ChangeAsk{
		Tenant:  x.call.Key.Tenant,
		User:    user,
		Session: session,
		Removal: r,
	})
	return err
}

// maxSubscribeBytes limits the data of a subscribe command, which is sent to every node.
const maxSubscribeBytes = 16 << 10

type subscribeCommand struct {
	selection
	Channel string `json:"channel"`

	Info         json.RawMessage            `json:"info"`
	B64Info      string                     `json:"b64info"`
	Data         json.RawMessage            `json:"data"`
	B64Data      []byte                     `json:"b64data"`
	ExpireAt     int64                      `json:"expire_at"`
	RecoverSince *position                  `json:"recover_since"`
	Override     map[string]json.RawMessage `json:"override"`
}

func (c *subscribeCommand) start(x *execution) outcome {
	overrides := false
	for _, value := range c.Override {
		overrides = overrides || !isAbsent(value)
	}
	_, err := x.findRule(api.ScopeUsers, c.Channel)
	err = cmp.Or(err, refuseOption("info", !isAbsent(c.Info)), refuseOption("b64info", c.B64Info != ""),
		refuseOption("expire_at", c.ExpireAt != 0),
		refuseOption("recover_since", c.RecoverSince != nil), refuseOption("override", overrides))
	data := c.B64Data
	if len(data) == 0 && !isAbsent(c.Data) {
		data = c.Data
	}
	if err == nil && len(data) > maxSubscribeBytes {
		err = limitExceeded.errorf(`"data" is %d bytes long; the limit is %d bytes`, len(data), maxSubscribeBytes)
	}
	if err != nil {
		return completed(nil, err)
	}
	return c.apply(x, func(t target) error {
		response, err := x.call.Subscribe(&appv1.SubscribeRequest{
			User:     t.user,
			Session:  t.session,
			Channels: []string{c.Channel},
		}, data)
		if err != nil {
			return err
		}
		if refusals := response.GetRefusals(); len(refusals) > 0 {
			e := refusals[0].GetError()
			return api.NewError(e.GetCode(), "client "+refusals[0].GetSession()+" was not subscribed: "+e.GetMessage())
		}
		return nil
	})
}

type unsubscribeCommand struct {
	selection
	Channel string `json:"channel"`
}

func (c *unsubscribeCommand) start(x *execution) outcome {
	if c.Channel == "" {
		return completed(nil, notAvailable.errorf(
			`hawser cannot unsubscribe from all channels at once; set "channel", or use disconnect`,
		))
	}
	if err := x.checkNamespace(api.ScopeUsers, c.Channel); err != nil {
		return completed(nil, err)
	}
	if names.CheckChannel(c.Channel) == nil {
		c.ifAbsent = &clusterv1.Removal{Action: clusterv1.Removal_ACTION_UNSUBSCRIBE, Channel: c.Channel}
	}
	return c.apply(x, func(t target) error {
		_, err := x.call.Do(&appv1.UnsubscribeRequest{User: t.user, Session: t.session, Channels: []string{c.Channel}})
		return err
	})
}

type disconnectCommand struct {
	selection
	Whitelist  []string `json:"whitelist"`
	Disconnect struct {
		Code   uint32 `json:"code"`
		Reason string `json:"reason"`
	} `json:"disconnect"`
}

func (c *disconnectCommand) start(x *execution) outcome {
	kept := make(map[string]bool, len(c.Whitelist))
	for _, client := range c.Whitelist {
		kept[client] = true
	}
	if !kept[cmp.Or(c.Client, c.Session)] {
		c.ifAbsent = c.removal()
	}
	return c.apply(x, func(t target) error {
		switch {
		case t.session != "" && kept[t.session]:
			return nil
		case t.session != "" || len(kept) == 0:
			return c.close(x, t)
		}
		return c.closeExcept(x, t.user, kept)
	})
}

// removal describes the command for the nodes that are marked as down.
func (c *disconnectCommand) removal() *clusterv1.Removal {
	const maxReasonBytes = 123 // RFC 6455 §5.5
	r, d := &clusterv1.Removal{Action: clusterv1.Removal_ACTION_END}, c.Disconnect
	if asksToReconnect(d.Code) {
		r.Action = clusterv1.Removal_ACTION_RECONNECT
	}
	if centrifugoproxy.IsCloseCode(d.Code) {
		r.CloseCode, r.CloseReason = d.Code, strings.ToValidUTF8(d.Reason[:min(len(d.Reason), maxReasonBytes)], "")
	}
	return r
}

// close ends connections. Only Centrifugo clients receive a custom code.
// The others learn whether to reconnect, which they do after their connection expires.
func (c *disconnectCommand) close(x *execution, t target) error {
	if r := c.removal(); r.GetCloseCode() != 0 {
		// The disconnect must happen even if a node misses the code, and reports such a node itself.
		_, _ = x.cluster.Change(x.call.Context(), &clusterv1.ChangeAsk{
			Tenant:      x.call.Key.Tenant,
			User:        t.user,
			Session:     t.session,
			CloseCode:   r.GetCloseCode(),
			CloseReason: r.GetCloseReason(),
		})
	}
	if asksToReconnect(c.Disconnect.Code) {
		return x.expireAfter(t, 0, nil)
	}
	_, err := x.call.Do(&appv1.DisconnectRequest{User: t.user, Session: t.session})
	return err
}

// asksToReconnect reports whether Centrifugo's clients reconnect after a disconnect code. The code
// 0 selects the default, which is final.
func asksToReconnect(code uint32) bool {
	isFinalBuiltIn := code >= 3500 && code < 4000
	isFinalCustom := code >= 4500 && code < 5000
	return code != 0 && !isFinalBuiltIn && !isFinalCustom
}

// closeExcept closes the connections of a user that are not in the set "kept".
func (c *disconnectCommand) closeExcept(x *execution, user string, kept map[string]bool) error {
	var sessions []string // listed first, because a client that is closed may reconnect
	var unreached error
	for q, more := (&appv1.SessionsRequest{User: user}), true; more; {
		response, err := x.call.Peek(q)
		if err != nil {
			return err
		}
		page := response.(*appv1.SessionsResponse)
		for _, s := range page.GetSessions() {
			q.After = s.GetSession()
			if !kept[s.GetSession()] {
				sessions = append(sessions, s.GetSession())
			}
		}
		if regions := page.GetUnreached().GetRegions(); len(regions) > 0 {
			unreached = api.UnreachedError(regions)
		}
		more = page.GetMore()
	}
	sessions, unlisted := x.addWritingSessions(sessions, user, kept)
	others := c.removal()
	for _, session := range slices.Sorted(maps.Keys(kept)) {
		if apilimits.IsSessionID(session) {
			others.Except = append(others.Except, session)
		}
	}
	incomplete := cmp.Or(x.removeAbsent(user, "", others), unreached, unlisted)
	for _, session := range sessions {
		if err := cmp.Or(x.call.Context().Err(), c.close(x, target{session: session})); err != nil {
			return err
		}
	}
	return incomplete
}

// addWritingSessions adds the user's sessions in this region that have disconnected with unfinished writes, unless
// they are in the set "kept". The result is valid even if there is an error.
func (x *execution) addWritingSessions(sessions []string, user string, kept map[string]bool) ([]string, error) {
	lister, more := x.cluster.(api.RemovalLister)
	for after := ""; more; {
		page, err := lister.SessionsForRemoval(x.call.Context(), x.call.Key.Tenant, user, after)
		if err != nil {
			return sessions, err
		}
		for _, s := range page.GetSessions() {
			if after = s.GetSession(); !kept[after] && !slices.Contains(sessions, after) {
				sessions = append(sessions, after)
			}
		}
		more = page.GetMore()
	}
	return sessions, nil
}

type refreshCommand struct {
	selection
	Expired  bool            `json:"expired"`
	ExpireAt int64           `json:"expire_at"` // see auth.ToUnixSeconds; 0 means never
	Info     json.RawMessage `json:"info"`
}

// never is the lifetime of a connection that does not expire.
const never = 100 * 365 * 24 * time.Hour

// lifetimeAt returns how long the connections remain valid. The result is not positive if they have expired.
func (c *refreshCommand) lifetimeAt(now time.Time) time.Duration {
	switch {
	case c.Expired, c.ExpireAt < 0:
		return 0
	case c.ExpireAt == 0:
		return never
	}
	return min(time.Unix(int64(auth.ToUnixSeconds(float64(c.ExpireAt))), 0).Sub(now), never)
}

func (c *refreshCommand) start(x *execution) outcome {
	lifetime := c.lifetimeAt(time.Now())
	var claims []byte
	if !isAbsent(c.Info) {
		claims = c.Info
	}
	if lifetime <= 0 {
		c.ifAbsent = &clusterv1.Removal{Action: clusterv1.Removal_ACTION_RECONNECT}
	}
	return c.apply(x, func(t target) error { return x.expireAfter(t, lifetime, claims) })
}

// expireAfter sets the remaining lifetime of connections. It also replaces their claims, unless
// claims is nil.
func (x *execution) expireAfter(t target, lifetime time.Duration, claims []byte) error {
	return x.call.RefreshPublicly(&appv1.RefreshRequest{
		User:      t.user,
		Session:   t.session,
		ExpiresMs: uint64(max(1, lifetime.Milliseconds())),
		Claims:    claims,
	})
}
