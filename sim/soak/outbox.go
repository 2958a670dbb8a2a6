package soak

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/jackc/pgx/v5"

	appv1 "hawser/proto/app/v1"
	"hawser/proto/codec"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed/ledger"
	"hawser/sim/testbed/postgres"
)

// Outbox adds feeds to the first region whose publications are rows in a PostgreSQL outbox.
const Outbox Feature = "outbox"

// drawOutbox has its own random numbers, so that it does not affect the other choices of a seed.
func (c Config) drawOutbox() {
	if rand.New(rand.NewPCG(c.Combination.Seed, 11)).IntN(2) == 0 {
		c.Combination.Features = append(c.Combination.Features, Outbox)
	}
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
		r.addFeed(g, otherTenant, "board.outbox", ledger.Feed{Class: ledger.State}).usesOutbox = true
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
	for err == nil {
		method, request := f.request(f.Begin())
		if publication, ok := request.(*appv1.PublishRequest); ok {
			publication.IdempotencyKey = ""
		}
		_, err = conn.Exec(ctx, "SELECT hawser.enqueue($1, $2)", method, codec.AppendMessage(nil, request))
		for waits := true; waits && err == nil; {
			ticks.Sleep(ctx, time.Duration(float64(time.Second)/r.config.Rate))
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
