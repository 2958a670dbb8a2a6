package evacuate

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"hawser/actors"
	"hawser/cluster/health"
	"hawser/cluster/home"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
	"hawser/tests/testkit"
)

func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

// readyPeer responds to every readiness check with status 200.
type readyPeer struct{}

func (readyPeer) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

func viewWithHealth(permille uint32) *ring.View {
	return ring.NewView(&clusterv1.State{Nodes: []*clusterv1.Node{
		{Id: "other", AdminUrl: "http://other.invalid"},
		{Id: "self", State: clusterv1.NodeState_NODE_STATE_ACTIVE, HealthPermille: permille},
	}})
}

// degradedNode returns a node that cannot deliver but is likely to recover, and whose peer is ready.
func degradedNode() Deps {
	view := viewWithHealth(health.Full)
	return Deps{
		Self:                "self",
		View:                func() *ring.View { return view },
		Delivers:            func() bool { return false },
		Recovers:            func() bool { return true },
		IsLate:              func() bool { return false },
		IsOverloadShared:    func() bool { return false },
		IsStranded:          func() bool { return false },
		StandsAside:         func() bool { return false },
		Conns:               func() []*actors.Conn { return nil },
		Within:              func() time.Duration { return time.Second },
		Web:                 &http.Client{Transport: readyPeer{}},
		Log:                 slog.New(slog.DiscardHandler),
		ReleaseApplications: func() (int, error) { return 0, nil },
		RelayHomes:          func() []string { return nil },
	}
}

// TestRecoveringNodeKeepsItsClients verifies when a node that cannot deliver starts to evacuate.
func TestRecoveringNodeKeepsItsClients(t *testing.T) {
	const never = time.Hour
	for _, c := range []struct{ recoversFor, lateFor, penalizedAfter, wantWait time.Duration }{
		{0, 0, never, 0},
		{20 * time.Second, 0, never, 20 * time.Second},
		{time.Hour, 0, never, recoveryWait},
		{time.Hour, 90 * time.Second, never, 90*time.Second + recoveryWait},
		{0, 10 * time.Minute, never, 10 * time.Minute},
		{0, time.Hour, 10 * time.Second, 10*time.Second + recoveryWait},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			began := time.Now()
			deps := degradedNode()
			deps.Recovers = func() bool { return time.Since(began) < c.recoversFor }
			deps.IsLate = func() bool { return time.Since(began) < c.lateFor }
			healthy, penalized := viewWithHealth(health.Full), viewWithHealth(health.Full/2)
			deps.View = func() *ring.View {
				if time.Since(began) < c.penalizedAfter {
					return healthy
				}
				return penalized
			}
			e := New(deps)
			ctx, cancel := context.WithTimeout(t.Context(), never)
			var running sync.WaitGroup
			running.Go(func() { e.Run(ctx) })
			_ = ticks.Await(ctx, 100*time.Millisecond, e.Active)
			cancel()
			running.Wait()
			if delay := time.Since(began) - c.wantWait; delay < 2*time.Second || delay > 5*time.Second {
				t.Errorf("the node recovers for %v, is late for %v and is penalized after %v: evacuated after %v, want about 3s after %v",
					c.recoversFor, c.lateFor, c.penalizedAfter, time.Since(began), c.wantWait)
			}
		})
	}
}

// TestRecoveryRenewsTheWait verifies that a brief recovery ends an evacuation, and that the node then keeps its
// clients for the whole wait again. Overloaded nodes could otherwise pass clients back and forth within seconds.
func TestRecoveryRenewsTheWait(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		const recoversAt = 2 * recoveryWait
		began, deps := time.Now(), degradedNode()
		deps.Delivers = func() bool { return time.Since(began).Truncate(time.Second) == recoversAt }
		e := New(deps)
		var running sync.WaitGroup
		defer running.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		running.Go(func() { e.Run(ctx) })
		for _, c := range []struct {
			at   time.Duration
			want bool
		}{
			{recoversAt - time.Second, true},
			{recoversAt + time.Second, false},
			{recoversAt + recoveryWait, false},
			{recoversAt + recoveryWait + 10*time.Second, true},
		} {
			ticks.Sleep(ctx, c.at-time.Since(began))
			if got := e.Active(); got != c.want {
				t.Errorf("after %v: Active() = %v, want %v", c.at, got, c.want)
			}
		}
	})
}

// dialing returns a client whose connections come from the given function.
func dialing(dial func(context.Context) (net.Conn, error)) *http.Client {
	return &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) },
	}}
}

func drop(ctx context.Context) (net.Conn, error) {
	ticks.Sleep(ctx, 2*home.SurveyEvery)
	return nil, os.ErrDeadlineExceeded
}

func reject(context.Context) (net.Conn, error) { return nil, syscall.ECONNREFUSED }

func stall(context.Context) (net.Conn, error) {
	conn, _ := net.Pipe()
	return conn, nil
}

// TestHearingItsCoreNodeIsNotEnough verifies that a client node waits for the end of an overload, but not if it
// shares a minority with its core node or cannot reach the core nodes that are ready.
func TestHearingItsCoreNodeIsNotEnough(t *testing.T) {
	for name, c := range map[string]struct {
		web                  *http.Client
		isStranded, wantsOut bool
	}{
		"dropped packets":  {dialing(drop), false, true},
		"rejected packets": {dialing(reject), false, true},
		"closed peer port": {&http.Client{Transport: readyPeer{}}, true, true},
		"overload":         {dialing(stall), true, false},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			deps := degradedNode()
			deps.Web, deps.IsStranded = c.web, func() bool { return c.isStranded }
			e := New(deps)
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			e.Run(ctx)
			if e.Active() != c.wantsOut {
				t.Errorf("%s: Active() = %v after 5 s, want %v", name, e.Active(), c.wantsOut)
			}
			ticks.Sleep(t.Context(), 2*home.SurveyEvery) // a dial outlasts its request
		})
	}
}

// TestWaitInSharedOverload covers a late node that hears its core node, and whose weight was reduced before the other
// nodes were late too.
func TestWaitInSharedOverload(t *testing.T) {
	const limit = 5 * time.Minute
	for isCutOff, want := range map[bool]time.Duration{false: limit, true: recoveryWait} {
		testkit.Bubble(t, func(t *testing.T) {
			deps, always := degradedNode(), func() bool { return true }
			deps.Recovers, deps.IsLate, deps.IsOverloadShared = always, always, always
			penalized := viewWithHealth(health.Full / 2)
			deps.View = func() *ring.View { return penalized }
			if isCutOff {
				deps.Web = dialing(drop)
			}
			e := New(deps)
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			var running sync.WaitGroup
			running.Go(func() { e.Run(ctx) })
			began := time.Now()
			_ = ticks.Await(ctx, 100*time.Millisecond, e.failing.Load)
			if got := time.Since(began); got < want || got > want+15*time.Second {
				t.Errorf("cut off: %t; the node has waited for %v, want about %v", isCutOff, got, want)
			}
			cancel()
			running.Wait()
			ticks.Sleep(t.Context(), 2*home.SurveyEvery) // a dial outlasts its request
		})
	}
}

// TestPromptNodeWaitsInSharedOverload covers a node that keeps up itself, but cannot deliver because the others are late.
func TestPromptNodeWaitsInSharedOverload(t *testing.T) {
	const overload = 5 * time.Minute
	testkit.Bubble(t, func(t *testing.T) {
		began, deps := time.Now(), degradedNode()
		deps.Recovers = func() bool { return false }
		deps.IsOverloadShared = func() bool { return time.Since(began) < overload }
		e := New(deps)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		var running sync.WaitGroup
		running.Go(func() { e.Run(ctx) })
		_ = ticks.Await(ctx, 100*time.Millisecond, e.Active)
		if got := time.Since(began); got < overload || got > overload+5*time.Second {
			t.Errorf("the node has evacuated after %v, want about 3s after %v", got, overload)
		}
		cancel()
		running.Wait()
	})
}

// TestLateNodeDoubtsItsSurveys verifies that a late node keeps its clients if some of its own dials time out, but
// not if all of them do.
func TestLateNodeDoubtsItsSurveys(t *testing.T) {
	for dropsInARow, wantsOut := range map[int]bool{lateCutOffs - 1: false, lateCutOffs: true} {
		testkit.Bubble(t, func(t *testing.T) {
			var dials atomic.Int64
			deps := degradedNode()
			deps.Recovers, deps.IsLate = func() bool { return false }, func() bool { return true }
			deps.Web = dialing(func(ctx context.Context) (net.Conn, error) {
				if int(dials.Add(1))%(dropsInARow+1) == 0 && !wantsOut {
					return stall(ctx)
				}
				return drop(ctx)
			})
			e := New(deps)
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			var running sync.WaitGroup
			running.Go(func() { e.Run(ctx) })
			began := time.Now()
			isOut := ticks.Await(ctx, 100*time.Millisecond, e.failing.Load) == nil
			if isOut != wantsOut || isOut && time.Since(began) > 15*time.Second {
				t.Errorf("%d dropped dials in a row: the node has stopped waiting: got %t after %v, want %t",
					dropsInARow, isOut, time.Since(began), wantsOut)
			}
			cancel()
			running.Wait()
			ticks.Sleep(t.Context(), 2*home.SurveyEvery) // a dial outlasts its request
		})
	}
}
