//go:build slow

package pgoutbox_test

import (
	"context"
	"crypto/rand"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hawser/cluster/fabric/fabrictest"
	"hawser/edge/backend/api"
	"hawser/edge/optional/pgoutbox"
	clientv1 "hawser/proto/client/v1"
	"hawser/tests/testkit"
)

// TestRepeatedPurge gives a new worker purge rows that a former worker may have run.
func TestRepeatedPurge(t *testing.T) {
	const (
		add     = `SELECT hawser.enqueue('purge', jsonb_build_object('tenant', 'demo', 'channel', c)) FROM unnest('{log.1,sum.1}'::text[]) c;`
		copied  = "INSERT INTO hawser.outbox OVERRIDING SYSTEM VALUE TABLE backup;"
		crashed = "UPDATE hawser.outbox SET copied = false; UPDATE hawser.outbox_lease SET token = 'crashed', " +
			"expires_at = now()"
		dumped = "ALTER TABLE hawser.outbox DISABLE TRIGGER USER;" + copied +
			"ALTER TABLE hawser.outbox ENABLE TRIGGER USER"
	)
	forEachSchema(t, func(t *testing.T, w world) {
		w.adjust = w.enablePurges
		run := func(sql string, rows int, setAside string) {
			t.Helper()
			w.db.Run(t, "DELETE FROM hawser.outbox_failed;"+sql)
			stop := w.startWorker(t, w.healthyFabric(), func() {})
			w.addRows(t, "log.1", rows)
			w.addRows(t, "sum.1", rows)
			w.db.AwaitEmpty(t)
			stop()
			got := w.db.Text(t, "SELECT count(*) FROM hawser.outbox_failed WHERE reason LIKE '%may have run%'")
			if got != setAside {
				t.Errorf("%s: got %s rows set aside, want %s", sql, got, setAside)
			}
		}
		wantRows := func(n int) {
			t.Helper()
			w.wantRows(t, "log.1", n)
			w.wantRows(t, "sum.1", n)
		}
		run("", 5, "0")
		written := time.Now()
		testkit.Eventually(t, "the data is clearly older than the purge", func() bool {
			return time.Since(written) > 2*time.Second
		})

		// The first purge runs despite a crash, and so does its repeat on an empty channel.
		run(add+"CREATE TABLE backup AS TABLE hawser.outbox;"+crashed, 0, "0")
		run(copied+crashed, 3, "0")
		wantRows(3)
		for _, repeat := range []string{copied + crashed, copied, dumped} {
			run(repeat, 0, "2")
			wantRows(3)
		}
		// After an orderly stop, a purge also deletes the data that is newer than its row.
		run(add+"UPDATE hawser.outbox SET created_at = now() - interval '1h'", 2, "0")
		wantRows(2)
	})
}

// enablePurges lets a worker purge log.1 and sum.1, although its API server has no broker.
func (w world) enablePurges(d *pgoutbox.Deps) {
	execute := d.Execute
	d.Execute = func(ctx context.Context, c api.Command) ([]string, *clientv1.Error) {
		if c.Method != "purge" {
			return execute(ctx, c)
		}
		channel := "log.1"
		if strings.Contains(string(c.Params), "sum.1") {
			channel = "sum.1"
		}
		purge := w.fabric.Purge
		if c.Attempt.CopiesOnly {
			purge = w.fabric.PurgeCopies
		}
		if err := purge(ctx, c.Tenant, channel); err != nil {
			return nil, &clientv1.Error{Code: 503, Message: err.Error()}
		}
		return nil, nil
	}
}

// A purgeAttempt describes what happens during one attempt to run a purge, in the order of the fields.
type purgeAttempt struct {
	writesBefore, takesEffect, writesAfter bool
	code                                   uint32 // of the failure, or 0
	stopsWorker                            bool   // another worker takes over after an orderly stop
}

// TestRetriedPurge lets a purge fail while another source writes to its channel. The channel has one
// write that is too recent to prove anything.
func TestRetriedPurge(t *testing.T) {
	for name, c := range map[string]struct {
		attempts           []purgeAttempt
		wantKept, wantCode int // the remaining writes, and the code in hawser.outbox_failed
	}{
		"write after a timeout": {
			attempts: []purgeAttempt{{takesEffect: true, writesAfter: true, code: 504}},
			wantKept: 1,
			wantCode: 409,
		},
		"write after a timeout and a stop": {
			attempts: []purgeAttempt{{takesEffect: true, writesAfter: true, code: 504, stopsWorker: true}},
			wantKept: 1,
			wantCode: 409,
		},
		"write between the check and the retry": {
			attempts: []purgeAttempt{{takesEffect: true, code: 503}, {writesBefore: true, takesEffect: true}},
			wantKept: 1,
		},
		"rate limit": {attempts: []purgeAttempt{{code: 429}, {takesEffect: true}}},
	} {
		t.Run(name, func(t *testing.T) {
			w := startWorld(t)
			for _, channel := range []string{"log.1", "sum.1"} {
				w.playPurge(t, channel, c.attempts)
				if got := w.countWrites(t, channel); got != c.wantKept {
					t.Errorf("%s: got %d writes, want %d", channel, got, c.wantKept)
				}
				got := w.db.Text(t, "SELECT coalesce(max(code), 0) FROM hawser.outbox_failed")
				if got != strconv.Itoa(c.wantCode) {
					t.Errorf("%s: got the code %s in hawser.outbox_failed, want %d", channel, got, c.wantCode)
				}
			}
		})
	}
}

// playPurge runs a purge row until it has left the outbox. Any attempt after the given ones succeeds.
func (w world) playPurge(t *testing.T, channel string, attempts []purgeAttempt) {
	var started atomic.Int64
	var isStopping atomic.Bool
	w.adjust = func(d *pgoutbox.Deps) {
		w.enablePurges(d)
		execute := d.Execute
		d.Execute = func(ctx context.Context, c api.Command) (_ []string, failure *clientv1.Error) {
			a := purgeAttempt{takesEffect: true}
			if i := int(started.Add(1)) - 1; i < len(attempts) {
				a = attempts[i]
			}
			if a.writesBefore {
				w.writeOutside(t, channel)
			}
			if a.takesEffect {
				_, failure = execute(ctx, c)
			}
			if a.writesAfter {
				w.writeOutside(t, channel)
			}
			if a.code != 0 {
				failure = &clientv1.Error{Code: a.code, Message: "injected"}
			}
			isStopping.Store(a.stopsWorker)
			return nil, failure
		}
		d.IsReady = func() bool { return !isStopping.Load() }
	}
	w.db.Run(t, "DELETE FROM hawser.outbox_failed")
	stop := w.startWorker(t, w.healthyFabric(), func() {})
	w.writeOutside(t, channel)
	w.db.Run(t, `SELECT hawser.enqueue('purge', jsonb_build_object('tenant', 'demo', 'channel', $1::text))`, channel)
	if attempts[0].stopsWorker {
		testkit.Eventually(t, "the first attempt has failed", isStopping.Load)
		stop()
		isStopping.Store(false)
		_, stop = w.launchWorker(t, w.db.URL(), w.healthyFabric(), func() {})
	}
	w.db.AwaitEmpty(t)
	stop()
}

// writeOutside stores a publication or a new key without the outbox.
func (w world) writeOutside(t *testing.T, channel string) {
	stored := make(chan error, 1)
	done := func(_ *clientv1.Position, err error) { stored <- err }
	if channel == "log.1" {
		w.fabric.Publish("demo", "", &clientv1.Publication{Channel: channel, Data: []byte("1")}, done)
	} else {
		set := []*clientv1.Operation{{Op: "set", Key: rand.Text(), Data: []byte("1")}}
		w.fabric.States().Update("demo", &clientv1.Update{Channel: channel, Ops: set}, "", "", false, done)
	}
	if err := <-stored; err != nil {
		t.Error(err)
	}
}

func (w world) countWrites(t *testing.T, channel string) int {
	if channel == "log.1" {
		page, err := fabrictest.AwaitCallback(t.Context(), func(done func(*clientv1.History, error)) {
			w.fabric.History("demo", &clientv1.GetHistory{Channel: channel, Limit: 10}, done)
		})
		if err != nil {
			t.Fatal(err)
		}
		return len(page.Publications)
	}
	keys, _, err := w.fabric.States().Read(t.Context(), "demo", channel, nil)
	if err != nil {
		t.Fatal(err)
	}
	return len(keys)
}
