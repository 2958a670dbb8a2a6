package admin_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin/api"
)

// fakeSessions has a single session, in tenant acme.
type fakeSessions struct {
	asked  api.SessionQuery
	kicked []string
}

func (f *fakeSessions) List(_ context.Context, q api.SessionQuery) (*api.Sessions, error) {
	f.asked = q
	return &api.Sessions{Sessions: []api.Session{{Tenant: "acme", Session: "s1", Node: "n1"}}}, nil
}

func (f *fakeSessions) Get(_ context.Context, tenant, session string) (*api.Session, error) {
	if session != "s1" {
		return nil, api.Errorf(api.ReasonNotFound, "no session %s", session)
	}
	return &api.Session{Tenant: tenant, Session: session, Node: "n1"}, nil
}

func (f *fakeSessions) Kick(_ context.Context, tenant, session string) (*api.Kicked, error) {
	f.kicked = append(f.kicked, tenant+"/"+session)
	return &api.Kicked{Node: "n1", Refusing: []string{"n1", "n2"}}, nil
}

func (f *fakeSessions) Autopsy(_ context.Context, tenant, session string) (*api.Autopsy, error) {
	return &api.Autopsy{Tenant: tenant, Session: session, Entries: []api.AutopsyEntry{}}, nil
}

func (f *fakeSessions) Audit(context.Context) (*api.Audit, error) {
	return &api.Audit{Exact: true, Causes: map[string]uint64{}, Accounts: []api.Account{}}, nil
}

func (f *fakeSessions) Losses(_ context.Context, since time.Duration) (*api.Losses, error) {
	return &api.Losses{Since: time.Now().Add(-since), Groups: []api.LossGroup{}}, nil
}

func (f *fakeSessions) UserAutopsy(_ context.Context, tenant, user string, _ time.Duration) (*api.UserAutopsy, error) {
	return &api.UserAutopsy{Tenant: tenant, User: user, Sessions: []api.Autopsy{}}, nil
}

func (f *fakeSessions) Disconnects(context.Context) (*api.Disconnects, error) {
	none := api.DisconnectPeriod{Causes: map[string]int{}}
	return &api.Disconnects{Hour: none, Day: none}, nil
}

func TestSessions(t *testing.T) {
	g := newRig(t, nil, "n1", "n2")
	g.ask("n1", "GET", "/v1/sessions?tenant=acme&user=ann&node=n1&after=acme/a&limit=5000", nil)
	if want := (api.SessionQuery{Tenant: "acme", User: "ann", Node: "n1", After: "acme/a", Limit: 1000}); g.sessions.asked != want {
		t.Errorf("asked for %+v, want %+v", g.sessions.asked, want)
	}
	if into[api.Sessions](t, g.ask("n1", "GET", "/v1/sessions", nil)); g.sessions.asked.Limit != 100 {
		t.Errorf("limit %d, want 100", g.sessions.asked.Limit)
	}
	for path, status := range map[string]int{
		"/v1/sessions/acme/s1": 200, "/v1/sessions/acme/s2": 404, "/v1/sessions/acme/a%20b": 400, "/v1/sessions/" + strings.Repeat("x", 200) + "/s1": 400,
		"/v1/sessions?limit=x":                    400,
		"/v1/journal/user?tenant=acme&user=a%2Fb": 200, "/v1/journal/user?tenant=acme": 400,
		"/v1/journal/user?tenant=a%20b&user=ann": 400, "/v1/journal/user?tenant=acme&user=ann&since=0s": 400,
	} {
		if a := g.ask("n1", "GET", path, nil); a.status != status {
			t.Errorf("%s: got %d %s, want %d", path, a.status, a.body, status)
		}
	}
	if k := into[api.Kicked](t, g.ask("n2", "POST", "/v1/sessions/acme/s1/kick", api.Note{Reason: "abuse"})); k.Node != "n1" || len(g.sessions.kicked) != 1 {
		t.Errorf("got %+v, kicked %v", k, g.sessions.kicked)
	}
}
