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
	"hawser/tests/testkit"
)

func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

// twoCores is a cluster whose core nodes both accept clients. The preferred one is "a".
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
		uplink: uplink.New(uplink.Config{
			Cores: func() []string { return []string{"b"} },
			Dial: func(context.Context, string) (net.Conn, error) {
				conn, _ := net.Pipe()
				return conn, nil
			},
		}),
	}
	m.cluster.Store(new(Cluster(twoCores{})))
	if err := m.uplink.FailOver(t.Context()); err != nil {
		t.Fatal(err)
	}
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
