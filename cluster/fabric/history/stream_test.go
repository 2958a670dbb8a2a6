package history

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	"hawser/proto/support/channelrule"
	"hawser/proto/support/conditions"
	"hawser/tests/testkit"
)

// lookedAt is a fake JetStream for streamLoop. Its look function responds to stream info
// requests.
type lookedAt struct {
	jetstream.JetStream
	look func(context.Context) (*jetstream.StreamInfo, error)
}

func (j lookedAt) Stream(ctx context.Context, _ string) (jetstream.Stream, error) {
	info, err := j.look(ctx)
	return looked{info: info}, err
}

type looked struct {
	jetstream.Stream
	info *jetstream.StreamInfo
}

func (s looked) CachedInfo() *jetstream.StreamInfo { return s.info }

// newLookedAt returns a Stream whose checks call the look function. That function receives
// the info of a healthy stream, which it may return.
func newLookedAt(look func(context.Context, *jetstream.StreamInfo) (*jetstream.StreamInfo, error)) *Stream {
	s := newStream(Classes{{Rule: channelrule.Rule{
		Pattern:         "h.>",
		Class:           channelrule.History,
		HistoryMessages: 100,
		HistoryBytes:    1 << 20,
	}}}, 0, "hw", conditions.NewLog(slog.New(slog.DiscardHandler)))
	s.keeper.IsLeader, s.keeper.Replicas.Number = func() bool { return false }, func() int { return 3 }
	s.onChange, s.now = func(*Stream) {}, time.Now
	s.keeper.API = func() jetstream.JetStream {
		return lookedAt{look: func(ctx context.Context) (*jetstream.StreamInfo, error) {
			config := s.Class().applyTo(jetstream.StreamConfig{Name: s.Name, Replicas: 3}, s.prefix, "")
			return look(ctx, &jetstream.StreamInfo{
				Config: config,
				Cluster: &jetstream.ClusterInfo{
					Leader:   "a",
					Replicas: []*jetstream.PeerInfo{{Name: "b", Current: true}, {Name: "c", Current: true}},
				},
			})
		}}
	}
	return s
}

// TestStreamLooksAgainForLateAsk covers a waiter that is added while a failing stream is
// being checked. If that check succeeds, another must start immediately, so that the waiter
// is not delayed for 30s until the next periodic check.
func TestStreamLooksAgainForLateAsk(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		began, looks, answered := time.Now(), 0, make(chan time.Duration, 1)
		var s *Stream
		s = newLookedAt(func(_ context.Context, good *jetstream.StreamInfo) (*jetstream.StreamInfo, error) {
			looks++
			switch looks {
			case 1:
				return nil, errors.New("down")
			case 2:
				s.AfterCheck(func(CheckResult, *status.Error) { answered <- time.Since(began) })
			}
			return good, nil
		})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { defer close(done); s.streamLoop(ctx) }()
		if after := <-answered; after > checkBackoff.Max {
			t.Errorf("answered after %v, want no pause after the look that found the stream well", after)
		}
		cancel()
		<-done
	})
}

// outage describes a temporary stream failure and a request that is made during it.
type outage struct {
	away time.Duration // how long NATS is down, from the start
	down time.Duration // how long the stream is down, from the start
	at   time.Duration // when the request is made
	want *status.Error
}

// TestAskOutlivesElection verifies that clients wait during a leader election instead of
// being rejected. During a longer outage, each client is rejected before it times out.
func TestAskOutlivesElection(t *testing.T) {
	for name, o := range map[string]outage{
		"election":                 {0, 2 * time.Second, time.Second, nil},
		"asked before it":          {0, 2 * time.Second, 0, nil},
		"long election":            {0, 5 * time.Second, 0, nil},
		"leader just in time":      {0, waiterTimeout - time.Second/2, 0, nil},
		"longest, asked late":      {0, 9 * time.Second, 4 * time.Second, nil},
		"election after an outage": {time.Minute, time.Minute + 5*time.Second, time.Minute, nil},
		"down for long":            {0, time.Hour, 0, status.ErrUnusable},
		"asked when down already":  {0, time.Hour, time.Minute, status.ErrUnusable},
	} {
		t.Run(name, func(t *testing.T) { testkit.Bubble(t, func(t *testing.T) { o.ask(t, false) }) })
		t.Run(name+", nobody answers", func(t *testing.T) { testkit.Bubble(t, func(t *testing.T) { o.ask(t, true) }) })
	}
}

// ask makes one request. If silent is true, stream checks get no response while there is no
// leader.
func (o outage) ask(t *testing.T, silent bool) {
	began := time.Now()
	s := newLookedAt(func(ctx context.Context, good *jetstream.StreamInfo) (*jetstream.StreamInfo, error) {
		switch passed := time.Since(began); {
		case passed < o.away:
			return nil, streams.ErrNotConnected
		case passed >= o.down:
			return good, nil
		case silent:
			<-ctx.Done()
		}
		return nil, errors.New("no leader")
	})
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); s.streamLoop(ctx) }()
	<-time.After(o.at)
	asked, answer := time.Now(), make(chan *status.Error, 1)
	s.AfterCheck(func(_ CheckResult, err *status.Error) { answer <- err })
	if err := <-answer; err != o.want {
		t.Errorf("got %v, want %v", err, o.want)
	}
	if took := time.Since(asked); took > waiterTimeout+checkBackoff.Max {
		t.Errorf("answered after %v, want %v at most", took, waiterTimeout+checkBackoff.Max)
	}
	cancel()
	<-done
}

// TestLateQuestion verifies that the time a request spends queued behind another request
// counts toward its timeout.
func TestLateQuestion(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		s := newLookedAt(func(ctx context.Context, _ *jetstream.StreamInfo) (*jetstream.StreamInfo, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { defer close(done); s.streamLoop(ctx) }()
		came := time.Now()
		for range 2 {
			answer := make(chan *status.Error, 1)
			s.withEpoch(came, func(_ string, err *status.Error) { answer <- err })
			if err := <-answer; err != status.ErrUnusable {
				t.Errorf("got %v, want %v", err, status.ErrUnusable)
			}
		}
		if took := time.Since(came); took > waiterTimeout+checkBackoff.Max {
			t.Errorf("both answered after %v", took)
		}
		cancel()
		<-done
	})
}

// TestSuspect verifies that an unresponsive stream is checked early, but at most once per
// second.
func TestSuspect(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		looks, down := 0, false
		s := newLookedAt(func(_ context.Context, good *jetstream.StreamInfo) (*jetstream.StreamInfo, error) {
			looks++
			if down {
				return nil, errors.New("no leader")
			}
			return good, nil
		})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { defer close(done); s.streamLoop(ctx) }()
		for _, step := range []struct {
			after time.Duration
			looks int
		}{{time.Second / 2, 1}, {time.Second, 2}, {time.Second / 2, 2}, {time.Second, 3}} {
			<-time.After(step.after)
			s.ScheduleCheck()
			s.ScheduleCheck()
			synctest.Wait()
			if looks != step.looks {
				t.Errorf("%d looks, want %d", looks, step.looks)
			}
		}
		<-time.After(2 * time.Second)
		down = true
		s.ScheduleCheck()
		synctest.Wait()
		if s.Report().Err == nil {
			t.Error("the stream is down, and the node does not know")
		}
		cancel()
		<-done
	})
}

// TestStreamWithoutLeaderIsNotBelieved verifies that stream info from a follower is
// rejected. The follower may lag, so messages that it has not received yet would look lost.
func TestStreamWithoutLeaderIsNotBelieved(t *testing.T) {
	for name, c := range map[string]struct {
		leader string
		want   string // expected error text
	}{
		"leader":                  {"a", ""},
		"no leader":               {"", "no leader"},
		"replica, leader elected": {"b", "no leader"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newLookedAt(func(_ context.Context, good *jetstream.StreamInfo) (*jetstream.StreamInfo, error) {
				good.Cluster.Leader = c.leader
				return good, nil
			})
			_, err := s.fetchState(t.Context())
			isWrongError := err != nil && !strings.Contains(err.Error(), c.want)
			if (err != nil) != (c.want != "") || isWrongError {
				t.Errorf("got %v, want %q", err, c.want)
			}
		})
	}
}

// TestProofByAgeNeedsTheMessage covers a replica that lacks a message that the stream's
// leader has reported. This means that the replica lags, so it must not count as a loss.
func TestProofByAgeNeedsTheMessage(t *testing.T) {
	now := time.Now()
	stored := func(age time.Duration) streams.Response {
		return streams.Response{Messages: []streams.Message{{Time: now.Add(-age).Format(time.RFC3339Nano)}}}
	}
	for name, c := range map[string]struct {
		answer streams.Response
		proven bool
		err    *status.Error
	}{
		"young":     {stored(time.Minute), true, nil},
		"old":       {stored(time.Hour), false, nil},
		"none":      {streams.Response{}, false, status.ErrReadBroken},
		"no answer": {streams.Response{Err: status.ErrReadTimeout}, false, status.ErrReadTimeout},
	} {
		if proven, err := isFarFromExpiry(c.answer, time.Hour, now); proven != c.proven || err != c.err {
			t.Errorf("%s: got %v, %v, want %v, %v", name, proven, err, c.proven, c.err)
		}
	}
}
