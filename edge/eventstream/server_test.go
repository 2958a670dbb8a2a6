package eventstream

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"hawser/edge/admission"
	"hawser/edge/frame"
	"hawser/tests/testkit"
)

// page is an answer that is kept.
type page struct{ *httptest.ResponseRecorder }

func (page) SetReadDeadline(time.Time) error  { return nil }
func (page) SetWriteDeadline(time.Time) error { return nil }

// slowEngine takes its time to serve a connection.
type slowEngine struct {
	conn  net.Conn
	ready chan struct{}
}

func (*slowEngine) Enter() *admission.Refusal { return nil }
func (*slowEngine) Leave()                    {}

func (e *slowEngine) Serve(nc net.Conn, _ admission.Request, _ netip.Addr) error {
	e.conn = nc
	<-e.ready
	return nil
}

// TestCommandsComeInOrder: a client may say more as soon as it has the name of its stream.
func TestCommandsComeInOrder(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		e := &slowEngine{ready: make(chan struct{})}
		s := New("n1", 1<<10, new(admission.Admission), e, nil)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		w := page{httptest.NewRecorder()}
		r := httptest.NewRequestWithContext(ctx, http.MethodPost, "/ws/demo", nil)
		r.Header.Set("Accept", admission.TypeLines)
		go s.serve(w, r, "demo", []byte("first"), nil) // ends with ctx
		synctest.Wait()
		var opened struct{ Stream string }
		if err := json.Unmarshal(w.Body.Bytes(), &opened); err != nil {
			t.Fatal(err)
		}
		second := make(chan error, 1)
		go func() { second <- s.Command("demo", opened.Stream, []byte("second")) }()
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
