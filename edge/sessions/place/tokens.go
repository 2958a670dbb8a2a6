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
	c, err := r.Resumer.Open(token)
	s := ports.ResumeState{Session: c.Session, Tenant: c.Tenant, User: c.User, Generation: c.Generation, Node: c.Node,
		Issued: c.Expires.Add(-r.Window)}
	var failed *auth.Error
	if errors.As(err, &failed) && failed.Reason == auth.ReasonExpired {
		word := home.ClassifyOldToken(r.View(), c.Node, r.Self, r.Started, time.Now(), r.Window)
		s.Stale, s.CheckIssuer = word != home.TokenValid, word == home.TokenAskIssuer
		return s, nil
	}
	if r.Window == 0 && err == nil {
		return s, errors.New("node: session resumption is disabled")
	}
	return s, err
}
