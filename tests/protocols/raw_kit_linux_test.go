//go:build slow

package protocols

import (
	"cmp"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"hawser/cluster/admin/api"
	"hawser/edge/node/config"
	"hawser/proto/support/freeport"
	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// rawConfig takes the URL of the hooks.
const rawConfig = `
hooks: {url: %q, connect: true, timeout: 30s}
edge: {accept_rate: 0, connect_timeout: 1m, rate_messages: 0, rate_bytes: 0B, compression: "on"}
channels:
  - {pattern: "news.>", subscribe: allow}
  - {pattern: asked, subscribe: app}
  - {pattern: plain, subscribe: refuse, data: text}
  - {pattern: bytes, subscribe: refuse, data: bytes}
  - {pattern: board, subscribe: refuse, class: state}
paths:
  - {path: home}
  - {path: text, raw: text}
  - {path: binary, raw: binary, channels: [news.a]}
  - {path: named, raw: text, subprotocols: [v1, v2]}
  - {path: slow, raw: text, rate_messages: 50, rate_burst: 5}
`

// Each of the replies in burstResponse exceeds edge.outbox_bytes.
var (
	burstReplies  = numberedTexts("%-500000d", 3)
	burstResponse = `{"replies":[{"text":"` + strings.Join(burstReplies, `"},{"text":"`) + `"}]}`
)

// rawBackend lets the client write the responses. The connect hook returns the query string, and
// the message hook returns a text that starts with "{". It responds to "whoami" with the user and to
// "burst" with burstResponse, and echoes other messages after the context.
type rawBackend struct {
	*httptest.Server
	isDown, isStalled atomic.Bool
	stalled           atomic.Int32           // number of requests that have been stalled
	failed            atomic.Int32           // number of requests while isDown was set
	logins            atomic.Int32           // number of calls to the connect hook
	decision          atomic.Pointer[string] // if set, replaces the query string

	mu  sync.Mutex
	ids map[string][]string // by text
}

func startRawBackend(t *testing.T) *rawBackend {
	b := &rawBackend{ids: map[string][]string{}}
	b.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if b.isDown.Load() {
			b.failed.Add(1)
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		response := b.respond(body)
		if b.isStalled.Load() {
			b.stalled.Add(1)
			testkit.Poll(func() bool { return !b.isStalled.Load() || r.Context().Err() != nil })
		}
		w.Write(response)
	}))
	t.Cleanup(b.Close)
	return b
}

func (b *rawBackend) respond(body []byte) []byte {
	var m struct {
		ID, Query, Context, User string
		Text, Binary             *string
	}
	json.Unmarshal(body, &m)
	switch {
	case m.Binary != nil:
		return fmt.Appendf(nil, `{"replies":[{"binary":%q}]}`, *m.Binary)
	case m.Text == nil:
		defer b.logins.Add(1)
		if decision := b.decision.Load(); decision != nil {
			return []byte(*decision)
		}
		query, _ := url.QueryUnescape(m.Query)
		return []byte(cmp.Or(query, `{"user":"ann"}`))
	case *m.Text == "burst":
		return []byte(burstResponse)
	case *m.Text == "whoami":
		return fmt.Appendf(nil, `{"replies":[{"text":%q}]}`, "user "+m.User)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ids[*m.Text] = append(b.ids[*m.Text], m.ID)
	if strings.HasPrefix(*m.Text, "{") {
		return []byte(*m.Text)
	}
	return fmt.Appendf(nil, `{"replies":[{"text":%q}]}`, m.Context+strings.TrimSpace(*m.Text))
}

func (b *rawBackend) idsOf(text string) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.ids[text])
}

// rawNode is a node with raw paths.
type rawNode struct {
	*harness.Process
	app    string
	tls    *tls.Config // for clients; nil without TLS
	header http.Header // for handshakes
}

func pickRawAddress(t *testing.T, host string) string {
	var ports freeport.Reservation
	defer ports.Release()
	address, err := ports.Pick(host)
	if err != nil {
		t.Fatal(err)
	}
	return address
}

func startRawNode(t *testing.T, s harness.Setup) *rawNode {
	n := &rawNode{app: pickRawAddress(t, harness.Loopback())}
	s.Args = append(s.Args, "--edge.ebpf=off", "--nats.listen="+pickRawAddress(t, harness.Loopback()),
		"--applications.listen="+n.app, "--applications.keys="+strings.Join(config.Dev().Applications.Keys, ","))
	n.Process = harness.Start(t, s)
	return n
}

func (n *rawNode) must(err error) {
	n.T.Helper()
	if err != nil {
		n.T.Fatal(err)
	}
}

// call returns the response of an API method.
func (n *rawNode) call(method, body string) string {
	n.T.Helper()
	request, _ := http.NewRequest(http.MethodPost, "http://"+n.app+"/v1/"+method, strings.NewReader(body))
	request.Header.Set("Authorization", "Bearer "+config.DevAppKey)
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	n.must(err)
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		n.T.Fatalf("%s: %s", method, text)
	}
	return string(text)
}

func (n *rawNode) upgrade(carried, closed int) {
	n.T.Helper()
	stdout, stderr, _ := harness.Run(n.T, nil, "node", "upgrade", "--admin=http://"+n.Admin, "--output=json")
	var u api.Upgrade
	if json.Unmarshal([]byte(stdout), &u) != nil || u.State != api.UpgradeDone ||
		u.Carried != carried || u.Closed != closed {
		n.T.Fatalf("upgrade: %s%s; want %d carried and %d closed", stdout, stderr, carried, closed)
	}
	testkit.Eventually(n.T, "the node is ready", n.Ready)
}

func (n *rawNode) awaitMetric(name string, want float64) {
	n.T.Helper()
	if !testkit.Poll(func() bool { return n.Metric(name) == want }) {
		n.T.Fatalf("%s is %v, want %v", name, n.Metric(name), want)
	}
}

// rawSocket is a client of a rawNode.
type rawSocket struct {
	*wsclient.Socket
	node *rawNode
}

// dial returns a client and the status of its handshake, or 0. The path starts with the tenant.
func (n *rawNode) dial(path, decision string, subprotocols ...string) (rawSocket, int) {
	cfg := wsclient.Config{
		Subprotocols: subprotocols,
		Header:       n.header,
		TLS:          n.tls,
		Timeout:      testkit.Patience,
		Compression:  true,
	}
	scheme := "ws://"
	if n.tls != nil {
		scheme = "wss://"
	}
	conn, err := wsclient.Dial(scheme+n.Edge+"/ws/"+path+"?"+url.QueryEscape(decision), cfg)
	if refused, ok := errors.AsType[*wsclient.RefusedError](err); ok {
		return rawSocket{node: n}, refused.Status
	} else if err != nil {
		return rawSocket{node: n}, 0
	}
	n.T.Cleanup(func() { conn.Close() })
	return rawSocket{conn, n}, http.StatusSwitchingProtocols
}

func (n *rawNode) open(path, decision string, subprotocols ...string) rawSocket {
	n.T.Helper()
	s, status := n.dial(path, decision, subprotocols...)
	if status != http.StatusSwitchingProtocols {
		n.T.Fatalf("the handshake for %s has status %d", path, status)
	}
	return s
}

// say sends text messages. A failure shows in the next call of want.
func (s rawSocket) say(texts ...string) rawSocket {
	for _, text := range texts {
		s.Send("%s", text)
	}
	return s
}

// want reads text messages. "binary X" stands for a binary message, and "close CODE REASON" for a close frame.
func (s rawSocket) want(all ...string) {
	s.node.T.Helper()
	for _, want := range all {
		s.SetReadDeadline(time.Now().Add(2 * testkit.Patience))
		kind, data, err := s.ReadMessage()
		got := string(data)
		if wsclient.CloseCode(err) != 0 {
			got, err = wsclient.Describe(err), nil
		} else if kind == websocket.BinaryMessage {
			got = "binary " + got
		}
		if got != want || err != nil {
			s.node.T.Fatalf("got %q and the error %v, want %q", got, err, want)
		}
	}
}

func numberedTexts(format string, n int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprintf(format, i))
	}
	return all
}
