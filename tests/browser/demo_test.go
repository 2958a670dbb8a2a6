//go:build slow

package browser

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"hawser/edge/node/config"
)

// openDemo opens the demo page and waits until it has subscribed to the chat channel.
func openDemo(b *Browser, n *Node, name string) *Tab {
	b.t.Helper()
	tab := b.Open(name, n.Page())
	tab.Wait("#status-text", "Connected")
	tab.Wait(`#channels li[data-state="active"]`, "chat")
	return tab
}

// say sends a chat message.
func (tab *Tab) say(text string) {
	tab.browser.t.Helper()
	tab.Fill("#message", text)
	tab.Click("#chat-form button")
}

func TestPageConnects(t *testing.T) {
	t.Parallel()
	b, n := newBrowser(t), startNode(t)
	tab := openDemo(b, n, "one")
	if !strings.HasPrefix(tab.policy, "default-src 'none'") {
		t.Errorf("got policy %q, want a strict one", tab.policy)
	}
	tab.Wait("#latency", " ms")
	for _, selector := range []string{"#node", "#session"} {
		if got := tab.Text(selector); got == "" || got == "–" {
			t.Errorf("%s: got %q, want a value", selector, got)
		}
	}
	tab.Click("#toggle")
	tab.Wait("#status-text", "Disconnected")
	tab.Click("#toggle")
	tab.Wait("#status-text", "Connected")
	tab.CheckProblems(nil)
}

func TestChatBetweenTabs(t *testing.T) {
	t.Parallel()
	b, n := newBrowser(t), startNode(t)
	one, two := openDemo(b, n, "one"), openDemo(b, n, "two")
	one.say("hello <b>two</b>")
	two.Wait("#messages", "hello <b>two</b>") // other users' messages are never rendered as HTML
	one.Wait("#messages li.mine", "hello")
	two.say("hello one")
	one.Wait("#messages", "hello one")
	two.Wait("#messages li.mine", "hello one") // the sender also receives its own message through NATS
	for _, tab := range []*Tab{one, two} {
		if got := tab.Count("#messages li"); got != 2 {
			t.Errorf("tab %s: got %d messages, want 2", tab.name, got)
		}
		tab.CheckProblems(nil)
	}
}

// TestReload verifies that a reloaded page shows the channel's members and shows each past
// message exactly once.
func TestReload(t *testing.T) {
	t.Parallel()
	b, n := newBrowser(t), startNode(t)
	one := openDemo(b, n, "one")
	one.Wait("#here", "Only you are here")
	one.say("before the reload")
	one.Wait("#messages", "before the reload")
	if err := n.NATS().Publish("hw.pub.demo.chat", []byte("from a terminal")); err != nil {
		t.Fatal(err)
	}
	one.Wait("#messages li.nats", "from a terminal")
	b.do(command{Do: "reload", Tab: "one"}, nil)
	one.Wait("#messages li.mine", "before the reload")
	one.Wait("#messages li.nats", "earlier")
	one.Wait(`#channels li[data-state="active"]`, "chat")
	one.say("after it")
	one.Wait("#messages", "after it")
	if got := one.Count("#messages li"); got != 3 {
		t.Errorf("got %d messages, want 3", got)
	}
	two := openDemo(b, n, "two")
	two.Wait("#messages", "after it")
	one.Wait("#here", "You and 1 other are here") // the session from before the reload has left
	two.Fill("#room", "fire.only")
	two.Wait(`#channels li[data-state="active"]`, "fire.only") // a channel without history works too
	two.say("now or never")
	two.Wait("#messages", "now or never")
	one.Wait("#here", "Only you are here")
	one.CheckProblems(nil)
	two.CheckProblems(nil)
}

func TestRoomsAndChannels(t *testing.T) {
	t.Parallel()
	b, n := newBrowser(t), startNode(t)
	tab := openDemo(b, n, "one")
	tab.Fill("#room", "no*wildcards")
	tab.Wait("#chat-note", "Room names can contain")
	tab.Fill("#room", "side.room")
	tab.Wait(`#channels li[data-state="active"]`, "side.room")
	tab.say("over here")
	tab.Wait("#messages", "over here")
	tab.Fill("#channel", "news")
	tab.Click("#subscribe")
	tab.Wait(`#channels li[data-state="active"]`, "news")
	tab.Fill("#data", "{")
	tab.Click("#publish-form button.primary")
	tab.Wait("#publish-note", "Invalid JSON")
	tab.Fill("#data", `{"headline":"rain"}`)
	tab.Click("#publish-form button.primary")
	tab.Wait("#events", `{"headline":"rain"}`)
	tab.Click(`#channels button[aria-label="Unsubscribe from news"]`)
	tab.Wait("#channels", "side.room")
	if got := tab.Count("#channels li"); got != 1 {
		t.Errorf("got %d channels, want 1", got)
	}
	tab.CheckProblems(nil)
}

func TestPublishFromNATS(t *testing.T) {
	t.Parallel()
	b, n := newBrowser(t), startNode(t)
	tab := openDemo(b, n, "one")
	app := n.NATS()
	for _, data := range []string{`{"from":"ops","text":"from NATS"}`, "plain text", "\xff\x00"} {
		if err := app.Publish("hw.pub.demo.chat", []byte(data)); err != nil {
			t.Fatal(err)
		}
	}
	tab.Wait("#messages", "from NATS")
	tab.Wait("#messages li.nats", "plain text")
	tab.Wait("#messages li.nats", "2 bytes")
	subject := "hw.session.demo." + tab.Text("#session")
	if _, err := app.Request(subject, []byte(`"only you"`), 10*time.Second); err != nil {
		t.Fatalf("%s: %v", subject, err)
	}
	tab.Wait("#events", "only you")
	tab.CheckProblems(nil)
}

// TestCommands runs the commands that the demo page suggests.
func TestCommands(t *testing.T) {
	t.Parallel()
	b, n := newBrowser(t), startNode(t, serveAPI)
	tab := openDemo(b, n, "one")
	app := n.NATS()
	shell := regexp.MustCompile(`^nats -s ` + regexp.QuoteMeta(n.addrs.NATS) + ` request (\S+) '(.*)'$`)
	tab.Wait("#command-session", tab.Text("#session"))
	for id, want := range map[string]string{
		"chat":    `"text":"hello"`,
		"text":    "plain text works too",
		"session": "only for this page",
	} {
		text := tab.Text("#command-" + id)
		m := shell.FindStringSubmatch(text)
		if m == nil {
			t.Errorf("command %q: not of the form nats -s %s request subject 'data'", text, n.addrs.NATS)
			continue
		}
		if _, err := app.Request(m[1], []byte(m[2]), 10*time.Second); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		tab.Wait("#events", want)
	}
	tab.CheckProblems(nil)
}

func serveAPI(c *config.Config) { c.Applications.Listen = "127.0.0.1:0" }

// TestCurlCommand runs the page's curl command in a shell.
func TestCurlCommand(t *testing.T) {
	t.Parallel()
	find(t, "curl")
	b, n := newBrowser(t), startNode(t, serveAPI)
	tab := openDemo(b, n, "one")
	tab.Wait("#command-curl", n.addrs.App)
	tab.Wait(`#channels li[data-state="active"]`, "chat")
	out, err := exec.CommandContext(t.Context(), "sh",
		"-c", tab.Text("#command-curl")+" --fail --noproxy 127.0.0.1").CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	tab.Wait("#messages", "terminal")
	if err := n.NATS().Publish("hw.pub.demo.chat", []byte(`{"from":"ann\u202e","text":"a\u2067b"}`)); err != nil {
		t.Fatal(err)
	}
	tab.Wait("#messages .who", `ann\u202e`)
	tab.Wait("#messages", `a\u2067b`)
	tab.screenshot("demo-curl")
	tab.CheckProblems(nil)
}

// downtime matches the errors that Chromium logs while the server is down. After two failed
// WebSocket attempts, the page tries HTTP streaming.
var downtime = regexp.MustCompile(`WebSocket connection to '[^']*' failed|net::ERR_CONNECTION_`)

func TestRestart(t *testing.T) {
	t.Parallel()
	b, n := newBrowser(t), startNode(t, func(c *config.Config) {
		c.Edge.Listen = local(t, freePorts(t, 1)) // this port stays free while the node is down
	})
	tab := openDemo(b, n, "one")
	n.stop()
	tab.Wait("#status-text", "Reconnecting")
	tab.Wait("#countdown", "in ")
	tab.Wait(`#channels li[data-state="pending"]`, "chat")
	tab.Wait("#events", "1012") // the close code for shutdown
	tab.say("written while down")
	n.start()
	tab.Wait("#status-text", "Connected")
	tab.Wait(`#channels li[data-state="active"]`, "chat")
	tab.Wait("#reconnects", "1")
	tab.Wait("#messages", "written while down")
	tab.say("back again")
	tab.Wait("#messages", "back again")
	tab.CheckProblems(downtime)
}

func TestOtherTenant(t *testing.T) {
	t.Parallel()
	b, n := newBrowser(t), startNode(t)
	tab := openDemo(b, n, "one")
	tab.Click("summary")
	tab.Fill("#tenant", "other")
	tab.Click("#settings-form button")
	tab.Wait("#status-text", "Connected")
	tab.Wait("#command-text", "hw.app.other.publish")
	if err := n.NATS().Publish("hw.pub.other.chat", []byte("to the other tenant")); err != nil {
		t.Fatal(err)
	}
	tab.Wait("#messages", "to the other tenant")
	tab.CheckProblems(nil)
}

// TestAccessible verifies the screen reader requirements that can be checked automatically.
func TestAccessible(t *testing.T) {
	t.Parallel()
	b, n := newBrowser(t), startNode(t)
	tab := openDemo(b, n, "one")
	const nameless = `[...document.querySelectorAll("input,textarea,button")]
		.filter(e => !(e.labels?.length || e.textContent.trim() || e.ariaLabel)).map(e => e.outerHTML)`
	var got []string
	tab.evaluate(nameless, &got)
	if len(got) > 0 {
		t.Errorf("controls without a name: %q", got)
	}
	var ids []string
	tab.evaluate(`[...document.querySelectorAll("[id]")].map(e => e.id).filter((id, i, all) => all.indexOf(id) !== i)`,
		&ids)
	if len(ids) > 0 {
		t.Errorf("ids twice: %q", ids)
	}
	for _, width := range []int{320, 390, 768, 1280} {
		var wide bool
		narrow := b.open(command{Do: "open", Tab: fmt.Sprint(width), URL: n.Page(), Width: width, Height: 800})
		narrow.Wait("#status-text", "Connected")
		narrow.evaluate(`document.documentElement.scrollWidth > innerWidth`, &wide)
		if wide {
			t.Errorf("at %d px the page scrolls sideways", width)
		}
	}
}

func (tab *Tab) evaluate(script string, value any) {
	tab.browser.t.Helper()
	tab.browser.do(command{Do: "evaluate", Tab: tab.name, Value: script}, value)
}

// TestLook saves screenshots in HAWSER_SCREENSHOTS for manual review.
func TestLook(t *testing.T) {
	t.Parallel()
	dir := os.Getenv("HAWSER_SCREENSHOTS")
	if dir == "" {
		t.Skip("HAWSER_SCREENSHOTS names no directory: nobody wants to look")
	}
	b, n := newBrowser(t), startNode(t)
	app := n.NATS()
	for _, view := range []command{
		{Tab: "light", Scheme: "light", Width: 1280, Height: 900},
		{Tab: "dark", Scheme: "dark", Width: 1280, Height: 900},
		{Tab: "phone", Scheme: "light", Width: 390, Height: 844},
	} {
		view.Do, view.URL = "open", n.Page()
		tab := b.open(view)
		tab.Wait(`#channels li[data-state="active"]`, "chat")
		tab.say("Morning! Is the second node back?")
		tab.Wait("#messages", "Morning")
		answer, err := json.Marshal(map[string]string{"from": "ann", "text": "Back since nine. Nobody noticed."})
		if err != nil {
			t.Fatal(err)
		}
		for _, data := range [][]byte{answer, []byte("plain text works too")} {
			if err := app.Publish("hw.pub.demo.chat", data); err != nil {
				t.Fatal(err)
			}
		}
		tab.Wait("#messages", "plain text")
		b.do(command{Do: "shot", Tab: view.Tab, Value: filepath.Join(dir, view.Tab+".png")}, nil)
	}
}
