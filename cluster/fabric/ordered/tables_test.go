package ordered

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/history/ends"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	clientv1 "hawser/proto/client/v1"
	"hawser/tests/testkit"
)

// newTableRig is like newRig, with a client node and a core node that serves a table of ends.
func newTableRig(t testing.TB, change func(*history.Config)) *rig {
	t.Helper()
	s := startServer(t)
	openNode(t, bus.Access{NodeID: "n1", URL: s.ClientURL()}, asCore(s), change).awaitTable(s)
	return openNode(t, bus.Access{NodeID: "n2", URL: s.ClientURL()}, asClient, func(cfg *history.Config) {
		if change != nil {
			change(cfg)
		}
		cfg.IsLeader = func() bool { return false }
	})
}

// watchReads returns a function that lists the direct gets for particular channels since the call.
func (r *rig) watchReads() func() []streams.Query {
	nc, requests := r.js.Conn(), make(chan *nats.Msg, 4096)
	_, err := nc.ChanSubscribe("$JS.API.DIRECT.GET."+r.stream().Name, requests)
	must(r.t, err)
	must(r.t, nc.Flush())
	return func() (all []streams.Query) {
		must(r.t, nc.Flush())
		for range len(requests) {
			var q streams.Query
			must(r.t, json.Unmarshal((<-requests).Data, &q))
			if q.NextFor != "" || q.MultiLast != nil {
				all = append(all, q)
			}
		}
		return all
	}
}

// miss publishes to h.room, and makes the node lose the live message.
func (r *rig) miss(text string) {
	r.toDrop.Store(1)
	r.say("h.room", text)
	testkit.Eventually(r.t, "the live message is dropped", func() bool { return r.toDrop.Load() == 0 })
}

func TestQuietChannelsAreNotRead(t *testing.T) {
	t.Parallel()
	r := newTableRig(t, nil)
	last, end := r.say("h.room", "1", "2"), r.say("h.elsewhere", "x", "y")
	reads := r.watchReads()
	room, empty := r.follow("h.room"), r.follow("h.empty")
	if room.Seq != last || empty.Seq != end {
		t.Errorf("got the positions %d and %d, want %d and %d", room.Seq, empty.Seq, last, end)
	}
	testkit.Eventually(t, "the first checks have finished", r.isSettled)
	r.SuspendChecks()
	requests := r.history.Reader.Gets.Load()
	earlier := &clientv1.Position{Incarnation: empty.Incarnation, Seq: 1}
	if !r.catchUp("h.room", room).recovered || !r.catchUp("h.empty", earlier).recovered {
		t.Error("a client that has missed nothing is not recovered")
	}
	r.onChannel("h.empty", func(_ *tracker, c *channel) {
		if !c.chain.isEnd(earlier.Seq) {
			t.Error("a position within the stream needs a proof")
		}
	})
	if got := reads(); len(got) > 0 || r.history.Reader.Gets.Load() != requests {
		t.Errorf("got the reads %+v, want none", got)
	}
}

func TestEmptiedChannelIsProvedByTheIndex(t *testing.T) {
	t.Parallel()
	r := newTableRig(t, func(cfg *history.Config) { cfg.Classes[0].HistoryBytes = 64 << 10 })
	first, last := r.say("h.room", "1"), r.say("h.room", "2")
	r.say("h.elsewhere", slices.Repeat([]string{strings.Repeat("x", 8<<10)}, 12)...)
	reads, epoch := r.watchReads(), r.follow("h.room").Incarnation
	if got := r.catchUp("h.room", &clientv1.Position{Incarnation: epoch, Seq: last}); !got.recovered {
		t.Errorf("a client that has missed nothing: got %+v", got)
	}
	if got := reads(); len(got) > 0 {
		t.Errorf("got the reads %+v, want none", got)
	}
	if got := r.catchUp("h.room", &clientv1.Position{Incarnation: epoch, Seq: first}); got.recovered || got.err != nil {
		t.Errorf("a client that has missed a removed publication: got %+v, want a gap", got)
	}
}

// TestElectionRevealsAMissedPublication also verifies that the repair reads no old part of the stream.
func TestElectionRevealsAMissedPublication(t *testing.T) {
	t.Parallel()
	r := newTableRig(t, nil)
	r.say("h.room", "old")
	storeIdle(t, r.js, farBehind)
	r.follow("h.room")
	testkit.Eventually(t, "the first check has finished", r.isSettled)
	r.onChannel("h.room", func(_ *tracker, c *channel) { cancelChecks(c) })
	reads := r.watchReads()
	r.miss("1")
	must(t, r.js.Conn().Publish("$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED."+r.stream().Name, nil))
	r.wait("h.room", "1")
	if got := reads(); len(got) == 0 || got[0].Seq < farBehind {
		t.Errorf("got the reads %+v, want one at the end of the stream", got)
	}
}

// The crash of a leader starts an audit, which may fail before there is a new leader. The announcement must not wait
// for its repetition, and must not cause a check of every channel.
func TestElectionIsAuditedAtOnce(t *testing.T) {
	t.Parallel()
	r := newTableRig(t, nil)
	r.say("h.room", "0")
	r.follow("h.room")
	r.subscribeMany(0, 2*defaultDigestThreshold)
	testkit.Eventually(t, "the first checks have finished", r.isSettled)
	r.onChannel("h.room", func(l *tracker, c *channel) {
		cancelChecks(c)
		c.audit.repeatAt, c.audit.retry = c.audit.due, readBackoff.Max
	})
	checks := r.Counters.Checks.Load()
	r.miss("1")
	must(t, r.js.Conn().Publish(streams.ElectedPrefix+r.stream().Name, nil))
	r.wait("h.room", "1")
	testkit.Eventually(t, "the audits have finished", r.isSettled)
	if got := r.Counters.Checks.Load() - checks; got > 3 {
		t.Errorf("got %d checks, want only those of the channel that has missed a publication", got)
	}
}

// A table that has crashed does not respond to the requests that it has received.
func TestElectionRepeatsALostLookup(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	r := openNode(t, bus.Access{NodeID: "n1", URL: s.ClientURL()}, asClient, nil)
	nc, failures := r.js.Conn(), r.history.Reader.Failures.Load()
	var requests atomic.Int64
	_, err := nc.Subscribe("_hw.ends."+r.stream().Name, func(m *nats.Msg) {
		if requests.Add(1) == 1 {
			_ = nc.Publish(streams.ElectedPrefix+r.stream().Name, nil)
		} else {
			_ = m.Respond(nil) // makes the node read the stream
		}
	})
	must(t, err)
	must(t, nc.Flush())
	r.follow("h.room")
	if got := r.history.Reader.Failures.Load() - failures; got > 0 {
		t.Errorf("%d requests have timed out", got)
	}
}

func TestAuditChecksOnlyWhatItCannotVouchFor(t *testing.T) {
	t.Parallel()
	r := newTableRig(t, nil)
	r.say("h.room", "0")
	r.follow("h.room")
	r.subscribeMany(0, 3)
	testkit.Eventually(t, "the first checks have finished", r.isSettled)
	r.onChannel("h.room", func(_ *tracker, c *channel) { cancelChecks(c) })
	from := r.readDigest(history.Cursor{}).To
	r.miss("1")
	d := r.readDigest(from)
	newest := map[history.DigestKey]ends.Change{history.DigestKeyOf("hw.pub.acme.h.room"): {}}
	if d.FindNewest(newest); !d.IsComplete || newest[history.DigestKeyOf("hw.pub.acme.h.room")].Seq != 2 {
		t.Fatalf("got the digest %+v, want it to list h.room", d)
	}
	r.onChannel("h.room", func(l *tracker, missed *channel) {
		idle := func(i int) *channel { return l.channels[fmt.Sprintf("hw.live.acme.h.idle.%d", i)] }
		quiet, behind, doubted := idle(0), idle(1), idle(2)
		behind.chain.through, doubted.isInDoubt = 0, true
		missed.audit.apply(auditRun{startedAt: l.now}, d)
		for _, c := range []*channel{missed, quiet, behind, doubted} {
			if isVouched := c == quiet; c.checking == isVouched || (c.chain.through == d.To.Seq) != isVouched {
				t.Errorf("%s: got checking %v and through %d", c.name, c.checking, c.chain.through)
			}
		}
	})
	r.wait("h.room", "1")
}

func TestFailedAuditsAndRepairsBackOff(t *testing.T) {
	r := unchecked(t)
	r.onChannel("h.room", func(l *tracker, c *channel) {
		retries := 0
		for _, want := range []time.Duration{1, 2, 4, 8, 8} {
			c.audit.finish(auditRun{isUrgent: true}, nil, status.ErrReadTimeout)
			c.audit.makeUrgent()
			audit, repair := c.audit.due.Sub(l.now), readBackoff.Delay(int(c.failures))
			if audit != want*time.Second || repair != audit {
				t.Errorf("got the pauses %v and %v, want %d s", audit, repair, want)
			}
			l.retryFailed(c, func(*channel) { retries++ })
		}
		if auditNow(c); retries != 1 {
			t.Errorf("got %d retries during an urgent audit, want 1", retries)
		}
	})
}

func (r *rig) readDigest(from history.Cursor) *history.Digest {
	result := make(chan *history.Digest, 1)
	r.history.Reader.Do(func() {
		r.history.Reader.ReadDigest(r.stream(), from, func(d *history.Digest, _ *status.Error) { result <- d })
	})
	d := natstest.Take(r.t, "the digest", result)
	if d == nil {
		r.t.Fatal("cannot read a digest")
	}
	return d
}

// A watchedReplica lets a test decide whether a replica serves reads.
type watchedReplica struct {
	history.Replica
	isServing *atomic.Bool
}

func (r watchedReplica) IsServing() bool { return r.isServing.Load() }

func TestTableRespondsOnlyWhileItsReplicaDoes(t *testing.T) {
	t.Parallel()
	s, isServing := startServer(t), new(atomic.Bool)
	r := openNode(t, bus.Access{NodeID: "n1", URL: s.ClientURL()}, func(live string) map[string]history.Replica {
		all := asCore(s)(live)
		for name, replica := range all {
			all[name] = watchedReplica{replica, isServing}
		}
		return all
	}, nil)
	r.SuspendChecks()
	for i, hasTable := range []bool{false, true, false, true} {
		if isServing.Store(hasTable); hasTable {
			r.awaitTable(s)
		}
		name, before := fmt.Sprint("h.", i), r.history.Reader.StoredLookups.Load()
		if seq := r.say(name, "1"); r.follow(name).Seq != seq {
			t.Errorf("%s does not start at its last publication", name)
		}
		if got := r.history.Reader.StoredLookups.Load() == before; got != hasTable {
			t.Errorf("%s: got a response from the table: %v, want %v", name, got, hasTable)
		}
	}
}
