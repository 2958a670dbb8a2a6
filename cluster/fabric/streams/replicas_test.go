package streams

import (
	"context"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

func TestOldServersAreRefused(t *testing.T) {
	for version, want := range map[string]bool{
		"2.10.29": true, "1.4.1": true, "2.11.0": false, "2.11.0-RC.1": false, "2.9": true, "2.15.2": false, "3.0.0": false, "": false, "devel": false,
	} {
		if got := isTooOld(version); got != want {
			t.Errorf("%q: got %v, want %v", version, got, want)
		}
	}
}

// TestFewerReplicas verifies that an automatic replica count is lowered after servers have
// been missing for a while, and raised again when they join.
func TestFewerReplicas(t *testing.T) {
	servers := 2
	send := func(_ context.Context, c jetstream.StreamConfig) (jetstream.Stream, error) {
		if c.Replicas > servers {
			return nil, &jetstream.APIError{ErrorCode: CodeNoPeers}
		}
		return madeStream{info: &jetstream.StreamInfo{Config: c}}, nil
	}
	r, began := ReplicaPolicy{Number: func() int { return 3 }}, time.Now()
	apply := func(after time.Duration, configured, have int) int {
		want := jetstream.StreamConfig{Replicas: r.Want(configured, have)}
		made, err := r.Apply(t.Context(), began.Add(after), configured, max(have, 1), want, send)
		if err != nil {
			return 0
		}
		return made.CachedInfo().Config.Replicas
	}
	for _, step := range []struct {
		after                         time.Duration
		servers, configured, have, is int
	}{
		{0, 2, 0, 0, 0}, // the missing server may still be starting
		{serverStartGrace - 1, 2, 0, 0, 0},
		{serverStartGrace, 2, 0, 0, 1},
		{time.Minute, 2, 3, 0, 0}, // a configured count is never lowered
		{time.Minute, 2, 0, 2, 0},
		{2 * time.Minute, 2, 0, 2, 2},
		{3 * time.Minute, 3, 0, 1, 3},
		{4 * time.Minute, 5, 0, 5, 5}, // an operator has raised the count
	} {
		servers = step.servers
		if got := apply(step.after, step.configured, step.have); got != step.is {
			t.Errorf("after %v with %d servers, %d configured and %d there: got %d, want %d", step.after, step.servers, step.configured, step.have, got, step.is)
		}
	}
}

// madeStream is a fake stream that returns fixed info.
type madeStream struct {
	jetstream.Stream
	info *jetstream.StreamInfo
}

func (s madeStream) CachedInfo() *jetstream.StreamInfo { return s.info }
