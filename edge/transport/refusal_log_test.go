package transport

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"hawser/edge/transport/admission"
)

// loggedRig is a rig whose transport log can be read. Its header timeout never expires.
type loggedRig struct {
	*rig
	mu   sync.Mutex
	text bytes.Buffer // guarded by mu
}

func newLoggedRig(t *testing.T, engine string, change func(*Config)) *loggedRig {
	r := new(loggedRig)
	r.rig = newRig(t, engine, rigOptions{
		edge: func(c *Config) {
			c.HeaderTimeout, c.Fallback = time.Minute, NotFound
			change(c)
		},
		deps: func(d *Deps) { d.Logger = slog.New(slog.NewJSONHandler(r, nil)) },
	})
	return r
}

func (r *loggedRig) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.text.Write(p)
}

// wantLine makes a mistake twice, and requires one info line that contains all words.
func (r *loggedRig) wantLine(mistake func(), words ...string) {
	r.t.Helper()
	for range 2 {
		mistake()
	}
	r.until("the refusal is logged with "+words[0], func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.text.Len() > 0 && r.server.Sockets() == 0
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	got := r.text.String()
	r.text.Reset()
	if strings.Count(got, "\n") != 1 || strings.Contains(got, "hunter2") {
		r.t.Errorf("got %q, want one line without a credential", got)
	}
	for _, word := range append(words, `"level":"INFO"`) {
		if !strings.Contains(got, word) {
			r.t.Errorf("got %q, want %q in it", got, word)
		}
	}
}

// send returns a mistake that writes text to a socket without TLS, and waits for the server to end it.
func (r *loggedRig) send(text string, closesFirst bool) func() {
	return func() {
		conn, err := net.Dial("tcp", r.addr)
		if err != nil {
			r.t.Fatal(err)
		}
		defer conn.Close()
		conn.SetDeadline(time.Now().Add(patience))
		io.WriteString(conn, text)
		if closesFirst {
			conn.(*net.TCPConn).CloseWrite()
		}
		if _, err := io.ReadAll(conn); isTimeout(err) {
			r.t.Errorf("%q: the server is still waiting", text)
		}
	}
}

// failTLS returns a mistake that starts a TLS handshake, which must fail without a timeout.
func (r *loggedRig) failTLS(config func(net.Conn) *tls.Config) func() {
	return func() {
		conn, err := net.Dial("tcp", r.addr)
		if err != nil {
			r.t.Fatal(err)
		}
		defer conn.Close()
		conn.SetDeadline(time.Now().Add(patience))
		if err := tls.Client(conn, config(conn)).Handshake(); err == nil || isTimeout(err) {
			r.t.Errorf("TLS handshake: got %v, want a prompt failure", err)
		}
	}
}

func verifying(net.Conn) *tls.Config { return &tls.Config{ServerName: "ws.example.org"} }

const proxyV1 = "PROXY TCP4 192.0.2.1 192.0.2.2 1 2\r\n"

func TestOtherProtocolsAreLogged(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		r := newLoggedRig(t, engine, func(*Config) {})
		r.wantLine(r.failTLS(verifying), "does not use TLS", "edge.tls_cert_file", `"remote":"127.0.0.1"`)
		if n := r.counts.refusedAs(admission.RefuseBadRequest); n != 2 {
			t.Errorf("counted %d TLS handshakes as bad_request, want 2", n)
		}
		r.wantLine(r.send(proxyV1, false), "PROXY protocol header", "edge.proxy_protocol_from")
		r = newLoggedRig(t, engine, func(*Config) {}) // each kind of refusal is logged only once
		r.wantLine(r.send(string(proxyV4)+"GET / HTTP/1.1\r\n\r\n", false), "PROXY protocol header")
		r.wantLine(r.send("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", false), "h2c")
		r.wantLine(r.send(`CONNECT {"pass":"hunter2"}`+"\r\n", false), "not HTTP", "nats.listen")
		r.wantLine(r.send("GET /ws/demo HTTP/1.1\r\n", true), "not valid HTTP/1.1")

		r = newLoggedRig(t, engine, func(c *Config) { c.ProxyFrom = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")} })
		r.wantLine(r.send("GET / HTTP/1.1\r\n\r\n", false), "does not start with a valid PROXY protocol header")
		r.wantLine(r.send(proxyV1+"\x16\x03\x01", false), "does not use TLS", `"remote":"192.0.2.1"`)
	})
}

func TestTLSMistakesAreLogged(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		r := newLoggedRig(t, engine, func(c *Config) {
			offerHTTP2(t, c)
			c.Engine = engine
		})
		r.wantLine(r.send("DELETE / HTTP/1.1\r\n\r\n", false), "tls_required", "proxy_pass https://")
		r.wantLine(r.send(string(proxyV4), false), "edge.proxy_protocol_from")
		r.wantLine(r.send("SSH-2.0-scanner\r\n", false), "neither TLS nor HTTP")
		r.wantLine(r.failTLS(verifying), "TLS handshake failed", "bad certificate", "intermediate")
		r.wantLine(r.failTLS(func(conn net.Conn) *tls.Config {
			return &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(tls.ConnectionState) error { return conn.Close() }}
		}), "the client closed the connection")
	})
}

func TestRefusedRequestsAreLogged(t *testing.T) {
	eachSocket(t, func(t *testing.T, engine string) {
		r := newLoggedRig(t, engine, func(c *Config) { c.Limits.Origins = []string{"https://app.example.org"} })
		const secrets = "?token=hunter2 HTTP/1.1\nAuthorization: Bearer hunter2\nCookie: a=hunter2\n"
		without := func(header string) string { return strings.Replace(upgradeHead, header, "X-"+header, 1) }
		for _, c := range []struct{ target, headers, words string }{
			{"GET /ws/demo", without("Upgrade: "), "lacks the header Upgrade|proxy_set_header"},
			{"GET /ws/demo", without("Connection: "), "lacks the header Connection"},
			{"GET /ws/demo", without("Sec-WebSocket-Version"), "lacks the header Sec-WebSocket-Version"},
			{"GET /ws/demo", without("Sec-WebSocket-Key"), "bad_key|forwards"},
			{"GET /ws/demo", without("Host"), "lacks the Host header"},
			{"GET /ws/demo", "Host: x\n", "a plain HTTP request"},
			{"GET /ws/demo", upgradeHead, "subprotocol|raw path"},
			{"GET /ws/demo/hunter2", upgradeHead, "bad_path|/ws/demo/…"},
			{"GET /ws/demo", upgradeHead + "Origin: https://a.example\n", "https://a.example|edge.origins|Host header|app.example.org"},
			{"POST /ws/demo", "Host: x\nOrigin: https://b.example\n", "origin not allowed|https://b.example"},
			{"GET /ws/demo", "Host: x\nAccept: text/event-stream\n", "channel"},
			{"GET /.env", "Host: x\n", "not_found|scanners"},
			{"GET /socket", upgradeHead, "not an endpoint|/ws/TENANT"},
			{"GET /app/hunter2", upgradeHead, "pusher.apps"},
			{"GET /connection/websocket", upgradeHead, "centrifugo.tenant"},
			{"POST /connection/http_stream", "Host: x\n", "WebSocket transport"},
			{"POST /v1/publish", "Host: x\n", "applications.listen"},
		} {
			r.wantLine(func() { r.get(c.target + secrets + c.headers + "\n") }, strings.Split(c.words, "|")...)
		}
		r.notReady.Store(true)
		r.wantLine(func() { // a failed health check adds no line
			r.get("GET /ws/health HTTP/1.1\n" + upgradeHead + "\n")
			r.get("GET /ws/a.b HTTP/1.1\n" + upgradeHead + "\n")
		}, "bad_tenant")
	})
}

func TestDoubledSlashes(t *testing.T) {
	eachSocket(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{})
		for _, path := range []string{"//ws/demo", "/ws//demo"} {
			resp := r.get(fmt.Sprintf("GET %s HTTP/1.1\n%sSec-WebSocket-Protocol: hawser.v1.json\n\n", path, upgradeHead))
			if resp.StatusCode != http.StatusSwitchingProtocols {
				t.Errorf("%s: got %s, want 101", path, resp.Status)
			}
		}
		r.until("both clients have a session", func() (ok bool) {
			r.counts.with(func() { ok = r.counts.opened == 2 })
			return ok
		})
		if resp := r.get("GET //ws/health HTTP/1.1\nHost: x\n\n"); resp.StatusCode != http.StatusOK {
			t.Errorf("health check: got %s, want 200", resp.Status)
		}
	})
}
