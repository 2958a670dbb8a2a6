//go:build slow

package browser

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
	clusterv1 "hawser/proto/cluster/v1"
)

const (
	longChannel = "documents.123e4567-e89b-12d3-a456-426614174000.comments_by_everyone_who_has_ever_opened_it"
	longTenant  = "a_tenant_with_a_name_that_is_as_long_as_a_tenant_name_can_be"
	// disguisedUser contains a right-to-left override, a zero-width space, a Hangul filler
	// and a tag character.
	disguisedUser = "ann\u202egro.elpmaxe\u200b\u3164\U000e0041"
	escapedUser   = `ann\u202egro.elpmaxe\u200b\u3164\u{e0041}`
)

// awkwardFleet simulates a cluster with many sessions, long and disguised names, and
// similar close causes.
type awkwardFleet struct {
	admin.Sessions
	admin.Overview
}

func startAwkwardFleet(t *testing.T) *Fleet {
	t.Helper()
	return startFleet(t, nil, func(d *admin.Deps) {
		f := awkwardFleet{d.Sessions, d.Overview}
		d.Sessions, d.Overview = f, f
	})
}

func (f awkwardFleet) List(context.Context, api.SessionQuery) (*api.Sessions, error) {
	all := new(api.Sessions)
	for i := range 90 {
		all.Sessions = append(all.Sessions, api.Session{
			Tenant:     "acme",
			Session:    fmt.Sprintf("s%d", 90-i),
			User:       disguisedUser,
			Node:       "n1",
			Generation: 1,
		})
	}
	all.Sessions[0].User, all.Sessions[1].User = strings.Repeat("w", 255), "zoë 👩🏽‍💻❤️"
	return all, nil
}

func (f awkwardFleet) Get(ctx context.Context, tenant, session string) (*api.Session, error) {
	s, err := f.Sessions.Get(ctx, tenant, session)
	if err == nil {
		s.User, s.State.Channels = disguisedUser, []string{longChannel, "news"}
	}
	return s, err
}

func (f awkwardFleet) Busiest(context.Context, string, int) (*api.Channels, error) {
	return &api.Channels{
		Channels: []api.BusyChannel{
			{Tenant: longTenant, Channel: longChannel, Subscribers: 120000, PerSecond: 1234.5},
			{Tenant: "acme", Channel: "chat"},
		},
	}, nil
}

func (f awkwardFleet) Traffic(ctx context.Context, step time.Duration, after int64) (*api.Traffic, error) {
	traffic, err := f.Overview.Traffic(ctx, step, after)
	if err != nil {
		return nil, err
	}
	for i := range traffic.Steps {
		traffic.Steps[i].Closed = map[string]uint64{
			"client_closed": 50,
			"client_gone":   40,
			"bad_token":     30,
			"overload":      20,
			"moved":         5,
			"kicked":        5,
		}
	}
	return traffic, nil
}

// screenshot saves a screenshot of the page if HAWSER_SCREENSHOTS names a directory.
func (tab *Tab) screenshot(name string) {
	tab.browser.t.Helper()
	if dir := os.Getenv("HAWSER_SCREENSHOTS"); dir != "" {
		tab.browser.do(command{Do: "shot", Tab: tab.name, Value: filepath.Join(dir, name+".png")}, nil)
	}
}

// inView reports whether the middle of an element is visible in the window.
func (tab *Tab) inView(selector string) (visible bool) {
	tab.browser.t.Helper()
	tab.evaluate(fmt.Sprintf(`((e, box = e.getBoundingClientRect()) => e.contains(document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2)))(document.querySelector(%q))`,
		selector),
		&visible)
	return visible
}

// TestConsoleSessionInView verifies that the details of the last session in a long list are
// visible after it is opened.
func TestConsoleSessionInView(t *testing.T) {
	t.Parallel()
	b, f := newBrowser(t), startAwkwardFleet(t)
	tab := b.Open("console", f.URL+"/console/#sessions")
	tab.Wait(id("found")+" tr:nth-child(2)", "zoë 👩🏽‍💻❤️")
	tab.Wait(id("found")+" tr:last-child", escapedUser)
	for range 2 { // the second time, the session is already open
		tab.Click(id("found") + " tr:last-child a")
		tab.Wait(id("session-facts"), escapedUser)
		if !tab.inView(id("session-title")) {
			t.Error("the session's card is out of view")
		}
	}
	tab.evaluate(`scrollTo(0, document.body.scrollHeight)`, nil)
	if !tab.inView("#tabs") {
		t.Error("the tabs, and with them the notices, are out of view")
	}
	tab.CheckProblems(nil)
}

// TestConsoleLongNames verifies that no text overflows its card on a phone, and that NATS
// subjects wrap only after a dot.
func TestConsoleLongNames(t *testing.T) {
	t.Parallel()
	b, f := newBrowser(t), startAwkwardFleet(t)
	f.SetTroubles("n2", &clusterv1.Trouble{
		What:    "hook requests fail for " + disguisedUser + " at " + longChannel,
		Runbook: "hooks-are-failing",
	})
	tab := b.open(command{Do: "open", Tab: "phone", URL: f.URL + "/console/", Width: 390, Height: 844})
	tab.Wait(id("findings"), escapedUser)
	for i, page := range []struct{ address, ready, text string }{
		{"overview", "keys-api", "failed"},
		{"cluster", "state-n3", "active"},
		{"channels", "busiest", longChannel},
		{"channels/" + longTenant + "/" + longChannel, "channel-facts", longChannel},
		{"sessions/acme/s1", "session-facts", longChannel},
		{"activity/acme", "activity-text", "acme"},
		{"runbook/a-node-is-not-ready", "runbook-title", "A node is not ready"},
		{"channels/demo/a_room.with_a_name.of_several.short_tokens.1", "channel-facts", "short_tokens"},
	} {
		tab.evaluate(fmt.Sprintf(`location.hash = "#%s"`, page.address), nil)
		tab.Wait("main:not([hidden]) "+id(page.ready), page.text)
		var outside []string
		tab.evaluate(`[document.documentElement, ...document.querySelectorAll(".card, .verdict")].filter((e) => e.scrollWidth > e.clientWidth).map((e) => e.outerHTML.slice(0, 100))`,
			&outside)
		if len(outside) > 0 {
			t.Errorf("#%s: the content is wider than %q", page.address, outside)
		}
		tab.screenshot(fmt.Sprintf("long-names-%d", i))
	}
	var broken []string
	tab.evaluate(`[...document.querySelectorAll("#channel-title, #channel-facts .long dd")].flatMap((e) => [...e.childNodes]).filter((node) => {
		const range = new Range();
		range.selectNodeContents(node);
		return !node.data?.includes(" ") && range.getClientRects().length > 1;
	}).map((node) => node.data)`, &broken)
	if len(broken) > 0 {
		t.Errorf("a line breaks inside %q", broken)
	}
	var gap float64
	tab.evaluate(`Math.min(...[...document.querySelectorAll("#tabs a + a")].map((a) =>
		a.getBoundingClientRect().left - a.previousElementSibling.getBoundingClientRect().right))`, &gap)
	if gap < 8 {
		t.Errorf("the tabs are %v px apart, want at least 8", gap)
	}
	tab.CheckProblems(nil)
}

// TestConsoleCauseColours verifies that the causes in the chart have distinct colors, and
// that rejections after the handshake count as rejected connections.
func TestConsoleCauseColours(t *testing.T) {
	t.Parallel()
	b, f := newBrowser(t), startAwkwardFleet(t)
	for _, scheme := range []string{"light", "dark"} {
		tab := b.open(command{Do: "open", Tab: scheme, URL: f.URL + "/console/", Scheme: scheme})
		tab.Wait(id("keys-closes"), "others")
		tab.Wait(id("keys-trouble"), "10rejected connections")
		var colours [][3]float64
		tab.evaluate(`[...document.querySelectorAll('[data-testid="keys-closes"] span')].map((e) => getComputedStyle(e, "::before").backgroundColor.match(/\d+/g).map(Number))`,
			&colours)
		if len(colours) != 5 {
			t.Fatalf("%s: got the colours %v, want 5", scheme, colours)
		}
		for i, one := range colours {
			for _, other := range colours[:i] {
				distance := math.Hypot(math.Hypot(one[0]-other[0], one[1]-other[1]), one[2]-other[2])
				if distance < 70 {
					t.Errorf("%s: the colours %v and %v are too similar", scheme, one, other)
				}
			}
		}
		tab.screenshot("causes-" + scheme)
		tab.CheckProblems(nil)
	}
}
