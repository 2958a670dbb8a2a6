package embedded

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
)

// A clustered server recreates a stream in memory with its original creation time, but without its messages.
func TestRestartInMemoryEndsEpoch(t *testing.T) {
	p := startPowered(t, soleOptions(t.TempDir()))
	fillStream(t, p.js, poweredStream, jetstream.MemoryStorage)
	p.awaitTrust()
	p.stop()
	p.start()
	if p.epoch() == "" {
		t.Error("the empty stream has its old epoch")
	}
}

func TestReaderWaitsForATrustedLeader(t *testing.T) {
	t.Parallel()
	p := startFilled(t)
	p.stop()
	p.Server, p.js = startWithClient(t, p.options) // without the loops, so that no review trusts the replica
	inquiry, info := &streams.Inquiry{Prefix: "hw", Log: quietLog, IsReader: true}, p.info(nil)
	// Until its patience ends, any inquiry waits for a replica that is starting.
	ctx, cancel := context.WithTimeout(t.Context(), streams.InquiryPatience+2*time.Second)
	defer cancel()
	if _, err := inquiry.Run(ctx, p.js, info); err == nil {
		t.Error("the inquiry has passed before the leader's review")
	}
	p.run(p.witnessLoop)
	p.info(inquiry)
}

func TestCopyWithdrawsTheVerdict(t *testing.T) {
	p := startFilled(t)
	p.awaitTrust()
	v := p.witness.find(poweredStream)
	before := v.generation() // the verdict itself returns with the next review
	p.server.Noticef("Catchup for stream '%s > %s' complete", server.DEFAULT_GLOBAL_ACCOUNT, poweredStream)
	if v.generation() == before {
		t.Error("the verdict has not been withdrawn")
	}
}

// A fixedGroup is a Raft group whose log has the given number of entries, and ends at index 10.
type fixedGroup struct {
	server.RaftNode
	applied, entries uint64
}

func (g fixedGroup) Progress() (index, commit, applied uint64) { return 10, 10, g.applied }
func (g fixedGroup) Size() (entries, bytes uint64)             { return g.entries, 0 }

func TestReplicaDoesNotServeDuringACopy(t *testing.T) {
	e, js := startWithClient(t, standaloneOptions(t))
	must(js.CreateStream(t.Context(), historyConfig("S", jetstream.MemoryStorage)))
	r := listReplicas(e.server)["S"]
	setGroup := func(g server.RaftNode) {
		mu := fieldOf[sync.RWMutex](r.stream, "mu")
		mu.Lock()
		defer mu.Unlock()
		*fieldOf[server.RaftNode](r.stream, "node") = g
	}
	defer setGroup(nil)
	for group, want := range map[fixedGroup]bool{
		{applied: 10, entries: 0}: true,
		{applied: 6, entries: 4}:  true,
		{applied: 6, entries: 3}:  false, // only the leader's snapshot has entry 7
	} {
		if setGroup(group); r.IsServing() != want {
			t.Errorf("%d entries after %d were applied: got serving %v, want %v", group.entries, group.applied, !want, want)
		}
	}
}
