//go:build slow

package guards

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"hawser/edge/node/config"
	"hawser/tests/testkit"
)

// cell is the context of one check.
type cell struct {
	*world
	*entrance
	name    string
	id      string     // makes the cell's users and channels unique
	t       *testing.T // the subtest that is running
	verify  func()
	closers []func()
	names   int
}

func (w *world) newCell(name string, e *entrance) *cell {
	w.cells++
	return &cell{world: w, entrance: e, name: name, id: fmt.Sprint("c", w.cells)}
}

func (c *cell) closeAll() {
	for _, closer := range c.closers {
		closer()
	}
	c.closers = nil
}

// unique returns a name that starts with the prefix and has not been used before.
func (c *cell) unique(prefix string) string {
	c.names++
	return fmt.Sprintf("%s%sn%dx", prefix, c.id, c.names)
}

// near returns the region to which the entrance's clients connect.
func (c *cell) near() *region {
	if c.linked {
		return c.west
	}
	return c.east
}

// call calls the API in east with the operator's key. The call must succeed.
func (c *cell) call(tenant, method, format string, args ...any) string {
	c.t.Helper()
	got := post(c.t, "http://"+c.east.app+"/v1/"+method,
		fmt.Sprintf(`{"tenant":%q,%s}`, tenant, fmt.Sprintf(format, args...)), "Authorization",
		"Bearer "+config.DevAppKey)
	if !strings.HasPrefix(got, "status 200") {
		c.t.Fatalf("%s: %s", method, got)
	}
	return got
}

// announce publishes a unique text as the tenant's backend, and returns it.
func (c *cell) announce(channel string) string {
	c.t.Helper()
	text := c.unique("news-")
	c.call(c.tenant, "publish", `"channel":%q,"data":%q`, channel, text)
	return text
}

func (c *cell) history(channel string) string {
	c.t.Helper()
	return c.call(c.tenant, "history", `"channel":%q`, channel)
}

// An outcome is "" if an action has succeeded, and otherwise the text of the refusal.
type outcome string

// A refusal is the reason for which an action must fail. Each protocol has its own text for it.
type refusal string

const (
	denied        refusal = "denied"
	deniedLogin   refusal = "denied login"
	badCredential refusal = "bad credential"
	badOrigin     refusal = "bad origin"
	wrongTenant   refusal = "wrong tenant"
	blocked       refusal = "blocked"
	kicked        refusal = "kicked"
	expired       refusal = "expired"
	overSessions  refusal = "over the session limit"
	overLimit     refusal = "over the connection limit"
	overRate      refusal = "over the message rate"
	suspended     refusal = "suspended"
)

func (c *cell) wantAllowed(what string, got outcome) {
	c.t.Helper()
	if got != "" {
		c.t.Fatalf("%s was refused: %s", what, got)
	}
}

func (c *cell) wantRefused(what string, got outcome, why refusal) {
	c.t.Helper()
	var pattern string
	if c.client != nil {
		pattern = c.client.refusals[why]
	} else {
		pattern = c.backend.refusals[why]
	}
	if pattern == "" || !regexp.MustCompile(pattern).MatchString(string(got)) {
		c.t.Errorf("%s: got %q, want the refusal %q, which matches %q", what, got, why, pattern)
	}
}

// awaitRefused repeats an action until it is refused. It is for limits, which allow a burst.
func (c *cell) awaitRefused(what string, action func() outcome, why refusal) {
	c.t.Helper()
	var got outcome
	testkit.Poll(func() bool { got = action(); return got != "" })
	c.wantRefused(what, got, why)
}

func (c *cell) awaitAllowed(what string, action func() outcome) {
	c.t.Helper()
	var got outcome
	testkit.Poll(func() bool { got = action(); return got == "" })
	c.wantAllowed(what, got)
}

// wantStored checks that a channel's history has the permitted text and none of the forbidden texts.
func (c *cell) wantStored(channel, permitted string, forbidden ...string) {
	c.t.Helper()
	got := c.history(channel)
	if !strings.Contains(got, permitted) ||
		slices.ContainsFunc(forbidden, func(text string) bool { return strings.Contains(got, text) }) {
		c.t.Errorf("the history of %s is %s, want %q without %q", channel, got, permitted, forbidden)
	}
}
