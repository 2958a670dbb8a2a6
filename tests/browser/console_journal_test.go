//go:build slow

package browser

import (
	"syscall"
	"testing"

	"hawser/edge/client"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestConsoleDisconnects verifies the figures of the overview and the search by user, also on a phone.
func TestConsoleDisconnects(t *testing.T) {
	t.Parallel()
	b, f := newBrowser(t), startFleet(t, nil)
	for _, view := range []command{{Tab: "laptop"}, {Tab: "phone", Width: 390, Height: 844}} {
		view.Do, view.URL = "open", f.URL+"/console/"
		tab := b.open(view)
		for name, want := range map[string]string{
			"rate-hour": "0.05%",
			"rate-day":  "0.00208%",
			"p50-hour":  "260 ms",
			"p99-day":   "1.2 s",
		} {
			tab.Wait(id(name), want)
		}
		tab.screenshot("disconnects-" + view.Tab)

		tab.Click(id("tab-sessions"))
		tab.Fill(id("search-session"), "left-over")
		tab.Fill(id("search-user"), "<img src=x>")
		tab.Click(id("search"))
		tab.Wait(id("why-verdict"), "Enter the user's tenant")
		tab.Wait("#why-title", "Why was <img src=x> disconnected?")
		tab.Fill(id("search-user"), "ann") // she is connected, so her tenant is known
		tab.Click(id("search"))
		tab.Wait(id("why-verdict"), "peer_lost")
		tab.Wait(id("why-sessions"), "sent data was not acknowledged")
		tab.screenshot("why-" + view.Tab)
		tab.Click(id("why-sessions") + " a")
		tab.Wait(id("session-title"), "acme / s1")
		tab.CheckProblems(nil)
	}
}

// TestConsoleExplainsCrash kills a node of a real cluster.
func TestConsoleExplainsCrash(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  3,
		Errors: harness.EvictionErrors,
		Args:   []string{harness.NoRelays, "--auth.hmac_secret=" + harness.Secret},
	})
	crowd := c.Gather(30, harness.ChannelNames(1))
	ann := harness.NewSDK(t, nil, client.Config{
		URL:   "ws://" + harness.FrontAddress + "/ws/demo",
		Token: harness.TokenFunc(harness.MintToken(t, "--user=ann")),
		Dial:  c.Front.Dial,
	})
	if err := ann.Connect(testkit.Context(t)); err != nil {
		t.Fatal(err)
	}
	victim := c.Node(ann.Session().Node)
	survivors := harness.Without(c.Nodes, victim)
	tab := b.Open("console", "http://"+survivors[0].Admin+"/console/#sessions/demo/"+ann.Session().ID)
	tab.Wait(id("session-verdict"), "connected to "+victim.ID)
	tab.Click(id("tab-overview"))
	tab.Wait(id("curves")+":not([hidden])", "")

	c.Crash(victim)
	crowd.AwaitConnected()
	tab.Wait(id("keys-closes"), "node lost")
	tab.Wait(id("p99-hour"), "s")
	if got := tab.Text(id("rate-hour")); got == "0%" || got == "–" {
		t.Errorf("got the disconnect rate %s after a crash", got)
	}
	tab.Wait(id("lost"), "their node stopped responding")
	tab.screenshot("crash")
	tab.Click(id("tab-sessions"))
	tab.Fill(id("search-tenant"), "demo")
	tab.Fill(id("search-user"), "ann")
	tab.Click(id("search"))
	tab.Wait(id("why-verdict"), "node_lost")
	tab.Wait(id("why-verdict"), "The session resumed on")
	tab.screenshot("crash-why")
}

// TestConsoleKickOnHungNode verifies that a kick does not claim to know what a silent node has done.
func TestConsoleKickOnHungNode(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  3,
		Errors: harness.EvictionErrors,
		Args:   []string{harness.NoRelays, "--auth.hmac_secret=" + harness.Secret},
	})
	hung := harness.Without(c.Nodes, c.Leader())[0]
	raw, reply := harness.ConnectRaw(t, hung.Process, `"token":"`+harness.MintToken(t, "--user=ann")+`"`)
	defer raw.Conn.Close()
	tab := b.Open("console", "http://"+c.Leader().Admin+"/console/#sessions/demo/"+reply.Connected.Session)
	tab.Wait(id("kick")+":not([hidden])", "")
	hung.Signal(syscall.SIGSTOP)
	defer c.Crash(hung)
	tab.Click(id("kick"))
	tab.Wait(id("notice"), "The result is unknown. The session may still be connected on "+hung.ID)
}
