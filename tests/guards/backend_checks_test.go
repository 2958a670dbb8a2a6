//go:build slow

package guards

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// backendRun is the state that the checks of a backend share.
type backendRun struct {
	channel string
	key     credential
	revoke  func()
	publish backend
}

// withBackend returns a check that starts with a backend whose publication has succeeded. It ends by
// checking that the text "forbidden" was never stored.
func withBackend(c *cell, f func(b backendRun)) func() {
	return func() {
		key, revoke := c.backend.issue(c, c.tenant)
		b := backendRun{
			channel: c.unique("private-chat."),
			key:     key,
			revoke:  sync.OnceFunc(revoke),
			publish: c.backend.open(c, key),
		}
		defer b.revoke()
		c.wantAllowed("a publication", b.publish(b.channel, "permitted"))
		f(b)
		c.wantStored(b.channel, "permitted", "forbidden")
	}
}

func checkBackendKeys(c *cell) func() {
	return withBackend(c, func(b backendRun) {
		// harness.Secret is the node-wide signing secret, and the operator's password for NATS.
		c.wantRefused("a publication with a node-wide secret",
			c.backend.open(c, credential{c.tenant, harness.Secret})(b.channel, "forbidden"), badCredential)
	})
}

func checkBackendIsolation(c *cell) func() {
	return withBackend(c, func(b backendRun) {
		key, revoke := c.backend.issue(c, otherTenant)
		defer revoke()
		c.wantRefused("a publication with another tenant's credential",
			c.backend.open(c, key)(b.channel, "forbidden"), wrongTenant)
	})
}

func checkScopes(c *cell) func() {
	return withBackend(c, func(b backendRun) {
		key, _ := c.backend.issue(c, c.tenant, "read") // replaces the first key
		c.wantRefused("a publication with a key for reading", c.backend.open(c, key)(b.channel, "forbidden"), denied)
	})
}

func checkSignatureAge(c *cell) func() {
	return withBackend(c, func(b backendRun) {
		c.wantRefused("a request that was signed an hour ago",
			trigger(c, b.key, time.Now().Add(-time.Hour), b.channel, "forbidden"), expired)
	})
}

func checkRevokedKey(c *cell) func() {
	return withBackend(c, func(b backendRun) {
		if c.backend == httpBackend { // the only entrance with a request that stays open
			defer startAppend(c, b.key)()
		}
		b.revoke()
		c.wantRefused("a publication of the connected backend", b.publish(b.channel, "forbidden"), badCredential)
		c.wantRefused("a publication of a new backend", c.backend.open(c, b.key)(b.channel, "forbidden"), badCredential)
	})
}

// startAppend stores the first part of a streaming append. The result checks that the next part is refused.
func startAppend(c *cell, k credential) (finish func()) {
	channel := c.unique("board.")
	state := func() string { return c.call(c.tenant, "state", `"channel":%q`, channel) }
	body, parts := io.Pipe()
	request, err := http.NewRequestWithContext(testkit.Context(c.t), http.MethodPost,
		"http://"+c.east.app+"/v1/append?key=text&channel="+channel, body)
	must(c.t, err)
	request.Header.Set("Authorization", "Bearer "+k.secret)
	var sending sync.WaitGroup
	var status int // stays 0 if the node closes the connection while the client is writing
	sending.Go(func() {
		if response, err := web.Do(request); err == nil {
			status = response.StatusCode
			response.Body.Close()
		}
	})
	c.closers = append(c.closers, func() { parts.Close(); sending.Wait() })
	io.WriteString(parts, "permitted")
	testkit.Eventually(c.t, "the first part is stored", func() bool { return strings.Contains(state(), "permitted") })
	return func() {
		io.WriteString(parts, "forbidden")
		parts.Close()
		sending.Wait()
		got := state()
		isWrongStatus := status != 0 && status != http.StatusUnauthorized
		if isWrongStatus || strings.Contains(got, "forbidden") {
			c.t.Errorf("the open append ended with status %d and the state %s, want 401 and only the first part",
				status, got)
		}
	}
}

func checkBackendRate(c *cell) func() {
	return withBackend(c, func(b backendRun) {
		checkRate(c, b.channel, func(text string) outcome { return b.publish(b.channel, text) })()
	})
}

func checkBackendSuspension(c *cell) func() {
	return withBackend(c, func(b backendRun) {
		c.whileSuspended(func() {
			c.wantRefused("a publication of the connected backend", b.publish(b.channel, "forbidden"), suspended)
			c.wantRefused("a publication of a new backend", c.backend.open(c, b.key)(b.channel, "forbidden"), suspended)
		})
		c.wantAllowed("a publication after the suspension", c.backend.open(c, b.key)(b.channel, "permitted"))
	})
}
