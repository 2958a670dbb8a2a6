//go:build slow

package guards

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"hawser/edge/node/config"
	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

func mustCall(t *testing.T, app, method, fields string) string {
	t.Helper()
	return mustCallAs(t, app, webSocket.tenant, method, fields)
}

// mustCallAs repeats an API call until it succeeds, and returns the response.
func mustCallAs(t *testing.T, app, tenant, method, fields string) (response string) {
	t.Helper()
	testkit.Eventually(t, method+" succeeds", func() bool {
		response = post(t, "http://"+app+"/v1/"+method, `{"tenant":"`+tenant+`",`+fields+`}`, "Authorization", "Bearer "+config.DevAppKey)
		return strings.HasPrefix(response, "status 200")
	})
	return response
}

var positionField = regexp.MustCompile(`"position":\s*(\{[^}]*\})`)

// TestPurgeReachesAStalledNode purges channels that a stalled node has in its memory and in its replicas. The
// clients' commands are waiting in that node's sockets when it continues.
func TestPurgeReachesAStalledNode(t *testing.T) {
	for name, nats := range map[string]harness.NATSKind{"embedded": harness.DefaultNATS, "external": harness.ExternalNATS} {
		t.Run(name, func(t *testing.T) {
			w, cluster := startAbsentWorld(t, 3, nats, new(wsclient.Transcript))
			stalled, c := cluster.Nodes[2], w.newCell(webSocket.name, webSocket)
			c.t = t
			t.Cleanup(c.closeAll)
			connect := func() *commander {
				return c.connect(login{region: &region{Process: stalled.Process}, secret: harness.Secret}).(*commander)
			}
			call := func(method, fields string) string { return mustCall(t, w.east.app, method, fields) }
			first := positionField.FindStringSubmatch(call("publish", `"channel":"kept.a","data":1`))[1]
			member := connect()
			for _, channel := range []string{"kept.a", "board.a"} {
				c.wantAllowed("a subscription", member.command(`"subscribe":{"channel":%q}`, channel))
			}
			call("publish", `"channel":"kept.a","data":"`+secretText+`history"`)
			call("update", `"channel":"board.a","ops":[{"op":"set","key":"k","data":"`+secretText+`state"}]`)
			c.wantReceived(member, secretText+"history")
			c.wantReceived(member, secretText+"state")
			commands := []string{
				`"subscribe":{"channel":"kept.a","since":` + first + `}`,
				`"history":{"channel":"kept.a","since":` + first + `}`,
				`"history":{"channel":"kept.a"}`,
				`"subscribe":{"channel":"board.a"}`,
			}
			var readers []*commander
			for range commands {
				readers = append(readers, connect())
			}

			signalAll(syscall.SIGSTOP, stalled)
			call("purge", `"channel":"kept.a"`)
			call("purge", `"channel":"board.a"`)
			for i, r := range readers {
				r.connection().write(`{"id":900,` + commands[i] + `}`)
			}
			signalAll(syscall.SIGCONT, stalled)
			for i, r := range readers {
				c.wantReceived(r, `{"id":900,`)
				c.awaitAllowed("a later command", func() outcome { return r.command(`"history":{"channel":"kept.a"}`) })
				if got := r.connection().text(); strings.Contains(got, secretText) {
					t.Errorf("%s: the client has received purged data:\n%s", commands[i], got)
				}
			}
			cluster.AwaitRing()
		})
	}
}

// TestPurgeOutlastsARaisedLimit kills a node after a limit has been raised, so that NATS restores displaced messages.
func TestPurgeOutlastsARaisedLimit(t *testing.T) {
	const limit, rules = 300, `channels: [{pattern: ">", subscribe: allow, class: history, history_messages: %d}]`
	app := harness.Loopback() + ":8060"
	setup := harness.Setup{
		Config:  fmt.Sprintf(rules, limit),
		DataDir: t.TempDir(),
		Args:    []string{"--auth.allow_anonymous", "--applications.listen=" + app, "--applications.keys=" + strings.Join(config.Dev().Applications.Keys, ",")},
	}
	node := harness.Start(t, setup)
	mustCall(t, app, "publish", `"channel":"other","data":1`) // keeps the first file
	first := positionField.FindStringSubmatch(mustCall(t, app, "publish", `"channel":"chat","data":1`))[1]
	for range limit - 1 {
		mustCall(t, app, "publish", `"channel":"chat","data":"`+secretText+`"`)
	}
	mustCall(t, app, "purge", `"channel":"chat"`)
	mustCall(t, app, "publish", `"channel":"chat","data":"later"`)
	node.Stop()
	setup.Config = fmt.Sprintf(rules, 10*limit)
	node = harness.Start(t, setup)
	mustCall(t, app, "publish", `"channel":"other","data":2`)
	node.Kill()
	harness.Start(t, setup)
	for _, query := range []string{`"limit":10`, `"limit":10,"since":` + first, `"limit":1000,"newest":true`} {
		if got := mustCall(t, app, "history", `"channel":"chat",`+query); strings.Contains(got, secretText) || !strings.Contains(got, "later") {
			t.Errorf("%s: got %.300s, want only the later publication", query, got)
		}
	}
}
