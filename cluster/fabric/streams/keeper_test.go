package streams

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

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
