package soak

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"hawser/cluster/admin/api"
	"hawser/proto/codec"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed/ledger"
	"hawser/sim/testbed/postgres"
)

// Outbox adds feeds to the first region whose publications are rows in a PostgreSQL outbox.
const Outbox Feature = "outbox"

const (
	// burstRows is the number of rows that a feed commits at once during a surge. The worker deletes the rows that
	// have run in batches, so a fault in a burst leaves rows that its successor must not repeat.
	burstRows     = 120
	burstInterval = time.Second
	// workerFaultTime is the minimum length of a fault of the worker. It exceeds the worker's lease.
	workerFaultTime = 7 * time.Second
)

// drawOutbox has its own random numbers, so that it does not affect the other choices of a seed.
func (c Config) drawOutbox() {
	if rand.New(rand.NewPCG(c.Combination.Seed, 11)).IntN(2) == 0 {
		c.Combination.Features = append(c.Combination.Features, Outbox)
	}
}

// allowsOutboxWarning reports whether a finding is the outbox's warning about possible repeats, and the run
// has a reason for it. If the worker crashes and the storage rules change before its successor starts, the
// successor cannot rule out repeats, and warns for an hour. The ledger still detects any actual repeat.
func (c Config) allowsOutboxWarning(f api.Finding) bool {
	if !c.has(Outbox) || !strings.HasPrefix(f.What, "the outbox may have run rows twice") {
		return false
	}
	return slices.ContainsFunc(c.Combination.Steps, func(s Step) bool {
		changesStorage := s.During == AddHistory || s.During == AddState || s.During == RollBack
		return s.Action == Crash && changesStorage
	})
}

// startDatabase sets r.database if the run has an outbox and PostgreSQL is installed.
func (r *run) startDatabase(ctx context.Context) (err error) {
	if !r.config.has(Outbox) {
		return nil
	}
	if r.database, err = postgres.New(ctx); errors.Is(err, postgres.ErrMissing) {
		r.progress("%s is left out: %v", Outbox, err)
		return nil
	}
	return err
}

func (r *run) addOutboxFeeds() {
	if r.database == nil {
		return
	}
	g := r.regions[0]
	r.addFeed(g, mainTenant, "feed.outbox", ledger.Feed{Class: ledger.History}).usesOutbox = true
	if r.config.has(State) {
		state := ledger.Feed{Class: ledger.State, NeverRetried: true}
		r.addFeed(g, otherTenant, "board.outbox", state).usesOutbox = true
	}
	if r.config.has(Regions) {
		r.addFeed(g, mainTenant, "shared.outbox", ledger.Feed{Class: ledger.History, Shared: true}).usesOutbox = true
	}
}

// insertLoop inserts each publication once, without an idempotency key. A publication counts as confirmed
// when its row has left the outbox, so a row that is set aside is reported as a loss.
func (r *run) insertLoop(ctx context.Context, f *feed) {
	conn, err := pgx.Connect(ctx, r.database.URL())
	if err == nil {
		defer conn.Close(ctx)
	}
	for nextBurst := time.Now(); err == nil; {
		rows := uint64(1)
		if now := time.Now(); r.surge.Load() != nil && now.After(nextBurst) {
			rows, nextBurst = burstRows, now.Truncate(burstInterval).Add(burstInterval)
		}
		err = insertRows(ctx, conn, f, rows)
		for waits := true; waits && err == nil; {
			ticks.Sleep(ctx, r.interval(f))
			err = conn.QueryRow(ctx, "SELECT count(*) > 0 FROM hawser.outbox WHERE lane = $1", f.channel).Scan(&waits)
		}
		if err == nil {
			f.Confirm("")
		}
	}
	if ctx.Err() == nil {
		r.fail(fmt.Errorf("write to the outbox: %w", err))
	}
}

// insertRows commits a feed's next publications in one transaction.
func insertRows(ctx context.Context, conn *pgx.Conn, f *feed, count uint64) error {
	var batch pgx.Batch
	for n := f.BeginMany(count); uint64(batch.Len()) < count; n++ {
		c := f.call(n, ledger.MetadataOf(n))
		batch.Queue("SELECT hawser.enqueue($1, $2)", c.method, codec.AppendMessage(nil, c.request))
	}
	return conn.SendBatch(ctx, &batch).Close()
}

// awaitBurst waits until clients have received the first rows of a burst, but not the last ones. It gives up after
// a few bursts, because an earlier fault may have stopped the worker.
func (r *run) awaitBurst(ctx context.Context) {
	i := slices.IndexFunc(r.feeds, func(f *feed) bool { return f.usesOutbox })
	if i < 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 4*burstInterval)
	defer cancel()
	err := ticks.Await(ctx, time.Millisecond, func() bool {
		started, confirmed := r.feeds[i].Progress()
		delivered := r.feeds[i].Delivered()
		return confirmed < delivered && delivered+burstRows/3 < started
	})
	if err != nil {
		r.log("soak the fault does not meet a burst of outbox rows")
	}
}
