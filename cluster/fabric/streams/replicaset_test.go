package streams

import (
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// TestLagOfBusyStream verifies that the normal lag of a busy stream's replicas is not
// reported as a fault.
func TestLagOfBusyStream(t *testing.T) {
	start := time.Unix(1e9, 0)
	for _, c := range []struct {
		name     string
		came     uint64 // messages since the previous check
		took     time.Duration
		replica  jetstream.PeerInfo
		whole    bool
		nextLook time.Duration
	}{
		{"up to date", 0, 10 * time.Second, jetstream.PeerInfo{Current: true}, true, CheckEvery},
		{"one behind, few messages", 3, 10 * time.Second, jetstream.PeerInfo{Lag: 1}, true, CheckEvery},
		{"one behind, no messages", 0, 10 * time.Second, jetstream.PeerInfo{Lag: 1}, false, behindCheck},
		{"a second behind", 1000, 10 * time.Second, jetstream.PeerInfo{Lag: 100}, true, CheckEvery},
		{"more than a second behind", 1000, 10 * time.Second, jetstream.PeerInfo{Lag: 101}, false, behindCheck},
		{"looks in quick succession", 5, time.Millisecond, jetstream.PeerInfo{Lag: 6}, false, behindCheck},
		{"not heard of", 1000, 10 * time.Second, jetstream.PeerInfo{}, false, behindCheck},
		{"down", 1000, 10 * time.Second, jetstream.PeerInfo{Offline: true, Lag: 1}, false, BrokenCheck},
	} {
		t.Run(c.name, func(t *testing.T) {
			var f RateMeter
			if late := f.Next(jetstream.StreamState{LastSeq: 500}, start); late != 0 {
				t.Fatalf("first look: %d messages a second, want 0: nothing to compare with", late)
			}
			c.replica.Name = "b"
			info := &jetstream.StreamInfo{
				Config:  jetstream.StreamConfig{Replicas: 2},
				Cluster: &jetstream.ClusterInfo{Leader: "a", Replicas: []*jetstream.PeerInfo{&c.replica}},
			}
			got := ReplicaSetOf(info, f.Next(jetstream.StreamState{LastSeq: 500 + c.came}, start.Add(c.took)))
			if whole := got.Missing() == 0; whole != c.whole {
				t.Errorf("whole %v, want %v: %+v", whole, c.whole, got)
			}
			if next := got.NextCheck(); next != c.nextLook {
				t.Errorf("next look in %v, want %v", next, c.nextLook)
			}
		})
	}
}

func TestSpareCopies(t *testing.T) {
	for _, c := range []struct {
		want, whole, broken int
		spare, missing      int
	}{{1, 1, 0, 0, 0}, {3, 3, 0, 1, 0}, {3, 2, 1, 0, 1}, {3, 2, 0, 0, 1}, {5, 5, 0, 2, 0}, {2, 2, 0, 0, 0}, {3, 0, 3, 0, 3}} {
		copies := ReplicaSet{Want: c.want}
		for i := range c.whole + c.broken {
			copies.Replicas = append(copies.Replicas, Replica{Current: i < c.whole})
		}
		if copies.Spare() != c.spare || copies.Missing() != c.missing {
			t.Errorf("%d of %d whole: got spare %d, missing %d, want %d and %d", c.whole, c.want, copies.Spare(), copies.Missing(), c.spare, c.missing)
		}
	}
}

// TestSurplusReplica verifies that a replica that NATS is about to remove adds no failure tolerance,
// and that the stream is checked again soon.
func TestSurplusReplica(t *testing.T) {
	for _, c := range []struct{ want, spare int }{{want: 2, spare: 0}, {want: 3, spare: 1}} {
		copies := ReplicaSet{Want: c.want, Replicas: slices.Repeat([]Replica{{Up: true, Current: true}}, c.want+1)}
		if spare, next := copies.Spare(), copies.NextCheck(); spare != c.spare || next != behindCheck {
			t.Errorf("%d replicas and one more: got spare %d and a check in %v, want %d and %v",
				c.want, spare, next, c.spare, behindCheck)
		}
	}
}

// TestIsWorse verifies that IsWorse detects when a replica's server has gone down since the
// last check.
func TestIsWorse(t *testing.T) {
	three := ReplicaSet{Leader: "a", Want: 3, Replicas: []Replica{
		{Server: "a", Up: true, Current: true},
		{Server: "b", Up: true, Current: true},
		{Server: "c", Up: true, Current: true},
	}}
	without := func(gone string) ReplicaSet {
		return three.WithLiveness(func(server string) (up, known bool) { return server != gone, true })
	}
	for name, c := range map[string]struct {
		seen ReplicaSet
		ago  time.Duration
		want bool
	}{
		"all there":      {without(""), time.Minute, false},
		"one has gone":   {without("c"), time.Minute, true},
		"just looked at": {without("c"), time.Second, false},
	} {
		if got := c.seen.IsWorse(three, c.ago); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestNewReplicasDoNotCount(t *testing.T) {
	for name, cluster := range map[string]jetstream.ClusterInfo{
		"growing": {Replicas: []*jetstream.PeerInfo{{Name: "b", Current: true}},
			Desired: &jetstream.DesiredClusterInfo{Origin: &jetstream.DesiredClusterInfoOrigin{Replicas: 1}}},
		"pending": {Replicas: []*jetstream.PeerInfo{{Name: "b", Lag: 1, Pending: true}}},
	} {
		cluster.Leader = "a"
		if got := ReplicaSetOf(&jetstream.StreamInfo{Config: jetstream.StreamConfig{Replicas: 2}, Cluster: &cluster}, 10); got.Missing() != 1 {
			t.Errorf("%s: got %+v, want one missing replica", name, got)
		}
	}
}

// TestSilentReplicaOnExternalServer verifies that a replica counts as down although NATS does not list it as offline.
func TestSilentReplicaOnExternalServer(t *testing.T) {
	now := time.Unix(1e9, 0)
	for name, c := range map[string]struct {
		replica          jetstream.PeerInfo
		leaderAge        time.Duration
		isEmbedded, isUp bool
	}{
		"heard":                        {replica: jetstream.PeerInfo{Active: time.Second}, leaderAge: time.Hour, isUp: true},
		"silent":                       {replica: jetstream.PeerInfo{Active: maxSilence, Current: true}},
		"not heard by a new leader":    {leaderAge: time.Second, isUp: true},
		"never heard":                  {leaderAge: maxSilence},
		"silent, but sends heartbeats": {replica: jetstream.PeerInfo{Active: time.Hour}, isEmbedded: true, isUp: true},
	} {
		c.replica.Name = "b"
		set := ReplicaSetOf(&jetstream.StreamInfo{TimeStamp: now, Cluster: &jetstream.ClusterInfo{
			Leader:      "a",
			LeaderSince: new(now.Add(-c.leaderAge)),
			Replicas:    []*jetstream.PeerInfo{&c.replica},
		}}, 0).WithLiveness(func(string) (up, known bool) { return c.isEmbedded, c.isEmbedded })
		if !set.Replicas[0].Up || set.Replicas[1].Up != c.isUp {
			t.Errorf("%s: got %+v, want the leader up, and up = %v for the other replica", name, set.Replicas, c.isUp)
		}
	}
}

func TestSilentReplicaIsCheckedRarely(t *testing.T) {
	c := ReplicaSet{Want: 2, Replicas: []Replica{{Up: true, Current: true}, {Up: true, isSilent: true}}}
	if got := c.NextCheck(); got != BrokenCheck {
		t.Errorf("got the next check in %v, want %v", got, BrokenCheck)
	}
}

func TestHasReturned(t *testing.T) {
	found := ReplicaSet{Replicas: []Replica{{Server: "n1", Up: true}, {Server: "n2"}}}
	for _, c := range []struct{ up, known, want bool }{{true, true, true}, {false, true, false}, {true, false, false}} {
		if got := found.HasReturned(func(server string) (bool, bool) { return c.up || server == "n1", c.known }); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
