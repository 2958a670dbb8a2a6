package transport

import (
	"bufio"
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"hawser/actors"
	"hawser/edge/frame"
	"hawser/edge/transport/admission"
	"hawser/proto/cause"
	"hawser/tests/wsconform"
)

// engines lists the engines. All of them run the same tests.
var engines = []string{"goroutine", "poll"}

// eachEngine runs f once per engine.
func eachEngine(t *testing.T, f func(t *testing.T, engine string)) {
	for _, engine := range engines {
		t.Run(engine, func(t *testing.T) { f(t, engine) })
	}
}

const upgradeHead = "Host: x\nConnection: keep-alive, Upgrade\nUpgrade: websocket\nSec-WebSocket-Version: 13\n" +
	"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\n"

func TestHandshake_Refusals(t *testing.T) {
	eachSocket(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{
			edge: func(c *Config) { c.Limits.Origins = []string{"https://app.example.org", "https://*.example.net"} },
		})
		json := "Sec-WebSocket-Protocol: hawser.v1.json\n"
		for _, test := range []struct {
			name, request string
			want          *admission.Refusal
		}{
			{"not http", "HELO there\n\n", admission.RefuseBadRequest},
			{"http 1.0", "GET /ws/demo HTTP/1.0\n" + upgradeHead + json + "\n", admission.RefuseBadRequest},
			{"two hosts", "GET /ws/demo HTTP/1.1\nHost: a\n" + upgradeHead + json + "\n", admission.RefuseBadRequest},
			{"body", "GET /ws/demo HTTP/1.1\n" + upgradeHead + json + "Content-Length: 5\n\nhello",
				admission.RefuseBadRequest},
			{
				"huge header",
				"GET /ws/demo HTTP/1.1\n" + upgradeHead + "X: " + strings.Repeat("x", DefaultMaxHeaderBytes) + "\n\n",
				admission.RefuseHeaderTooBig,
			},
			{"no path", "GET /elsewhere HTTP/1.1\n" + upgradeHead + json + "\n", admission.RefuseNotFound},
			{"post", "POST /ws/demo HTTP/1.1\n" + upgradeHead + json + "\n", admission.RefuseMethod},
			{"no upgrade", "GET /ws/demo HTTP/1.1\nHost: x\n\n", admission.RefuseNotWebSocket},
			{"old version", "GET /ws/demo HTTP/1.1\n" + strings.Replace(upgradeHead, "13", "8", 1) + json + "\n",
				admission.RefuseNotWebSocket},
			{
				"short key",
				"GET /ws/demo HTTP/1.1\n" +
					strings.Replace(upgradeHead, "dGhlIHNhbXBsZSBub25jZQ==", "dGhl", 1) + json + "\n",
				admission.RefuseKey,
			},
			{"empty tenant", "GET /ws/ HTTP/1.1\n" + upgradeHead + json + "\n", admission.RefuseTenant},
			{"tenant with a dot", "GET /ws/a.b HTTP/1.1\n" + upgradeHead + json + "\n", admission.RefuseTenant},
			{"tenant with a wildcard", "GET /ws/%3E HTTP/1.1\n" + upgradeHead + json + "\n", admission.RefuseTenant},
			{"two segments", "GET /ws/a/b HTTP/1.1\n" + upgradeHead + json + "\n", admission.RefusePath},
			{"no subprotocol", "GET /ws/demo HTTP/1.1\n" + upgradeHead + "\n", admission.RefuseSubprotocol},
			{"unknown subprotocol", "GET /ws/demo HTTP/1.1\n" + upgradeHead + "Sec-WebSocket-Protocol: graphql-ws\n\n",
				admission.RefuseSubprotocol},
			{
				"foreign page, unknown subprotocol",
				"GET /ws/demo HTTP/1.1\n" + upgradeHead +
					"Sec-WebSocket-Protocol: graphql-ws\nOrigin: https://evil.example\n\n",
				admission.RefuseOrigin,
			},
		} {
			t.Run(test.name, func(t *testing.T) {
				before := r.counts.refusedAs(test.want)
				resp := r.get(test.request)
				body, _ := io.ReadAll(resp.Body)
				if resp.StatusCode != test.want.Status ||
					!bytes.Contains(body, []byte(`"reason":"`+test.want.Reason+`"`)) {
					t.Errorf("got %s %s, want %d %s", resp.Status, body, test.want.Status, test.want.Reason)
				}
				if got := r.counts.refusedAs(test.want); got != before+1 {
					t.Errorf("counted %d refusals as %s, want 1", got-before, test.want.Reason)
				}
			})
		}
	})
}

func TestHandshake_Accepts(t *testing.T) {
	eachSocket(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{
			edge: func(c *Config) { c.Limits.Origins = []string{"https://*.example.net"} },
		})
		for _, test := range []struct{ name, header, protocol string }{
			{"json", "Sec-WebSocket-Protocol: hawser.v1.json\n", "hawser.v1.json"},
			{"proto", "Sec-WebSocket-Protocol: hawser.v1.proto\n", "hawser.v1.proto"},
			{"client's order wins",
				"Sec-WebSocket-Protocol: other, hawser.v1.json, hawser.v1.proto\n", "hawser.v1.json"},
			{"allowed page",
				"Sec-WebSocket-Protocol: hawser.v1.json\nOrigin: https://a.b.example.net\n", "hawser.v1.json"},
			{"two Connection lines", "Sec-WebSocket-Protocol: hawser.v1.json\nConnection: close\n", "hawser.v1.json"},
			{"more to upgrade to", "Sec-WebSocket-Protocol: hawser.v1.json\nUpgrade: h2c\n", "hawser.v1.json"},
			{
				"compression is declined",
				"Sec-WebSocket-Protocol: hawser.v1.json\nSec-WebSocket-Extensions: permessage-deflate\n",
				"hawser.v1.json",
			},
		} {
			t.Run(test.name, func(t *testing.T) {
				resp := r.get("GET /ws/demo HTTP/1.1\n" + upgradeHead + test.header + "\n")
				if resp.StatusCode != 101 || resp.Header.Get("Sec-Websocket-Protocol") != test.protocol ||
					resp.Header.Get("Sec-Websocket-Accept") != "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=" ||
					resp.Header.Get("Sec-Websocket-Extensions") != "" {
					t.Errorf("got %s %v, want 101 with %s", resp.Status, resp.Header, test.protocol)
				}
			})
		}
	})
}

func TestAdmission_Limits(t *testing.T) {
	eachSocket(t, func(t *testing.T, engine string) {
		for _, test := range []struct {
			name   string
			limits admission.Limits
			want   *admission.Refusal
		}{
			{"full", admission.Limits{MaxConns: 2}, admission.RefuseFull},
			{"per ip", admission.Limits{MaxConnsPerIP: 2}, admission.RefusePerIP},
			{"rate", admission.Limits{AcceptRate: 1, AcceptBurst: 2}, admission.RefuseRate},
		} {
			t.Run(test.name, func(t *testing.T) {
				r := newRig(t, engine, rigOptions{edge: func(c *Config) { c.Limits = test.limits }})
				r.connected(t)
				r.connected(t)
				resp := r.get("GET / HTTP/1.1\nHost: x\n\n")
				if resp.StatusCode != test.want.Status || resp.Header.Get("Retry-After") == "" {
					t.Errorf("got %s %v, want %d with Retry-After", resp.Status, resp.Header, test.want.Status)
				}
				if err := r.server.SetLimits(admission.Limits{}); err != nil {
					t.Fatal(err)
				}
				r.connected(t)
			})
		}
	})
}

// TestRateLimit verifies that a flood of control frames or commands closes only the
// offending connection.
func TestRateLimit(t *testing.T) {
	eachWay(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{actors: func(c *actors.Config) { c.RateMessages, c.RateBurst = 10, 10 }})
		for _, test := range []struct {
			op   frame.Opcode
			dial func(*testing.T) *testClient
		}{
			{frame.Ping, r.connected}, {frame.Pong, r.connected}, {frame.Text, r.connected},
			{frame.Ping, r.dial}, {frame.Pong, r.dial},
		} {
			c := test.dial(t)
			payload := []byte(`{"id":5,"ping":{}}`)
			var flood []byte
			for range 200 {
				flood = frame.AppendMasked(flood, test.op, payload, [4]byte{9, 9, 9, 9})
			}
			c.conn.Write(flood)
			if got := c.closeCode(); got != cause.RateLimited {
				t.Errorf("opcode %d: got %d, want %d", test.op, got, cause.RateLimited)
			}
		}
		r.connected(t)
	})
}

// TestEarlyAndDribble verifies that frames sent together with the handshake are not lost,
// and that frames may be split at any position.
func TestEarlyAndDribble(t *testing.T) {
	eachWay(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{})
		conn, err := r.open()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		conn.SetDeadline(time.Now().Add(patience))
		head := strings.ReplaceAll("GET /ws/demo HTTP/1.1\n"+upgradeHead+"Sec-WebSocket-Protocol: hawser.v1.json\n\n",
			"\n", "\r\n")
		all := append([]byte(head), frame.AppendMasked(nil, frame.Text,
			[]byte(`[{"id":1,"connect":{}},{"id":2,"ping":{}}]`), [4]byte{1, 2, 3, 4})...)
		conn.Write(all)
		c := &testClient{t: t, conn: conn, br: bufio.NewReader(conn)}
		if resp, err := http.ReadResponse(c.br, nil); err != nil || resp.StatusCode != 101 {
			t.Fatal(resp, err)
		}
		if c.next().GetConnected() == nil || c.next().GetPong() == nil {
			t.Fatal("want connected and pong")
		}
		for _, b := range frame.AppendMasked(nil, frame.Text, []byte(`{"id":3,"ping":{}}`), [4]byte{1, 2, 3, 4}) {
			conn.Write([]byte{b})
		}
		if m := c.next(); m.GetPong() == nil || m.Id != 3 {
			t.Fatalf("got %v, want pong 3", m)
		}
	})
}

func TestStop_RefusesAndKeeps(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{})
		c := r.connected(t)
		r.server.Stop()
		if conn, err := net.Dial("tcp", r.addr); err == nil {
			conn.SetDeadline(time.Now().Add(patience))
			if _, err := conn.Read(make([]byte, 1)); err == nil {
				// The connection may already have been in the accept queue, in which case
				// it gets status 503.
				t.Log("answered while stopping")
			}
			conn.Close()
		}
		c.send(`{"id":5,"ping":{}}`)
		if m := c.next(); m.GetPong() == nil {
			t.Errorf("got %v, want pong: Stop must not touch connections", m)
		}
	})
}

// TestTLS verifies that the goroutine engine is used when the node terminates TLS.
func TestTLS(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "test"},
		NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	r := newRig(t, "goroutine", rigOptions{edge: func(c *Config) {
		c.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
		c.HeaderTimeout = 2 * time.Second
	}, actors: func(c *actors.Config) { c.OutboxBytes = 8 << 20 }})
	roots := x509.NewCertPool()
	cert, _ := x509.ParseCertificate(der)
	roots.AddCert(cert)
	config := &tls.Config{RootCAs: roots, ClientSessionCache: tls.NewLRUClientSessionCache(1)}
	raw, err := tls.Dial("tcp", r.addr, config)
	if err != nil {
		t.Fatal(err)
	}
	defer raw.Close()
	raw.SetDeadline(time.Now().Add(patience))
	conn, err := wsconform.Handshake(raw, "/ws/demo", "Sec-WebSocket-Protocol: hawser.v1.json")
	if err != nil {
		t.Fatal(err)
	}
	c := &testClient{t: t, conn: conn, br: bufio.NewReader(conn)}
	c.send(`[{"id":1,"connect":{}},{"id":2,"subscribe":{"channel":"news"}}]`)
	c.next()
	c.next()
	for n := range 500 {
		r.system.Deliver("demo", "news", 0, fmt.Appendf(nil, `"%d %s"`, n, strings.Repeat("y", n*20)))
	}
	for n := range 500 {
		if m := c.next(); !strings.HasPrefix(string(m.GetPublication().GetData()), fmt.Sprintf(`"%d `, n)) {
			t.Fatalf("got %.40q, want %d", m.GetPublication().GetData(), n)
		}
	}
	again, err := tls.Dial("tcp", r.addr, config)
	if err != nil {
		t.Fatal(err)
	}
	defer again.Close()
	for resumed, kind := range map[bool]string{false: "full", true: "resumed"} {
		r.until("one handshake was "+kind, func() bool { return r.counts.shaken(resumed) == 1 })
	}
	plain, err := net.Dial("tcp", r.addr) // a client that does not use TLS must do no harm
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprint(plain, "GET / HTTP/1.1\r\n\r\n")
	plain.Close()
}

func TestFallback_ServesPages(t *testing.T) {
	eachWay(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{edge: func(c *Config) {
			c.Fallback = http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
				fmt.Fprint(w, "page ", req.URL.Path)
			})
		}})
		resp := r.get("GET /some/page HTTP/1.1\nHost: x\n\n")
		body, _ := io.ReadAll(resp.Body)
		if resp.StatusCode != 200 || string(body) != "page /some/page" {
			t.Errorf("got %s %q", resp.Status, body)
		}
		r.until("the socket is counted out", func() bool { return r.sockets() == 0 })
	})
}

// TestAdmission_LimitBeginsLater sets a per-IP limit while a socket is open, and verifies
// that closing that socket does not loosen the limit.
func TestAdmission_LimitBeginsLater(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{})
		uncounted := r.connected(t)
		if err := r.server.SetLimits(admission.Limits{MaxConnsPerIP: 1}); err != nil {
			t.Fatal(err)
		}
		r.connected(t)
		uncounted.conn.Close()
		r.until("the uncounted socket is gone", func() bool { return r.server.Sockets() == 1 })
		if resp := r.get("GET / HTTP/1.1\nHost: x\n\n"); resp.StatusCode != admission.RefusePerIP.Status {
			t.Errorf("got %s, want 429: the counted socket is still there", resp.Status)
		}
	})
}
