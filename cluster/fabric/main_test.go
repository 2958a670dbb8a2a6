package fabric

import (
	"context"
	"os"
	"sync"
	"testing"
	"time"

	"hawser/actors/ports/brokertest"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
)

// TestMain runs the tests and fails if they leak goroutines.
func TestMain(m *testing.M) { os.Exit(natstest.RunTests(m)) }

// TestBroker runs the actors' broker conformance tests against a Fabric.
func TestBroker(t *testing.T) {
	brokertest.Run(t, func(t *testing.T) brokertest.Subject {
		node := newRecorder()
		f := openFabric(t, storedConfig(t), node)
		eventuallyStored(t, f)
		return brokertest.Subject{Broker: f, Kept: "h.room", Live: "fire", Publish: func(texts ...string) {
			for _, text := range texts {
				say(t, f, "h.room", text)
				natstest.Take(t, "publication", node.got)
			}
		}}
	})
}

// testConfig returns a configuration with short timeouts and an embedded server that runs
// on a free port without JetStream.
func testConfig() Config {
	cfg := DefaultConfig()
	cfg.NodeID = "n1"
	cfg.Embedded.Listen = "127.0.0.1:0"
	cfg.Embedded.JetStream = false
	cfg.InterestLinger = 50 * time.Millisecond
	cfg.GoneDelay = 50 * time.Millisecond
	cfg.CanaryInterval = 20 * time.Millisecond
	cfg.PendingMessages = 1024
	return cfg
}

// openFabric opens a fabric and closes it when the test ends.
func openFabric(t *testing.T, cfg Config, receiver Receiver) *Fabric {
	t.Helper()
	f, err := Open(t.Context(), cfg, receiver)
	if err != nil {
		t.Fatalf("open: %v", err)
	}
	t.Cleanup(func() { closeFabric(t, f) })
	return f
}

func closeFabric(t *testing.T, f *Fabric) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), natstest.Patience)
	defer cancel()
	if err := f.Close(ctx); err != nil {
		t.Errorf("close: %v", err)
	}
}

// delivery records one call to a Receiver.
type delivery struct {
	kind         bus.Kind
	tenant, name string
	seq          uint64
	data         string
}

// recorder is a Receiver that records all deliveries. Its held field lists the users and
// sessions on this node.
type recorder struct {
	got  chan delivery
	mu   sync.Mutex
	held map[string]int
}

func newRecorder() *recorder {
	return &recorder{got: make(chan delivery, 100_000), held: make(map[string]int)}
}

func (r *recorder) hold(tenant, name string, sessions int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.held[tenant+"."+name] = sessions
}

func (r *recorder) holds(tenant, name string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.held[tenant+"."+name]
}

func (r *recorder) Deliver(tenant string, p *clientv1.Publication) {
	r.got <- delivery{bus.KindFire, tenant, p.Channel, p.Seq, string(p.Data)}
}

func (r *recorder) Purged(tenant, channel string, seq uint64, final bool) {
	if final {
		r.got <- delivery{bus.KindForeign, tenant, channel, seq, "purged"}
	}
}

func (r *recorder) Lost(tenant, channel string, p *clientv1.Position) {
	r.got <- delivery{bus.KindForeign, tenant, channel, p.Seq, p.Incarnation}
}

func (r *recorder) DeliverUser(tenant, user string, data []byte) int {
	r.got <- delivery{bus.KindUser, tenant, user, 0, string(data)}
	return r.holds(tenant, user)
}

func (r *recorder) DeliverSession(tenant, session string, data []byte) bool {
	r.got <- delivery{bus.KindSession, tenant, session, 0, string(data)}
	return r.holds(tenant, session) > 0
}

// subscribe subscribes to a channel and waits until the subscription is ready.
func subscribe(t *testing.T, f *Fabric, tenant, channel string) {
	t.Helper()
	if err := trySubscribe(t, f, tenant, channel); err != nil {
		t.Fatalf("subscribe %s %s: %v", tenant, channel, err)
	}
}

func trySubscribe(t *testing.T, f *Fabric, tenant, channel string) error {
	t.Helper()
	ready := make(chan error, 2)
	f.Subscribe(tenant, channel, func(_ *clientv1.Position, err error) { ready <- err })
	return natstest.Take(t, "ready of "+channel, ready)
}

// publish sends a publication and waits until it is queued or, for a channel with history,
// stored.
func publish(f *Fabric, tenant, channel string, data []byte) error {
	done := make(chan error, 2)
	f.PublishChannel(tenant, &clientv1.Publication{Channel: channel, Data: data},
		func(_ *clientv1.Position, err error) { done <- err })
	return <-done
}

// answer is the result of one Request call.
type answer struct {
	data string
	err  error
}

func request(t *testing.T, f *Fabric, tenant, method, user, session string, data []byte) answer {
	t.Helper()
	done := make(chan answer, 2)
	f.Request(tenant, method, user, session, "", "", data, func(b []byte, err error) { done <- answer{string(b), err} })
	return natstest.Take(t, "answer of "+method, done)
}

// wantError verifies that err is a *status.Error with the given code and temporary flag.
func wantError(t *testing.T, err error, code uint32, temporary bool) *status.Error {
	t.Helper()
	e, ok := err.(*status.Error)
	if !ok {
		t.Fatalf("got %v, want an *Error", err)
	}
	if e.Code != code || e.Temporary != temporary {
		t.Fatalf("got %v (temporary %v), want code %d, temporary %v", e, e.Temporary, code, temporary)
	}
	return e
}

func eventuallyReady(t *testing.T, f *Fabric) {
	t.Helper()
	if !natstest.Poll(func() bool { return f.Ready() == nil }) {
		t.Fatalf("not ready: %v", f.Ready())
	}
}

// responseGone is the documented response to a direct message without a recipient.
const responseGone = `{"status":"gone"}`

// An outcome holds the arguments that a callback received.
type outcome[T any] struct {
	value T
	err   error
}

// awaitCallback runs an asynchronous call and waits for its result.
func awaitCallback[T any](ctx context.Context, start func(done func(T, error))) (T, error) {
	results := make(chan outcome[T], 1)
	start(func(value T, err error) { results <- outcome[T]{value, err} })
	select {
	case r := <-results:
		return r.value, r.err
	case <-ctx.Done():
		return *new(T), ctx.Err()
	}
}
