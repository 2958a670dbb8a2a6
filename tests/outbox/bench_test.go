//go:build slow

package outbox

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hawser/edge/client"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// startBench starts one node with embedded NATS, and a database that flushes its commits to disk.
func startBench(b *testing.B) (harness.Postgres, *testbed.Node) {
	db := harness.StartPostgres(b, "fsync=on")
	c, err := testbed.NewCluster(testbed.Config{
		Name:   "node",
		Launch: testbed.Program(harness.HawserBinary(b)),
		Settings: testbed.Settings{
			"auth.allow_anonymous": true,
			"outbox.url":           db.URL(),
			"outbox.tenants":       []string{"demo"},
			"channels": []testbed.Settings{
				{"pattern": "history.*", "subscribe": "allow", "class": "history"},
				{"pattern": "state.*", "subscribe": "allow", "class": "state"},
				{"pattern": "fire.*", "subscribe": "allow"},
			},
		},
	})
	must(b, err)
	b.Cleanup(c.Close)
	must(b, c.Bootstrap(1))
	must(b, c.Nodes()[0].Start())
	must(b, c.AwaitHealthy(b.Context()))
	db.Run(b, "SELECT hawser.publish('demo', 'history.ready', '0')")
	db.AwaitEmpty(b)
	return db, c.Nodes()[0]
}

// BenchmarkThroughput measures from the first insertion until the last row is stored and deleted. In each
// iteration, eight writers insert 100,000 rows with 100 bytes of data, 50 in each transaction.
//
//	go test -tags slow ./tests/outbox -run '^$' -bench . -benchtime 1x
func BenchmarkThroughput(b *testing.B) {
	const rows, perTransaction = 100_000, 50
	const publish = "hawser.publish('demo', channel, data)"
	const update = `hawser.enqueue('update', jsonb_build_object('tenant', 'demo', 'channel', channel,
		'ops', jsonb_build_array(jsonb_build_object('op', 'set', 'key', 'a', 'data', data))))`
	for _, c := range []struct {
		class, call string
		channels    int
	}{
		{"history", publish, 1}, {"history", publish, 100}, {"history", publish, 10_000}, {"state", update, 100},
		{"fire", publish, 100},
	} {
		b.Run(fmt.Sprintf("%s/channels=%d", c.class, c.channels), func(b *testing.B) {
			db, _ := startBench(b)
			sql := fmt.Sprintf("SELECT %s FROM (SELECT '%s.' || n %% %d AS channel, to_jsonb(lpad(n::text, "+
				"98)) AS data FROM generate_series($1::int, $2) n) r", c.call, c.class, c.channels)
			for b.Loop() {
				var next atomic.Int64
				var writers sync.WaitGroup
				for range 8 {
					conn := db.Connect(b)
					writers.Go(func() {
						for last := next.Add(perTransaction); last <= rows; last = next.Add(perTransaction) {
							if _, err := conn.Exec(b.Context(), sql, last-perTransaction+1, last); err != nil {
								b.Error(err)
							}
						}
					})
				}
				writers.Wait()
				db.AwaitEmpty(b)
			}
			if reason := db.Text(b, "SELECT min(reason) FROM hawser.outbox_failed"); reason != "" {
				b.Fatal(reason)
			}
			b.ReportMetric(float64(b.N*rows)/b.Elapsed().Seconds(), "rows/s")
		})
	}
}

// BenchmarkLatency measures from just before a commit until a client has the publication, on a channel
// with history. Each iteration has 500 commits with random pauses, so they are independent of the polling.
func BenchmarkLatency(b *testing.B) {
	db, n := startBench(b)
	sdk, err := client.New(client.Config{URL: "ws://" + n.Edge + "/ws/demo"})
	must(b, err)
	defer sdk.Close(b.Context())
	must(b, sdk.Connect(b.Context()))
	arrived := make(chan time.Time, 1)
	_, err = sdk.SubscribeWith(b.Context(), client.SubscriptionConfig{
		Channel: "history.1",
		Handler: func(context.Context, client.Publication) { arrived <- time.Now() },
	})
	must(b, err)
	conn := db.Connect(b)
	var took []time.Duration
	for b.Loop() {
		for range 500 {
			run(b, conn, "BEGIN; SELECT hawser.publish('demo', 'history.1', to_jsonb(repeat('x', 98)))")
			ticks.Sleep(b.Context(), rand.N(30*time.Millisecond))
			began := time.Now()
			run(b, conn, "COMMIT")
			select {
			case at := <-arrived:
				took = append(took, at.Sub(began))
			case <-time.After(testkit.Patience):
				b.Fatal("the publication has not arrived")
			}
		}
	}
	slices.Sort(took)
	b.ReportMetric(took[len(took)/2].Seconds()*1000, "p50-ms")
	b.ReportMetric(took[len(took)*99/100].Seconds()*1000, "p99-ms")
}
