package streams

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/proto/support/conditions"
	"hawser/tests/testkit"
)

// silent is a fake JetStream whose stream has no leader at first. Requests that are sent
// before the election never get a response.
type silent struct {
	jetstream.JetStream
	leader   time.Time // when a leader is elected
	requests atomic.Int32
}

func (s *silent) Stream(ctx context.Context, _ string) (jetstream.Stream, error) {
	s.requests.Add(1)
	if time.Now().Before(s.leader) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return nil, jetstream.ErrStreamNotFound
}

// TestFindAsksAgain verifies that a check finds a new leader within a second, and times out
// if there is no leader.
func TestFindAsksAgain(t *testing.T) {
	for name, c := range map[string]struct {
		leader   time.Duration // time from the start of the check until the election
		took     time.Duration
		requests int32
		want     error
	}{
		"there":       {0, 0, 1, jetstream.ErrStreamNotFound},
		"a bit later": {1500 * time.Millisecond, 2 * time.Second, 3, jetstream.ErrStreamNotFound},
		"none":        {time.Hour, 2500 * time.Millisecond, 3, context.DeadlineExceeded},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				began := time.Now()
				js := &silent{leader: began.Add(c.leader)}
				k := Keeper{Name: "S", API: func() jetstream.JetStream { return js }}
				ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
				defer cancel()
				_, err := k.fetchStream(ctx)
				if took := time.Since(began); !errors.Is(err, c.want) || took != c.took || js.requests.Load() != c.requests {
					t.Errorf("got %v after %v and %d requests, want %v after %v and %d", err, took, js.requests.Load(), c.want, c.took, c.requests)
				}
			})
		})
	}
}

// oneStream is a fake JetStream with one stream.
type oneStream struct {
	jetstream.JetStream
	stream storedStream
}

type storedStream struct {
	jetstream.Stream
	info jetstream.StreamInfo
}

func (s *storedStream) CachedInfo() *jetstream.StreamInfo { return &s.info }

func (s *oneStream) Stream(context.Context, string) (jetstream.Stream, error) { return &s.stream, nil }

func (s *oneStream) UpdateStream(_ context.Context, to jetstream.StreamConfig) (jetstream.Stream, error) {
	s.stream.info.Config = to
	return &s.stream, nil
}

// TestReplacedReplicaIsKept verifies that a node that counts only two servers does not reduce a
// stream to two replicas if NATS has already placed a third replica on a new server.
func TestReplacedReplicaIsKept(t *testing.T) {
	for name, c := range map[string]struct {
		followers  []*jetstream.PeerInfo
		configured int
		want       int
	}{
		"replaced":     {followers: []*jetstream.PeerInfo{{Name: "b"}, {Name: "new", Pending: true}}, want: 3},
		"not replaced": {followers: []*jetstream.PeerInfo{{Name: "b"}}, want: 2},
		"offline":      {followers: []*jetstream.PeerInfo{{Name: "b"}, {Name: "old", Offline: true}}, want: 2},
		"configured":   {followers: []*jetstream.PeerInfo{{Name: "b"}, {Name: "c"}}, configured: 2, want: 2},
	} {
		t.Run(name, func(t *testing.T) {
			js := &oneStream{stream: storedStream{info: jetstream.StreamInfo{
				Config:  jetstream.StreamConfig{Name: "S", Replicas: 3},
				Cluster: &jetstream.ClusterInfo{Leader: "a", Replicas: c.followers},
			}}}
			k := Keeper{
				Name:         "S",
				API:          func() jetstream.JetStream { return js },
				IsLeader:     func() bool { return true },
				Replicas:     ReplicaPolicy{Servers: func() int { return 2 }, shrinkSince: time.Now().Add(-shrinkDelay)},
				Want:         func(have jetstream.StreamConfig) jetstream.StreamConfig { return have },
				Log:          conditions.NewLog(slog.New(slog.DiscardHandler)),
				ReplicaCount: c.configured,
			}
			info, err := k.Reconcile(t.Context(), time.Now())
			if err != nil {
				t.Fatal(err)
			}
			if got := info.Config.Replicas; got != c.want {
				t.Errorf("got %d replicas, want %d", got, c.want)
			}
		})
	}
}
