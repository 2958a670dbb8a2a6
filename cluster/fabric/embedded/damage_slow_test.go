//go:build slow

package embedded

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
	"hawser/tests/testkit"
)

func awaitAllTrusted(all []*poweredServer) {
	for _, p := range all {
		p.awaitTrust()
	}
}

// leaderFirst sorts the servers so that the stream's leader comes first.
func leaderFirst(all []*poweredServer) {
	leader := all[0].info(nil).Cluster.Leader
	i := slices.IndexFunc(all, func(p *poweredServer) bool { return p.options.NodeID == leader })
	all[0], all[i] = all[i], all[0]
}

func startReplicatedBlocks(t *testing.T) []*poweredServer {
	all := startReplicatedWith(t, blockedConfig(false, 3))
	all[0].fillBlocks()
	awaitSameMessages(t, all, blockedMessages)
	awaitAllTrusted(all)
	leaderFirst(all)
	return all
}

func TestDamagedReplicaIsReplaced(t *testing.T) {
	for name, change := range damages {
		for kind, restarted := range map[string]int{"one restarts": 1, "all restart": 3} {
			t.Run(name+"/"+kind, func(t *testing.T) {
				t.Parallel()
				all := startReplicatedBlocks(t)
				for _, p := range all[:restarted] {
					p.stop()
				}
				all[0].damage(change)
				for _, p := range all[:restarted] {
					p.start()
				}
				testkit.Eventually(t, "the replica is repaired", func() bool {
					if seqs := all[1].read(); len(seqs) != blockedMessages {
						t.Fatalf("got the messages %v, want all", seqs)
					}
					return all[0].TrustStats().Repairs > 0
				})
				awaitSameMessages(t, all, blockedMessages)
				awaitAllTrusted(all)
				if epoch := all[1].epoch(); epoch != "" {
					t.Errorf("got the new epoch %q, want none", epoch)
				}
			})
		}
	}
}

// strandedPatience covers strandedTime, and the restarts and elections that follow.
const strandedPatience = 3 * time.Minute

func awaitRepairs(t *testing.T, all []*poweredServer) {
	t.Helper()
	testkit.Within(t, strandedPatience, "all replicas are trusted", func() bool {
		return !slices.ContainsFunc(all, func(p *poweredServer) bool {
			v := p.witness.find(poweredStream)
			if v == nil || !v.IsServing() {
				return true
			}
			return scanAll(v) != nil
		})
	})
}

func TestDamageOfAllReplicasEndsEpoch(t *testing.T) {
	for name, c := range map[string]struct {
		message int
		change  damage
	}{
		"an inner file":           {blockedMessages / 2, damages["removed file"]},
		"the end":                 {blockedMessages - 1, func(b []byte, at int) []byte { return b[:at] }},
		"a record before the end": {blockedMessages - 1, damages["flipped bit"]},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all := startReplicatedBlocks(t)
			for _, p := range all {
				p.stop()
			}
			for _, p := range all {
				p.damageAt(c.message, c.change)
				p.start()
			}
			awaitRepairs(t, all)
			if seqs := all[0].read(); all[0].epoch() == "" || len(seqs) < blockedMessages/2 {
				t.Errorf("got the messages %v in the epoch %q, want the remaining ones in a new epoch", seqs, all[0].epoch())
			}
			if last := all[0].publish("new", 1); last <= blockedMessages {
				t.Errorf("got the sequence number %d for a new message, want an unused one", last)
			}
		})
	}
}

// The intact replica cannot win an election, because its log is the shortest.
func TestIntactMinorityOutlastsCutOffReplicas(t *testing.T) {
	t.Parallel()
	all := startReplicatedBlocks(t)
	all[2].stop()
	all[0].check(all[0].witness.find(poweredStream).replica.group().StepDown()) // the election lengthens the log
	all[0].info(nil)
	for _, p := range all[:2] {
		p.stop()
	}
	for _, p := range all[:2] {
		p.damageAt(blockedMessages-1, func(b []byte, at int) []byte { return b[:at] })
	}
	for _, p := range all {
		p.start()
	}
	awaitRepairs(t, all)
	if seqs := all[0].read(); len(seqs) != blockedMessages && all[0].epoch() == "" {
		t.Errorf("got the messages %v in the old epoch, want all or a new epoch", seqs)
	}
}

// A write that must displace a message of a missing file makes NATS stop the replica.
func TestStoppedReplicaIsReplaced(t *testing.T) {
	t.Parallel()
	c := blockedConfig(false, 3)
	c.MaxMsgsPerSubject = blockedMessages
	all := startReplicatedWith(t, c)
	all[0].fillBlocks()
	awaitSameMessages(t, all, blockedMessages)
	all[2].stop() // writes all blocks
	all[2].start()
	awaitAllTrusted(all)
	replica := all[2].witness.find(poweredStream).replica
	group, first := replica.group(), fieldValue(replica.store, "blks").Index(0).Interface()
	testkit.Eventually(t, "the first block has left the cache, where the review has put it", func() bool {
		replica.Release(1, blockedMessages)
		defer readLock(first, "mu")()
		return fieldValue(first, "ecache").Addr().MethodByName("Value").Call(nil)[0].IsNil()
	})
	all[2].damageAt(1, damages["removed file"])
	testkit.Eventually(t, "a message is stored", func() bool {
		_, err := all[0].js.Publish(t.Context(), poweredStream+".a", nil, jetstream.WithMsgID("displacing"))
		return err == nil
	})
	testkit.Eventually(t, "the replica stops", func() bool { return group.State() == server.Closed })
	awaitRepairs(t, all)
	if seqs := all[2].read(); len(seqs) != blockedMessages || all[2].epoch() != "" {
		t.Errorf("got the messages %v in the epoch %q, want all in the old one", seqs, all[2].epoch())
	}
}

func TestReplicaWithoutRaftGroupIsReplaced(t *testing.T) {
	t.Parallel()
	all := startReplicatedBlocks(t)
	group := all[1].witness.find(poweredStream).replica.group().Group()
	all[1].stop()
	snapshots := must(filepath.Glob(filepath.Join(escapeGlob(all[1].store.groupDir(group)), "snapshots", "*")))
	snapshot := must(os.ReadFile(snapshots[0]))
	snapshot[len(snapshot)/2] ^= 1
	all[1].check(os.WriteFile(snapshots[0], snapshot, 0o600))
	all[1].start()
	awaitRepairs(t, all)
	awaitSameMessages(t, all, blockedMessages)
	if epoch := all[0].epoch(); epoch != "" {
		t.Errorf("got the new epoch %q, want none", epoch)
	}
}

func TestMemoryStreamKeepsEpochOnlyWithItsMessages(t *testing.T) {
	all := startReplicatedWith(t, jetstream.StreamConfig{Name: poweredStream, Replicas: 3, Storage: jetstream.MemoryStorage})
	last := all[0].publish("old", 3)
	for _, p := range all {
		awaitAllTrusted(all)
		p.stop()
		p.start()
	}
	awaitAllTrusted(all)
	awaitSameMessages(t, all, last)
	if epoch := all[0].epoch(); epoch != "" {
		t.Errorf("after a rolling restart: got the new epoch %q, want none", epoch)
	}
	for _, p := range all {
		p.stop()
	}
	startAndElect(all...)
	if all[0].epoch() == "" {
		t.Error("after a restart of all servers: got the old epoch")
	}
}

func TestOvercommittedMemoryStreamsOutlastARestart(t *testing.T) {
	t.Parallel()
	const size = 1 << 20
	all := startReplicated(t)
	created, namesOn := map[string]time.Time{}, map[string][]string{}
	var pair []string // two streams on one server
	for i := 0; len(pair) < 2; i++ {
		c := jetstream.StreamConfig{Name: fmt.Sprint(poweredStream, i), Storage: jetstream.MemoryStorage, MaxBytes: size}
		info := must(all[0].js.CreateStream(t.Context(), c)).CachedInfo()
		pair = append(namesOn[info.Cluster.Leader], c.Name)
		created[c.Name], namesOn[info.Cluster.Leader] = info.Created, pair
	}
	for name := range created {
		if !slices.Contains(pair, name) {
			all[0].check(all[0].js.DeleteStream(t.Context(), name))
		}
	}
	for _, p := range all {
		p.stop()
		p.options.MaxMemoryBytes = size
	}
	startAndElect(all...)
	for _, name := range pair {
		testkit.Eventually(t, name+" has a new epoch and its one replica", func() bool {
			info, err := all[0].witness.fetchInfo(t.Context(), name)
			return err == nil && info.Config.Replicas == 1 && (info.Created.After(created[name]) || len(streams.LossRecordOf(info.Config).IDs) > 0)
		})
	}
}

// awaitTermAfter makes the running servers pass the term of a stopped replica. That replica would otherwise have the
// longest log of the latest term. It could then win the next election, and nothing would be lost.
func awaitTermAfter(stopped server.RaftNode, running []*poweredServer) {
	testkit.Eventually(running[0].t, "a later term has begun", func() bool {
		return slices.ContainsFunc(running, func(p *poweredServer) bool {
			g := listReplicas(p.server)[poweredStream].group()
			if g.Term() <= stopped.Term() {
				_ = g.StepDown() // fails on a follower
			}
			return g.Leader() && g.Term() > stopped.Term()
		})
	})
}

func (p *poweredServer) awaitTenure(d time.Duration) {
	testkit.Eventually(p.t, "the leader has been in office for long enough", func() bool {
		info := p.info(nil)
		return info.TimeStamp.Sub(time.Unix(0, streams.LeadershipOf(info).ElectedAt())) > d
	})
}

// The first server elects a leader with the second one, which is behind. The third has the confirmed message.
func TestReplicaThatMissedTheElectionEndsEpoch(t *testing.T) {
	// A follower learns from the next Raft heartbeat that a message is committed. Until then, a new leader can
	// erase it without a trace.
	for name, knowsCommit := range map[string]bool{"committed": true, "only acknowledged": false} {
		t.Run(name, func(t *testing.T) {
			all := startReplicated(t)
			replica := func(i int) Replica { return listReplicas(all[i].server)[poweredStream] }
			awaitSameMessages(t, all, all[0].publish("synced", 3))
			awaitAllTrusted(all)
			for _, p := range all {
				p.stop()
			}
			restore := all[0].saveStore()
			startAndElect(all[0], all[2])
			group := replica(2).group()
			testkit.Eventually(t, "the first server leads", func() bool {
				_ = group.StepDown() // fails on a follower
				return replica(0).group().Leader()
			})
			last := all[0].publish("unsynced", 1)
			testkit.Eventually(t, "the third server has it", func() bool { return !knowsCommit || replica(2).state().LastSeq == last })
			group.Stop()
			all[2].stop()
			all[0].stop()
			restore()
			startAndElect(all[:2]...)
			awaitTermAfter(group, all[:2])
			all[1].awaitTenure(2 * time.Second) // longer than a report may take, and shorter than streams.InquiryPatience
			all[2].start()
			if all[1].epoch() == "" {
				t.Error("the stream has its old epoch")
			}
			last = all[1].publish("new", 8)
			// A replica that ignores its leader is replaced only after strandedTime.
			testkit.Within(t, strandedPatience, "the third replica is trusted", func() bool {
				v := all[2].witness.find(poweredStream)
				return v != nil && v.IsServing()
			})
			awaitSameMessages(t, all, last)
		})
	}
}

func TestReplicaWithLostElectionsIsReplaced(t *testing.T) {
	t.Parallel()
	all := startReplicated(t)
	awaitSameMessages(t, all, all[0].publish("synced", 3))
	awaitAllTrusted(all)
	for _, p := range all {
		p.stop()
	}
	restore := all[0].saveStore()
	startAndElect(all[0], all[2])
	group := listReplicas(all[2].server)[poweredStream].group()
	index, _, _ := group.Progress()
	testkit.Eventually(t, "the log has further entries", func() bool {
		if stream, err := all[0].js.Stream(t.Context(), poweredStream); err == nil {
			_ = stream.Purge(t.Context(), jetstream.WithPurgeSubject("absent")) // adds an entry, but no message
		}
		_, committed, _ := group.Progress()
		return committed > index+8
	})
	all[0].stop()
	all[2].stop()
	restore()
	startAndElect(all[:2]...)
	awaitTermAfter(group, all[:2])
	all[2].start()
	testkit.Within(t, strandedPatience, "the replica is repaired", func() bool { return all[2].TrustStats().Repairs > 0 })
	awaitRepairs(t, all)
	awaitSameMessages(t, all, all[1].publish("new", 1))
}

// A follower that is behind the leader's Raft snapshot copies the stream, and passes over the displaced messages.
func TestCopiedReplicaHasNoEvidenceOfItsOwn(t *testing.T) {
	all := startReplicatedWith(t, jetstream.StreamConfig{Name: poweredStream, Replicas: 3, MaxMsgsPerSubject: 64})
	all[0].publish("old", 3)
	awaitAllTrusted(all)
	leaderFirst(all)
	leader, follower := all[0], all[1]
	follower.stop()
	for range 40 {
		data := make([]byte, 500<<10)
		must(rand.Read(data)) // the Raft log is compressed
		must(leader.js.Publish(t.Context(), poweredStream, data))
	}
	testkit.Eventually(t, "the leader has compacted its log", func() bool {
		entries, _ := listReplicas(leader.server)[poweredStream].group().Size()
		return entries < 40
	})
	doubts := leader.witness.find(poweredStream).generation()
	follower.Server, follower.js = startWithClient(t, follower.options) // without the loops, which would consume the record
	testkit.Eventually(t, "the copy is recorded", func() bool {
		follower.witness.mu.Lock()
		defer follower.witness.mu.Unlock()
		return follower.witness.copied[poweredStream]
	})
	if v := leader.witness.find(poweredStream); v.generation() != doubts {
		t.Error("the source of the copy has lost its verdict")
	}
	follower.run(follower.witnessLoop)
	follower.awaitTrust()
}

func TestRestartedJetStreamAnswersOnlyAsAMember(t *testing.T) {
	all := startReplicatedBlocks(t)
	leader, follower := all[0], all[1]
	for i := range 200 { // they make the restart last longer
		must(leader.js.CreateStream(t.Context(), jetstream.StreamConfig{
			Name:      fmt.Sprint("OTHER", i),
			Placement: &jetstream.Placement{Tags: []string{serverTag(follower.options.NodeID)}},
		}))
	}
	connection := leader.js.Conn()
	responses := must(connection.SubscribeSync(connection.NewInbox()))
	before := follower.disk.startedAt.Load()
	follower.disk.repairs.request(filepath.Join(t.TempDir(), "nothing"))
	for follower.disk.startedAt.Load() == before || follower.disk.repairs.isRunning.Load() {
		leader.check(connection.PublishRequest("$JS.API.STREAM.INFO."+poweredStream, responses.Subject, nil))
		leader.check(connection.Flush())
		for m, err := responses.NextMsg(time.Millisecond); err == nil; m, err = responses.NextMsg(time.Millisecond) {
			var info server.JSApiStreamInfoResponse
			leader.check(json.Unmarshal(m.Data, &info))
			isFromMember := info.StreamInfo != nil && info.Cluster != nil && info.Cluster.RaftGroup != "" ||
				server.IsNatsErr(info.Error, server.JSClusterNotAvailErr)
			if !isFromMember {
				t.Fatalf("got a response of a standalone server: %s", m.Data)
			}
		}
	}
	list := sublistOf(follower.server.SystemAccount())
	own := takeOwnSubscriptions(list, list.Match(apiExample))
	if len(own) != 1 {
		t.Errorf("got %d subscriptions to the API, want 1", len(own))
	}
}

// A follower that has not been compared with the leader could not save the epoch after the damaged replica has gone.
func TestDamagedReplicaWaitsForTheComparison(t *testing.T) {
	t.Parallel()
	all := startReplicatedBlocks(t)
	late := all[2].witness.find(poweredStream)
	late.mu.Lock()
	late.comparedAt, late.wantedAt = 0, 0 // as if it had missed the election
	late.mu.Unlock()
	all[1].witness.find(poweredStream).condemn(errUnreadable)
	testkit.Eventually(t, "the replica is discarded", func() bool { return all[1].TrustStats().Repairs > 0 })
	late.mu.Lock()
	isCompared := late.comparedAt != 0
	late.mu.Unlock()
	if !isCompared {
		t.Error("the replica was discarded before the other follower had been compared with the leader")
	}
	awaitRepairs(t, all)
	if epoch := all[0].epoch(); epoch != "" {
		t.Errorf("got the new epoch %q, want none", epoch)
	}
}

// TestCutOffOnlyBlockIsALoss writes to the block again before the verdict can notice that its end has moved back.
func TestCutOffOnlyBlockIsALoss(t *testing.T) {
	t.Parallel()
	for name, at := range map[string]int{"at its start": 0, "in its middle": 4096} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const messages = 4
			options := soleOptions(t.TempDir())
			options.Cluster = Cluster{}
			p := startPowered(t, options)
			must(p.js.CreateStream(t.Context(), blockedConfig(true, 1)))
			fill := func() {
				for i := range messages {
					must(p.js.Publish(t.Context(), poweredStream+".a", payloadOf(i)))
				}
			}
			fill()
			p.awaitTrust()
			p.check(p.durability.sync((*syncer).syncAll, false))
			v := p.witness.find(poweredStream)

			func() {
				v.examining.Lock()
				defer v.examining.Unlock()
				block := must(os.ReadFile(p.blockFile()))
				clear(block[at:][:2048]) // includes the head of a record
				p.check(os.WriteFile(p.blockFile(), block, 0o600))
				testkit.Eventually(t, "the server cuts off the block", func() bool {
					v.replica.Release(0, messages+1) // takes effect 10 seconds after the last write
					runtime.GC()                     // the server keeps a weak pointer to the block
					_, err := v.replica.store.LoadMsg(messages, nil)
					return err != nil && v.replica.state().LastSeq < messages
				})
				fill()
			}()
			if v.IsServing() && p.epoch() == "" {
				t.Error("got a trusted replica in the old epoch, want a damaged one")
			}
		})
	}
}
