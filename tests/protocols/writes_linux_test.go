//go:build slow

package protocols

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/edge/frame"
	"hawser/edge/node/config"
	"hawser/proto/cause"
	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// writesConfig takes the URL of the hooks and the resume secret.
const writesConfig = `
hooks: {url: %q, connect: true, headers: [X-User], timeout: 30s}
auth: {resume_secret: %q}
edge: {accept_rate: 0, connect_timeout: 1m, ping_interval: 4m, pong_timeout: 2m}
channels:
  - {pattern: "chat.>", subscribe: allow, publish: app, publish_to: channel, class: history}
  - {pattern: "log.>", subscribe: allow, publish: app, publish_to: hook}
  - {pattern: "board.>", subscribe: allow, publish: app, class: state}
paths: [{path: text, raw: text}]
cluster: {move_within: 1m}
`

const finishingMetric = "hawser_actors_finishing_connections"

// storeBackend approves every request. It responds to a write whose body contains "held" only after a release.
type storeBackend struct {
	url      string
	releases chan struct{}

	mu     sync.Mutex
	writes []string // the X-User header and the body of each request other than a login
}

func startStoreBackend(t *testing.T) *storeBackend {
	b := &storeBackend{releases: make(chan struct{})}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if r.URL.Path == "/connect" {
			fmt.Fprintf(w, `{"user":%q}`, r.Header.Get("X-User"))
			return
		}
		if r.URL.Path == "/login" { // Centrifugo's connect proxy
			fmt.Fprintf(w, `{"result":{"user":%q}}`, r.Header.Get("X-User"))
			return
		}
		b.mu.Lock()
		b.writes = append(b.writes, r.Header.Get("X-User")+" "+string(body))
		b.mu.Unlock()
		if strings.Contains(string(body), "held") {
			select {
			case <-b.releases:
			case <-r.Context().Done():
			case <-t.Context().Done():
			}
		}
		io.WriteString(w, "{}")
	}))
	t.Cleanup(server.Close)
	b.url = server.URL
	return b
}

// count returns the number of writes that contain all of the texts.
func (b *storeBackend) count(texts ...string) (n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, write := range b.writes {
		if !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(write, text) }) {
			n++
		}
	}
	return n
}

func (b *storeBackend) await(t *testing.T, texts ...string) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprint("the backend has a write with ", texts), func() bool { return b.count(texts...) > 0 })
}

func (b *storeBackend) release(t *testing.T) {
	t.Helper()
	select {
	case b.releases <- struct{}{}:
	case <-testkit.Context(t).Done():
		t.Fatal("no request is waiting at the backend")
	}
}

// writer is a client of hawser's own protocol that publishes to the channel of its user.
type writer struct {
	*harness.RawClient
	user, token string
}

func dialWriter(t *testing.T, n *rawNode, user, token string) writer {
	t.Helper()
	c, r := harness.ConnectRaw(t, n.Process, fmt.Sprintf(`"resume_token":%q`, token), "X-User: "+user)
	if r.Connected.Resumed != (token != "") {
		t.Fatalf("got %s, want a resumed session exactly if there is a token", r.Text)
	}
	return writer{c, user, r.Connected.ResumeToken}
}

func (w writer) command(data string) string {
	return fmt.Sprintf(`{"id":5,"publish":{"channel":"chat.%s","data":%q}}`, w.user, data)
}

func (w writer) publish(data string) { w.Send("%s", w.command(data)) }

// hold publishes a message, and waits until the backend has it.
func (w writer) hold(t *testing.T, b *storeBackend) {
	t.Helper()
	w.publish("held")
	b.await(t, "chat."+w.user, "held")
}

func (w writer) wantPublished(t *testing.T) {
	t.Helper()
	r := w.Next()
	for strings.HasPrefix(r.Text, `{"move"`) {
		r = w.Next()
	}
	if r.Published == nil {
		t.Fatalf("got %s, want published", r.Text)
	}
}

// wantHistory waits until a user's channel has as many publications as want, and compares them.
func (n *rawNode) wantHistory(t *testing.T, user string, want ...string) {
	t.Helper()
	var got []string
	testkit.Poll(func() bool {
		var page struct{ Publications []struct{ Data string } }
		n.must(json.Unmarshal([]byte(n.call("history", `{"tenant":"demo","channel":"chat.`+user+`"}`)), &page))
		got = nil
		for _, p := range page.Publications {
			got = append(got, p.Data)
		}
		return len(got) >= len(want)
	})
	if !slices.Equal(got, want) {
		t.Errorf("the history of %s is %q, want %q", user, got, want)
	}
}

func startWritesNode(t *testing.T) (*rawNode, *storeBackend) {
	b := startStoreBackend(t)
	return startRawNode(t, harness.Setup{Config: fmt.Sprintf(writesConfig, b.url, harness.Secret)}), b
}

func TestWritesOutliveTheSocket(t *testing.T) {
	t.Parallel()
	n, b := startWritesNode(t)

	t.Run("close in the same segment", func(t *testing.T) {
		w := dialWriter(t, n, "ann", "")
		n.must(w.Raw.Write(slices.Concat(
			wsclient.Masked(frame.Text, w.command("held")),
			wsclient.Masked(frame.Text, w.command("second")),
			wsclient.Masked(frame.Close, string(frame.AppendClosePayload(nil, cause.ClientClosed, ""))),
		)))
		w.Ended()
		n.awaitMetric("hawser_actors_connections", 0)
		b.release(t)
		n.wantHistory(t, "ann", "held", "second")
	})
	t.Run("cut and resume", func(t *testing.T) {
		w := dialWriter(t, n, "bob", "")
		w.hold(t, b)
		w.Conn.Close()
		next := dialWriter(t, n, "bob", w.token)
		next.publish("second")
		next.Alive()
		b.release(t)
		n.wantHistory(t, "bob", "held", "second")
		next.Goodbye()
	})
	t.Run("ephemeral key", func(t *testing.T) {
		w := dialWriter(t, n, "cat", "")
		w.Subscribe("board.cat")
		w.Send(`{"id":5,"update":{"channel":"board.cat","ops":[{"op":"set","key":"kept","data":"held"},` +
			`{"op":"set","key":"cursor","data":1,"ephemeral":true}]}}`)
		b.await(t, "board.cat")
		w.Goodbye()
		n.awaitMetric("hawser_actors_connections", 0)
		b.release(t)
		testkit.Within(t, 10*time.Second, "only the shared key remains, before any lease has ended", func() bool {
			state := n.call("state", `{"tenant":"demo","channel":"board.cat"}`)
			return strings.Contains(state, "kept") && !strings.Contains(state, "cursor")
		})
	})
	for method, fields := range map[string]string{
		"disconnect":  "",
		"block":       `,"for_ms":600000`,
		"unsubscribe": `,"channels":["chat.unsubscribe"]`,
	} {
		t.Run(method+" after the close", func(t *testing.T) {
			n.awaitMetric(finishingMetric, 0)
			w := dialWriter(t, n, method, "")
			w.hold(t, b)
			w.Goodbye()
			n.awaitMetric(finishingMetric, 1)
			n.call(method, fmt.Sprintf(`{"tenant":"demo","user":%q%s}`, method, fields))
			n.awaitMetric(finishingMetric, 0)
			b.release(t)
			n.wantHistory(t, method)
		})
	}
	t.Run("raw messages and a disconnect after the close", func(t *testing.T) {
		s := harness.DialSocket(t, "ws://"+n.Edge+"/ws/demo/text", wsclient.Config{Header: wsclient.Header("X-User", "dan")})
		rawSocket{s, n}.say("held", "removed")
		b.await(t, "dan", "held")
		n.awaitMetric("hawser_edge_raw_waiting_messages", 2)
		s.Close()
		n.awaitMetric(finishingMetric, 1)
		n.call("disconnect", `{"tenant":"demo","user":"dan"}`)
		b.release(t)
		n.awaitMetric("hawser_edge_raw_waiting_messages", 0)
		if b.count("removed") > 0 {
			t.Error("the backend has received a message of a user who was removed")
		}
	})
	n.awaitMetric(finishingMetric, 0)
}

func TestWritesOutliveAnUpgrade(t *testing.T) {
	t.Parallel()
	n, b := startWritesNode(t)
	stays, leaves, probe := dialWriter(t, n, "ann", ""), dialWriter(t, n, "bob", ""), dialWriter(t, n, "probe", "")
	stays.hold(t, b)
	leaves.hold(t, b)
	leaves.Goodbye()
	var upgrading sync.WaitGroup
	upgrading.Go(func() { harness.Run(t, nil, "node", "upgrade", "--admin=http://"+n.Admin) })
	defer upgrading.Wait()
	testkit.Eventually(t, "the upgrade has begun", func() bool { return n.Log.Count("upgrading in place") > 0 })
	stays.publish("second")
	testkit.Stays(t, 2*time.Second, "the node serves its clients while it waits for the hook", func() bool {
		probe.Alive()
		return n.Log.Count("starting the new binary") == 0
	})
	b.release(t)
	b.release(t)
	stays.wantPublished(t)
	stays.wantPublished(t)
	testkit.Eventually(t, "the upgrade is done", func() bool { return n.Log.Count("upgraded in place") > 0 && n.Ready() })
	n.wantHistory(t, "ann", "held", "second")
	n.wantHistory(t, "bob", "held")
	if got := b.count("chat."); got != 3 {
		t.Errorf("the hook was called %d times, want once for each of 3 publications", got)
	}
}

func startWritesCluster(t *testing.T, b *storeBackend) (c *harness.Cluster, nodes []*rawNode) {
	apps := map[string]string{}
	c = harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  3,
		Config: fmt.Sprintf(writesConfig, b.url, harness.Secret),
		Errors: harness.EvictionErrors,
		Own: func(n *harness.Node) []string {
			apps[n.ID] = pickRawAddress(t, n.Host)
			return []string{
				"--applications.listen=" + apps[n.ID],
				"--applications.keys=" + strings.Join(config.Dev().Applications.Keys, ","),
			}
		},
	})
	for _, n := range c.Nodes {
		nodes = append(nodes, &rawNode{Process: n.Process, app: apps[n.ID]})
	}
	return c, nodes
}

func TestWritesKeepTheirOrderInACluster(t *testing.T) {
	t.Parallel()
	b := startStoreBackend(t)
	c, nodes := startWritesCluster(t, b)

	t.Run("two reconnects", func(t *testing.T) {
		first := dialWriter(t, nodes[0], "ann", "")
		first.hold(t, b)
		first.Conn.Close()
		second := dialWriter(t, nodes[1], "ann", first.token)
		second.Conn.Close()
		third := dialWriter(t, nodes[2], "ann", second.token)
		third.publish("second")
		third.Subscribe("chat.other")
		testkit.Stays(t, 2*time.Second, "the write waits for a slow hook", func() bool { return b.count("second") == 0 })
		b.release(t)
		nodes[1].wantHistory(t, "ann", "held", "second")
		third.Goodbye()
	})
	t.Run("move and shutdown", func(t *testing.T) {
		old := dialWriter(t, nodes[0], "bob", "")
		old.hold(t, b)
		leaves := dialWriter(t, nodes[0], "cat", "")
		if _, err := c.Admin().StartDrain(testkit.Context(t), c.Nodes[0].ID, api.StartDrain{}); err != nil {
			t.Fatal(err)
		}
		if r := old.Next(); !strings.HasPrefix(r.Text, `{"move"`) {
			t.Fatalf("got %s, want a move request", r.Text)
		}
		moved := dialWriter(t, nodes[1], "bob", old.token)
		moved.publish("second")
		testkit.Eventually(t, "the old connection is superseded", func() bool {
			return nodes[0].Metric("hawser_actors_sessions") == 1
		})
		b.release(t)
		old.wantPublished(t)
		nodes[1].wantHistory(t, "bob", "held", "second")
		old.Goodbye()
		moved.Goodbye()

		leaves.hold(t, b)
		leaves.Goodbye()
		nodes[0].Signal(syscall.SIGTERM)
		next := dialWriter(t, nodes[1], "cat", leaves.token)
		next.publish("second")
		testkit.Stays(t, time.Second, "the node waits for the hook", func() bool { return !nodes[0].Gone() })
		b.release(t)
		if code := nodes[0].Exit(); code != 0 {
			t.Errorf("the node has exited with code %d, want 0", code)
		}
		c.Nodes[0].Up = false
		nodes[1].wantHistory(t, "cat", "held", "second")
		next.Goodbye()
	})
}

// TestWritesDoNotWaitForAFailedNode resumes two sessions whose writes never finish on their previous node.
func TestWritesDoNotWaitForAFailedNode(t *testing.T) {
	t.Parallel()
	b := startStoreBackend(t)
	c, nodes := startWritesCluster(t, b)
	frozen, crashed := dialWriter(t, nodes[0], "ann", ""), dialWriter(t, nodes[0], "bob", "")
	frozen.hold(t, b)
	crashed.hold(t, b)
	resume := func(w writer, failure string) {
		next := dialWriter(t, nodes[1], w.user, w.token)
		for _, data := range []string{"second", "third"} {
			began := time.Now()
			next.Send(`{"id":5,"publish":{"channel":"log.%s","data":%q}}`, w.user, data)
			next.wantPublished(t)
			t.Logf("the %s write took %v after the node had %s", data, time.Since(began), failure)
		}
		next.Conn.Close()
	}
	nodes[0].Signal(syscall.SIGSTOP)
	resume(frozen, "frozen")
	c.Crash(c.Nodes[0])
	resume(crashed, "crashed")
}

// TestCentrifugoWritesOutliveTheSocket sends more publications than the translator passes on at once.
func TestCentrifugoWritesOutliveTheSocket(t *testing.T) {
	t.Parallel()
	const publications = 200
	b := startStoreBackend(t)
	n := &rawNode{Process: startTranslated(t, `{
		"client": {"proxy": {"connect": {"enabled": true, "endpoint": "`+b.url+`/login", "http_headers": ["X-User"]}}},
		"http_api": {"key": "the-key-of-the-centrifugo-api-in-this-test"},
		"channel": {
			"proxy": {"publish": {"endpoint": "`+b.url+`/publish", "timeout": "30s", "http_headers": ["X-User"]}},
			"without_namespace": {"publish_proxy_enabled": true,
				"allow_subscribe_for_client": true, "allow_subscribe_for_anonymous": true}}}`, t.TempDir())}
	reader, sender := dialWith(t, cfURL(n.Edge)), dialWith(t, cfURL(n.Edge), "X-User", "ann")
	for _, s := range []cfSocket{reader, sender} {
		s.send(`{"id":1,"connect":{}}`)
		s.want(`{"id":1,"connect":…`)
	}
	reader.send(`{"id":2,"subscribe":{"channel":"chat"}}`)
	reader.want(`{"id":2,"subscribe":…`)
	all := append([]string{"held"}, numberedTexts("%d", publications-1)...)
	for i, data := range all {
		sender.send(`{"id":%d,"publish":{"channel":"chat","data":%q}}`, 2+i, data)
	}
	b.await(t, "held")
	sender.Close()
	n.awaitMetric("hawser_actors_connections", 1)
	b.release(t)
	for _, data := range all {
		reader.want(`{"push":{"channel":"chat","pub":{"data":"` + data + `"…`)
	}
	if got := b.count("ann "); got != publications {
		t.Errorf("the proxy got %d requests with the client's header, want %d", got, publications)
	}
	n.awaitMetric(finishingMetric, 0)

	removed := dialWith(t, cfURL(n.Edge), "X-User", "bob")
	removed.send(`{"id":1,"connect":{}}`)
	removed.want(`{"id":1,"connect":…`)
	removed.send(`{"id":2,"publish":{"channel":"chat","data":"held"}}`)
	b.await(t, "bob ")
	removed.Close()
	n.awaitMetric(finishingMetric, 1)
	request, _ := http.NewRequest(http.MethodPost, "http://"+n.Edge+"/api/disconnect",
		strings.NewReader(`{"user":"bob","whitelist":["another-client"]}`))
	request.Header.Set("X-API-Key", "the-key-of-the-centrifugo-api-in-this-test")
	response, err := http.DefaultClient.Do(request)
	n.must(err)
	response.Body.Close()
	n.awaitMetric(finishingMetric, 0)
	b.release(t)
	reader.send(`{"id":3,"publish":{"channel":"chat","data":"last"}}`)
	if got := reader.next() + reader.next(); strings.Contains(got, "held") {
		t.Errorf("got %s, want no publication of a user who was removed", got)
	}
}
