package actors

import (
	"fmt"
	"math"
	"strconv"
	"sync"
	"testing"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	"hawser/proto/codec"
)

// Inherited implements ports.HandoverRecorder. The connection counts as opened, so that
// world.close expects it to close.
func (r *fakeRecorder) Inherited(state session.State) {
	r.opened.Add(1)
	r.states[state].Add(1)
}

func (*fakeJournal) ExportHandle(h ports.JournalHandle) []byte { return fmt.Append(nil, h) }

func (*fakeJournal) ImportHandle(state []byte) ports.JournalHandle {
	if n, err := strconv.Atoi(string(state)); err == nil {
		return n
	}
	return nil
}

func (d relabeled) RestoreTranslator(string, []byte) (ports.Translator, error) { return d, nil }

// peer is a client whose socket outlives a process and accepts partial writes.
type peer struct {
	*client
	socket  *socket // the current process's end
	room    int     // guarded by client.mu; number of bytes that the socket accepts
	partial []byte  // guarded by client.mu; the start of the next frame
}

// socket is one process's Transport for a peer.
type socket struct {
	peer *peer
	conn *Conn

	mu               sync.Mutex
	frozen, finished bool
}

func (s *socket) Flush() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.frozen {
		_, _ = s.conn.out.Drain(s.peer) // the peer returns no errors
	}
}

func (s *socket) Finish() {
	s.Flush()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finished = true
}

func (s *socket) freeze(frozen bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.frozen = frozen
}

func (p *peer) WriteBatch(bufs [][]byte) (n int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, b := range bufs {
		fits := min(len(b), p.room)
		p.partial, p.room, n = append(p.partial, b[:fits]...), p.room-fits, n+fits
		if fits < len(b) {
			break
		}
		p.frames, p.partial = append(p.frames, string(p.partial)), p.partial[:0]
	}
	return n, nil
}

// allow sets the number of bytes that the socket accepts.
func (p *peer) allow(bytes int) {
	p.mu.Lock()
	p.room = bytes
	p.mu.Unlock()
	p.socket.Flush()
}

func (p *peer) attachParams(w *world) AttachParams {
	s := &socket{peer: p}
	return AttachParams{Transport: s, Tenant: "acme", Handshake: ports.Handshake{Remote: "192.0.2.1"},
		Bind: func(c *Conn) { s.conn, p.socket, p.conn, p.w = c, s, c, w }}
}

// lineage is a node that runs as a series of processes.
type lineage struct {
	t     testing.TB
	w     *world // the current process
	start func() *world
	peers []*peer
}

// newLineage calls start for each process. The clock and the streams carry over.
func newLineage(t testing.TB, start func() *world) *lineage {
	return &lineage{t: t, w: start(), start: start}
}

func (l *lineage) attach(protocol codec.Protocol) *peer {
	p := &peer{client: new(client), room: math.MaxInt}
	params := p.attachParams(l.w)
	params.Wire.Protocol = protocol
	l.w.system.Attach(params)
	l.peers = append(l.peers, p)
	return p
}

// dial connects a peer, subscribes it to the channels and discards the responses.
func (l *lineage) dial(token string, channels ...string) *peer {
	p := l.attach(codec.JSON)
	p.say(connectMessage(1, token, ""))
	p.subscribe(channels...).take()
	return p
}

// freeze starts a handover without waiting for commands. The record numbers are the indexes in
// l.peers.
func (l *lineage) freeze() *Handover {
	l.t.Helper()
	h, err := l.w.system.quiesce(l.t.Context(), 0, 0)
	if err != nil {
		l.t.Fatal(err)
	}
	for i, p := range l.peers {
		if record, ok := h.Carry(p.conn); !ok || int(record) != i {
			l.t.Fatalf("Carry of peer %d: got %d, %v", i, record, ok)
		}
		p.socket.freeze(true)
	}
	return h
}

func (l *lineage) export(h *Handover) []byte {
	l.t.Helper()
	state, err := h.Export()
	if err != nil {
		l.t.Fatal(err)
	}
	return state
}

func (l *lineage) resume(h *Handover) {
	h.Resume()
	for _, p := range l.peers {
		p.socket.freeze(false)
		p.socket.Flush()
	}
}

// replace ends the current process and starts the next one, which has no connections yet.
func (l *lineage) replace(h *Handover) {
	old := l.w
	h.Commit()
	old.system.handover.Store(nil) // lets the old process end, so that the test can check it for leaks
	for _, c := range old.system.Snapshot() {
		c.SocketClosed(cause.PeerLost)
	}
	old.settle()
	l.w = l.start()
	l.w.clock.nanos.Store(old.clock.nanos.Load())
	l.w.system.start, l.w.broker.streams = l.w.clock.Now(), old.broker.streams
	l.w.system.random = old.system.random // session IDs must not repeat
}

func (l *lineage) load(state []byte) {
	l.t.Helper()
	im, err := l.w.system.Import(state)
	if err != nil {
		l.t.Fatal(err)
	}
	for i, p := range l.peers {
		if _, err := im.Attach(uint32(i), p.attachParams(l.w)); err != nil {
			l.t.Fatal(err)
		}
	}
	im.Finish()
}

// handOver passes all peers to a new process. The function, if not nil, runs during the pause,
// when l.w is already the new process.
func (l *lineage) handOver(duringPause func()) {
	l.t.Helper()
	h := l.freeze()
	state := l.export(h)
	if l.replace(h); duringPause != nil {
		duringPause()
	}
	l.load(state)
	l.w.settle()
}
