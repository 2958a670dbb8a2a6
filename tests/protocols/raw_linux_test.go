//go:build slow

package protocols

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/nats-io/nats.go"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/peer/peertest"
	appv1 "hawser/proto/app/v1"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

func startRaw(t *testing.T, args ...string) (*rawNode, *rawBackend) {
	b := startRawBackend(t)
	return startRawNode(t, harness.Setup{Config: fmt.Sprintf(rawConfig, b.URL), Args: args}), b
}

// TestRawEngines covers each way in which a node reads a socket.
func TestRawEngines(t *testing.T) {
	t.Parallel()
	for name, version := range map[string]uint16{
		"poll":      0,
		"goroutine": 0,
		"TLS 1.2":   tls.VersionTLS12,
		"TLS 1.3":   tls.VersionTLS13,
	} {
		t.Run(name, func(t *testing.T) {
			args := []string{"--edge.engine=" + name}
			if version != 0 {
				files := peertest.NewCA(t).Files(t, "edge")
				args = []string{"--edge.tls_cert_file=" + files.Cert, "--edge.tls_key_file=" + files.Key}
			}
			n, b := startRaw(t, args...)
			if version != 0 {
				n.tls = &tls.Config{InsecureSkipVerify: true, MaxVersion: version}
			}
			checkRawHandshakes(n)
			checkRawGreetings(n)
			checkRawPayloads(n)
			checkRawOutage(n, b)
		})
	}
}

func checkRawHandshakes(n *rawNode) {
	for decision, want := range map[string]int{
		`{"error":{"code":401}}`:                          401,
		`{"error":{"code":101}}`:                          403,
		`{"subprotocol":"v3"}`:                            503,
		`{"channels":["unknown"]}`:                        503,
		`{"close":{"code":1006}}`:                         503,
		`{"replies":[{}]}`:                                503,
		`<html>`:                                          503,
		`{"context":"` + strings.Repeat("x", 4097) + `"}`: 503,
	} {
		if _, got := n.dial("demo/named", decision, "v1", "v3"); got != want {
			n.T.Errorf("the decision %.40s gives status %d, want %d", decision, got, want)
		}
	}
	if _, got := n.dial("demo/named", "", "hawser.v1.json"); got != 400 {
		n.T.Errorf("an unlisted subprotocol gives status %d, want 400", got)
	}
	for decision, want := range map[string]string{`{}`: "v2", `{"subprotocol":"v1"}`: "v1"} {
		if got := n.open("demo/named", decision, "v3", "v2", "v1").Subprotocol(); got != want {
			n.T.Errorf("the decision %s selects %q, want %q", decision, got, want)
		}
	}
}

func checkRawGreetings(n *rawNode) {
	s := n.open("demo/text", `{"user":"greeted","replies":[{"text":"hello"},{"binary":"aGk="}]}`).say("first")
	s.want("hello", "binary hi", "first")
	n.call("disconnect", `{"tenant":"demo","user":"greeted","code":4403,"reason":"Forbidden"}`)
	s.want("close 4403 Forbidden")
	n.open("demo/text", `{"replies":[{"text":"no"}],"close":{"code":4401,"reason":"Unauthorized"}}`).
		want("no", "close 4401 Unauthorized")
	n.open("demo/text", `{"close":{}}`).want("close 1000 ")
}

func checkRawPayloads(n *rawNode) {
	s := n.open("demo/text", `{"user":"bob","context":"first:","channels":["news.a","plain"]}`)
	binary := n.open("demo/binary", `{"user":"bob"}`)
	s.say("a", `{"context":"","subscribe":["bytes"]}`, "").want("first:a", "")
	binary.say("ready").want("ready")
	for _, payload := range []string{"", "42", "\xff"} {
		s.SendBinary([]byte(payload))
		s.want("binary " + payload)
	}
	for fields, want := range map[string]string{
		`"news.a","data":{"a":1}`:       `{"a":1}`,
		`"news.a","data_base64":"/w=="`: "binary \xff",
		`"plain","data":"hi"`:           "hi",
		`"bytes","data_base64":"aGk="`:  "binary hi",
	} {
		n.call("publish", `{"tenant":"demo","channel":`+fields+"}")
		s.want(want)
	}
	s.say(`{"unsubscribe":["news.a","news.never"]}`, "left").want("left")
	n.call("publish", `{"tenant":"demo","channel":"news.a","data":1}`)
	n.call("send", `{"tenant":"demo","user":"bob","data":[2]}`)
	s.want("[2]")
	binary.want("binary [2]")
	s.say(`{"replies":[{"text":"last"}],"close":{"code":4000,"reason":"bye"}}`, "ignored").
		want("last", "close 4000 bye")
}

func checkRawOutage(n *rawNode, b *rawBackend) {
	s, kicked, brief := n.open("demo/text", ""), n.open("demo/text", `{"user":"eve"}`), n.open("demo/text", "")
	b.isDown.Store(true)
	brief.say("farewell").Close()
	kicked.say(slices.Repeat([]string{"ignored"}, 70)...)
	var writer sync.WaitGroup
	writer.Go(func() { s.say(numberedTexts("%-4000d", 300)...) })
	n.awaitMetric("hawser_edge_raw_paused_connections", 2)
	if _, got := n.dial("demo/text", ""); got != 503 {
		n.T.Errorf("a handshake without a backend has status %d, want 503", got)
	}
	n.call("disconnect", `{"tenant":"demo","user":"eve"}`)
	kicked.want("close 1008 kicked")
	if got := n.Metric("hawser_edge_raw_waiting_bytes"); got > 400<<10 {
		n.T.Errorf("%v bytes are waiting, want at most the limit and one read", got)
	}
	b.isDown.Store(false)
	s.want(numberedTexts("%d", 300)...)
	writer.Wait()
	n.awaitMetric("hawser_edge_raw_waiting_bytes", 0)
	n.awaitMetric("hawser_edge_raw_paused_connections", 0)
	if len(b.idsOf("farewell")) != 1 || len(b.idsOf("ignored")) != 0 {
		n.T.Errorf("got the calls %q after a client's close and %q after the backend's, want one and none",
			b.idsOf("farewell"), b.idsOf("ignored"))
	}
	n.open("demo/text", "").say("at once").Close()
	testkit.Eventually(n.T, "a message that directly follows the handshake arrives", func() bool {
		return len(b.idsOf("at once")) == 1
	})
}

// TestRawLargeReplies sends a greeting and consecutive responses that exceed the outbox limit.
func TestRawLargeReplies(t *testing.T) {
	t.Parallel()
	for _, engine := range []string{"poll", "goroutine"} {
		t.Run(engine, func(t *testing.T) {
			n, b := startRaw(t, "--edge.engine="+engine, "--edge.compression=off")
			b.decision.Store(&burstResponse)
			s := n.open("demo/text", "").say(slices.Repeat([]string{"burst"}, 8)...).say(`{"close":{}}`)
			s.want(slices.Repeat(burstReplies, 1+8)...)
			s.want("close 1000 ")
		})
	}
}

func TestRawBadResponses(t *testing.T) {
	t.Parallel()
	n, b := startRaw(t, "--edge.ping_interval=4m")
	const invalid, internal = "close 1011 the application sent an invalid response", "close 1011 internal"
	wants := map[rawSocket]string{n.open("demo/text", `{"channels":["board"]}`): internal}
	for response, want := range map[string]string{
		`{"error":{"message":"no"}}`: "close 1008 no",
		`{"close":{}}`:               "close 1000 ",
		`{"subscribe":["unknown"],"replies":[{"text":"ok"}]}`: internal,
		`{"subscribe":["board"],"replies":[{"text":"ok"}]}`:   internal,
		`{"close":{"code":1006}}`:                             invalid,
		`{"replies":[{}]}`:                                    invalid,
		`{"user":"a\u0000b"}`:                                 invalid,
		`{"expires_ms":1000}`:                                 invalid,
		`{"reply":"misspelled"}`:                              invalid,
		`{`:                                                   invalid,
	} {
		wants[n.open("demo/text", "").say(response, "ignored")] = want
	}
	n.open("demo/text", "").say("hello", `{"error":{"message":"the database is busy","temporary":true}}`).want("hello")
	for s, want := range wants {
		s.want(want)
	}
	session, _, _ := strings.Cut(b.idsOf("hello")[0], ":")
	stdout, stderr, _ := harness.Run(t, nil, "session", "get", "demo", session, "--admin=http://"+n.Admin)
	if !strings.Contains(stdout, "the database is busy") {
		t.Errorf("hawser session get does not show the failed calls:\n%s%s", stdout, stderr)
	}
}

func TestRawLimits(t *testing.T) {
	t.Parallel()
	n, _ := startRaw(t)
	own := startRawBackend(t)
	admin := harness.NewAdmin(t, adminclient.Config{URLs: []string{"http://" + n.Admin}})
	_, err := admin.AddTenant(t.Context(), "stalled", nil)
	n.must(err)
	_, err = admin.PatchTenant(t.Context(), "stalled",
		json.RawMessage(fmt.Sprintf(`{"hooks":{"url":%q,"connect":true}}`, own.URL)))
	n.must(err)
	var stalled []rawSocket
	for _, decision := range numberedTexts(`{"user":"u%d"}`, 150) {
		stalled = append(stalled, n.open("stalled/text", decision))
	}
	own.isStalled.Store(true)
	for _, s := range stalled {
		s.say("late")
	}
	began, texts := time.Now(), numberedTexts("%d", 30)
	other := n.open("demo/slow", "")
	other.say(texts...).want(texts...)
	if took := time.Since(began); took < 400*time.Millisecond {
		t.Errorf("30 messages took %v at a rate limit of 50 per second", took)
	}
	n.awaitMetric("hawser_edge_raw_waiting_messages", 150)
	own.isStalled.Store(false)
	for _, s := range stalled {
		s.want("late")
	}

	flood := n.open("stalled/text", "")
	own.isDown.Store(true)
	flood.EnableWriteCompression(true)
	flood.say(numberedTexts("%-60000d", 100)...).Close()
	n.awaitMetric(harness.ClosedBy("rate_limited"), 1)
	began = time.Now()
	n.awaitMetric("hawser_edge_raw_waiting_bytes", 0)
	if took := time.Since(began); took > 25*time.Second { // other closed connections keep their messages for 30 s
		t.Errorf("the tenant got its share of memory back after %v", took)
	}
	own.isDown.Store(false)

	restricted := n.open("demo/binary", "")
	restricted.say("open").want("open")
	n.Configure(strings.Replace(fmt.Sprintf(rawConfig, own.URL), "path: slow, raw: text", "path: slow", 1))
	n.Signal(syscall.SIGHUP)
	other.want("close 1012 shutdown")
	stalled[0].say("still open").want("still open")
	checkRawRestriction(restricted)
}

// checkRawRestriction checks that the channel list of the path "binary" still applies.
func checkRawRestriction(s rawSocket) {
	s.say(`{"subscribe":["news.a"]}`, "allowed", `{"subscribe":["news.b"]}`, "forbidden").
		want("allowed", "close 1011 internal")
}

func TestRawPauseOutlastsPongTimeout(t *testing.T) {
	t.Parallel()
	n, b := startRaw(t, "--edge.ping_interval=2s", "--edge.pong_timeout=1500ms", "--nats.rpc_timeout=3s")
	s, texts, pings := n.open("demo/text", ""), numberedTexts("%d", 70), 0
	b.isStalled.Store(true)
	pong := s.PingHandler()
	s.SetPingHandler(func(payload string) error {
		pings++
		b.isStalled.Store(pings < 4)
		return pong(payload)
	})
	s.say(texts...).want(texts...)
}

func TestRawUpgrade(t *testing.T) {
	t.Parallel()
	n, b := startRaw(t)
	s := n.open("demo/text", `{"user":"ann","context":"kept:","channels":["news.a"]}`)
	s.say("before").want("kept:before")
	b.isStalled.Store(true)
	s.say(numberedTexts("%d", 70)...)
	n.awaitMetric("hawser_edge_raw_paused_connections", 1)
	s.say("unread")
	status := make(chan int, 1)
	go func() { _, got := n.dial("demo/text", ""); status <- got }()
	testkit.Eventually(t, "a message and a login are in progress", func() bool { return b.stalled.Load() == 2 })
	n.upgrade(1, 0)
	b.isStalled.Store(false)
	s.want(append(numberedTexts("kept:%d", 70), "kept:unread")...)
	if ids := b.idsOf("0"); len(ids) != 2 || ids[0] != ids[1] || !strings.HasSuffix(ids[0], ":2") {
		t.Errorf("the interrupted call had the IDs %q, want the same ID twice", ids)
	}
	if got := <-status; got != 101 {
		t.Errorf("the interrupted handshake has status %d, want 101", got)
	}
	n.call("publish", `{"tenant":"demo","channel":"news.a","data":1}`)
	s.want("1")

	restricted := n.open("demo/binary", "")
	s.say(numberedTexts("%d", 3000)...) // these are being answered during the upgrade
	n.upgrade(3, 0)
	checkRawRestriction(restricted)
	s.want(numberedTexts("kept:%d", 3000)...)
}

func TestRawOverHTTP2(t *testing.T) {
	requireNode(t)
	t.Parallel()
	files := peertest.NewCA(t).Files(t, "edge")
	n, _ := startRaw(t, "--edge.http2=on", "--edge.tls_cert_file="+files.Cert, "--edge.tls_key_file="+files.Key)
	got := runNode(t, []string{"EDGE=https://" + n.Edge}, "--input-type=module", "--eval", `
		import { connect } from "node:http2";
		import { once } from "node:events";
		const link = connect(process.env.EDGE, { rejectUnauthorized: false });
		await once(link, "remoteSettings");
		const open = (decision) => link.request({ ":method": "CONNECT", ":protocol": "websocket",
			":path": "/ws/demo/named?" + encodeURIComponent(decision), "sec-websocket-version": "13", "sec-websocket-protocol": "v2" });
		const [refused] = await once(open('{"error":{"code":401}}'), "response");
		const socket = open("{}");
		const [accepted] = await once(socket, "response");
		socket.write(Buffer.from([0x81, 0x82, 0, 0, 0, 0, 104, 105]));
		const [frame] = await once(socket, "data");
		console.log([refused[":status"], accepted["sec-websocket-protocol"], frame.subarray(2)].join());
		process.exit(0);`)
	if want := "401,v2,hi\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRawOverNATS(t *testing.T) {
	t.Parallel()
	n, b := startRaw(t, "--hooks.url=nats://hooks")
	nc, err := nats.Connect(n.NATS)
	n.must(err)
	defer nc.Close()
	_, err = nc.Subscribe("hooks.*", func(m *nats.Msg) { m.Respond(b.respond(m.Data)) })
	n.must(err)
	n.must(nc.Flush())
	checkRawPayloads(n)
}

func TestRawOverGRPC(t *testing.T) {
	t.Parallel()
	const login, message = "/hawser.app.v1.Hooks/Connect", "/hawser.app.v1.Hooks/Message"
	mux := http.NewServeMux()
	mux.Handle(login, connect.NewUnaryHandlerSimple(login,
		func(_ context.Context, m *appv1.ConnectHook) (*appv1.ConnectDecision, error) {
			return &appv1.ConnectDecision{Context: m.Query}, nil
		}))
	mux.Handle(message, connect.NewUnaryHandlerSimple(message,
		func(_ context.Context, m *appv1.MessageHook) (*appv1.MessageAnswer, error) {
			return &appv1.MessageAnswer{
				Replies: []*appv1.MessageAnswer_Reply{{
					Payload: &appv1.MessageAnswer_Reply_Text{Text: m.Context + m.GetText()},
				}},
			}, nil
		}))
	server := httptest.NewUnstartedServer(mux)
	server.Config.Protocols = new(http.Protocols)
	server.Config.Protocols.SetUnencryptedHTTP2(true)
	server.Start()
	t.Cleanup(server.Close)
	n, _ := startRaw(t, "--hooks.url=grpc://"+server.Listener.Addr().String())
	n.open("demo/text", "q").say("1", "2").want("q1", "q2")
}

// TestRawIdleMemory compares the heap of idle connections that have a user and one subscription.
func TestRawIdleMemory(t *testing.T) {
	t.Parallel()
	const conns = 1500
	harness.NeedFiles(t, 4*conns+1000) // the connections of both nodes stay open until the end
	measure := func(path string, open func(*rawNode, string)) float64 {
		// The journal would add the caches of NATS.
		n, _ := startRaw(t, "--edge.ping_interval=10m", "--admin.pprof", "--journal.mode=off")
		var heap [2]float64
		for i := range heap { // the first round fills the pools and the caches
			for range conns {
				open(n, path)
			}
			heap[i] = n.SettledHeap()
		}
		t.Logf("/ws/%s: %.0f bytes per connection", path, (heap[1]-heap[0])/conns)
		return (heap[1] - heap[0]) / conns
	}
	native := func(n *rawNode, path string) {
		s := n.open(path, "", "hawser.v1.json").say(`{"id":1,"connect":{}}`,
			`{"id":2,"subscribe":{"channel":"news.a"}}`)
		for range 2 {
			_, _, err := s.ReadMessage()
			n.must(err)
		}
	}
	own := measure("demo/home", native)
	raw := measure("demo/text", func(n *rawNode, path string) {
		n.open(path, "").say(`{"subscribe":["news.a"],"replies":[{"text":"ok"}]}`).want("ok")
	})
	if raw > own+200 { // runs differ by about 100 bytes, and a retained queue or goroutine costs more than 200
		t.Errorf("an idle raw connection uses %.0f bytes, and one of hawser's own protocol %.0f", raw, own)
	}
}
