package placement

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"hawser/proto/support/ticks"
	"hawser/tests/testkit"
)

func TestProgressExtendsDeadline(t *testing.T) {
	const size, perSecond = 45 << 20, 1 << 20
	for name, c := range map[string]struct {
		seconds int // for which the follower reads
		want    error
	}{
		"slow link":    {size / perSecond, nil},
		"stalled link": {10, os.ErrDeadlineExceeded},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			leader, follower := net.Pipe()
			var reading sync.WaitGroup
			defer reading.Wait()
			defer leader.Close()
			reading.Go(func() {
				for range c.seconds {
					ticks.Sleep(t.Context(), time.Second)
					_, _ = io.CopyN(io.Discard, follower, perSecond) // the writer's result shows a failure
				}
			})
			s, began := &stream{Conn: leader, owner: new(streams)}, time.Now()
			if err := s.SetDeadline(began.Add(DefaultTransportTimeout)); err != nil {
				t.Fatal(err)
			}
			_, err := s.Write(make([]byte, size))
			stalled := time.Since(began) - time.Duration(c.seconds)*time.Second
			if !errors.Is(err, c.want) || stalled > maxCredit+time.Second {
				t.Errorf("%s: got %v at %v after the last progress, want %v within %v",
					name, err, stalled, c.want, maxCredit)
			}
		})
	}
}

func TestMemberStaysBehind(t *testing.T) {
	var goal logGoal
	for _, round := range []struct {
		second           int64
		have, lead, want uint64
	}{
		{0, 100, 112, 0},
		{9, 100, 112, 0},
		{10, 100, 113, 13},
		{12, 112, 120, 0},
		{30, 120, 500, 0}, // a member that follows a busy leader is never quite current
		{60, 500, 900, 0},
	} {
		var got uint64
		goal, got = goal.advance(time.Unix(round.second, 0), round.have, round.lead)
		if got != round.want {
			t.Errorf("%+v: got %d entries behind", round, got)
		}
	}
}
