package core

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"testing"
	"time"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/peers"
	"hawser/cluster/fabric/uplink"
	"hawser/proto/support/conditions"
	"hawser/proto/support/lateness"
	"hawser/tests/testkit"
)

func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

// twoCores is a cluster whose core nodes both accept client nodes. The preferred one is "a".
type twoCores struct {
	Cluster
	Peers
}

func (twoCores) Cores() []string { return []string{"a", "b"} }

func (twoCores) State() *peers.State {
	return &peers.State{Cores: map[string]peers.Core{"a": {Accepting: true}, "b": {Accepting: true}}}
}

func TestClientReturnsOnlyAfterItHasRecovered(t *testing.T) {
	log, endLog := conditions.Of(nil, slog.New(slog.DiscardHandler))
	defer endLog()
	problem := errors.New("overloaded")
	m := &Manager{
		endpoint: &bus.Endpoint{Node: "self"},
		cfg: Config{
			Peers:  twoCores{},
			Ready:  func() error { return problem },
			Logger: slog.New(slog.DiscardHandler),
		},
		uplink: newUplinkOn(t, "b"),
	}
	m.cluster.Store(new(Cluster(twoCores{})))
	w, now := &coreWatch{Manager: m, failing: log.New(conditions.Kind{Began: "failing"})}, time.Now()
	coreAfter := func(d time.Duration) string {
		for end := now.Add(d); now.Before(end); now = now.Add(coreCheck) {
			w.check(t.Context(), now)
		}
		return m.CoreInUse()
	}

	if core := coreAfter(3 * returnDelay); core != "b" {
		t.Fatalf("the node has moved to %s while it was not ready", core)
	}
	problem = nil
	if core := coreAfter(returnDelay / 2); core != "b" {
		t.Fatalf("the node has moved to %s directly after its recovery", core)
	}
	if core := coreAfter(2 * returnDelay); core != "a" {
		t.Errorf("the node still uses %s", core)
	}
}

// overloadedCores is a cluster whose core nodes do not accept client nodes.
type overloadedCores struct{ twoCores }

func (overloadedCores) State() *peers.State {
	return &peers.State{Cores: map[string]peers.Core{"a": {}, "b": {}}}
}

// TestFailoversBackOff verifies that each failover lengthens the wait before the next one, until the core node
// has worked without interruption for calmPeriod.
func TestFailoversBackOff(t *testing.T) {
	const channels = 40_000
	m := &Manager{
		endpoint: &bus.Endpoint{Node: "self", Control: new(bus.Link)}, // not connected, so only the test fails over
		cfg: Config{
			Interests: new(bus.InterestCount),
			Ready:     func() error { return nil },
			Timeout:   3 * time.Second,
		},
		uplink: newUplinkOn(t, "a"),
	}
	m.cluster.Store(new(Cluster(twoCores{})))
	w, now := &coreWatch{Manager: m}, time.Now()
	watch := func(cores Peers, d time.Duration) {
		m.cfg.Peers = cores
		for end := now.Add(d); now.Before(end); now = now.Add(coreCheck) {
			w.check(t.Context(), now)
		}
	}
	for failovers, seconds := range []time.Duration{3, 5, 7, 11, 19, 35, 43, 43} {
		watch(overloadedCores{}, time.Second)
		if got, want := w.patience(true, channels), seconds*time.Second; got != want {
			t.Errorf("after %d failovers: got a wait of %v, want %v", failovers, got, want)
		}
		m.uplink.Failovers.Add(1)
		watch(twoCores{}, calmPeriod/2)
	}
	if got := w.patience(true, 10); got > 2*time.Second {
		t.Errorf("with few channels: got a wait of %v, want about 1s", got)
	}
	watch(twoCores{}, calmPeriod)
	if got := w.patience(true, channels); got != 3*time.Second {
		t.Errorf("after the overload: got a wait of %v, want 3s", got)
	}
}

// newUplinkOn returns an uplink without connections that uses the given core node.
func newUplinkOn(t *testing.T, core string) *uplink.Uplink {
	t.Helper()
	u := uplink.New(uplink.Config{
		Cores: func() []string { return []string{core} },
		Dial: func(context.Context, string) (net.Conn, error) {
			conn, _ := net.Pipe()
			return conn, nil
		},
	})
	if err := u.FailOver(t.Context()); err != nil {
		t.Fatal(err)
	}
	return u
}

// TestClientLeavesSlowCore verifies that a client node moves at once, reconnects if it cannot move in time, and stays away.
func TestClientLeavesSlowCore(t *testing.T) {
	log, endLog := conditions.Of(nil, slog.New(slog.DiscardHandler))
	defer endLog()
	for _, canMove := range []bool{true, false} {
		m := &Manager{
			endpoint: &bus.Endpoint{Node: "self"},
			cfg: Config{
				Interests: new(bus.InterestCount),
				Peers:     twoCores{},
				Ready:     func() error { return nil },
				Logger:    slog.New(slog.DiscardHandler),
			},
		}
		m.cluster.Store(new(Cluster(twoCores{})))
		m.uplink = uplink.New(uplink.Config{
			Cores: m.otherCores,
			Dial: func(context.Context, string) (net.Conn, error) {
				conn, _ := net.Pipe()
				return conn, nil
			},
		})
		conn, err := m.uplink.Connect(t.Context()) // it never logs in, so it cannot move
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if canMove {
			_ = conn.Close()
		}
		w, now := &coreWatch{Manager: m, failing: log.New(conditions.Kind{Began: "failing"})}, time.Now()
		coreAfter := func(d time.Duration) string {
			for end := now.Add(d); now.Before(end); now = now.Add(coreCheck) {
				w.check(t.Context(), now)
			}
			return m.CoreInUse()
		}

		m.Avoid("a", IsSlow, now.Add(time.Hour))
		if core := coreAfter(slowMoveTimeout / 2); (core == "b") != canMove {
			t.Errorf("canMove is %t, but the client uses %s before the timeout", canMove, core)
		}
		if core := coreAfter(slowMoveTimeout); core != "b" || (m.uplink.Failovers.Load() == 0) != canMove {
			t.Errorf("canMove is %t, but the client uses %s after %d failovers", canMove, core, m.uplink.Failovers.Load())
		}
		m.Avoid("a", WasSlow, now.Add(time.Hour))
		if core := coreAfter(3 * returnDelay); core != "b" {
			t.Errorf("the client has returned to %s during the probation", core)
		}
		m.Avoid("a", WasSlow, time.Time{})
		if core := coreAfter(3 * returnDelay); core != "a" {
			t.Errorf("the client still uses %s after the probation", core)
		}
	}
}

func TestClientDoesNotWaitForSilentCore(t *testing.T) {
	m := &Manager{endpoint: new(bus.Endpoint), cfg: Config{Peers: twoCores{}, Timeout: time.Hour}, uplink: newUplinkOn(t, "a")}
	w := &coreWatch{Manager: m, core: "a"}
	if got := w.patience(false, 0); got != maxCoreOutage {
		t.Errorf("while data arrives: got a wait of %v, want %v", got, maxCoreOutage)
	}
	m.Avoid("a", IsSilent, time.Now().Add(time.Hour))
	if got := w.patience(false, 0); got != 0 {
		t.Errorf("if no other core node hears it: got a wait of %v, want none", got)
	}
}

// fixedCores is a cluster whose state does not change.
type fixedCores struct {
	twoCores
	state peers.State
}

func (c fixedCores) State() *peers.State { return &c.state }

func TestClientLeavesLateCoreOnlyForAPromptOne(t *testing.T) {
	for name, c := range map[string]struct {
		isLate, isSilent bool
		other            peers.Core
		wantsToWait      bool
	}{
		"nobody is late":              {false, false, peers.Core{}, false},
		"the other core node fails":   {true, false, peers.Core{}, true},
		"the other core node is late": {true, false, peers.Core{Accepting: true, IsLate: true}, true},
		"the other core node is fine": {true, false, peers.Core{Accepting: true}, false},
		"no core node hears this one": {true, true, peers.Core{Accepting: true, IsLate: true}, false},
	} {
		cores := fixedCores{state: peers.State{IsCoreLate: c.isLate, Cores: map[string]peers.Core{"b": c.other}}}
		m := &Manager{
			endpoint: &bus.Endpoint{Node: "self"},
			cfg:      Config{Peers: cores, Timeout: time.Hour},
			uplink:   newUplinkOn(t, "a"),
		}
		m.cluster.Store(new(Cluster(cores)))
		if c.isSilent {
			m.Avoid("a", IsSilent, time.Now().Add(time.Hour))
		}
		if got := (&coreWatch{Manager: m, core: "a"}).awaitsEndOfOverload(); got != c.wantsToWait {
			t.Errorf("%s: the client node waits: got %t, want %t", name, got, c.wantsToWait)
		}
	}
}

// TestLateClientKeepsItsCoreNode verifies that a node that is itself late does not act on what it has heard about the
// core nodes, because changing to another one would break its NATS connections.
func TestLateClientKeepsItsCoreNode(t *testing.T) {
	for _, isSlow := range []bool{false, true} {
		testkit.Bubble(t, func(t *testing.T) {
			log, endLog := conditions.Of(nil, slog.New(slog.DiscardHandler))
			defer endLog()
			cores := fixedCores{state: peers.State{Cores: map[string]peers.Core{"a": {Accepting: isSlow}, "b": {Accepting: true}}}}
			m := &Manager{
				endpoint: &bus.Endpoint{Node: "self", Control: new(bus.Link), Lateness: new(lateness.Meter)},
				cfg: Config{
					Peers:     cores,
					Interests: new(bus.InterestCount),
					Ready:     func() error { return nil },
					Timeout:   time.Hour,
					Logger:    slog.New(slog.DiscardHandler),
				},
				uplink: newUplinkOn(t, "a"),
			}
			m.cluster.Store(new(Cluster(cores)))
			if isSlow {
				m.Avoid("a", IsSlow, time.Now().Add(time.Hour))
			}
			w := &coreWatch{Manager: m, failing: log.New(conditions.Kind{Began: "failing"})}
			// run reports whether the node has left its core node, or has run out of patience with it.
			run := func(delay time.Duration) (wantsToLeave bool) {
				for second := range 60 {
					m.endpoint.Lateness.Record(delay)
					if second >= 2 {
						w.check(t.Context(), time.Now())
					}
					<-time.After(time.Second)
				}
				return m.CoreInUse() != "a" || !w.failingAt.IsZero() && time.Since(w.failingAt) > maxCoreOutage
			}
			if run(time.Second) {
				t.Errorf("the core node is slow: %t; a late node wants to leave it", isSlow)
			}
			if !run(0) {
				t.Errorf("the core node is slow: %t; a prompt node wants to keep it", isSlow)
			}
		})
	}
}
