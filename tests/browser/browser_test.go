//go:build slow

package browser

import (
	"encoding/json"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// chromiums lists the command names under which distributions install Chromium.
var chromiums = []string{"chromium", "chromium-browser", "google-chrome", "google-chrome-stable"}

// Browser is one Chromium profile. It belongs to a single test and is not safe for
// concurrent use.
type Browser struct {
	t       *testing.T
	driver  *driver
	profile int
}

// Tab is one page of a browser.
type Tab struct {
	browser *Browser
	name    string
	policy  string // Content-Security-Policy of the page
}

// command is one line of input to js/driver.mjs, which documents the available commands.
type command struct {
	ID       int    `json:"id"`
	Profile  int    `json:"profile"`
	Do       string `json:"do"`
	Tab      string `json:"tab"`
	URL      string `json:"url,omitempty"`
	Selector string `json:"selector,omitempty"`
	Value    string `json:"value,omitempty"`
	Scheme   string `json:"scheme,omitempty"`
	Width    int    `json:"width,omitempty"`
	Height   int    `json:"height,omitempty"`
}

// newBrowser opens a browser and closes it when the test ends.
func newBrowser(t *testing.T) *Browser {
	t.Helper()
	b := &Browser{t: t}
	b.driver, b.profile = enter(t)
	t.Cleanup(b.close)
	return b
}

func (b *Browser) close() {
	if _, err := b.driver.do(command{Profile: b.profile, Do: "leave"}); err != nil {
		b.t.Errorf("close the browser: %v", err)
	}
	if err := leave(); err != nil {
		b.t.Errorf("driver: %v", err)
	}
}

func find(t *testing.T, names ...string) string {
	t.Helper()
	for _, name := range names {
		if found, err := exec.LookPath(name); err == nil {
			return found
		}
	}
	missing(t, strings.Join(names, " or ")+": install it")
	return ""
}

// missing skips the test because a prerequisite is missing. With HAWSER_REQUIRE_BROWSER=1,
// it fails the test instead.
func missing(t *testing.T, what string) {
	t.Helper()
	if os.Getenv("HAWSER_REQUIRE_BROWSER") == "1" {
		t.Fatalf("missing %s", what)
	}
	t.Skipf("missing %s", what)
}

// do runs one command and decodes the response into value, which may be nil.
func (b *Browser) do(c command, value any) {
	b.t.Helper()
	c.Profile = b.profile
	got, err := b.driver.do(c)
	if err != nil {
		b.t.Fatalf("%s %s %q: %v", c.Do, c.Selector, c.Value, err)
	}
	if value == nil {
		return
	}
	if err := json.Unmarshal(got, value); err != nil {
		b.t.Fatalf("driver answered %q: %v", got, err)
	}
}

// Open opens url in a new tab.
func (b *Browser) Open(name, url string) *Tab {
	b.t.Helper()
	return b.open(command{Do: "open", Tab: name, URL: url})
}

// open opens a tab with the window size and color scheme that c specifies.
func (b *Browser) open(c command) *Tab {
	b.t.Helper()
	var got struct {
		Status int
		Policy string
	}
	b.do(c, &got)
	if got.Status != 200 {
		b.t.Fatalf("%s: got status %d, want 200", c.URL, got.Status)
	}
	return &Tab{browser: b, name: c.Tab, policy: got.Policy}
}

// Fill types value into a field and then moves the focus away.
func (tab *Tab) Fill(selector, value string) {
	tab.browser.t.Helper()
	tab.browser.do(command{Do: "change", Tab: tab.name, Selector: selector, Value: value}, nil)
}

// Click clicks the element that matches selector.
func (tab *Tab) Click(selector string) {
	tab.browser.t.Helper()
	tab.browser.do(command{Do: "click", Tab: tab.name, Selector: selector}, nil)
}

// DoubleClick clicks twice at the place of an element, as slowly as a user can within one double click.
func (tab *Tab) DoubleClick(selector string) {
	tab.browser.t.Helper()
	tab.browser.do(command{Do: "dblclick", Tab: tab.name, Selector: selector}, nil)
}

// Wait waits until an element that matches selector contains text.
func (tab *Tab) Wait(selector, text string) {
	tab.browser.t.Helper()
	tab.browser.do(command{Do: "wait", Tab: tab.name, Selector: selector, Value: text}, nil)
}

// Text returns the visible text of the first element that matches selector.
func (tab *Tab) Text(selector string) (text string) {
	tab.browser.t.Helper()
	tab.browser.do(command{Do: "text", Tab: tab.name, Selector: selector}, &text)
	return text
}

// Count returns the number of elements that match selector.
func (tab *Tab) Count(selector string) (n int) {
	tab.browser.t.Helper()
	tab.browser.do(command{Do: "count", Tab: tab.name, Selector: selector}, &n)
	return n
}

// abandoned matches the report of a request that the console has ended because its page or its token changed.
var abandoned = regexp.MustCompile(`^request failed: \S+/v1/\S+: net::ERR_ABORTED$`)

// CheckProblems fails the test for each problem recorded since the last call, except for
// problems that match the allowed pattern.
func (tab *Tab) CheckProblems(allowed *regexp.Regexp) {
	tab.browser.t.Helper()
	var problems []string
	tab.browser.do(command{Do: "problems", Tab: tab.name}, &problems)
	for _, p := range problems {
		if !abandoned.MatchString(p) && (allowed == nil || !allowed.MatchString(p)) {
			tab.browser.t.Errorf("tab %s: %s", tab.name, p)
		}
	}
}
