package admin_test

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/tenants"
)

// fakeRegions is the region east, which is linked to west. It returns its arguments in its results.
type fakeRegions struct{}

func (fakeRegions) Self() string { return "east" }

func (fakeRegions) Remotes(string) []tenants.Remote {
	return []tenants.Remote{{Region: "west", Knowledge: tenants.Reported, Registration: tenants.Registration{Created: 1, Identity: tenants.FirstIdentity}}}
}

func (fakeRegions) Refresh(context.Context) {}

func (fakeRegions) Announce(context.Context) {}

func (fakeRegions) Describe() []api.Region {
	return []api.Region{{Name: "west", Link: &api.RegionLink{State: api.LinkUp, Reachable: []string{"n1"}}}}
}

func (fakeRegions) Invite(_ context.Context, ttl time.Duration) (*api.RegionInvitation, error) {
	return &api.RegionInvitation{Token: ttl.String()}, nil
}

func (fakeRegions) Link(_ context.Context, url, token string) (*api.RegionOutcome, error) {
	return &api.RegionOutcome{Outcome: "ok", Region: url + " " + token}, nil
}

func (fakeRegions) Unlink(_ context.Context, region string) (*api.RegionOutcome, error) {
	return &api.RegionOutcome{Outcome: "ok", Region: region}, nil
}

// TestRegions sends each request through a follower.
func TestRegions(t *testing.T) {
	g := newRig(t, func(_ *admin.Config, deps *admin.Deps) { deps.Regions = fakeRegions{} }, "n1", "n2")
	c, err := adminclient.New(adminclient.Config{URLs: []string{g.url("n2")}, HTTP: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}})
	if err != nil {
		t.Fatal(err)
	}
	ctx := t.Context()
	if got, err := c.Regions(ctx); err != nil || len(got.Regions) != 2 || got.Regions[0].Summary == nil || got.Regions[1].Name != "west" {
		t.Errorf("list: got %+v, %v", got, err)
	}
	if got, err := c.InviteRegion(ctx, api.InviteRegion{TTLSeconds: 60}); err != nil || got.Token != "1m0s" {
		t.Errorf("invite: got %+v, %v", got, err)
	}
	_, err = c.InviteRegion(ctx, api.InviteRegion{TTLSeconds: 1 << 40})
	if refused := new(api.Error); !errors.As(err, &refused) || refused.Reason != api.ReasonInvalid {
		t.Errorf("invite with a long lifetime: got %v", err)
	}
	if got, err := c.LinkRegion(ctx, api.LinkRegion{URL: "url", Token: "token"}); err != nil || got.Region != "url token" {
		t.Errorf("link: got %+v, %v", got, err)
	}
	if got, err := c.UnlinkRegion(ctx, "west"); err != nil || got.Region != "west" {
		t.Errorf("unlink: got %+v, %v", got, err)
	}
}

func TestMatchTenant(t *testing.T) {
	g := newRig(t, func(_ *admin.Config, deps *admin.Deps) { deps.Regions = fakeRegions{} }, "n1")
	for _, step := range []struct {
		method, path string
		body         any
		differences  int
	}{
		{"POST", "/v1/tenants", api.AddTenant{Name: "acme"}, 0},
		{"DELETE", "/v1/tenants/acme", nil, 1},
		{"POST", "/v1/tenants", api.AddTenant{Name: "acme"}, 1},
		{"PUT", "/v1/tenants/acme", api.TenantSettings{"pool": "large"}, 1},
		{"POST", "/v1/tenants/acme/match", api.MatchTenant{Region: "west"}, 0},
		{"PUT", "/v1/tenants/acme", api.TenantSettings{}, 0},
	} {
		got := into[api.TenantOutcome](t, g.ask("n1", step.method, step.path, step.body)).Tenant
		if len(got.Differences) != step.differences || got.Settings["identity"] != nil {
			t.Errorf("%s %s: got %+v, want %d differences and no identity", step.method, step.path, got, step.differences)
		}
	}
	if a := g.ask("n1", "POST", "/v1/tenants/acme/match", api.MatchTenant{Region: "north"}); a.status != http.StatusNotFound {
		t.Errorf("a match with a region that is not linked: got %d %s", a.status, a.body)
	}
}
