package tenants

import (
	"strings"
	"testing"
	"time"
)

func TestRegistrationsAgree(t *testing.T) {
	first := func(created int64) Registration { return Registration{Created: created, Identity: FirstIdentity} }
	reused := func(created, identity int64) Registration { return Registration{Created: created, Identity: identity} }
	removed := Registration{Created: 5, Removed: true}
	for name, c := range map[string]struct {
		east, west Registration
		agree      bool
		advice     string
	}{
		"not registered":                    {agree: true},
		"registered in both":                {first(5), first(6), true, ""},
		"reused in both":                    {reused(10, 10), reused(12, 10), true, ""},
		"missing":                           {first(5), Registration{}, false, "hawser tenant add acme in west"},
		"removed in one":                    {removed, first(6), false, "hawser tenant remove acme in west"},
		"removed and never registered":      {removed, Registration{}, false, ""},
		"reused in one":                     {reused(10, 10), first(6), false, "hawser tenant match acme west in east"},
		"reused twice in one":               {reused(12, 10), reused(20, 20), false, "hawser tenant match acme east in west"},
		"no identity in both":               {reused(10, 0), reused(12, 0), true, ""},
		"no identity, registered afterward": {reused(10, 0), first(12), true, ""},
		"no identity, registered before":    {reused(10, 0), first(6), false, "hawser tenant match acme west in east"},
		"no identity, reused afterward":     {reused(10, 0), reused(20, 20), false, "hawser tenant match acme east in west"},
		"no identity, reused before":        {reused(12, 0), reused(10, 10), true, ""},
	} {
		for _, side := range []struct {
			self   string
			own    Registration
			remote Remote
		}{{"east", c.east, Remote{"west", Reported, c.west}}, {"west", c.west, Remote{"east", Reported, c.east}}} {
			if got := side.remote.Agrees(side.own); got != c.agree {
				t.Errorf("%s, in %s: got agreement %v, want %v", name, side.self, got, c.agree)
			}
			if got := side.remote.Explain(side.self, "acme", side.own); !strings.Contains(got, c.advice) || (got == "") != (c.advice == "") {
				t.Errorf("%s, in %s: got the advice %q, want %q", name, side.self, got, c.advice)
			}
		}
	}
	if (Remote{}).Agrees(Registration{}) {
		t.Error("a region that has not responded agrees")
	}
}

func TestChooseIdentity(t *testing.T) {
	removed := Registration{Created: 12, Removed: true}
	for name, c := range map[string]struct {
		old, remote Registration
		now, want   int64
	}{
		"first tenant":                    {Registration{}, Registration{Created: 5, Identity: FirstIdentity}, 30, 0},
		"first here, reused there":        {Registration{}, Registration{Created: 10, Identity: 10}, 30, 10},
		"the removed tenant is there":     {removed, Registration{Created: 14, Identity: 10}, 30, 30},
		"its successor is there":          {removed, Registration{Created: 20, Identity: 20}, 30, 20},
		"the other region's clock is off": {removed, Registration{Created: 40, Identity: 40}, 30, 30},
		"this region's clock went back":   {removed, Registration{}, 10, 13},
	} {
		if got := ChooseIdentity(c.old, []Remote{{"west", Reported, c.remote}}, time.UnixMilli(c.now)); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
