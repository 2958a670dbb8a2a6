//go:build slow

package guards

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/fabric/absence"
	"hawser/cluster/tenants"
	"hawser/edge/node/config"
	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// missedRemoval is a part of the refusals of a node that fails closed.
const missedRemoval = "may have missed the re"

var temporaryRefusal = regexp.MustCompile(`status 503|not_ready|overload|close (4100|3013)`)

// TestCutOffNodeFailsClosed removes users and keys while a node is evicted, and then leaves that node without any
// peer. It must serve nobody until its peers return, and must then serve only those who have kept their access.
func TestCutOffNodeFailsClosed(t *testing.T) {
	for name, nats := range map[string]harness.NATSKind{"embedded": harness.DefaultNATS, "external": harness.ExternalNATS} {
		t.Run(name, func(t *testing.T) { testCutOffNode(t, nats) })
	}
}

func testCutOffNode(t *testing.T, nats harness.NATSKind) {
	hookCalls := new(wsclient.Transcript)
	w, cluster := startAbsentWorld(t, 3, nats, hookCalls)
	absent, others := cluster.Nodes[2], cluster.Nodes[:2]
	far := &region{Process: absent.Process, app: absent.Host + ":8060"}
	newCell := func(e *entrance) *cell {
		c := w.newCell(e.name, e)
		c.t = t
		t.Cleanup(c.closeAll)
		return c
	}
	keyed := &entrance{client: hawserSocket, tenant: "keyed"}
	_, err := w.east.admin.PutTenant(t.Context(), keyed.tenant, tenants.Settings{})
	must(t, err)
	c := newCell(webSocket)
	spared := connectVictim(c, removal{isSpared: true}, far)
	victims := []*victim{
		connectVictim(newCell(webSocket), removal{name: "block", remove: callAPI("block", `USER,"for_ms":600000`), end: "forbidden"}, far),
		connectVictim(newCell(rawPath), removal{name: "raw", remove: callAPI("disconnect", "USER"), end: "close"}, far),
		connectVictim(newCell(centrifugo), removal{name: "node-wide key", remove: revokeCentrifugoSecret, end: "close"}, far),
		connectVictim(newCell(keyed), removal{name: "tenant's key", remove: giveTenantKey, end: "token_expired"}, far),
	}

	leaver := connectVictim(newCell(rawPath), removal{name: "raw leaver", remove: callAPI("disconnect", "USER"), end: ended}, far)
	victims = append(victims, leaver)

	signalAll(syscall.SIGSTOP, absent)
	cluster.AwaitDown(absent)
	for _, v := range victims {
		v.remove(v)
	}
	c.awaitAllowed("a later publication", func() outcome {
		return outcomeOf(callAs(c, w.east, "publish", `"channel":"live.a","data":"`+secretText+`live"`))
	})
	signalAll(syscall.SIGSTOP, others...)
	callsBefore := len(hookCalls.Since(0))
	signalAll(syscall.SIGCONT, absent)
	for _, v := range victims {
		v.sendCommands()
	}
	leaver.connection().close() // no removal will find its connection
	testkit.Eventually(t, "the node refuses", func() bool { return absent.Metric("hawser_node_absence_timeouts_total") > 0 })
	for until := time.Now().Add(absence.MaxHold); time.Now().Before(until) && !t.Failed(); {
		checkCommandsAreRefused(spared)
		checkEntrancesAreClosed(newCell, far)
	}
	for _, call := range hookCalls.Since(callsBefore) {
		t.Errorf("a request has reached the backend: %s", call)
	}
	if absent.Ready() || !strings.Contains(absent.Log.String(), missedRemoval) {
		t.Errorf("the node is ready, or has not logged why it refuses clients")
	}

	signalAll(syscall.SIGCONT, others...)
	c.awaitAllowed("a login after the return", func() outcome { return c.tryLogin(login{region: far, secret: harness.Secret}) })
	for _, v := range victims {
		v.checkOutcome()
		v.checkWrites(hookCalls)
	}
	c.awaitAllowed("a command after the return", func() outcome { return spared.client.(publisher).publish(saidChannel, "back") })
	cluster.AwaitRing()
}

// TestStartingNodeFailsClosed starts a node that has missed a block while no other node runs. It must admit nobody until
// a majority has started.
func TestStartingNodeFailsClosed(t *testing.T) {
	w, cluster := startAbsentWorld(t, 3, harness.DefaultNATS, new(wsclient.Transcript))
	newCell := func(e *entrance) *cell {
		c := w.newCell(e.name, e)
		c.t = t
		t.Cleanup(c.closeAll)
		return c
	}
	c, absent := newCell(webSocket), cluster.Nodes[2]
	cluster.Crash(absent)
	cluster.AwaitDown(absent)
	c.call(c.tenant, "block", `"user":"ann","for_ms":600000`)
	cluster.Crash(cluster.Nodes[:2]...)

	cluster.Launch(absent, absent.Edge, absent.Process.Admin, absent.Peer)
	absent.AwaitServing()
	far := &region{Process: absent.Process, app: absent.Host + ":8060"}
	ann := login{region: far, user: "ann", secret: harness.Secret}
	if got := c.tryLogin(ann); !temporaryRefusal.MatchString(string(got)) {
		t.Errorf("the first login: got %q, want a temporary refusal", got)
	}
	checkEntrancesAreClosed(newCell, far)

	cluster.Start(cluster.Nodes[0])
	var got outcome
	testkit.Eventually(t, "the node decides", func() bool {
		got = c.tryLogin(ann)
		return !temporaryRefusal.MatchString(string(got))
	})
	c.wantRefused("the blocked user", got, blocked)
	c.wantAllowed("another user", c.tryLogin(login{region: far, secret: harness.Secret}))
	cluster.Serve(absent)
	cluster.Start(cluster.Nodes[1])
	cluster.AwaitRing()
}

// TestLoneNodeServesOnExternalNATS verifies that a node does not fail closed if only the Raft quorum is lost, and that a
// node that restarts meanwhile can rely on it.
func TestLoneNodeServesOnExternalNATS(t *testing.T) {
	w, cluster := startAbsentWorld(t, 5, harness.ExternalNATS, new(wsclient.Transcript))
	c, survivor, restarted := w.newCell(webSocket.name, webSocket), cluster.Nodes[3], cluster.Nodes[4]
	c.t = t
	t.Cleanup(c.closeAll)
	logIn := func(n *harness.Node) outcome {
		defer c.closeAll()
		return c.tryLogin(login{region: &region{Process: n.Process}, secret: harness.Secret})
	}
	hasLease := func() bool { return survivor.Metric("hawser_node_current") == 1 }
	testkit.Eventually(t, "the node has a lease", hasLease)
	signalAll(syscall.SIGSTOP, cluster.Nodes[:3]...)
	testkit.Eventually(t, "the node has lost its lease", func() bool {
		c.wantAllowed("a login while the lease ends", logIn(survivor))
		return !hasLease()
	})
	testkit.Stays(t, absence.MaxHold, "logins succeed", func() bool { return logIn(survivor) == "" })
	cluster.Crash(restarted)
	cluster.Start(restarted)
	c.awaitAllowed("a login on the restarted node", func() outcome { return logIn(restarted) })
	signalAll(syscall.SIGCONT, cluster.Nodes[:3]...)
	cluster.AwaitRing()
}

func signalAll(s syscall.Signal, nodes ...*harness.Node) {
	for _, n := range nodes {
		n.Signal(s)
		n.Up = s == syscall.SIGCONT
	}
}

func callAs(c *cell, node *region, method, fields string) string {
	return post(c.t, "http://"+node.app+"/v1/"+method, fmt.Sprintf(`{"tenant":%q,%s}`, c.tenant, fields),
		"Authorization", "Bearer "+config.DevAppKey)
}

func revokeCentrifugoSecret(v *victim) {
	current, err := v.east.admin.ExportSettings(v.t.Context(), api.ExportSettings{Secrets: true})
	must(v.t, err)
	_, err = v.east.admin.ChangeSettings(v.t.Context(), api.ChangeSettings{
		Text:   strings.ReplaceAll(current.Text, centrifugoSecret, "next-"+centrifugoSecret),
		Revoke: true,
	})
	must(v.t, err)
}

// giveTenantKey withdraws the node-wide secret from the victim's tenant.
func giveTenantKey(v *victim) {
	v.east.patch(v.t, v.tenant, `{"auth":{"hmac_secret":%q}}`, secretOf(v.tenant))
}

func checkCommandsAreRefused(v *victim) {
	k := v.client.(*commander)
	v.wantAllowed("a ping", k.command(`"ping":{}`))
	for _, command := range []string{
		`"rpc":{"method":"shop.order","data":1}`,
		`"publish":{"channel":"` + saidChannel + `","data":1}`,
		`"subscribe":{"channel":"live.b"}`,
		`"history":{"channel":"kept.a"}`,
		`"presence":{"channel":"room.a"}`,
		fmt.Sprintf(`"refresh":{"token":%q}`, k.sign(v.cell, "")),
	} {
		got := string(k.command("%s", command))
		if !strings.Contains(got, missedRemoval) || !strings.Contains(got, `"temporary":true`) {
			v.t.Errorf("%s: got %q, want a temporary refusal", command, got)
		}
	}
}

func checkEntrancesAreClosed(newCell func(*entrance) *cell, node *region) {
	for _, e := range []*entrance{webSocket, httpStream, eventSource, pusher, centrifugo, rawPath} {
		c := newCell(e)
		got := c.tryLogin(login{region: node, secret: harness.Secret})
		if !temporaryRefusal.MatchString(string(got)) {
			c.t.Errorf("a login by %s: got %q, want a temporary refusal", e.name, got)
		}
		c.closeAll()
	}
	c := newCell(webSocket)
	if got := callAs(c, node, "presence", `"channel":"room.a"`); !strings.HasPrefix(got, "status 503") {
		c.t.Errorf("an API call: got %s, want a refusal", got)
	}
}
