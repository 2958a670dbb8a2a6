package core

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/peers"
	"hawser/cluster/fabric/uplink"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
	"hawser/tests/testkit"
)

// failingCores is a cluster in which only some core nodes are heard after a certain time.
type failingCores struct {
	twoCores
	failAt time.Time
	heard  map[string]peers.Core
}

func (c failingCores) State() *peers.State {
	if time.Now().Before(c.failAt) {
		return c.twoCores.State()
	}
	return &peers.State{Cores: c.heard}
}

// TestTargetFailsDuringMove lets the core node "a" fail when one of two NATS connections has moved there from "b".
// That connection must reconnect as soon as the peer heartbeats are overdue, and the other one must stay.
func TestTargetFailsDuringMove(t *testing.T) {
	const timeout = 3 * time.Second
	onlyB := map[string]peers.Core{"b": {Accepting: true}}
	for name, test := range map[string]struct {
		refuses   bool // otherwise the connection hangs
		heard     map[string]peers.Core
		isBSilent bool
	}{
		"the move hangs":                         {heard: onlyB},
		"the move fails":                         {heard: onlyB, refuses: true},
		"the link of the heartbeats has moved":   {},
		"the core node in use is silent as well": {isBSilent: true},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				var serving sync.WaitGroup
				defer serving.Wait()
				log, endLog := conditions.Of(nil, slog.New(slog.DiscardHandler))
				defer endLog()
				cores := failingCores{failAt: time.Now().Add(timeout), heard: test.heard}
				m := &Manager{
					endpoint: &bus.Endpoint{Node: "self", Control: new(bus.Link)},
					cfg: Config{
						Interests: new(bus.InterestCount),
						Peers:     cores,
						Ready:     func() error { return nil },
						Timeout:   timeout,
						Logger:    slog.New(slog.DiscardHandler),
					},
				}
				m.cluster.Store(new(Cluster(cores)))
				var dialsOfA atomic.Int32
				m.uplink = uplink.New(uplink.Config{
					Cores:   func() []string { return []string{"b"} },
					Barrier: uplink.Barrier{Subject: "barrier", Process: "self", Awaited: func() []string { return nil }},
					Dial: func(_ context.Context, core string) (net.Conn, error) {
						if core == "a" {
							dialsOfA.Add(1)
						}
						isUp := func() bool { return core == "b" || dialsOfA.Load() < 2 }
						if !isUp() && test.refuses {
							return nil, errors.New("refused")
						}
						near, far := net.Pipe()
						serving.Go(func() { answerBarriers(far, isUp) })
						if core == "b" && !test.isBSilent {
							serving.Go(func() { keepPinging(far) })
						}
						return near, nil
					},
				})
				for range 2 {
					conn, err := m.uplink.Connect(t.Context())
					if err != nil {
						t.Fatal(err)
					}
					defer conn.Close()
					if _, err := fmt.Fprint(conn, "CONNECT {}\r\nSUB news 1\r\n"); err != nil {
						t.Fatal(err)
					}
				}

				w := &coreWatch{Manager: m, core: "b", failing: log.New(conditions.Kind{Began: "failing"})}
				w.moveTo(t.Context(), "a")
				if test.refuses && !slices.Equal(m.uplink.Strays(), []string{"a"}) {
					t.Fatalf("got links on %v before the heartbeats are overdue, want one on a", m.uplink.Strays())
				}
				ticks.Sleep(t.Context(), time.Until(cores.failAt))
				w.check(t.Context(), time.Now())
				if time.Since(cores.failAt) > 2*coreCheck {
					t.Errorf("the node has waited for a until %v after its heartbeats were overdue", time.Since(cores.failAt))
				}
				if isLeft := len(m.uplink.Strays()) > 0; isLeft != test.isBSilent {
					t.Errorf("got links on %v, want one on a only if it may be b that has failed", m.uplink.Strays())
				}
				if m.CoreInUse() != "b" || m.uplink.Failovers.Load() > 0 {
					t.Errorf("the node uses %s after %d failovers", m.CoreInUse(), m.uplink.Failovers.Load())
				}
			})
		})
	}
}

// answerBarriers reads a connection until it is closed. While isUp, it delivers the answer that a barrier sends to itself.
func answerBarriers(conn net.Conn, isUp func() bool) {
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		if words := strings.Fields(lines.Text()); isUp() && len(words) == 3 && words[0] == "PUB" {
			_, _ = fmt.Fprintf(conn, "MSG %s uplink 4\r\nself\r\n", words[1]) // the next read fails too
		}
	}
}

// keepPinging sends data until the connection is closed.
func keepPinging(conn net.Conn) {
	for err := error(nil); err == nil; ticks.Sleep(context.Background(), coreCheck) {
		_, err = fmt.Fprint(conn, "PING\r\n")
	}
}
