package place

import (
	"errors"
	"time"

	"hawser/actors/ports"
	"hawser/cluster/home"
	"hawser/cluster/ring"
	"hawser/edge/auth"
)

// Tokens issues resume tokens and applies the resume window to them.
//
// A token is issued only once per connection, and a connection may stay open for days. The
// resume window, however, starts when the connection ends, so a token cannot be rejected
// merely because it is older than the window. Instead, an old token may be marked Stale. A
// node must then confirm that the connection ended recently. See home.ClassifyOldToken.
type Tokens struct {
	Resumer *auth.Resumer
	Window  time.Duration
	Longest time.Duration // the longest Window that this process has used before
	Self    string
	View    func() *ring.View
	Started time.Time // start time of this process
}

// Issue implements ports.Resumer.
func (r Tokens) Issue(s ports.ResumeState) string {
	if r.Window == 0 {
		return "" // session resumption is disabled
	}
	return r.Resumer.Issue(auth.ResumeClaims{Session: s.Session, Tenant: s.Tenant, User: s.User,
		Generation: s.Generation, Node: s.Node, Expires: s.Issued.Add(r.Window)})
}

// Open implements ports.Resumer.
func (r Tokens) Open(token string) (ports.ResumeState, error) {
	if r.Window == 0 {
		return ports.ResumeState{}, errors.New("node: session resumption is disabled")
	}
	c, err := r.Resumer.Open(token)
	s := ports.ResumeState{Session: c.Session, Tenant: c.Tenant, User: c.User, Generation: c.Generation, Node: c.Node,
		Issued: c.Expires.Add(-r.Window)}
	// A token contains only its expiry, so one from before the window was shortened seems to come from the future.
	outlasts := err == nil && r.Longest > r.Window && s.Issued.After(time.Now())
	if outlasts {
		s.Issued = c.Expires.Add(-r.Longest)
	}
	var failed *auth.Error
	if outlasts || errors.As(err, &failed) && failed.Reason == auth.ReasonExpired {
		word := home.ClassifyOldToken(r.View(), c.Node, r.Self, r.Started, time.Now(), r.Window)
		s.Stale, s.CheckIssuer = word != home.TokenValid, word == home.TokenAskIssuer
		return s, nil
	}
	return s, err
}
