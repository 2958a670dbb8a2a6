package api

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
	"hawser/tests/testkit"
)

const smallNode = 64 << 20

var largePublish = `{"channel":"news","data":"` + strings.Repeat("x", 512<<10) + `"}`

// plainGateway publishes one message for each request to /gateway.
type plainGateway struct{ key Key }

func (plainGateway) Route(r *http.Request) (string, bool) { return "gateway", r.URL.Path == "/gateway" }

func (g plainGateway) Authenticate(*http.Request, func(string) *Key) (*Key, error) {
	return &g.key, nil
}

func (plainGateway) Serve(_ http.ResponseWriter, _ *http.Request, c *Call) error {
	_, err := c.Do(&appv1.PublishRequest{Channel: "news"})
	return err
}

func (plainGateway) WriteError(w http.ResponseWriter, _ *http.Request, e *clientv1.Error) {
	http.Error(w, e.GetMessage(), int(e.GetCode()))
}

func compress(text string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = io.WriteString(w, text)
	_ = w.Close()
	return b.String()
}

func envelop(flags byte, text string) string {
	return string(binary.BigEndian.AppendUint32([]byte{flags}, uint32(len(text)))) + text
}

// An entrance is one way to send largePublish.
type entrance struct{ name, path, body, encodingHeader string }

func entrances() []entrance {
	return []entrance{
		{"HTTP", "/v1/publish", largePublish, ""},
		{"chunked", "/v1/publish", largePublish, ""},
		{"gzip", "/v1/publish", compress(largePublish), "Content-Encoding"},
		{"gRPC", longPath + "Publish", envelop(0, largePublish), ""},
		{"gRPC with gzip", longPath + "Publish", envelop(1, compress(largePublish)), "Grpc-Encoding"},
		{"gateway", "/gateway", largePublish, ""},
		{"NATS", "", largePublish, ""},
	}
}

// open starts a server. The call function reports whether a call was rejected for lack of memory.
func (e entrance) open(t *testing.T, c *cluster) (s *Server, call func() bool) {
	bearer, key := newKey(t, "demo")
	s, url := serveKeys(t, Config{MemoryBytes: smallNode}, c, key)
	s.Reload(Access{
		Keys:     []Key{key},
		Rules:    []channelrule.Rule{{Pattern: "news", Data: channelrule.BytesData}},
		Gateways: []Gateway{plainGateway{key}},
	})
	client, kind := http.DefaultClient, jsonType
	if strings.HasPrefix(e.path, longPath) {
		client, kind = newHTTP2Client(t), "application/grpc+json"
	}
	return s, func() bool {
		if e.name == "NATS" {
			return strings.Contains(<-requestOverNATS(s, "demo", "publish", "", e.body), "memory")
		}
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, url+e.path, strings.NewReader(e.body))
		r.Header = http.Header{"Authorization": {"Bearer " + bearer}, "Content-Type": {kind}}
		if e.encodingHeader != "" {
			r.Header.Set(e.encodingHeader, "gzip")
		}
		if e.name == "chunked" {
			r.ContentLength = -1
		}
		response, err := client.Do(r)
		if err != nil {
			t.Errorf("%s: %v", e.name, err)
			return false
		}
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body)
		all := fmt.Sprint(string(text), response.Header, response.Trailer)
		isUnavailable := response.StatusCode == 503 || strings.Contains(all, "Grpc-Status:[14]")
		return isUnavailable && strings.Contains(all, "memory") && strings.Contains(all, "Retry-After")
	}
}

func awaitNoMemory(t *testing.T, s *Server) {
	t.Helper()
	testkit.Eventually(t, "all memory is released", func() bool { return s.MemoryBytes() == 0 })
}

func TestEveryEntranceIsCharged(t *testing.T) {
	for _, e := range entrances() {
		c := &cluster{held: make(chan func())}
		s, call := e.open(t, c)
		var calls sync.WaitGroup
		calls.Go(func() { call() })
		finish := <-c.held
		if got, least := s.MemoryBytes(), requestCopies*len(largePublish); got < least || got > least+MaxItems*itemBytes {
			t.Errorf("%s: the call holds %d bytes, want about %d", e.name, got, least)
		}
		finish()
		calls.Wait()
		awaitNoMemory(t, s)
	}
}

func TestEveryEntranceRejectsWithoutMemory(t *testing.T) {
	var calls sync.WaitGroup
	var servers []*Server
	for _, e := range entrances() {
		c := &cluster{}
		s, call := e.open(t, c)
		servers = append(servers, s)
		budget := s.memory.running
		budget.acquire(t.Context(), "demo", budget.tenantLimit)
		calls.Go(func() {
			defer budget.release("demo", budget.tenantLimit)
			if !call() || !slices.Contains(c.noted(&c.events), "rejected memory") {
				t.Errorf("%s: want a counted rejection; counted %q", e.name, c.noted(&c.events))
			}
		})
	}
	calls.Wait()
	for _, s := range servers {
		awaitNoMemory(t, s)
	}
}

// TestCallWaitsForMemory also verifies that small calls and other tenants do not wait.
func TestCallWaitsForMemory(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		m := newCallMemory(smallNode)
		run := func(tenant, method string, size int, wait time.Duration, want error) *memoryClaim {
			t.Helper()
			claim, began := m.newClaim(&caller{method: method, key: &Key{Tenant: tenant}}), time.Now()
			if err := claim.awaitTurn(t.Context(), size); err != want || time.Since(began) != wait {
				t.Errorf("got %v after %v, want %v after %v", err, time.Since(began), want, wait)
			}
			return claim
		}
		var last *memoryClaim
		for range 3 {
			last = run("greedy", "batch", MaxRequestBytes, 0, nil)
		}
		run("greedy", "broadcast", smallRequestBytes, memoryWait, errNoMemory)
		run("greedy", "publish", smallRequestBytes, 0, nil)
		run("other", "batch", MaxRequestBytes, 0, nil)
		time.AfterFunc(time.Second, last.release)
		run("greedy", "batch", MaxRequestBytes, time.Second, nil)
	})
}

func TestFullBufferAffectsOnlyItsTenant(t *testing.T) {
	greedy, greedyKey := newKey(t, "greedy")
	other, otherKey := newKey(t, "other")
	s, url := serveKeys(t, Config{MemoryBytes: smallNode}, &cluster{}, greedyKey, otherKey)
	for i := range 1000 { // stalled requests with many keys
		claim := s.memory.newClaim(&caller{key: &Key{Tenant: "greedy", Hash: [32]byte{byte(i)}}})
		_ = claim.buffer(maxBlockBytes)
	}
	largest, conn := "{}"+strings.Repeat(" ", MaxRequestBytes-2), dial(t, url)
	for i, c := range []struct {
		bearer, body string
		want         int
	}{{greedy, largest, 503}, {greedy, "{}", 200}, {other, largest, 200}} {
		conn.send(c.bearer, "blocked", c.body)
		if got := conn.status(); got != c.want {
			t.Errorf("call %d on the connection got %d, want %d", i, got, c.want)
		}
	}
	if got := <-requestOverNATS(s, "greedy", "publish", "", largePublish); !strings.Contains(got, "memory") {
		t.Errorf("a call over NATS got %s, want a rejection", got)
	}
}

func TestSlowSenderHoldsOnlyWhatItSent(t *testing.T) {
	const senders, sent = 40, 20 << 10
	bearer, key := newKey(t, "demo")
	s, url := serveKeys(t, Config{MemoryBytes: smallNode}, &cluster{}, key)
	var conns []rawConn
	for _, bearer := range slices.Repeat([]string{"wrong", bearer}, senders) {
		conn := dial(t, url)
		_, _ = fmt.Fprintf(conn,
			"POST /v1/batch HTTP/1.1\r\nHost: api\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s",
			bearer, MaxRequestBytes, strings.Repeat(" ", sent))
		conns = append(conns, conn)
	}
	const want = senders * (32<<10 - smallRequestBytes)
	testkit.Eventually(t, "the senders are charged", func() bool { return s.MemoryBytes() >= want })
	if got := s.MemoryBytes(); got != want {
		t.Errorf("the senders hold %d bytes, want %d", got, want)
	}
	if status, text := post(t, url+"/v1/publish", bearer, largePublish); status != 200 {
		t.Errorf("another call with the same key got %d %s", status, text)
	}
	for _, conn := range conns {
		_ = conn.Close()
	}
	awaitNoMemory(t, s)
}
