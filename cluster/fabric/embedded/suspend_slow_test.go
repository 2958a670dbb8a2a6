//go:build slow

package embedded

import (
	"io/fs"
	"slices"
	"syscall"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric/streams"
	"hawser/tests/testkit"
)

// holdWrites makes the server's writes to the stream wait while they hold their locks, as on a stalled disk.
func (p *poweredServer) holdWrites() (release func()) {
	return readLock(p.witness.find(poweredStream).replica.store, "mu")
}

func TestSuspendedServerIsReplaced(t *testing.T) {
	t.Parallel()
	all := startReplicated(t)
	awaitSameMessages(t, all, all[0].publish("before", 3))
	awaitAllTrusted(all)
	leaderFirst(all)
	stalled, epoch := all[0], all[1].epoch()
	subjects := exampleSubjects(stalled.witness.find(poweredStream).replica.config().Subjects)
	func() {
		defer stalled.holdWrites()()
		stalled.Suspend()
		testkit.Eventually(t, "another server leads", func() bool { return all[1].IsLeading() || all[2].IsLeading() })
		all[1].publish("during", 3)
		system, global := sublistOf(stalled.server.SystemAccount()), sublistOf(stalled.server.GlobalAccount())
		left := slices.Concat(takeOwnSubscriptions(system, system.Match(apiExample)),
			takeOwnSubscriptions(system, system.Match("$NRG.AE."+metaGroup)), takeOwnSubscriptions(global, global.Match(subjects[0])))
		if v := stalled.witness.find(poweredStream); len(left) > 0 || v.current() == streams.Trusted || v.reads.Load() != nil {
			t.Errorf("the suspended server still receives messages on %d subscriptions, or serves reads", len(left))
		}
		if err := stalled.Halted(); err != ErrDiskStalled {
			t.Errorf("got %v, want ErrDiskStalled", err)
		}
	}()
	stalled.Resume()
	awaitSameMessages(t, all, all[1].publish("after", 3))
	awaitAllTrusted(all)
	if got := all[1].epoch(); got != epoch {
		t.Errorf("got epoch %q, want %q", got, epoch)
	}
}

func TestStepDownAvoidsServers(t *testing.T) {
	t.Parallel()
	all := startReplicated(t)
	for range 4 {
		awaitSameMessages(t, all, all[0].publish("round", 1))
		awaitAllTrusted(all)
		leaderFirst(all)
		if all[0].IsLeading(all[1].options.NodeID, all[2].options.NodeID) {
			t.Fatal("a role would go to an avoided server")
		}
		group, successor := all[0].witness.find(poweredStream).replica.group(), PeerID(all[2].options.NodeID)
		// nats-server passes over a successor from which the leader has not heard since its election.
		testkit.Eventually(t, "the leader has heard from its successor", func() bool {
			return slices.ContainsFunc(group.Peers(), func(p *server.Peer) bool { return p.ID == successor && p.Current })
		})
		all[0].check(all[0].StepDown(testkit.Context(t), all[1].options.NodeID))
		if got := group.GroupLeader(); got != successor {
			t.Fatalf("got the leader %q, want %q", got, successor)
		}
	}
}

func TestFailedWriteRestartsJetStream(t *testing.T) {
	t.Parallel()
	p := startFilled(t)
	log, before := diskLog{&serverLog{log: quietLog}, &p.disk, &p.witness}, p.disk.startedAt.Load()
	log.Errorf("Critical write error: %v", &fs.PathError{Op: "read", Err: syscall.EIO})
	log.Errorf("Critical write error: %v", server.ErrStoreClosed)
	if err := p.Halted(); err != nil {
		t.Fatalf("after other errors: got %v", err)
	}
	log.Errorf("Critical write error: %v", &fs.PathError{Op: "write", Err: syscall.EIO})
	if err := p.Halted(); err != ErrDiskFailed {
		t.Errorf("got %v, want ErrDiskFailed", err)
	}
	testkit.Eventually(t, "JetStream runs again", func() bool { return p.disk.startedAt.Load() != before && p.Halted() == nil })
	if got := p.info(nil).State.Msgs; got != 3 {
		t.Errorf("got %d messages, want 3", got)
	}
}
