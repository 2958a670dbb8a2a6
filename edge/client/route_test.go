package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	clientv1 "hawser/proto/client/v1"

	"hawser/proto/cause"
	"hawser/tests/testkit"
)

type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// startWithHosts returns a client with one URL for each of hosts, which are named 0, 1 and so on.
func startWithHosts(t *testing.T, f *fake, hosts ...dialFunc) *Client {
	return start(t, f, func(cfg *Config) {
		cfg.URL = "ws://0/ws/demo"
		for i := 1; i < len(hosts); i++ {
			cfg.MoreURLs = append(cfg.MoreURLs, fmt.Sprintf("ws://%d/ws/demo", i))
		}
		cfg.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			return hosts[addr[0]-'0'](ctx, network, addr)
		}
	})
}

func delayed(d time.Duration, dial dialFunc) dialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		select {
		case <-time.After(d):
			return dial(ctx, network, addr)
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

func dialDead(context.Context, string, string) (net.Conn, error) {
	return nil, errors.New("connection refused")
}

// dialFrozen accepts the connection and never responds.
func dialFrozen(context.Context, string, string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	go func() { _, _ = io.Copy(io.Discard, theirs) }() // exits when the pipe closes
	return ours, nil
}

// dialFull refuses the handshake with Retry-After: 5.
func dialFull(context.Context, string, string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	go func() { // exits when the pipe closes
		defer theirs.Close()
		_, _ = theirs.Read(make([]byte, 4096))
		const body = `{"error":{"reason":"full","temporary":true}}`
		_, _ = fmt.Fprintf(theirs, "HTTP/1.1 %d Service Unavailable\r\nRetry-After: 5\r\nContent-Length: %d\r\n\r\n%s", http.StatusServiceUnavailable, len(body), body)
	}()
	return ours, nil
}

// TestTimeToConnect measures in virtual time how long it takes to connect. In every case,
// only one socket may send the connect command.
func TestTimeToConnect(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		hosts       func(alive dialFunc) []dialFunc
		least, most time.Duration
	}{
		"five dead URLs": {func(alive dialFunc) []dialFunc {
			return []dialFunc{dialDead, dialDead, dialDead, dialDead, dialDead, alive}
		}, 0, s / 4},
		"a frozen node and a black hole": {func(alive dialFunc) []dialFunc {
			return []dialFunc{dialFrozen, delayed(time.Hour, alive), alive}
		}, 2 * s, 2 * s},
		"a slow network": {func(alive dialFunc) []dialFunc {
			return slices.Repeat([]dialFunc{delayed(9*s, alive)}, 6)
		}, 9 * s, 9 * s},
		"a slow node among dead ones": {func(alive dialFunc) []dialFunc {
			return []dialFunc{delayed(9*s, alive), dialDead, dialFrozen}
		}, 9 * s, 9 * s},
		"Retry-After delays the next URL": {func(alive dialFunc) []dialFunc {
			return []dialFunc{dialFull, alive}
		}, 5 * s, 5*s + s/2},
		"a slow node beside a full one": {func(alive dialFunc) []dialFunc {
			return []dialFunc{delayed(3*s/2, alive), dialFull}
		}, 12 * s, 14 * s},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				f, begun := newFake(t), time.Now()
				connect(t, startWithHosts(t, f, c.hosts(f.dial)...))
				if took := time.Since(begun); took < c.least || took > c.most {
					t.Errorf("connected after %v, want %v to %v", took, c.least, c.most)
				}
				pass(DefaultConnectTimeout)
				if got := strings.Join(f.commands(), " "); got != "connect" {
					t.Errorf("the nodes received %q, want one connect", got)
				}
			})
		})
	}
}

// TestSlowConnectSucceeds verifies that the client connects even if the connect hook takes
// longer than answerTimeout on every node.
func TestSlowConnectSucceeds(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		f.onConnect = func(*clientv1.Connect) *clientv1.ServerMessage {
			<-time.After(5 * time.Second)
			return connectedAnswer(0)
		}
		connect(t, startWithHosts(t, f, f.dial, f.dial, f.dial, f.dial))
		if got := f.commands(); len(got) != 2 {
			t.Errorf("the nodes received %q, want two connects", got)
		}
	})
}

// stallingConn is a connection on which the first read deadline after the connect command takes a
// while to set, as in a process that is short of CPU time.
type stallingConn struct {
	net.Conn
	stall *atomic.Int64 // in nanoseconds
}

func (c stallingConn) SetReadDeadline(t time.Time) error {
	<-time.After(time.Duration(c.stall.Swap(0)))
	return c.Conn.SetReadDeadline(t)
}

func TestAcceptedConnectionOutlivesTheConnectTimeout(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f, stall, states := newFake(t), new(atomic.Int64), new(recorder)
		f.onConnect = func(*clientv1.Connect) *clientv1.ServerMessage {
			m := connectedAnswer(0)
			m.GetConnected().PingMs, m.GetConnected().PongMs = 60_000, 60_000
			if len(f.commands()) == 1 {
				stall.Store(int64(DefaultConnectTimeout + time.Second))
			}
			return m
		}
		connect(t, start(t, f, func(cfg *Config) {
			cfg.OnState = states.states()
			cfg.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := f.dial(ctx, network, address)
				return stallingConn{conn, stall}, err
			}
		}))
		synctest.Wait()
		if got := states.text(); got != "connected" || stall.Load() != 0 {
			t.Errorf("got the states %q, want only connected, after the stall", got)
		}
	})
}

func TestMovesSpread(t *testing.T) {
	urls := parseTargets(Config{URL: "ws://a/ws/demo", MoreURLs: []string{"ws://b/ws/demo", "ws://c/ws/demo", "ws://d/ws/demo"}})
	random, firsts := rand.New(rand.NewPCG(1, 2)), make(map[string]int)
	for range 300 {
		rt := newRoute(slices.Clone(urls))
		firsts[rt.planMove(departure{url: urls[0], node: "n1"}, nil, "n2", random).queue[0].url.Host]++
	}
	if min(firsts["b"], firsts["c"], firsts["d"]) < 75 || firsts["a"] > 0 {
		t.Errorf("300 moves from a went to %v, want about 100 to each of the others", firsts)
	}
}

func TestForgivenReplacedIsTemporary(t *testing.T) {
	for name, want := range map[string]cause.Advice{"after a stray attempt": cause.Retry, "by another client": cause.Stop} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				f := newFake(t)
				stray := want == cause.Retry
				f.onConnect = func(*clientv1.Connect) *clientv1.ServerMessage {
					if stray && len(f.commands()) == 1 {
						return nil
					}
					return connectedAnswer(0)
				}
				f.onRPC = func(*clientv1.Rpc) (*clientv1.ServerMessage, bool) {
					f.disconnect(cause.Replaced, 0)
					return nil, false
				}
				c := start(t, f, nil)
				connect(t, c)
				_, err := c.RPC(t.Context(), "clock.now", nil)
				var lost *DisconnectError
				if !errors.As(err, &lost) || lost.Code != cause.Replaced || lost.Advice != want {
					t.Errorf("the call failed with %#v, want replaced with the advice %v", err, want)
				}
				synctest.Wait()
				if _, last := c.State(); last.Advice != want {
					t.Errorf("the state has the advice %v, want %v", last.Advice, want)
				}
			})
		})
	}
}
