//go:build slow

package transport

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"hawser/edge/frame"
	"hawser/edge/transport/admission"
	clientv1 "hawser/proto/client/v1"
)

// farewell verifies that c receives a disconnect message, a close frame, and nothing else.
// It returns the disconnect message.
func (c *testClient) farewell() *clientv1.Disconnect {
	c.t.Helper()
	// SDKs send commands as soon as the socket is open.
	c.send(`[{"id":1,"connect":{}},{"id":2,"publish":{"channel":"x","data":1}}]`)
	d := c.next().GetDisconnect()
	if d == nil {
		c.t.Fatal("got another message than disconnect")
	}
	op, payload, err := c.frame()
	if err != nil || op != frame.Close || len(payload) < 2 ||
		uint32(payload[0])<<8|uint32(payload[1]) != d.Code || len(payload) > 125 {
		c.t.Fatalf("got opcode %d, % x, %v, want a close frame with %d", op, payload, err, d.Code)
	}
	if _, _, err := c.frame(); err != io.EOF {
		c.t.Errorf("got %v after the close frame, want the end", err)
	}
	return d
}

// TestPageIsTold verifies that a browser receives a refusal over the WebSocket, because
// browsers hide the HTTP response from pages. Other clients get an HTTP error. In neither
// case is a connection created.
func TestPageIsTold(t *testing.T) {
	eachSocket(t, func(t *testing.T, engine string) {
		for _, test := range []struct {
			name    string
			limits  admission.Limits
			request string
			refusal *admission.Refusal
			want    *clientv1.Disconnect
		}{
			{"rate", admission.Limits{AcceptRate: 1, AcceptBurst: 1, Origins: []string{"*"}}, page,
				admission.RefuseRate, &clientv1.Disconnect{Code: 1013, Reason: "accept_rate", Reconnect: true}},
			{"per ip", admission.Limits{MaxConnsPerIP: 1, Origins: []string{"*"}}, page, admission.RefusePerIP,
				&clientv1.Disconnect{Code: 1013, Reason: "per_ip", Reconnect: true, RetryAfterMs: 30_000}},
			{"origin", admission.Limits{Origins: []string{"https://example.org"}}, page, admission.RefuseOrigin,
				&clientv1.Disconnect{Code: 4403, Reason: "origin", Reconnect: true}},
			{"tenant", admission.Limits{}, strings.Replace(page, "/ws/demo", "/ws/my.app", 1), admission.RefuseTenant,
				&clientv1.Disconnect{Code: 4400, Reason: "bad_tenant"}},
		} {
			t.Run(test.name, func(t *testing.T) {
				r := newRig(t, engine, rigOptions{edge: func(c *Config) { c.Limits = test.limits }})
				r.connected(t)
				resp, c := r.ask(test.request)
				if resp.StatusCode != http.StatusSwitchingProtocols ||
					resp.Header.Get("Sec-Websocket-Protocol") != "hawser.v1.json" {
					t.Fatalf("got %s %v, want 101", resp.Status, resp.Header)
				}
				got := c.farewell()
				if test.refusal == admission.RefuseRate {
					if got.RetryAfterMs == 0 || got.RetryAfterMs > 2000 {
						t.Errorf("got a slot in %d ms, want the next second", got.RetryAfterMs)
					}
					got.RetryAfterMs = 0
				}
				if got.String() != test.want.String() {
					t.Errorf("got %v, want %v", got, test.want)
				}
				if n := r.counts.refusedAs(test.refusal); n != 1 || r.system.Conns() != 1 {
					t.Errorf("counted %d refusals and %d connections, want one of each", n, r.system.Conns())
				}
				if test.refusal.RetryAfter == 0 {
					return
				}
				resp, _ = r.ask(strings.Replace(page, "Origin:", "X-Origin:", 1))
				if resp.StatusCode != test.refusal.Status || resp.Header.Get("Retry-After") == "" {
					t.Errorf("a program got %s %v, want %d with Retry-After",
						resp.Status, resp.Header, test.refusal.Status)
				}
			})
		}
	})
}

// TestHeldRefusals verifies the handling of refused sockets that are held open for their
// response. They are limited in number, do not count as connections, and eventually time
// out.
func TestHeldRefusals(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{edge: func(c *Config) {
			c.HeaderTimeout = 2 * time.Second
			c.Limits = admission.Limits{MaxConnsPerIP: 1}
		}})
		r.connected(t)
		a := r.server.admission
		for range admission.MaxHeld - 1 {
			a.Enter(netip.MustParseAddr("127.0.0.1"), 0)
		}
		silent, err := net.Dial("tcp", r.addr) // occupies the last slot until the header timeout
		if err != nil {
			t.Fatal(err)
		}
		defer silent.Close()
		silent.SetDeadline(time.Now().Add(patience))
		r.until("the refused socket is held", func() bool { return a.Held() == admission.MaxHeld })
		if n := r.server.Sockets(); n != 1 {
			t.Errorf("got %d sockets, want 1", n)
		}
		if resp, _ := r.ask(page); resp.StatusCode != http.StatusTooManyRequests {
			t.Errorf("beyond the limit: got %s, want 429", resp.Status)
		}
		resp, err := http.ReadResponse(bufio.NewReader(silent), nil)
		if err != nil || resp.StatusCode != http.StatusTooManyRequests {
			t.Errorf("who sends nothing: got %v, %v, want 429", resp, err)
		}
		silent.Close()
		r.until("the place is free", func() bool { return a.Held() == admission.MaxHeld-1 })
		if resp, c := r.ask(page); resp.StatusCode != http.StatusSwitchingProtocols || c.farewell().Reason != "per_ip" {
			t.Errorf("then: got %s, want 101", resp.Status)
		}
		if n := r.counts.refusedAs(admission.RefusePerIP); n != 3 {
			t.Errorf("counted %d refusals, want the 3 that were sent", n)
		}
	})
}
