package bench

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"net/netip"
	"syscall"
	"testing"
	"time"

	clientv1 "hawser/proto/client/v1"

	"hawser/edge/frame"
	"hawser/proto/codec"
)

// roaming is a fixture with one client. The test simulates the three nodes.
type roaming struct {
	t      *testing.T
	engine *scripted
	loop   *loop
	all    *roamers
}

func newRoaming(t *testing.T) *roaming {
	t.Helper()
	r := &roaming{t: t, engine: new(scripted)}
	s := &swarm{epoch: time.Now(), slots: make(chan struct{}, 4), engine: r.engine, dialect: native{codec.Proto}}
	r.loop = &loop{swarm: s, codec: codec.Proto, opcode: frame.Binary, masks: rand.New(rand.NewPCG(1, 1))}
	s.loops = []*loop{r.loop}
	var nodes []netip.AddrPort
	for _, at := range []string{"127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"} {
		nodes = append(nodes, netip.MustParseAddrPort(at))
	}
	r.all = newRoamers(s, nodes, 1, sameChannel("c"))
	t.Cleanup(r.all.close)
	r.all.connect()
	return r
}

// dialed waits for the client's nth connection and checks its destination.
func (r *roaming) dialed(n int, to string) *peer {
	r.t.Helper()
	for {
		r.loop.mu.Lock()
		peers := r.loop.peers
		r.loop.mu.Unlock()
		if len(peers) >= n {
			if got := peers[n-1].visit.to.String(); got != to {
				r.t.Fatalf("connection %d goes to %s, want %s", n, got, to)
			}
			return peers[n-1]
		}
		if err := pause(r.t.Context(), time.Millisecond); err != nil {
			r.t.Fatalf("connection %d: %v", n, err)
		}
	}
}

// accept simulates the server's responses up to a successful subscription.
func (r *roaming) accept(p *peer, token string) {
	r.loop.mu.Lock()
	defer r.loop.mu.Unlock()
	r.loop.handleOpened(p)
	r.loop.handleData(p, []byte(upgraded))
	connected := &clientv1.ServerMessage{
		Id:   1,
		Body: &clientv1.ServerMessage_Connected{Connected: &clientv1.Connected{ResumeToken: token}},
	}
	r.loop.handleData(p, messages(codec.Proto, connected, subscribed()))
}

func (r *roaming) says(p *peer, m *clientv1.ServerMessage) {
	r.loop.mu.Lock()
	defer r.loop.mu.Unlock()
	r.loop.handleData(p, messages(codec.Proto, m))
}

func (r *roaming) fails(p *peer, err error) {
	r.loop.mu.Lock()
	defer r.loop.mu.Unlock()
	r.loop.fail(p, err)
}

// used checks that the client's active connection is want, which may be nil.
func (r *roaming) used(want *peer) {
	r.t.Helper()
	r.loop.mu.Lock()
	defer r.loop.mu.Unlock()
	if got := r.all.all[0].active; got != want {
		r.t.Fatalf("the client uses %+v, want %+v", got, want)
	}
}

func (r *roaming) took(moves, cuts int) {
	r.t.Helper()
	if got := r.all.takeCounts(); got.moves != moves || got.cuts != cuts {
		r.t.Errorf("got %d moves and %d cuts, want %d and %d", got.moves, got.cuts, moves, cuts)
	}
}

func moveTo(url string) *clientv1.ServerMessage {
	return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Move{Move: &clientv1.Move{Url: url}}}
}

// TestRoamerMoves verifies that a client keeps its old connection until the new node has
// accepted its session and subscription.
func TestRoamerMoves(t *testing.T) {
	r := newRoaming(t)
	first := r.dialed(1, "127.0.0.1:1")
	r.accept(first, "token-1")
	r.says(first, moveTo("ws://192.0.2.1:80")) // not a node of this cluster, so it must not be dialed
	r.says(first, moveTo("ws://127.0.0.1:3"))
	second := r.dialed(2, "127.0.0.1:3")
	r.used(first)
	r.accept(second, "token-2")
	r.used(second)
	if !bytes.Contains(r.sent(second), []byte("token-1")) {
		t.Error("the second connection has no resume token of the first")
	}
	if first.phase != gone || second.phase != ready {
		t.Errorf("the first is in phase %d, the second in %d: want %d and %d", first.phase, second.phase, gone, ready)
	}
	r.took(1, 0)
}

// TestRoamerLosesInMove verifies that missing messages are attributed to a move only if the
// client has moved.
func TestRoamerLosesInMove(t *testing.T) {
	r := newRoaming(t)
	first := r.dialed(1, "127.0.0.1:1")
	r.accept(first, "token-1")
	if all, inMoves := r.loop.swarm.lossBreakdown(2); all != 2 || inMoves != 0 {
		t.Errorf("before the move: got %d lost, %d of them in moves: want 2 and 0", all, inMoves)
	}
	r.says(first, moveTo("ws://127.0.0.1:3"))
	r.accept(r.dialed(2, "127.0.0.1:3"), "token-2")
	if all, inMoves := r.loop.swarm.lossBreakdown(2); all != 2 || inMoves != 2 {
		t.Errorf("after the move: got %d lost, %d of them in moves: want 2 and 2", all, inMoves)
	}
}

// sent returns the unmasked payloads of the frames that a connection has sent.
func (r *roaming) sent(p *peer) []byte {
	r.loop.mu.Lock()
	defer r.loop.mu.Unlock()
	out := p.socket.(*scriptedSocket).out.Bytes()
	var all []byte
	for at := 0; at < len(out); { // this swarm sends no upgrade request, so the output starts with a frame
		h, size := frame.Next(out[at:])
		payload := bytes.Clone(out[at+h.Offset : at+size])
		for i := range payload {
			payload[i] ^= h.Key[i%4]
		}
		all = append(all, payload...)
		at += size
	}
	return all
}

// TestRoamerComesBack verifies that a failed move leaves the current connection active. If
// that connection is also lost, the client reconnects through the load balancer.
func TestRoamerComesBack(t *testing.T) {
	r := newRoaming(t)
	first := r.dialed(1, "127.0.0.1:1")
	r.accept(first, "token-1")
	r.says(first, moveTo("")) // move through the load balancer
	r.fails(r.dialed(2, "127.0.0.1:2"), errors.New("draining"))
	r.used(first)
	r.took(0, 0)
	r.fails(first, errors.New("reset"))
	r.used(nil)
	r.fails(r.dialed(3, "127.0.0.1:3"), syscall.ECONNREFUSED) // the load balancer tries the next node immediately
	third := r.dialed(4, "127.0.0.1:1")
	r.accept(third, "token-2")
	r.used(third)
	r.took(0, 1)
}
