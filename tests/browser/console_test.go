//go:build slow

package browser

import (
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/access"
	"hawser/cluster/admin/admintest"
	"hawser/deploy"
	clusterv1 "hawser/proto/cluster/v1"
)

// consoleToken is the admin token for these tests, and consoleTokenSum is its SHA-256 hash.
const (
	consoleToken    = "browser-test"
	consoleTokenSum = "4207b6bd2a12bfa47e6b62a6ba253aa4cd1650126053916d722d6b765295fb6b"
)

// Fleet is an in-memory cluster behind the real admin endpoint. Its sessions move between
// nodes over time.
type Fleet struct {
	*admintest.Cluster
	URL string
}

// startFleet serves the console of node n1. If tokens is empty, all requests are allowed.
func startFleet(t *testing.T, tokens []access.Token, options ...func(*admin.Deps)) *Fleet {
	t.Helper()
	cluster := admintest.New("n1", "n2", "n3")
	cfg := admin.DefaultConfig()
	cfg.NodeID, cfg.Listen, cfg.Tokens = "n1", "127.0.0.1:0", tokens
	cfg.Runbook = deploy.Runbook
	deps := cluster.Member("n1").Deps()
	for _, change := range options {
		change(&deps)
	}
	s, err := admin.Open(t.Context(), cfg, deps)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(s)
	cluster.SetAdminURL("n1", server.URL)
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
		server.CloseClientConnections()
		server.Close()
	})
	return &Fleet{cluster, server.URL}
}

// run advances the simulated cluster periodically until the test ends.
func (f *Fleet) run(t *testing.T) {
	t.Helper()
	ticker, stopped := time.NewTicker(100*time.Millisecond), make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			select {
			case <-ticker.C:
				f.Tick()
			case <-t.Context().Done():
				return
			}
		}
	}()
	t.Cleanup(func() {
		ticker.Stop()
		<-stopped
	})
}

// openConsole opens the console and waits until it receives live updates.
func openConsole(b *Browser, f *Fleet) *Tab {
	b.t.Helper()
	tab := b.Open("console", f.URL+"/console/#cluster")
	tab.Wait("#live", "Live")
	tab.Wait(id("state-n3"), "active")
	return tab
}

// id returns the selector for the element with the given data-testid attribute.
func id(name string) string { return `[data-testid="` + name + `"]` }

func TestConsoleShows(t *testing.T) {
	t.Parallel()
	b, f := newBrowser(t), startFleet(t, nil)
	tab := openConsole(b, f)
	if !strings.HasPrefix(tab.policy, "default-src 'none'") || strings.Contains(tab.policy, "unsafe") {
		t.Errorf("got policy %q, want a strict one", tab.policy)
	}
	for name, want := range map[string]string{
		"leader":      "n1",
		"active":      "3 of 3",
		"sessions":    "3,000",
		"cluster-id":  "c1",
		"leader-n1":   "leader",
		"sessions-n2": "1,000",
		"settings-n2": "files",
		"legend-n2":   "n2",
		"frozen":      "not frozen",
	} {
		tab.Wait(id(name), want)
	}
	if got := tab.Count(id("share") + " span"); got != 3 {
		t.Errorf("got %d parts of the ring, want 3", got)
	}
	tab.Fill(id("explain-tenant"), "acme")
	tab.Fill(id("explain-session"), "s1")
	tab.Click(id("explain"))
	tab.Wait(id("explain-why"), "ring version")
	tab.Wait(id("explain-candidates")+" li.chosen", "Chosen")
	tab.CheckProblems(nil)
}

// TestConsoleOverview verifies that the first page shows the cluster's health and load.
func TestConsoleOverview(t *testing.T) {
	t.Parallel()
	b, f := newBrowser(t), startFleet(t, nil)
	tab := b.Open("console", f.URL+"/console/")
	tab.Wait(id("verdict-text"), "The cluster is healthy")
	tab.Wait(id("verdict-figures"), "3 of 3 nodes active, 3,000 sessions. The cluster can survive the loss of 1 node.")
	tab.Wait(id("part-node/n2"), "1,000")
	tab.Wait(id("part-nats"), "NATS")
	tab.Wait(id("keys-connections"), "3,0")
	tab.Wait(id("keys-closes"), "peer lost")
	tab.Wait(id("lost"), "412 clients in 203.0.113.0/24")
	if links := tab.Count("#links path"); links != 9 {
		t.Errorf("got %d links on the map, want 9", links)
	}
	if lines := tab.Count("#curves .line"); lines < 6 {
		t.Errorf("got %d lines of curves, want one at least for each figure", lines)
	}
	f.SetTroubles("n2", &clusterv1.Trouble{What: "its disk is full", Runbook: "disk-full"})
	tab.Wait(id("verdict-text"), "1 problem needs attention")
	tab.Wait(id("findings")+` a[href="#runbook/disk-full"]`, "Open the runbook")
	tab.Click(id("findings") + " a")
	tab.Wait(id("runbook-title"), "Disk full")
	tab.Wait(id("runbook-text")+" code", "HawserDisk")
	tab.evaluate(`location.hash = "#runbook/of-another-version"`, nil)
	tab.Wait(id("runbook-text"), "RUNBOOK.md#of-another-version")
	tab.CheckProblems(nil)
}

// TestConsoleChannel verifies that a message published from the console appears in the
// console as plain text.
func TestConsoleChannel(t *testing.T) {
	t.Parallel()
	b, f := newBrowser(t), startFleet(t, nil)
	tab := b.Open("console", f.URL+"/console/#channels")
	tab.Wait(id("busiest"), "news.sport")
	tab.Fill(id("channel-tenant"), "acme")
	tab.Fill(id("channel-name"), "news.sport")
	tab.Click(id("channel-open"))
	tab.Wait(id("channel-title"), "acme / news.sport")
	tab.Wait(id("channel-facts"), "hw.pub.acme.news.sport")
	tab.Wait(id("watch")+`[aria-pressed="true"]`, "")
	tab.Fill(id("publish-data"), `{"text":"<img src=x onerror=alert(1)>"}`)
	tab.Click(id("publish"))
	tab.Wait(id("messages"), "<img src=x onerror=alert(1)>")
	if images := tab.Count("#messages img"); images != 0 {
		t.Errorf("got %d images of a publication, want text", images)
	}
	tab.CheckProblems(nil)
}

// TestConsoleSession verifies that an operator can find a session by user, view its
// timeline and kick it.
func TestConsoleSession(t *testing.T) {
	t.Parallel()
	b, f := newBrowser(t), startFleet(t, nil)
	tab := b.Open("console", f.URL+"/console/#sessions")
	tab.Fill(id("search-user"), "ann")
	tab.Click(id("search"))
	tab.Wait(id("found"), "s1")
	// Navigate back before the session has loaded.
	tab.evaluate(`location.hash = "#sessions/acme/s1"; setTimeout(() => (location.hash = "#sessions")); null`, nil)
	tab.Click(id("found") + " a")
	tab.Wait(id("session-verdict"), "the session is connected to n1")
	tab.Wait(id("timeline"), "sent data was not acknowledged")
	tab.Wait(id("session-facts"), "news")
	tab.Wait(id("happenings"), "news #7, on n1")
	tab.Click(id("kick"))
	tab.Wait(id("notice"), "disconnected from n1")
	tab.CheckProblems(regexp.MustCompile(`status of 404`)) // the session is disconnected by now
}

func TestConsoleWeight(t *testing.T) {
	t.Parallel()
	b, f := newBrowser(t), startFleet(t, nil)
	tab := openConsole(b, f)
	tab.Fill(id("weight-n2"), "300")
	tab.Click(id("weight-set-n2"))
	tab.Wait(id("notice"), "Set weight of n2: done.")
	tab.Wait(id("events"), "n2: active, weight 300")
	if got := f.View().Node("n2").GetWeight(); got != 300 {
		t.Errorf("got weight %d, want 300", got)
	}
	tab.Fill(id("freeze-reason"), "zone b")
	tab.Click(id("freeze"))
	tab.Wait(id("frozen"), "frozen: zone b")
	tab.Click(id("freeze"))
	tab.Wait(id("frozen"), "not frozen")
	tab.CheckProblems(nil)
}

func TestConsoleDrain(t *testing.T) {
	t.Parallel()
	b, f := newBrowser(t), startFleet(t, nil)
	tab := openConsole(b, f)
	tab.Click(id("drain-n3"))
	tab.Wait(id("drain-effect"), "of the ring will move to other nodes")
	tab.Fill(id("drain-rate"), "100")
	tab.Click(id("drain-leave"))
	tab.Click(id("drain-confirm"))
	tab.Wait(id("state-n3"), "draining")
	tab.Wait(id("eta-n3"), "remaining, about 10 s")
	tab.Click(id("drain-n3")) // the button now reads Undrain
	tab.Wait(id("state-n3"), "active")
	tab.Click(id("drain-n3"))
	tab.Wait(id("drain-effect"), "of the ring")
	tab.Fill(id("drain-rate"), "100")
	tab.Click(id("drain-leave"))
	tab.Click(id("drain-confirm"))
	f.run(t)
	tab.Wait(id("state-n3"), "left")
	tab.Wait(id("sessions-n3"), "0")
	tab.Click(id("drain-n2"))
	tab.Click(id("drain-confirm"))
	tab.Wait(id("state-n2"), "draining")
	tab.Click(id("drain-n1")) // draining the last node is refused with a message
	tab.Wait(id("drain-effect"), "no other node")
	tab.Click(id("drain-close"))
	tab.CheckProblems(regexp.MustCompile(`status of 409`)) // the browser logs the refusal
}

func TestConsoleRebalance(t *testing.T) {
	t.Parallel()
	b, f := newBrowser(t), startFleet(t, nil)
	tab := openConsole(b, f)
	tab.Click(id("plan"))
	tab.Wait(id("plan-text"), "nothing to move")
	f.SetSessions("n1", 4000)
	tab.Wait(id("sessions-n1"), "4,000")
	tab.Fill(id("rate"), "100")
	tab.Click(id("plan"))
	tab.Wait(id("plan-text"), "sessions will move")
	tab.Click(id("apply"))
	tab.Wait(id("rebalance-text"), "running: 0 of")
	tab.Click(id("pause"))
	tab.Wait(id("rebalance-text"), "paused")
	tab.Click(id("resume"))
	f.run(t)
	tab.Wait(id("rebalance-text"), "done")
	tab.Click(id("lead-n2"))
	tab.Wait(id("notice"), "Transfer leadership to n2: done.")
	tab.CheckProblems(regexp.MustCompile(`status of 50[23]`)) // n2 has no admin endpoint in this test
}

// TestConsoleToken verifies that the console prompts for a token and does not expose it.
func TestConsoleToken(t *testing.T) {
	t.Parallel()
	token, err := access.ParseToken("ann:admin:" + consoleTokenSum)
	if err != nil {
		t.Fatal(err)
	}
	b, f := newBrowser(t), startFleet(t, []access.Token{token})
	tab := b.Open("console", f.URL+"/console/#cluster")
	tab.Wait(id("notice"), "Enter an admin token.")
	tab.Fill(id("token"), "wrong")
	tab.Click(id("token-use"))
	tab.Wait(id("notice"), "invalid admin token")
	tab.Fill(id("token"), consoleToken)
	tab.Click(id("token-use"))
	tab.Wait(id("live"), "Live")
	tab.Wait(id("state-n1"), "active")
	tab.CheckProblems(regexp.MustCompile(`status of 401`))
}

// TestConsoleForAll verifies that every field and button has an accessible name, and that
// the page fits a phone screen without horizontal scrolling.
func TestConsoleForAll(t *testing.T) {
	t.Parallel()
	b, f := newBrowser(t), startFleet(t, nil)
	tab := b.open(command{Do: "open", Tab: "phone", URL: f.URL + "/console/#cluster", Width: 390, Height: 844})
	tab.Wait(id("state-n3"), "active")
	var nameless []string
	tab.evaluate(`[...document.querySelectorAll("input, button")].filter((e) => !e.labels?.length && !e.ariaLabel && !e.textContent).map((e) => e.outerHTML)`,
		&nameless)
	if len(nameless) > 0 {
		t.Errorf("without a name: %q", nameless)
	}
	for _, page := range []string{"cluster", "overview", "channels/acme/news", "sessions/acme/s1"} {
		name, _, _ := strings.Cut(page, "/")
		var width int
		tab.evaluate(`location.hash = "#`+page+`"`, nil)
		tab.Wait("#"+name+":not([hidden]) h2", "")
		tab.evaluate(`document.documentElement.scrollWidth`, &width)
		if width > 390 {
			t.Errorf("the page %s is %d px wide, want at most 390", page, width)
		}
	}
	tab.CheckProblems(nil)
}

// TestConsoleLook saves screenshots in HAWSER_SCREENSHOTS for manual review.
func TestConsoleLook(t *testing.T) {
	t.Parallel()
	dir := os.Getenv("HAWSER_SCREENSHOTS")
	if dir == "" {
		t.Skip("HAWSER_SCREENSHOTS names no directory: nobody wants to look")
	}
	b, f := newBrowser(t), startFleet(t, nil)
	f.SetSessions("n1", 4000)
	for _, view := range []command{
		{Tab: "light", Scheme: "light", Width: 1280, Height: 900},
		{Tab: "dark", Scheme: "dark", Width: 1280, Height: 900},
		{Tab: "phone", Scheme: "light", Width: 390, Height: 844},
	} {
		for page, ready := range map[string]string{
			"overview":           "lost",
			"channels/acme/news": "channel-facts",
			"sessions/acme/s1":   "timeline",
		} {
			name, _, _ := strings.Cut(page, "/")
			one := view
			one.Do, one.Tab, one.URL = "open", name+"-"+view.Tab, f.URL+"/console/#"+page
			tab := b.open(one)
			tab.Wait(id(ready)+" *", "")
			b.do(command{Do: "shot", Tab: one.Tab, Value: filepath.Join(dir, one.Tab+".png")}, nil)
			b.do(command{Do: "close", Tab: one.Tab}, nil)
		}
		view.Do, view.URL, view.Tab = "open", f.URL+"/console/#cluster", "cluster-"+view.Tab
		tab := b.open(view)
		tab.Wait(id("state-n1"), "active")
		tab.Fill(id("explain-tenant"), "acme")
		tab.Fill(id("explain-session"), "s1")
		tab.Click(id("explain"))
		tab.Wait(id("explain-why"), "ring")
		tab.Click(id("plan"))
		tab.Wait(id("plan-text"), "sessions")
		b.do(command{Do: "shot", Tab: view.Tab, Value: filepath.Join(dir, view.Tab+".png")}, nil)
	}
}
