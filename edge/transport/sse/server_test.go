package sse

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"hawser/edge/frame"
	"hawser/edge/transport/admission"
	"hawser/tests/testkit"
)

// page is a response recorder that supports deadlines.
type page struct{ *httptest.ResponseRecorder }

func (page) SetReadDeadline(time.Time) error  { return nil }
func (page) SetWriteDeadline(time.Time) error { return nil }

// slowEngine is an Engine that is slow to start serving a connection.
type slowEngine struct {
	Engine
	conn  net.Conn
	ready chan struct{}
}

func (*slowEngine) StreamCommand(Proof) {}

func (*slowEngine) CanAdopt(*http.Request) bool { return false }

func (e *slowEngine) Serve(nc net.Conn, _ admission.Request, _ netip.Addr) error {
	e.conn = nc
	<-e.ready
	return nil
}

// TestCommandsComeInOrder verifies that commands stay in order if a client sends more of
// them as soon as it receives the stream's name.
func TestCommandsComeInOrder(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		e := &slowEngine{ready: make(chan struct{})}
		s := New(Config{Node: "n1", MaxMessageBytes: 1 << 10}, Deps{Admission: new(admission.Admission), Engine: e, Recorder: e})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		w := page{httptest.NewRecorder()}
		r := httptest.NewRequestWithContext(ctx, http.MethodPost, "/ws/demo", nil)
		r.Header.Set("Accept", admission.TypeLines)
		go s.serve(w, r, "demo", []byte("first"), nil) // exits when ctx is done
		synctest.Wait()
		var opened struct{ Stream, Secret string }
		if err := json.Unmarshal(w.Body.Bytes(), &opened); err != nil {
			t.Fatal(err)
		}
		second := make(chan error, 1)
		go func() { second <- s.Command("demo", opened.Stream, []byte("secret="+opened.Secret+"\nsecond")) }()
		synctest.Wait()
		close(e.ready)
		for _, want := range []string{"first", "second"} {
			b := make([]byte, 64)
			n, err := e.conn.Read(b)
			if err != nil {
				t.Fatal(err)
			}
			if h, size := frame.Next(b[:n]); string(b[h.Offset:size]) != want {
				t.Errorf("got %q, want %s", b[h.Offset:size], want)
			}
		}
		if err := <-second; err != nil {
			t.Error(err)
		}
	})
}

// TestBodyErrors verifies that other errors in reading the request body are not reported as
// "too large".
func TestBodyErrors(t *testing.T) {
	a := admission.New(admission.Config{}, nil, slog.New(slog.DiscardHandler))
	s := New(Config{Node: "n1", MaxMessageBytes: 128}, Deps{Admission: a})
	for want, body := range map[int]io.Reader{
		http.StatusRequestTimeout:        iotest.ErrReader(os.ErrDeadlineExceeded),
		http.StatusBadRequest:            iotest.ErrReader(io.ErrUnexpectedEOF),
		http.StatusRequestEntityTooLarge: strings.NewReader(strings.Repeat("x", 1000)),
	} {
		w := httptest.NewRecorder()
		if s.servePost(w, httptest.NewRequest(http.MethodPost, "/ws/demo?stream=n1.x", body), "demo"); w.Code != want {
			t.Errorf("got %d %s, want %d", w.Code, w.Body, want)
		}
	}
}
