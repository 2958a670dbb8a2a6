//go:build slow && unix

package outbox

import (
	"context"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"hawser/proto/support/ticks"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// maxBacklog is the number of waiting rows at which the writers pause, so that a slow node can catch up.
const maxBacklog = 600

// startWriters starts eight writers that count with count_to and roll back every fifth transaction. They
// reconnect after an error. The result stops them and returns the last number that was committed.
func startWriters(t *testing.T, db harness.Postgres, url string) (stop func() int) {
	db.Run(t, "CREATE TABLE counter AS SELECT 0 AS n")
	ctx, cancel := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	t.Cleanup(writers.Wait)
	for range 8 {
		writers.Go(func() {
			for ticks.Sleep(ctx, 50*time.Millisecond) {
				conn, err := pgx.Connect(t.Context(), url)
				for i := 1; err == nil && ticks.Sleep(ctx, 30*time.Millisecond); i++ {
					var backlog int
					err = conn.QueryRow(t.Context(), "SELECT count(*) FROM hawser.outbox",
						pgx.QueryExecModeSimpleProtocol).Scan(&backlog)
					if err != nil || backlog > maxBacklog {
						continue
					}
					end := "COMMIT"
					if i%5 == 0 {
						end = "SELECT count_to(-1, -1); ROLLBACK"
					}
					_, err = conn.Exec(t.Context(),
						"BEGIN; UPDATE counter SET n = n + 1; SELECT count_to(n, n), hawser.publish('demo', "+
							"'live.1', to_jsonb(n)) FROM counter; "+end)
				}
				if conn != nil {
					conn.Close(t.Context())
				}
			}
		})
	}
	return func() int {
		cancel()
		writers.Wait()
		n, err := strconv.Atoi(db.Text(t, "SELECT n FROM counter"))
		must(t, err)
		t.Logf("%d transactions were committed", n)
		return n
	}
}

func awaitProgress(t *testing.T, log *harness.Sink) {
	t.Helper()
	goal := len(log.All()) + 100
	testkit.Within(t, 3*testkit.Patience, "the subscriber receives more publications", func() bool {
		return len(log.All()) >= goal
	})
}

func TestCrashes(t *testing.T) {
	t.Parallel()
	db := startDatabase(t)
	c := startCluster(t, 3, db.URL())
	testkit.Within(t, harness.DrainTime, "the streams survive the loss of a node", func() bool {
		status, err := c.Admin().Cluster(t.Context())
		return err == nil && status.Survives != nil && *status.Survives > 0
	})
	log, stop := subscribe(c, "log:1"), startWriters(t, db, db.URL())
	for range harness.Repeated(t, 6) {
		awaitProgress(t, log)
		active := findActive(c)
		c.Crash(active)
		findActive(c)
		c.Start(active)
	}
	awaitProgress(t, log)
	paused := findActive(c)
	paused.Signal(syscall.SIGSTOP)
	paused.Up = false
	findActive(c)
	paused.Signal(syscall.SIGCONT)
	paused.Up = true
	awaitProgress(t, log)
	c.Crash(c.Nodes...)
	c.Start(c.Nodes...)
	awaitProgress(t, log)
	wantCounted(c, db, log, stop())
}

// TestRestore brings back rows that have run, as a backup does, while the cluster is down. New rows then
// reuse their IDs. With HAWSER_TEST_OUTAGE=150s, NATS really forgets the message IDs. Otherwise the test
// changes them by adding idempotency keys.
func TestRestore(t *testing.T) {
	t.Parallel()
	db := startDatabase(t)
	c := startCluster(t, 1, db.URL())
	log, session := subscribe(c, "log:1"), db.Connect(t)
	run(t, session, `SELECT count_to(1, 300), hawser.enqueue('update', '{"tenant":"demo","channel":"board.2","ops":[{"op":"append","key":"a","text":"x"}]}');
		CREATE TABLE backup AS TABLE hawser.outbox`)
	wantCounted(c, db, log, 300)
	c.Crash(c.Nodes...)
	if outage, _ := time.ParseDuration(os.Getenv("HAWSER_TEST_OUTAGE")); outage > 0 {
		ticks.Sleep(t.Context(), outage)
	} else {
		db.Run(t, `UPDATE backup SET params = params || jsonb_build_object('idempotency_key', id::text) WHERE method = 'publish'`)
	}
	db.Run(t, "INSERT INTO hawser.outbox OVERRIDING SYSTEM VALUE TABLE backup; SELECT count_to(301, 310)")
	c.Start(c.Nodes...)
	wantCounted(c, db, log, 310)
	run(t, session, "TRUNCATE hawser.outbox RESTART IDENTITY; SELECT count_to(311, 320)")
	wantCounted(c, db, log, 320)
	if got := readState(c, "board.2"); got != `a="x"` {
		t.Errorf("got the state %s, want one append", got)
	}
}

// TestFailover promotes a replica that has some rows but not their deletion, and lacks later rows.
func TestFailover(t *testing.T) {
	t.Parallel()
	primary := startDatabase(t)
	primary.Run(t, "SELECT count_to(1, 50)")
	standby := primary.StartStandby(t)
	standby.Run(t, "ALTER SYSTEM SET primary_conninfo = ''")
	standby.Crash()
	must(t, standby.Start(t.Context()))

	primary.Run(t, "ALTER TABLE hawser.outbox RENAME TO hidden") // until the client has subscribed
	c := startCluster(t, 1, strings.Replace(primary.URL(), "@", "@"+standby.Address+",", 1))
	log := subscribe(c, "log:1")
	primary.Run(t, "ALTER TABLE hawser.hidden RENAME TO outbox; SELECT count_to(51, 100)")
	wantCounted(c, primary, log, 100)
	primary.Crash()
	awaitDoctor(t, c.Nodes[0], "read only")
	standby.Run(t, "SELECT pg_promote()")
	if id, _ := strconv.Atoi(standby.Text(t, "SELECT nextval('hawser.outbox_id_seq')")); id >= 200 {
		t.Fatalf("the next ID is %d, so none is reused", id)
	}
	standby.Run(t, "SELECT count_to(101, 150)")
	wantCounted(c, standby, log, 150)
}

// TestPgBouncer crashes the database and the pooler, which the node and the writers both use.
func TestPgBouncer(t *testing.T) {
	t.Parallel()
	db := startDatabase(t)
	pooler := db.StartPooler(t, "transaction")
	c := startCluster(t, 1, pooler.URL())
	log, live, stop := subscribe(c, "log:1"), subscribe(c, "live.1"), startWriters(t, db, pooler.URL())
	use := func(mode string) {
		c.Nodes[0].Configure(configFor(db.StartPooler(t, mode).URL()))
		c.Nodes[0].Signal(syscall.SIGHUP)
	}
	for _, server := range []harness.Postgres{db, pooler} {
		awaitProgress(t, log)
		server.Crash()
		must(t, server.Start(t.Context()))
	}
	awaitProgress(t, log)
	use("session")
	awaitProgress(t, log)
	use("statement")
	awaitProgress(t, log)
	n := stop()
	wantCounted(c, db, log, n)
	wantNumbers(t, live, n)
}

// TestUpgradeInPlace checks that even a channel without history has neither a loss nor a duplicate.
func TestUpgradeInPlace(t *testing.T) {
	if runtime.GOOS != "linux" || testkit.RaceEnabled {
		t.Skip("an in-place upgrade requires Linux, and has time limits that a node with the race detector can miss")
	}
	db := startDatabase(t)
	c := startCluster(t, 1, db.URL())
	log, live, stop := subscribe(c, "log:1"), subscribe(c, "live.1"), startWriters(t, db, db.URL())
	for range 2 {
		awaitProgress(t, log)
		harness.MustRun(t, "node", "upgrade", "--admin=http://"+c.Nodes[0].Process.Admin)
	}
	n := stop()
	wantCounted(c, db, log, n)
	wantNumbers(t, live, n)
}
