package ordered

import (
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/streams"
	clientv1 "hawser/proto/client/v1"
	"hawser/tests/testkit"
)

var rigs = map[string]func(testing.TB, func(*history.Config)) *rig{"table": newTableRig, "external": newRig}

// turnOver makes a stream of 64 KiB remove everything that it has.
func (r *rig) turnOver() {
	r.say("h.elsewhere", slices.Repeat([]string{strings.Repeat("x", 8<<10)}, 12)...)
}

// The paths that can advance the position of an empty channel.
var advances = map[string]func(*rig){
	"check":  func(r *rig) { r.onChannel("h.room", func(l *tracker, c *channel) { l.checkChannel(c) }) },
	"digest": func(r *rig) { r.onTracker(func(l *tracker) { l.audits[0].suspectLoss() }) },
	"first message": func(r *rig) {
		r.say("h.room", "next")
	},
}

// followQuietly subscribes to h.room, and leaves it to the test to check the channel.
func followQuietly(r *rig, usesDigest bool) {
	if usesDigest {
		r.onTracker(func(l *tracker) { l.digestThreshold = 1 })
	}
	r.follow("h.room")
	testkit.Eventually(r.t, "the first checks have finished", r.isSettled)
	r.onChannel("h.room", func(_ *tracker, c *channel) { cancelChecks(c) })
}

// TestRemovedPublicationIsAGap covers a node that misses a live message, which the stream then removes.
func TestRemovedPublicationIsAGap(t *testing.T) {
	for kind, open := range rigs {
		for path, advance := range advances {
			for before, earlier := range map[string][]string{"empty": nil, "used": {"earlier"}} {
				t.Run(kind+"/"+path+"/"+before, func(t *testing.T) {
					t.Parallel()
					r := open(t, smallStream)
					r.say("h.elsewhere", "x")
					r.say("h.room", earlier...)
					followQuietly(r, path == "digest")
					r.miss("missed")
					r.turnOver()
					r.history.Invalidate() // as a stall would, it makes the last stream check too old to count
					advance(r)
					testkit.Eventually(t, "the gap is reported", func() bool { return r.snapshot("h.room").lost == 1 })
				})
			}
		}
	}
}

func TestTurnoverAloneIsNoGap(t *testing.T) {
	for kind, open := range rigs {
		for path, advance := range advances {
			t.Run(kind+"/"+path, func(t *testing.T) {
				t.Parallel()
				r := open(t, smallStream)
				r.say("h.elsewhere", "x")
				followQuietly(r, path == "digest")
				r.turnOver()
				end := r.say("h.elsewhere", "x")
				advance(r)
				testkit.Eventually(t, "the position advances", func() (hasAdvanced bool) {
					r.onChannel("h.room", func(_ *tracker, c *channel) { hasAdvanced = c.chain.through >= end })
					return hasAdvanced
				})
				if lost := r.snapshot("h.room").lost; lost != 0 {
					t.Errorf("got %d gaps, want none", lost)
				}
			})
		}
	}
}

func smallStream(cfg *history.Config) { cfg.Classes[0].HistoryBytes = 64 << 10 }

// A replica that has stalled still has the message at the client's position, and has never seen the one that was removed.
func TestStaleReplicaProvesNothing(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	replicas, err := nats.Connect(s.ClientURL())
	must(t, err)
	t.Cleanup(replicas.Close)
	respond := func(subject string, response []byte) {
		_, err := replicas.Subscribe(subject, func(m *nats.Msg) { _ = m.Respond(response) }) // otherwise, the request is repeated
		must(t, err)
		must(t, replicas.Flush())
	}
	respond(streams.ReplicaSubject("hw", s.Name()), []byte(`{"verdict":"trusted"}`))
	r := openNode(t, bus.Access{NodeID: "n1", URL: s.ClientURL()}, asCore(s), func(cfg *history.Config) {
		smallStream(cfg)
		cfg.IsEmbedded = true
	})
	seen := r.say("h.room", "seen")
	r.say("h.room", "missed")
	r.turnOver()
	r.awaitTable(s)
	stale := streams.Page{Messages: []streams.StoredMessage{{Seq: seen, Subject: "hw.pub.acme.h.room"}}}
	for chunk := range stale.Chunks(1024) {
		respond(streams.TrustedReadSubject("hw", r.stream().Name), chunk)
	}
	since := &clientv1.Position{Incarnation: r.follow("h.room").Incarnation, Seq: seen}
	if got := r.catchUp("h.room", since); got.recovered || got.err != nil {
		t.Errorf("got %+v, want a gap", got)
	}
}
