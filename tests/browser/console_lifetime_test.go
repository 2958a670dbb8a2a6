//go:build slow

package browser

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/adminclient"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// lostRequests matches the browser's reports about a node that is down or that refuses a request.
var lostRequests = regexp.MustCompile(`net::ERR_|status of 40[134]`)

// watching returns the selector of a list's status while its stream is open.
func watching(status string) string { return id(status) + `[data-watch="watching"]` }

// visit changes the address of the page.
func (tab *Tab) visit(hash string) {
	tab.browser.t.Helper()
	tab.evaluate(fmt.Sprintf("location.hash = %q", hash), nil)
}

// setVisibility tells the page that its tab is "hidden" or "visible". A headless browser never hides a tab.
func (tab *Tab) setVisibility(state string) {
	tab.browser.t.Helper()
	tab.evaluate(fmt.Sprintf(`Object.defineProperty(document, "visibilityState", { value: %q, configurable: true });
		document.dispatchEvent(new Event("visibilitychange"))`, state), nil)
}

// wantAbsent fails the test if the page holds the text anywhere, even in a hidden element.
func (tab *Tab) wantAbsent(text string) {
	tab.browser.t.Helper()
	var all string
	tab.evaluate("document.body.textContent", &all)
	if strings.Contains(all, text) {
		tab.browser.t.Errorf("tab %s still holds %q", tab.name, text)
	}
}

// signIn enters a token. The form opens by itself while the console has no valid token.
func (tab *Tab) signIn(token string) {
	tab.browser.t.Helper()
	tab.Fill(id("token"), token)
	tab.Click(id("token-use"))
}

func (g *Gate) awaitStreams(t *testing.T, want int64) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprintf("%d streams are open", want), func() bool { return g.streams.Load() == want })
}

// shownButtons is an expression that lists the visible buttons of the current page.
const shownButtons = `[...document.querySelectorAll("main button")].filter((b) => b.checkVisibility())
	.map((b) => b.dataset.testid).join(" ")`

// TestConsoleChangeOfUser verifies that a page loads after the sign-in, and that nothing of it outlives the token.
func TestConsoleChangeOfUser(t *testing.T) {
	t.Parallel()
	var tokens []access.Token
	for _, role := range []string{"operator", "viewer"} {
		token, err := access.ParseToken(fmt.Sprintf("%s:%[1]s:%x", role, sha256.Sum256([]byte(role))))
		if err != nil {
			t.Fatal(err)
		}
		tokens = append(tokens, token)
	}
	b, f := newBrowser(t), startFleet(t, tokens)
	g := startGate(t, f.URL)
	operator := harness.NewAdmin(t, adminclient.Config{URLs: []string{f.URL}, Token: "operator"})
	publish := func(text string) {
		if _, err := operator.Publish(t.Context(), "acme", "news", []byte(`"`+text+`"`)); err != nil {
			t.Fatal(err)
		}
	}
	publish("first secret")
	tab := b.Open("console", g.URL+"/console/#channels/acme/news")
	tab.Wait(id("notice"), "Enter an admin token.")
	tab.signIn("“operator”")
	tab.Wait(id("notice"), "curly quote")
	tab.signIn("operator")
	tab.Wait(id("messages"), "first secret")
	tab.awaitValue(shownButtons, "channel-open purge watch publish")
	other := b.Open("other", g.URL+"/console/#channels/acme/news")
	other.Wait(id("notice"), "Enter an admin token.")
	other.signIn("operator")
	other.Wait(id("messages"), "first secret")
	g.awaitStreams(t, 2)

	tab.Click(id("access"))
	tab.Click(id("token-forget"))
	tab.Wait(id("live"), "Access denied")
	other.Wait(id("live"), "Access denied")
	g.awaitStreams(t, 0)
	other.wantAbsent("first secret")
	tab.wantAbsent("first secret")
	tab.wantAbsent("hw.pub.acme.news")

	publish("second secret")
	tab.signIn("viewer")
	tab.Wait(id("channel-facts"), "2 publications")
	tab.Wait(id("messages-status"), "requires the operator role")
	tab.wantAbsent("second secret")
	tab.awaitValue(shownButtons, "channel-open watch")
	tab.visit("#cluster")
	tab.Wait(id("nodes"), "active")
	tab.awaitValue(shownButtons, "plan explain")
	tab.CheckProblems(lostRequests)
}

// TestConsoleHungNode verifies that the console notices a node that does not respond, and that an action from
// that time is not carried out afterward.
func TestConsoleHungNode(t *testing.T) {
	t.Parallel()
	b, f := newBrowser(t), startFleet(t, nil)
	g := startGate(t, f.URL)
	feed := b.Open("feed", g.URL+"/console/#activity/acme")
	feed.Wait(id("activity-text"), "Watching acme")
	tab := b.Open("console", g.URL+"/console/#cluster")
	tab.Wait(id("verdict-text"), "The cluster is healthy")
	tab.Wait(id("state-n3"), "active")

	g.Hang()
	tab.Click(id("freeze"))
	tab.Wait(id("verdict-text"), "Cluster health is unknown")
	tab.Wait(id("live"), "Reconnecting")
	tab.Wait(id("stale"), "has not been updated since")
	tab.Wait("#nodes-card.stale", "")
	feed.Wait(id("activity-text"), "Not watching")
	tab.Wait(id("notice"), "Freeze: the result is unknown")
	tab.screenshot("hung")

	g.Restore()
	testkit.Eventually(t, "the node answers the late request", func() bool { return g.changes.Load() == 1 })
	if f.View().State.GetFrozen() {
		t.Error("the ring was frozen long after the click")
	}
	tab.Wait(id("verdict-text"), "The cluster is healthy")
	tab.Wait(id("stale")+":empty", "")
	feed.Wait(id("activity-text"), "Watching acme")
	feed.Wait(id("activity-events")+" .mark", "may be missing")
	feed.screenshot("feed-hole")
	tab.CheckProblems(nil)
}

// TestConsoleWrongClock verifies that the deadline of an action does not depend on the browser's clock.
func TestConsoleWrongClock(t *testing.T) {
	t.Parallel()
	b, f := newBrowser(t), startFleet(t, nil)
	b.do(command{Do: "date", Value: "2001-01-01T00:00:00Z"}, nil)
	tab := openConsole(b, f)
	tab.Click(id("freeze"))
	tab.Wait(id("notice"), "Freeze: done.")
}

// TestConsoleManyTabs opens more live lists than the browser has connections.
func TestConsoleManyTabs(t *testing.T) {
	t.Parallel()
	b, f := newBrowser(t), startFleet(t, nil)
	g := startGate(t, f.URL)
	var tabs []*Tab
	for i := range 7 {
		tab := b.Open(fmt.Sprint("tab", i), g.URL+"/console/#channels/acme/news")
		tab.Wait(watching("messages-status"), "")
		tab.visit("#sessions/acme/s1")
		tab.Wait(watching("happenings-status"), "")
		tabs = append(tabs, tab)
	}
	g.awaitStreams(t, 3)
	first := tabs[0]
	first.Wait(id("happenings-status"), "Only 3 tabs can watch")
	first.Click(id("session-title"))
	first.Wait(id("happenings")+" .mark", "may be missing")
	tabs[4].Wait(id("happenings-status"), "Only 3 tabs can watch")
	first.Click(id("tab-overview")) // which has no stream
	tabs[4].Wait(watching("happenings-status"), "")
	first.Click(id("tab-cluster"))
	first.Click(id("freeze"))
	first.Wait(id("notice"), "Freeze: done.")
	for _, tab := range tabs {
		tab.visit("#tenants")
	}
	g.awaitStreams(t, 0)
}

// TestConsoleActsOnce verifies that a double click acts once, and that neither a notice nor an unsaved weight
// passes for the current state.
func TestConsoleActsOnce(t *testing.T) {
	t.Parallel()
	b, f := newBrowser(t), startFleet(t, nil)
	g := startGate(t, f.URL)
	tab := b.Open("console", g.URL+"/console/#cluster")
	tab.Fill(id("weight-n2"), "7")
	tab.Wait(id("unsaved-n2"), "Not set. The weight is 100.")
	tab.DoubleClick(id("freeze"))
	tab.Wait(id("freeze"), "Unfreeze")

	tab.visit("#channels/acme/news")
	tab.Fill(id("publish-data"), "once")
	g.Hang()
	for range 2 {
		tab.browser.do(command{Do: "press", Tab: tab.name, Selector: id("publish-data"), Value: "Enter"}, nil)
	}
	g.Restore()
	tab.Wait(id("notice"), "Published.")

	tab.visit("#sessions/acme/s1")
	tab.Wait(id("session-facts"), "ann")
	tab.wantAbsent("Published.")
	tab.DoubleClick(id("kick"))
	tab.Wait(id("notice"), "disconnected from n1")
	tab.Wait(id("session-verdict"), "has not recorded the latest change") // this journal never does
	tab.Click(id("tab-cluster"))
	tab.Wait("main:not([hidden]) "+id("unsaved-n2")+":empty", "")
	if got := g.changes.Load(); got != 3 {
		t.Errorf("got %d changes, want 3", got)
	}
	tab.CheckProblems(regexp.MustCompile(`status of 404`))
}

// TestConsoleWithoutLeader verifies that a dead node is not offered as the leader, and that a node without a
// leader does not present its last figures as current.
func TestConsoleWithoutLeader(t *testing.T) {
	t.Parallel()
	b, f := newBrowser(t), startFleet(t, nil)
	tab := openConsole(b, f)
	tab.Wait(id("lead-n3")+":not([hidden])", "")
	f.Apply(&clusterv1.Command{Body: &clusterv1.Command_SetNodeState{SetNodeState: &clusterv1.SetNodeState{
		Id:          "n3",
		Incarnation: f.View().Node("n3").GetIncarnation(),
		State:       clusterv1.NodeState_NODE_STATE_DOWN,
	}}})
	tab.Wait(id("lead-n3")+"[hidden]", "")
	f.SetLeader("")
	tab.Wait(id("verdict-figures"), "are unknown, because n1 has no contact with a leader")
	tab.Wait(id("active"), "unknown")
	tab.Wait(id("sessions"), "unknown")
	tab.wantAbsent("nodes active")
}
