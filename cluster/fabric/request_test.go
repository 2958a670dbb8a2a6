package fabric_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/fabrictest"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
)

func TestRequestAndAnswer(t *testing.T) {
	f := fabrictest.Open(t, fabrictest.Config(), fabrictest.NewRecorder())
	nc := natstest.Connect(t, f.URL())
	natstest.Service(t, nc, "hw.rpc.acme.billing.quote", func(m *nats.Msg) {
		_ = m.Respond(fmt.Appendf(nil, "%s|%s|%s",
			m.Data, m.Header.Get(bus.HeaderUser), m.Header.Get(bus.HeaderSession)))
	})
	for i := range 50 {
		got := request(t, f, "acme", "billing.quote", "ann", "s1", fmt.Append(nil, i))
		if want := fmt.Sprintf("%d|ann|s1", i); got.data != want || got.err != nil {
			t.Fatalf("got %+v, want %q", got, want)
		}
	}
	if n := f.Stats().RequestsInFlight; n != 0 {
		t.Errorf("got %d in flight, want 0", n)
	}
}

// Headers of the NATS micro protocol (ADR-32).
const headerText, headerCode = "Nats-Service-Error", "Nats-Service-Error-Code"

func TestRequestErrors(t *testing.T) {
	f := fabrictest.Open(t, fabrictest.Config(), fabrictest.NewRecorder())
	nc := natstest.Connect(t, f.URL())
	for _, c := range []struct {
		name      string
		header    nats.Header
		code      uint32
		text      string
		temporary bool
	}{
		{"plain", nats.Header{headerText: {"no such plan"}, headerCode: {"404"}}, 404, "no such plan", false},
		{"server", nats.Header{headerText: {"broken"}, headerCode: {"500"}}, 500, "broken", false},
		{"busy", nats.Header{headerText: {"busy"}, headerCode: {"503"}}, 503, "busy", true},
		{"rate", nats.Header{headerText: {"slower"}, headerCode: {"429"}}, 429, "slower", true},
		{"own", nats.Header{headerText: {"own"}, headerCode: {"70001"}}, 70001, "own", false},
		{"low", nats.Header{headerText: {"low"}, headerCode: {"1"}}, 500, "low", false},
		{"word", nats.Header{headerText: {"word"}, headerCode: {"E_BAD"}}, 500, "word", false},
		{"huge", nats.Header{headerText: {"huge"}, headerCode: {"99999999999"}}, 500, "huge", false},
		{"textonly", nats.Header{headerText: {"text"}}, 500, "text", false},
		{"codeonly", nats.Header{headerCode: {"409"}}, 409, "svc.codeonly failed", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			natstest.Service(t, nc, "hw.rpc.acme.svc."+c.name, func(m *nats.Msg) {
				_ = m.RespondMsg(&nats.Msg{Header: c.header})
			})
			e := fabrictest.WantError(t, request(t, f, "acme", "svc."+c.name, "", "s", nil).err, c.code, c.temporary)
			if e.Message != c.text {
				t.Errorf("got %q, want %q", e.Message, c.text)
			}
		})
	}
}

func TestRequestWithoutService(t *testing.T) {
	f := fabrictest.Open(t, fabrictest.Config(), fabrictest.NewRecorder())
	e := fabrictest.WantError(t, request(t, f, "acme", "nobody.home", "", "s", nil).err, status.CodeUnavailable, true)
	if want := "no service is available for nobody.home"; e.Message != want {
		t.Errorf("got %q, want %q", e.Message, want)
	}
}

func TestRequestTimesOut(t *testing.T) {
	cfg := fabrictest.Config()
	cfg.RPCTimeout = 20 * time.Millisecond
	f := fabrictest.Open(t, cfg, fabrictest.NewRecorder())
	nc := natstest.Connect(t, f.URL())
	asked := make(chan *nats.Msg, 10)
	natstest.Service(t, nc, "hw.rpc.acme.slow.op", func(m *nats.Msg) { asked <- m })
	for range 3 {
		fabrictest.WantError(t, request(t, f, "acme", "slow.op", "", "s", nil).err, status.CodeTimeout, true)
	}
	if n := f.Stats().RequestTimeouts; n != 3 {
		t.Errorf("got %d timeouts, want 3", n)
	}
	// A response that arrives after the timeout is counted and discarded.
	if err := natstest.Take(t, "request", asked).Respond(nil); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the late answer is counted", func() bool { return f.Stats().LateReplies == 1 })
}

func TestRequestsAreBounded(t *testing.T) {
	cfg := fabrictest.Config()
	cfg.PendingRequests = 3
	f := fabrictest.Open(t, cfg, fabrictest.NewRecorder())
	nc := natstest.Connect(t, f.URL())
	asked := make(chan *nats.Msg, 10)
	natstest.Service(t, nc, "hw.rpc.acme.slow.op", func(m *nats.Msg) { asked <- m })
	done := make(chan answer, 10)
	for range 3 {
		f.Request("acme", "slow.op", "", "s", "", "", nil, func(b []byte, err error) { done <- answer{string(b), err} })
	}
	e := fabrictest.WantError(t, request(t, f, "acme", "slow.op", "", "s", nil).err, status.CodeUnavailable, true)
	if want := "too many requests in flight on this node"; e.Message != want {
		t.Errorf("got %q, want %q", e.Message, want)
	}
	if s := f.Stats(); s.RequestsInFlight != 3 || s.RequestsRefused != 1 {
		t.Errorf("got %d in flight and %d refused, want 3 and 1", s.RequestsInFlight, s.RequestsRefused)
	}
	for range 3 {
		m := natstest.Take(t, "request", asked)
		// The second response must be discarded.
		if err := m.Respond([]byte("ok")); err != nil {
			t.Fatal(err)
		}
		if err := m.Respond([]byte("again")); err != nil {
			t.Fatal(err)
		}
	}
	for range 3 {
		if a := natstest.Take(t, "answer", done); a.data != "ok" || a.err != nil {
			t.Errorf("got %+v, want ok", a)
		}
	}
	natstest.Eventually(t, "second answers are counted", func() bool { return f.Stats().LateReplies == 3 })
}

func TestAnswerToAForgedInboxIsIgnored(t *testing.T) {
	f := fabrictest.Open(t, fabrictest.Config(), fabrictest.NewRecorder())
	nc := natstest.Connect(t, f.URL())
	// Requests use the same NATS connection as the subscription for responses. Once this request has
	// failed, the server must therefore have registered that subscription.
	fabrictest.WantError(t, request(t, f, "acme", "no.one", "", "s", nil).err, status.CodeUnavailable, true)
	for _, id := range []string{"zzzz", "!", "-1", "0"} {
		if err := nc.Publish(f.Parts().Endpoint.Requests.Inbox+id, nil); err != nil {
			t.Fatal(err)
		}
	}
	natstest.Eventually(t, "all are counted", func() bool { return f.Stats().LateReplies == 4 })
}

// TestRequestBesideAnArchive covers a backend's stream that stores and acknowledges every
// request. It verifies that the caller still gets the service's response, even if that
// response looks like an acknowledgement.
func TestRequestBesideAnArchive(t *testing.T) {
	s := natstest.RunServer(t, -1, func(o *server.Options) { o.JetStream, o.StoreDir = true, t.TempDir() })
	f := fabrictest.Open(t, fabrictest.ExternalConfig(s.ClientURL()), fabrictest.NewRecorder())
	fabrictest.EventuallyReady(t, f)
	nc := natstest.Connect(t, s.ClientURL())
	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	for name, subject := range map[string]string{"CALLS": "hw.rpc.>", "ORDERS": "orders.>"} {
		_, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: name, Subjects: []string{subject}})
		if err != nil {
			t.Fatal(err)
		}
	}
	stored := make(chan string, 100)
	var calls uint64 // each call is followed by an order
	natstest.Service(t, nc, "hw.rpc.acme.shop.quote", func(m *nats.Msg) {
		calls++
		go func(want uint64) { // waits until JetStream has stored and acknowledged the request
			for t.Context().Err() == nil {
				stream, err := js.Stream(t.Context(), "CALLS")
				if err == nil && stream.CachedInfo().State.Msgs >= want {
					_ = m.Respond([]byte("3"))
					return
				}
			}
		}(2*calls - 1)
	})
	natstest.Service(t, nc, "hw.rpc.acme.shop.order", func(m *nats.Msg) {
		go func() {
			ack, err := nc.Request("orders.new", m.Data, natstest.Patience)
			if err == nil {
				stored <- string(ack.Data)
				_ = m.Respond(ack.Data)
			}
		}()
	})
	for range 3 {
		if got := request(t, f, "acme", "shop.quote", "ann", "s1", []byte("x")); got.data != "3" || got.err != nil {
			t.Errorf("quote: got %+v, want 3", got)
		}
		got := request(t, f, "acme", "shop.order", "ann", "s1", []byte("x"))
		if want := natstest.Take(t, "acknowledgement", stored); got.data != want || got.err != nil {
			t.Errorf("order: got %+v, want %s", got, want)
		}
	}
	fabrictest.Close(t, f) // close before the server stops
}

// TestAcknowledgementAsAnswer covers a service that forwards an acknowledgement as its
// response, on a server that denies hawser access to the JetStream API. It verifies that
// the acknowledgement is returned if no other response arrives.
func TestAcknowledgementAsAnswer(t *testing.T) {
	s := natstest.RunServer(t, -1, func(o *server.Options) {
		o.Users = []*server.User{
			{
				Username:    "hawser",
				Password:    "x",
				Permissions: &server.Permissions{Publish: &server.SubjectPermission{Deny: []string{"$JS.>"}}},
			},
			{Username: "app", Password: "x"},
		}
	})
	cfg := fabrictest.ExternalConfig(s.ClientURL())
	cfg.User, cfg.Password, cfg.RPCTimeout = "hawser", "x", time.Minute
	f := fabrictest.Open(t, cfg, fabrictest.NewRecorder())
	fabrictest.EventuallyReady(t, f)
	nc, err := nats.Connect(s.ClientURL(), nats.UserInfo("app", "x"), nats.Timeout(natstest.Patience))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	const ack = `{"stream":"ORDERS","seq":7}`
	natstest.Service(t, nc, "hw.rpc.acme.shop.order", func(m *nats.Msg) { _ = m.Respond([]byte(ack)) })
	came, askStream := make(chan bool, 1), f.Parts().Endpoint.Requests.Archives.FetchInfo
	f.Parts().Endpoint.Requests.Archives.FetchInfo = func(s bus.StreamID, done func([]byte, error)) {
		askStream(s, done)
		came <- true
	}
	answers := make(chan answer, 2)
	f.Request("acme", "shop.order", "ann", "s1", "", "", nil, func(b []byte, err error) {
		answers <- answer{string(b), err}
	})
	natstest.Take(t, "acknowledgement", came)
	f.ExpirePending(time.Now().Add(cfg.RPCTimeout))
	if got := natstest.Take(t, "answer", answers); got.data != ack || got.err != nil {
		t.Errorf("got %+v, want %s", got, ack)
	}
	fabrictest.Close(t, f) // close before the server stops
}
