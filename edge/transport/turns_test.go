package transport

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"hawser/edge/transport/admission"
	"hawser/proto/support/lateness"
	"hawser/proto/support/ticks"
)

const (
	clientRequest = "GET /ws/demo HTTP/1.1\n" + upgradeHead + "Sec-WebSocket-Protocol: hawser.v1.json\n\n"
	healthRequest = "GET /ws/health HTTP/1.1\nHost: x\n\n"
)

// A busyRig is a server whose probe returns only when the test allows it.
type busyRig struct {
	*rig
	release func() // lets all probes return
}

func newBusyRig(t *testing.T, engine string, change func(*Config)) busyRig {
	released := make(chan struct{})
	r := busyRig{release: sync.OnceFunc(func() { close(released) })}
	r.rig = newRig(t, engine, rigOptions{
		edge: func(c *Config) {
			c.HeaderTimeout, c.Fallback = patience, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
			c.IsBackend = func(r *http.Request) bool { return r.URL.Query().Has("valid") }
			change(c)
		},
		deps: func(d *Deps) { d.CatchUp = func(context.Context) { <-released } },
	})
	t.Cleanup(r.release)
	return r
}

// useAllTurns makes the next client wait.
func (r busyRig) useAllTurns() {
	for r.server.admission.Turnstile().TryEnter() {
	}
}

// startWaiting sends a request that has to wait. The function returns the response's status and body, or the error.
func (r busyRig) startWaiting(request string) (socket net.Conn, outcome func() string) {
	r.t.Helper()
	before := r.server.TurnStats().Waiting
	socket, err := net.Dial("tcp", r.addr)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { socket.Close() })
	socket.SetDeadline(time.Now().Add(patience))
	result := make(chan string, 1) // never closed
	go func() { result <- roundTrip(r.wrap(socket), request) }()
	r.until("the client waits", func() bool { return r.server.TurnStats().Waiting > before })
	return socket, func() string { return <-result }
}

// roundTrip sends a request. It returns the response's status, followed by the body of a refusal, or else the error.
func roundTrip(c net.Conn, request string) string {
	fmt.Fprint(c, strings.ReplaceAll(request, "\n", "\r\n"))
	response, err := http.ReadResponse(bufio.NewReader(c), nil)
	switch {
	case err != nil:
		return "error: " + err.Error()
	case response.StatusCode < http.StatusBadRequest:
		return response.Status
	}
	body, _ := io.ReadAll(response.Body)
	return response.Status + " " + string(body)
}

// askAsOtherProgram sends a request from a program whose ClientHello differs from that of the rig's clients.
func (r *rig) askAsOtherProgram(request string) string {
	c, err := net.Dial("tcp", r.addr)
	if err != nil {
		r.t.Fatal(err)
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(patience))
	if r.tls != nil {
		c = tls.Client(c, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"http/1.1"}})
	}
	return roundTrip(c, request)
}

func wantOutcome(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Errorf("got %q, want %q in it", got, want)
	}
}

// TestTurns_OthersDoNotWait verifies that only new clients wait while a node is busy.
func TestTurns_OthersDoNotWait(t *testing.T) {
	eachSocket(t, func(t *testing.T, engine string) {
		r := newBusyRig(t, engine, func(*Config) {})
		established := r.connected(t)
		wantOutcome(t, r.askAsOtherProgram(healthRequest), "200")
		r.useAllTurns()
		_, webSocket := r.startWaiting(clientRequest)
		_, stream := r.startWaiting("GET /ws/demo?channel=a HTTP/1.1\nHost: x\nAccept: text/event-stream\n\n")

		for range 20 {
			wantOutcome(t, r.askAsOtherProgram(healthRequest), "200")
			wantOutcome(t, r.askAsOtherProgram(backendRequest), "200")
		}
		established.send(`{"id":2,"ping":{}}`)
		if m := established.next(); m.GetPong() == nil {
			t.Errorf("got %v, want pong", m)
		}
		if got := r.server.TurnStats().Waiting; got != 2 {
			t.Errorf("%d clients are waiting, want 2", got)
		}
		r.release()
		wantOutcome(t, webSocket(), "101")
		wantOutcome(t, stream(), "200")
	})
}

// TestTurns_PassIsNoTurn verifies that a client that looks like a health check still waits, after its TLS handshake.
func TestTurns_PassIsNoTurn(t *testing.T) {
	r := newBusyRig(t, overTLS, func(*Config) {})
	r.ask(healthRequest)
	r.useAllTurns()
	for range 10 {
		r.startWaiting(clientRequest)
	}
	if got := r.counts.shaken(false); got != 1+4 {
		t.Errorf("got %d TLS handshakes, want the health check's and 4 more", got)
	}
}

func TestTurns_Streams(t *testing.T) {
	for _, engine := range []string{overHTTP2, overHTTP3} {
		t.Run(engine, func(t *testing.T) {
			r := newBusyRig(t, engine, func(*Config) {})
			r.connected(t)
			r.useAllTurns()
			_, outcome := r.startWaiting(clientRequest)
			r.release()
			wantOutcome(t, outcome(), "101")
		})
	}
}

func TestTurns_ClientGivesUp(t *testing.T) {
	if !pollSupported {
		t.Skip("only Linux reports that a peer has left")
	}
	eachSocket(t, func(t *testing.T, engine string) {
		r := newBusyRig(t, engine, func(*Config) {})
		r.useAllTurns()
		socket, outcome := r.startWaiting(clientRequest)
		socket.(*net.TCPConn).CloseWrite()
		r.release()
		wantOutcome(t, outcome(), "error")
		r.until("the socket is closed", func() bool { return r.server.Sockets() == 0 })
		r.counts.with(func() {
			if c := r.counts; len(c.secured)+len(c.refused)+c.opened > 0 {
				t.Errorf("got TLS handshakes %v, refusals %v and %d connections; want none", c.secured, c.refused, c.opened)
			}
		})
		if got := r.server.TLSStats().Abandoned; r.tls != nil && got != 1 {
			t.Errorf("got %d abandoned handshakes, want 1", got)
		}
	})
}

func TestTurns_Expiry(t *testing.T) {
	const maxWait = time.Second
	eachSocket(t, func(t *testing.T, engine string) {
		r := newBusyRig(t, engine, func(c *Config) { c.HeaderTimeout = maxWait })
		r.useAllTurns()
		_, outcome := r.startWaiting(clientRequest)
		<-time.After(maxWait + 100*time.Millisecond) // also lets the poll engine check its deadlines
		r.release()
		if r.tls == nil {
			wantOutcome(t, outcome(), `"reason":"overloaded","temporary":true`)
		} else if wantOutcome(t, outcome(), "error"); r.counts.shaken(false) > 0 || r.server.TLSStats().TimedOut != 1 {
			t.Errorf("got %d TLS handshakes and %+v, want only a timeout", r.counts.shaken(false), r.server.TLSStats())
		}
		if r.counts.refusedAs(admission.RefuseOverloaded) != 1 || r.counts.refusedAs(admission.RefuseHeaderTimeout) != 0 {
			t.Errorf("got refusals %v, want only one for the overload", r.counts.refused)
		}
	})
}

func TestTurns_WaitersCountAsConnections(t *testing.T) {
	for _, engine := range []string{"auto", "goroutine"} {
		r := newBusyRig(t, engine, func(c *Config) { c.Limits.MaxConns = 1 })
		r.useAllTurns()
		r.startWaiting(clientRequest)
		wantOutcome(t, r.askAsOtherProgram(clientRequest), `"reason":"full"`)
	}
}

// TestTurns_RefusalsSaveCryptography verifies that a node that must refuse its clients completes few TLS handshakes,
// but all those of health checks.
func TestTurns_RefusalsSaveCryptography(t *testing.T) {
	t.Run("full", func(t *testing.T) {
		r := newRig(t, overTLS, rigOptions{edge: func(c *Config) { c.Limits.MaxConns = 1 }})
		r.connected(t)
		wantFewHandshakes(t, r, admission.RefuseFull, 32, 10)
	})
	t.Run("not ready", func(t *testing.T) {
		r := newRig(t, overTLS, rigOptions{deps: func(d *Deps) { d.IsBehind = func() bool { return true } }})
		wantFewHandshakes(t, r, admission.RefuseNotReady, 32, 10)
	})
	t.Run("late", func(t *testing.T) {
		var meter lateness.Meter
		isBehind := func() bool { // keeps the node late for as long as clients arrive
			meter.Record(time.Second)
			return true
		}
		if err := ticks.Await(t.Context(), 50*time.Millisecond, func() bool { return isBehind() && meter.IsLate() }); err != nil {
			t.Fatal(err)
		}
		r := newRig(t, overTLS, rigOptions{deps: func(d *Deps) { d.IsBehind, d.Lateness = isBehind, &meter }})
		wantFewHandshakes(t, r, admission.RefuseNotReady, 4, 1)
	})
}

func wantFewHandshakes(t *testing.T, r *rig, refusal *admission.Refusal, burst int, perSecond float64) {
	wantOutcome(t, r.askAsOtherProgram(healthRequest), "200")
	const clients = 300
	began, before := time.Now(), r.counts.shaken(false)
	for i := range clients {
		c, err := r.open()
		if err != nil {
			t.Fatal(err)
		}
		if got := roundTrip(c, clientRequest); i == 0 {
			wantOutcome(t, got, `"reason":"`+refusal.Reason)
		}
		c.Close()
	}
	handshakes, limit := r.counts.shaken(false)-before, burst+int(perSecond*time.Since(began).Seconds())
	if dropped := int(r.server.TLSStats().Refused); handshakes > limit || handshakes+dropped != clients {
		t.Errorf("got %d TLS handshakes and %d dropped ones, want at most %d handshakes of %d", handshakes, dropped, limit, clients)
	}
	if got := r.counts.refusedAs(refusal); got != clients {
		t.Errorf("got %d refusals, want %d", got, clients)
	}
	for range 10 {
		wantOutcome(t, r.askAsOtherProgram(healthRequest), "200")
	}
}
