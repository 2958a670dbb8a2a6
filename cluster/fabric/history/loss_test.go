package history

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
)

func TestOnlyEvidenceIsALoss(t *testing.T) {
	const seq = 10
	stored := time.Unix(1_000_000, 0)
	for name, c := range map[string]struct {
		replicas       int
		end            uint64
		elected, last  time.Duration // relative to stored; an election at 0 is not reported
		lost, lostUpTo bool
	}{
		"the leader has the message":         {3, seq, time.Minute, 0, false, false},
		"the only replica lacks it":          {1, seq - 1, 0, -time.Second, true, true},
		"the leader lags":                    {3, seq - 1, -time.Hour, -time.Minute, false, false},
		"the leader lags while it shrinks":   {1, seq - 1, -time.Hour, -time.Minute, false, false},
		"a former leader has a fast clock":   {3, seq - 1, -time.Hour, maxClockSkew, false, false},
		"a later leader lacks it":            {3, seq - 1, time.Minute, -time.Second, true, true},
		"the election may precede the check": {3, seq - 1, time.Second, -time.Second, true, false},
		"the election is not reported":       {3, seq - 1, 0, -time.Second, false, false},
		"a lower number is much newer":       {3, seq - 1, 0, time.Minute, true, true},
	} {
		info := &jetstream.StreamInfo{Cluster: &jetstream.ClusterInfo{}}
		if c.elected != 0 {
			info.Cluster.LeaderSince = new(stored.Add(c.elected))
		}
		v := CheckResult{
			State:      jetstream.StreamState{LastSeq: c.end, LastTime: stored.Add(c.last)},
			Replicas:   streams.ReplicaSet{Want: c.replicas},
			leadership: streams.LeadershipOf(info),
		}
		if got := v.HasLost(seq, stored.Format(time.RFC3339Nano)); got != c.lost {
			t.Errorf("%s: HasLost returned %v, want %v", name, got, c.lost)
		}
		if got := v.HasLostUpTo(seq, stored); got != c.lostUpTo {
			t.Errorf("%s: HasLostUpTo returned %v, want %v", name, got, c.lostUpTo)
		}
	}
}

// A channel can find its evidence after the replicas have ended the epoch for the same loss.
func TestLossOfAnEarlierEpochEndsNoOther(t *testing.T) {
	s := &Stream{epoch: "second", verified: true, kick: make(chan struct{}, 1)}
	if s.ReportLoss("first"); s.lostEpoch != "" || !s.verified {
		t.Errorf("the epoch %q is about to end, want none", s.lostEpoch)
	}
}
