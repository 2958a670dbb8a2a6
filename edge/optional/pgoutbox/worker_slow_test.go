//go:build slow

package pgoutbox_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/prometheus/client_golang/prometheus"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
	"hawser/edge/backend/api"
	"hawser/edge/observe/metrics"
	"hawser/edge/optional/pgoutbox"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/channelrule"
	"hawser/proto/support/conditions"
	"hawser/proto/support/statemap"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

var rules = []channelrule.Rule{
	{Pattern: "log.*", Class: channelrule.History, HistoryMessages: 1000, HistoryBytes: 8 << 20},
	{Pattern: "sum.*", Class: channelrule.State, StateAge: time.Hour, StateBytes: 64 << 20, StateLease: time.Minute},
}

type callback = func(*clientv1.Position, error)

// faultyFabric passes each call through a function that can delay it or change its result. It gives each
// publication a new idempotency key, as if two minutes had passed since the last one.
type faultyFabric struct {
	api.States
	fabric     *atomic.Pointer[fabric.Fabric]
	beforeRead func()
	write      func(send func(callback), done callback)
}

func (f faultyFabric) Checkpoint(
	ctx context.Context,
	tenant, channel string,
	since *clientv1.Position,
) (*clusterv1.Checkpoint, error) {
	f.beforeRead()
	return f.fabric.Load().Checkpoint(context.WithoutCancel(ctx), tenant, channel, since)
}

func (f faultyFabric) PublishAfter(
	tenant, _, stamp string,
	after *clientv1.Position,
	p *clientv1.Publication,
	done callback,
) {
	f.write(func(done callback) { f.fabric.Load().PublishAfter(tenant, rand.Text(), stamp, after, p, done) }, done)
}

func (f faultyFabric) Update(tenant string, u *clientv1.Update, _, _ string, _ bool, done callback) {
	f.write(func(done callback) { f.fabric.Load().States().Update(tenant, u, "", "", false, done) }, done)
}

// world is a real database and a real NATS server.
type world struct {
	db     harness.Postgres
	fabric *fabric.Fabric
	layout []channelrule.Rule // for Worker.SetRules
	adjust func(*pgoutbox.Deps)
}

func startWorld(t *testing.T, settings ...string) world {
	return world{harness.StartPostgres(t, settings...), startFabric(t), rules, func(*pgoutbox.Deps) {}}
}

func startFabric(t *testing.T) *fabric.Fabric {
	cfg := fabric.DefaultConfig()
	cfg.NodeID, cfg.Classes = "n1", history.Classes{{Rule: rules[0]}, {Rule: rules[1]}}
	cfg.URL = natstest.RunServer(t, -1, func(o *server.Options) {
		o.JetStream, o.StoreDir = true, t.TempDir()
	}).ClientURL()
	f, err := fabric.Open(t.Context(), cfg, struct{ fabric.Receiver }{}) // nobody subscribes
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testkit.Patience)
		defer cancel()
		f.Close(ctx)
	})
	testkit.Eventually(t, "the streams are usable", func() bool { return f.HistoryReady() == nil })
	return f
}

func (w world) healthyFabric() faultyFabric {
	current := new(atomic.Pointer[fabric.Fabric])
	current.Store(w.fabric)
	return faultyFabric{w.fabric.States(), current, func() {}, func(send func(callback), done callback) { send(done) }}
}

// startWorker returns when the worker has the lease. The worker calls beforeStep in its main loop.
func (w world) startWorker(t *testing.T, f faultyFabric, beforeStep func()) (stop func()) {
	_, stop = w.startWorkerAt(t, w.db.URL(), f, beforeStep)
	return stop
}

func (w world) startWorkerAt(
	t *testing.T,
	url string,
	f faultyFabric,
	beforeStep func(),
) (worker *pgoutbox.Worker, stop func()) {
	worker, stop = w.launchWorker(t, url, f, beforeStep)
	if !testkit.Poll(func() bool { return worker.Stats().Active }) {
		t.Fatalf("the worker is not active: %q", worker.Problems())
	}
	return worker, stop
}

// launchWorker is like startWorkerAt, but does not wait for the lease.
func (w world) launchWorker(
	t *testing.T,
	url string,
	f faultyFabric,
	beforeStep func(),
) (_ *pgoutbox.Worker, stop func()) {
	logger := slog.New(slog.DiscardHandler)
	deps := pgoutbox.Deps{
		Execute: api.New(api.Config{}, api.Deps{Recorder: metrics.New(prometheus.NewRegistry()), Logger: logger},
			api.Access{Rules: rules}).Execute,
		ClusterID: func() string { return "c1" },
		Node:      rand.Text(),
		IsMember:  func(string) bool { return true },
		Channels:  f,
		States:    f,
		IsReady:   func() bool { beforeStep(); return true },
		IsRemoved: func(string) bool { return false },
		Log:       conditions.NewLog(logger),
	}
	w.adjust(&deps)
	worker := pgoutbox.New(deps)
	worker.SetRules(w.layout)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { worker.Run(ctx, pgoutbox.Config{URL: url, Tenants: []string{api.AnyTenant}}) })
	t.Cleanup(running.Wait)
	return worker, func() { cancel(); running.Wait() }
}

// addRows adds the numbers from 1 to n to a channel. Each row has its own writer.
func (w world) addRows(t *testing.T, channel string, n int) {
	call := "hawser.publish('demo', $1, to_jsonb(n))"
	if strings.HasPrefix(channel, "sum.") {
		call = `hawser.enqueue('update', format('{"tenant":"demo","channel":"%s","ops":[{"op":"increment","key":"a","data":%s}]}', $1::text, n)::jsonb)`
	}
	w.db.Run(t, "SELECT set_config('hawser.stamp', '', false), "+call+" FROM generate_series(1, $2) n", channel, n)
}

func (w world) wantRows(t *testing.T, channel string, n int) {
	t.Helper()
	if strings.HasPrefix(channel, "sum.") {
		ops, _, err := w.fabric.States().Read(t.Context(), "demo", channel, nil)
		if want := fmt.Sprint(n * (n + 1) / 2); err != nil || len(ops) != 1 || string(ops[0].Data) != want {
			t.Errorf("got %v, %v; want the sum %s", ops, err, want)
		}
		return
	}
	pages := make(chan *clientv1.History, 1)
	w.fabric.History("demo", &clientv1.GetHistory{Channel: channel, Limit: 1000},
		func(h *clientv1.History, _ error) { pages <- h })
	all := (<-pages).GetPublications()
	for i, p := range all {
		if string(p.Data) != fmt.Sprint(i+1) {
			t.Fatalf("publication %d is %s", i+1, p.Data)
		}
	}
	if len(all) != n {
		t.Errorf("got %d publications, want %d", len(all), n)
	}
}

// TestFormerWorker freezes a worker at the worst moments, while its own clock says that it has the lease.
// Its successor runs so many rows that a state channel forgets the first writer.
func TestFormerWorker(t *testing.T) {
	w := startWorld(t)
	for _, channel := range []string{"log.read", "log.write", "sum.read", "sum.write"} {
		t.Run(channel, func(t *testing.T) {
			const rows = statemap.MaxWriters + 10
			var frozen, responded atomic.Bool
			lane, thawLane := context.WithCancel(t.Context())
			loop, thawLoop := context.WithCancel(t.Context())
			freezeAt := func(moment string) {
				if strings.HasSuffix(channel, moment) {
					frozen.Store(true)
					<-lane.Done()
				}
			}
			f := w.healthyFabric()
			f.beforeRead = func() { freezeAt("read") }
			f.write = func(send func(callback), done callback) {
				freezeAt("write")
				send(func(p *clientv1.Position, err error) { responded.Store(true); done(p, err) })
			}
			var stopped atomic.Bool
			stop := w.startWorker(t, f, func() {
				if frozen.Load() {
					stopped.Store(true)
					<-loop.Done()
				}
			})
			w.addRows(t, channel, rows)
			testkit.Eventually(t, "the worker is frozen", stopped.Load)
			w.db.Run(t, "UPDATE hawser.outbox_lease SET expires_at = now()")
			w.startWorker(t, w.healthyFabric(), func() {})
			w.db.AwaitEmpty(t)
			thawLane()
			if strings.HasSuffix(channel, "write") {
				testkit.Eventually(t, "the late write has a result", responded.Load)
			} else {
				testkit.Stays(t, 200*time.Millisecond, "the former worker writes nothing", func() bool {
					return !responded.Load()
				})
			}
			thawLoop()
			stop()
			w.wantRows(t, channel, rows)
		})
	}
}

// TestUnknownOutcomes loses some writes and some acknowledgments, and delivers some writes late.
func TestUnknownOutcomes(t *testing.T) {
	w, random := startWorld(t), testkit.Random(t)
	for _, channel := range []string{"log.1", "sum.1"} {
		f := w.healthyFabric()
		var late []func(callback)
		f.write = func(send func(callback), done callback) {
			switch random.IntN(12) {
			case 0:
				late = append(late, send)
				done(nil, status.ErrAckUnknown)
			case 1:
				send(func(*clientv1.Position, error) { done(nil, status.ErrAckUnknown) })
			case 2, 3, 4:
				if n := len(late); n > 0 {
					late[n-1](func(*clientv1.Position, error) {})
					late = late[:n-1]
				}
				fallthrough
			default:
				send(done)
			}
		}
		stop := w.startWorker(t, f, func() {})
		w.addRows(t, channel, 200)
		w.db.AwaitEmpty(t)
		stop()
		w.wantRows(t, channel, 200)
	}
}

func awaitProblem(t *testing.T, worker *pgoutbox.Worker, want string) {
	t.Helper()
	if !testkit.Poll(func() bool { return strings.Contains(strings.Join(worker.Problems(), "\n"), want) }) {
		t.Fatalf("got the problems %q, want %q", worker.Problems(), want)
	}
}

// openTransaction runs SQL in a transaction, and returns a function that ends it with the given statement.
func (w world) openTransaction(t *testing.T, sql string) (end func(statement string)) {
	conn := w.db.Connect(t)
	run := func(sql string) {
		t.Helper()
		if _, err := conn.Exec(t.Context(), sql); err != nil {
			t.Fatal(err)
		}
	}
	run("BEGIN ISOLATION LEVEL REPEATABLE READ; " + sql)
	return run
}

// useReleasedSchema replaces the schema with that of release 0.4.0.
func (w world) useReleasedSchema(t *testing.T) {
	w.db.Run(t,
		"DROP SCHEMA hawser CASCADE;"+harness.MustRead(t, harness.FromRoot("tests/outbox/testdata/schema-1.sql")))
}

func forEachSchema(t *testing.T, test func(*testing.T, world)) {
	t.Run("current", func(t *testing.T) { test(t, startWorld(t)) })
	t.Run("0.4.0", func(t *testing.T) {
		w := startWorld(t)
		w.useReleasedSchema(t)
		test(t, w)
	})
}
