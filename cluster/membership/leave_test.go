package membership

import (
	"context"
	"errors"
	"testing"
	"time"

	"hawser/tests/testkit"
)

// TestAwaitLeader verifies that a node still starts its drain if it stops during an
// election. If the cluster has no majority, the node must give up in time.
func TestAwaitLeader(t *testing.T) {
	const never, milli = time.Hour, time.Millisecond
	refused := errors.New("no other node takes sessions")
	for name, c := range map[string]struct {
		election, wait, stop time.Duration
		answer, want         error
		took                 time.Duration
	}{
		"a leader":             {0, 3050 * milli, never, nil, nil, 0},
		"an election":          {1750 * milli, 3050 * milli, never, nil, nil, 1800 * milli},
		"a refusal is final":   {50 * milli, 3050 * milli, never, refused, refused, 100 * milli},
		"no majority":          {never, 3050 * milli, never, nil, errNoLeader, 3050 * milli},
		"no wait, a leader":    {0, 0, never, nil, nil, 0},
		"no wait, an election": {50 * milli, 0, never, nil, errNoLeader, 0},
		"a second signal":      {never, 3050 * milli, 250 * milli, nil, errNoLeader, 250 * milli},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), c.stop)
				defer cancel()
				began := time.Now()
				err := awaitLeader(ctx, c.wait, func() error {
					if time.Since(began) < c.election {
						return errors.Join(errNoLeader, errors.New("n3 does not lead"))
					}
					return c.answer
				})
				if took := time.Since(began); !errors.Is(err, c.want) || took != c.took {
					t.Errorf("got %v after %v, want %v after %v", err, took, c.want, c.took)
				}
			})
		})
	}
}
