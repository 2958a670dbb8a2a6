package place

import (
	"errors"
	"time"

	"hawser/actors/ports"
	"hawser/cluster/home"
	"hawser/cluster/ring"
	"hawser/edge/auth"
)

// Tokens gives resume tokens the configured window. A token is issued
// once for each connection, which may last for days, and the window is meant
// to begin with its end: a token older than that is Stale, which is to say
// that another node has to know when the connection ended: see home.WordOf.
type Tokens struct {
	Resumer *auth.Resumer
	Window  time.Duration
	Self    string
	View    func() *ring.View
	Began   time.Time // when this process did
}

// Issue implements actors.Resumer.
func (r Tokens) Issue(s ports.ResumeState) string {
	if r.Window == 0 {
		return "" // resume is off
	}
	return r.Resumer.Issue(auth.ResumeClaims{Session: s.Session, Tenant: s.Tenant, User: s.User,
		Generation: s.Generation, Node: s.Node, Expires: s.Issued.Add(r.Window)})
}

// Open implements actors.Resumer.
func (r Tokens) Open(token string) (ports.ResumeState, error) {
	c, err := r.Resumer.Open(token)
	s := ports.ResumeState{Session: c.Session, Tenant: c.Tenant, User: c.User, Generation: c.Generation, Node: c.Node,
		Issued: c.Expires.Add(-r.Window)}
	var failed *auth.Error
	if errors.As(err, &failed) && failed.Reason == auth.ReasonExpired {
		word := home.WordOf(r.View(), c.Node, r.Self, r.Began, time.Now(), r.Window)
		s.Stale, s.Ask = word != home.Lately, word == home.Ask
		return s, nil
	}
	if r.Window == 0 && err == nil {
		return s, errors.New("node: resume is off")
	}
	return s, err
}
