//go:build slow

package pgoutbox_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"hawser/edge/optional/pgoutbox"
	"hawser/proto/support/ticks"
	"hawser/tests/testkit"
)

// as returns a world whose workers are the node n1 of a cluster that also has the member "new".
func (w world) as(id, name string) world {
	w.adjust = func(d *pgoutbox.Deps) {
		d.Cluster, d.Node, d.ClusterID = name, "n1", func() string { return id }
		d.IsMember = func(node string) bool { return node == "n1" || node == "new" }
	}
	return w
}

// holdLease renews a lease as the given process would, until stop is called or another process has taken it.
func (w world) holdLease(t *testing.T, node, process string) (stop func()) {
	w.db.Run(t, "DELETE FROM hawser.outbox_lease")
	w.db.Run(t, "INSERT INTO hawser.outbox_lease VALUES (true, 'hawser', $1, $2, 't', now() + '1h')", node, process)
	ctx, cancel := context.WithCancel(t.Context())
	var renewing sync.WaitGroup
	t.Cleanup(renewing.Wait)
	renewing.Go(func() {
		for range ticks.Each(ctx, 100*time.Millisecond) {
			_ = w.db.Exec(t.Context(),
				"UPDATE hawser.outbox_lease SET expires_at = now() + '1h' WHERE process = $1", process)
		}
	})
	return func() {
		cancel()
		renewing.Wait()
		w.db.Run(t, "UPDATE hawser.outbox_lease SET expires_at = now(), token = '' WHERE process = $1", process)
	}
}

func (w world) wantUntouched(t *testing.T) {
	t.Helper()
	w.addRows(t, "log.1", 1)
	testkit.Stays(t, time.Second, "the row waits", func() bool {
		return w.db.Text(t, "SELECT count(*) FROM hawser.outbox") == "1"
	})
	w.db.Run(t, "DELETE FROM hawser.outbox")
}

func TestOwner(t *testing.T) {
	forEachSchema(t, func(t *testing.T, w world) {
		production, staging := w.as("production", "hawser"), w.as("staging", "hawser")
		_, stop := production.startWorkerAt(t, w.db.URL(), w.healthyFabric(), func() {})
		stop()
		w.db.Run(t, "DELETE FROM hawser.outbox_lease")
		second, _ := staging.launchWorker(t, w.db.URL(), w.healthyFabric(), func() {})
		awaitProblem(t, second, `belongs to cluster "hawser" with the ID production`)
		w.wantUntouched(t)

		first, _ := w.as("production", "renamed/east").startWorkerAt(t, w.db.URL(), w.healthyFabric(), func() {})
		if _, _, err := second.TakeOver(t.Context(), w.db.URL(), false); !errors.Is(err, pgoutbox.ErrInUse) {
			t.Fatalf("taking an outbox that is in use: got %v, want ErrInUse", err)
		}
		id, former, err := second.TakeOver(t.Context(), w.db.URL(), true)
		if id != "staging" || former != "production" || err != nil {
			t.Fatalf("got %q, %q, %v", id, former, err)
		}
		awaitProblem(t, first, "with the ID staging")
		w.addRows(t, "log.2", 3)
		testkit.Eventually(t, "the new owner runs the rows", func() bool {
			return second.Stats().Applied == 3 && len(second.Problems()) == 0
		})
		if _, former, err := second.TakeOver(t.Context(), w.db.URL(), false); former != "staging" || err != nil {
			t.Errorf("repeating the command: got %q, %v", former, err)
		}
	})
}

// TestOwnerOfReleasedOutbox starts beside a lease of release 0.4.0, which records no owner.
func TestOwnerOfReleasedOutbox(t *testing.T) {
	w := startWorld(t).as("c1", "hawser")
	w.useReleasedSchema(t)
	for _, c := range []struct {
		name, node      string
		isLive, belongs bool
	}{
		{"this node before its upgrade", "n1", false, true},
		{"a member before its upgrade", "new", false, true},
		{"another cluster that is down", "other", false, false},
		{"another cluster", "other", true, false},
		{"another cluster with this node's ID", "n1", true, false},
		{"another cluster with a member's ID", "new", true, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			w.db.Run(t, "DELETE FROM hawser.outbox_origins")
			release := w.holdLease(t, c.node, "P")
			if !c.isLive {
				release()
			}
			worker, _ := w.launchWorker(t, w.db.URL(), w.healthyFabric(), func() {})
			if !c.belongs {
				awaitProblem(t, worker, "another cluster with the name")
				release()
				w.wantUntouched(t)
				return
			}
			testkit.Eventually(t, "the worker is active", func() bool { return worker.Stats().Active })
			got := w.db.Text(t,
				"SELECT value || ' ' || cluster FROM hawser.outbox_origins, hawser.outbox_lease WHERE name = 'owner'")
			if got != "c1 hawser hawser" {
				t.Errorf("got the owner and the lease's name %q", got)
			}
		})
	}
}

// TestStrangersAtTheLease has processes that the recorded owner cannot keep out.
func TestStrangersAtTheLease(t *testing.T) {
	w := startWorld(t).as("c1", "hawser")
	w.startWorker(t, w.healthyFabric(), func() {})()

	release := w.holdLease(t, "other", "P")
	worker, stop := w.startWorkerAt(t, w.db.URL(), w.healthyFabric(), func() {})
	awaitProblem(t, worker, `node "other" of another cluster`)
	stop()
	release()

	release = w.holdLease(t, "n1", "c1 P")
	worker, _ = w.launchWorker(t, w.db.URL(), w.healthyFabric(), func() {})
	awaitProblem(t, worker, "a copy of the data directory")
	release()
	w.wantUntouched(t)
}
