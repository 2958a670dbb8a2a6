package state_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/tenants"
)

// A crashSite is a NATS server that can restore removed records.
type crashSite struct {
	t      *testing.T
	dir    string
	server *server.Server
}

// newCrashSite makes the test parallel.
func newCrashSite(t *testing.T) *crashSite {
	t.Parallel()
	dir := t.TempDir()
	return &crashSite{t, dir, runServer(t, -1, dir)}
}

func (s *crashSite) open(change func(*fabric.Config)) *node {
	s.t.Helper()
	return openNode(s.t, "a", s.server.ClientURL(), change).waitReady()
}

func (s *crashSite) stored() jetstream.Stream {
	return natstest.StreamOf(s.t, natstest.Connect(s.t, s.server.ClientURL()), stream)
}

// crash closes a node, and restarts the server with the removed records up to the given one.
func (s *crashSite) crash(n *node, seq uint64) {
	s.t.Helper()
	n.close()
	natstest.StopServer(s.server)
	natstest.RestoreRemoved(s.t, s.dir, stream, seq)
	s.server = runServer(s.t, -1, s.dir)
	if _, err := s.stored().GetMsg(s.t.Context(), seq); err != nil {
		s.t.Fatalf("record %d has not been restored: %v", seq, err)
	}
}

func (n *node) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) purge(channel string) {
	n.t.Helper()
	n.check(n.fabric.Purge(n.t.Context(), tenant, channel))
}

func TestDeletedKeysStayDeletedAfterACrash(t *testing.T) {
	for name, remove := range map[string]func(*node){
		"purge":     func(n *node) { n.purge(board) },
		"state_age": func(n *node) { n.check(n.Sweep(time.Now())) },
	} {
		for _, isDropped := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", floor dropped: ", isDropped), func(t *testing.T) {
				site := newCrashSite(t)
				a := site.open(nil)
				a.write(set("a", "1"))
				last := a.write(set("b", "1"))
				remove(a)
				a.expectCode(0, updateIn(0, set("kept", "1")))
				if isDropped {
					a.check(a.SweepFloors(0))
				}
				floor, err := site.stored().GetLastMsgForSubject(t.Context(), subject)
				if errors.Is(err, jetstream.ErrMsgNotFound) != isDropped || err == nil && floor.Header.Get(jetstream.MsgTTLHeader) != "" {
					t.Fatalf("got the floor %+v and %v", floor, err)
				}

				site.crash(a, last.Seq)
				a = site.open(nil)
				a.expectRead("")
				a.write(set("new", "1"))
				a.check(a.SweepFloors(0))
				a.close()
				a = site.open(nil)
				a.expectRead("new=1")
				if keys, _ := a.read(channelNumber(0)); format(keys) != "kept=1" {
					t.Errorf("another channel has %v, want kept=1", keys)
				}
			})
		}
	}
}

func TestSweepRemovesRestoredRecords(t *testing.T) {
	site := newCrashSite(t)
	a := site.open(nil)
	last := a.write(set("a", "1"))
	a.purge(board)
	a.check(a.SweepFloors(0))
	site.crash(a, last.Seq)
	a = site.open(nil)
	a.check(a.SweepFloors(1))
	if got := site.stored().CachedInfo().State.Msgs; got != 1 {
		t.Errorf("got %d records, want only the stream's floor", got)
	}
}

// TestFloorOutlastsADamagedChannel verifies that a floor is kept while an earlier record cannot be relocated, and that
// its own relocation is invisible.
func TestFloorOutlastsADamagedChannel(t *testing.T) {
	site := newCrashSite(t)
	a := site.open(nil)
	a.expectCode(0, updateIn(0, set("a", "1")))
	a.expectCode(0, updateIn(0, set("b", "1")))
	a.write(set("a", "1"))
	a.purge(board)
	a.check(site.stored().Purge(t.Context(), jetstream.WithPurgeSequence(2)))
	a.check(a.SweepFloors(0))
	before, err := site.stored().GetLastMsgForSubject(t.Context(), subject)
	a.check(err)

	a.watch()
	a.purge(channelNumber(1))
	a.check(a.SweepFloors(0))
	if after, err := site.stored().GetLastMsgForSubject(t.Context(), subject); err != nil || after.Sequence <= before.Sequence {
		t.Fatalf("got %+v and %v, want a relocated floor", after, err)
	}
	a.expectRead("")
	if changes, snapshots := a.counts(); changes != 0 || snapshots != 1 {
		t.Errorf("the subscriber got %d changes and %d snapshots, want only the first snapshot", changes, snapshots)
	}
}

func TestFloorIsNotReclaimed(t *testing.T) {
	a, _ := openPair(t, nil)
	a.write(set("a", "1"))
	a.purge(board)
	if err := a.Sweep(time.Now()); err != nil || a.Stats().Reclaimed != 0 {
		t.Errorf("got %v and %d reclaimed channels, want none", err, a.Stats().Reclaimed)
	}
}

func TestPurgedCopyStaysPurgedAfterACrash(t *testing.T) {
	// withRule gives the board a rule of its own, and keeps the earlier rule if isKept is true.
	withRule := func(isKept bool) func(*fabric.Config) {
		return func(c *fabric.Config) {
			classes := history.Classes{c.Classes[0], c.Classes[0]}
			if classes[0].Pattern = board; !isKept {
				classes = classes[:1]
			}
			c.Classes = classes
		}
	}
	for _, kind := range []string{"in use", "retired", "retired by 0.7.0"} {
		t.Run(kind, func(t *testing.T) {
			site := newCrashSite(t)
			a := site.open(nil)
			last := a.write(set("a", "1"))
			a.expectCode(0, updateIn(0, set("kept", "1")))
			a.close()
			a = site.open(withRule(kind == "in use"))
			natstest.Eventually(t, "the stream is in use or retired", func() bool {
				return kind == "in use" || site.stored().CachedInfo().Config.RePublish == nil
			})
			if kind == "retired by 0.7.0" {
				config := site.stored().CachedInfo().Config
				config.Subjects, config.SubjectTransform = config.Subjects[:1], nil
				js, err := jetstream.New(natstest.Connect(t, site.server.ClientURL()))
				a.check(err)
				_, err = js.UpdateStream(t.Context(), config)
				a.check(err)
			}
			a.purge(board)

			site.crash(a, last.Seq)
			a = site.open(nil)
			a.expectRead("")
			a.write(set("new", "1"))
			if keys, _ := a.read(channelNumber(0)); format(keys) != "kept=1" {
				t.Errorf("another channel has %v, want kept=1", keys)
			}
		})
	}
}

func TestRemovedTenantStaysRemovedAfterACrash(t *testing.T) {
	for name, later := range map[string]*tenants.Set{
		"the name is used again":       tenants.NewSet(),
		"the name is registered again": tenants.NewSet(&tenants.Tenant{Name: tenant, Created: 2}),
	} {
		t.Run(name, func(t *testing.T) {
			site, registry := newCrashSite(t), tenants.NewRegistry()
			withRegistry := func(c *fabric.Config) { c.Tenants = registry }
			a := site.open(withRegistry)
			last := a.write(set("a", "1"))
			registry.Store(registry.Current().With(&tenants.Tenant{Name: tenant, Created: 1}).Without(tenant))
			natstest.Eventually(t, "the keys are deleted", func() bool {
				_, err := site.stored().GetMsg(t.Context(), last.Seq)
				return errors.Is(err, jetstream.ErrMsgNotFound)
			})

			site.crash(a, last.Seq)
			registry.Store(later)
			site.open(withRegistry).expectRead("")
		})
	}
}
