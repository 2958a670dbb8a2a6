package relay

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"
)

const (
	// Window is the number of bytes that may be in flight in each direction for one relayed
	// client.
	Window = 64 << 10
	// MaxFrame is the maximum size of a frame body. It also limits the size of the request
	// that opens a Line.
	MaxFrame = 16 << 10

	headerBytes = 8
	// readBufferBytes leaves space to complete a frame that started at the end of the
	// previous read.
	readBufferBytes = 2 * (headerBytes + MaxFrame)
	// maxQueued limits the size of a Trunk's send queue. When the queue holds this many
	// bytes, Line.Write stops accepting data.
	maxQueued = 256 << 10
	// maxIdleBufferBytes is the largest send buffer that an idle trunk retains.
	maxIdleBufferBytes = 16 << 10
)

type frameKind byte

const (
	kindOpen frameKind = iota + 1
	kindData
	kindCredit
	kindEnd
	kindSuspend
)

// ErrProtocol is returned when the peer violates the trunk protocol.
var ErrProtocol = errors.New("relay: trunk protocol violation")

// Trunk multiplexes many relayed clients over one connection between two nodes. Its methods
// are safe for concurrent use.
type Trunk struct {
	// Immutable once Run is called.
	id         string                // empty if the peer cannot resume a trunk
	node, addr string                // the peer; only the entry node has its address
	redial     func(context.Context) // resumes the trunk on the entry node; nil on the home node
	accept     func(l *Line, first []byte)
	stall      time.Duration

	mu      sync.Mutex
	queued  sync.Cond        // uses mu; wakes writeLoop
	changed sync.Cond        // uses mu; broadcast when conn, held or ended changes
	conn    net.Conn         // guarded by mu; nil while the trunk is suspended
	lines   map[uint32]*Line // guarded by mu
	lastID  uint32           // guarded by mu; ID of the last line that this side opened
	out     []byte           // guarded by mu; frames waiting to be written
	waiting []*Line          // guarded by mu; lines waiting for space in the send queue
	retired bool             // guarded by mu; the trunk closes when its last line closes
	ended   bool             // guarded by mu

	suspending bool // guarded by mu; the next batch is the last one on this connection
	held       bool // guarded by mu; this node is being upgraded, so the trunk must not resume
	exported   bool // guarded by mu; the lines accept no data
}

// NewTrunk returns a Trunk that uses conn. Call Run to start it. The trunk is closed if a
// write to the peer blocks for longer than the stall timeout.
//
// The accept callback is called for each line that the peer opens. It must call SetHandler
// or Close on the line before doing anything else. On the entry node, the callback is nil.
func NewTrunk(conn net.Conn, stall time.Duration, accept func(l *Line, first []byte)) *Trunk {
	t := &Trunk{conn: conn, accept: accept, stall: stall, lines: make(map[uint32]*Line)}
	t.queued.L, t.changed.L = &t.mu, &t.mu
	return t
}

// Run serves the trunk until it closes. Before returning, it calls HandleEnd for every line that is
// still open.
func (t *Trunk) Run() error {
	t.mu.Lock()
	conn := t.conn
	t.mu.Unlock()
	return t.run(conn)
}

// run implements Run. If conn is nil, the trunk starts suspended.
func (t *Trunk) run(conn net.Conn) error {
	err := errSuspended
	if conn == nil {
		conn = t.awaitResume()
	}
	for ; conn != nil; conn = t.awaitResume() {
		err = t.serve(conn)
	}
	t.Close()
	for _, l := range t.endLines() {
		l.handler.HandleEnd()
	}
	return err
}

// serve exchanges frames on one connection. Afterward, the trunk is either suspended or closed.
func (t *Trunk) serve(conn net.Conn) error {
	var writing sync.WaitGroup
	writing.Go(func() { t.writeLoop(conn) })
	err := t.readLoop(conn)
	if errors.Is(err, errSuspended) {
		t.change(t.suspendLocked)
	} else {
		t.Close()
	}
	writing.Wait()
	t.detach(conn)
	return err
}

// change calls f with t.mu held, and wakes all goroutines that wait for the trunk.
func (t *Trunk) change(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f()
	t.queued.Signal()
	t.changed.Broadcast()
}

// Close closes the trunk, which causes Run to return.
func (t *Trunk) Close() {
	var conn net.Conn
	t.change(func() { t.ended, conn = true, t.conn })
	if conn != nil {
		conn.Close()
	}
}

// Retire prevents the Trunk from accepting new clients. The Trunk closes when its last Line
// is closed.
func (t *Trunk) Retire() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.retired = true
	t.closeUnused()
}

// closeUnused makes writeLoop send the remaining frames and close the trunk, if it is retired and
// has no lines. The caller must hold t.mu.
func (t *Trunk) closeUnused() {
	if t.retired && len(t.lines) == 0 {
		t.queued.Signal()
	}
}

// Open opens a line and sends the given bytes as its request. The request must not exceed
// MaxFrame bytes. Open returns nil if the trunk is closed, is retired or has run out of
// line IDs.
func (t *Trunk) Open(h LineHandler, first []byte) *Line {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended || t.retired || t.lastID == 1<<32-1 {
		return nil
	}
	t.lastID++
	l := &Line{trunk: t, id: t.lastID, handler: h, window: Window}
	t.lines[l.id] = l
	t.appendHeader(kindOpen, l.id, len(first))
	t.out = append(t.out, first...)
	return l
}

// endLines returns the lines whose handlers still need to be told that the trunk has closed.
func (t *Trunk) endLines() (open []*Line) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, l := range t.lines {
		if !l.peerEnded && l.handler != nil {
			l.peerEnded = true
			open = append(open, l)
		}
	}
	return open
}

// appendHeader queues a frame header and wakes writeLoop. The caller must hold t.mu.
func (t *Trunk) appendHeader(k frameKind, line uint32, length int) {
	if len(t.out) == 0 {
		t.queued.Signal()
	}
	t.out = binary.BigEndian.AppendUint32(t.out, uint32(k)<<24|uint32(length))
	t.out = binary.BigEndian.AppendUint32(t.out, line)
}

// writeLoop sends all queued frames in a single write, so batches grow with the load. It
// notifies the lines that were blocked by a full send queue.
func (t *Trunk) writeLoop(conn net.Conn) {
	var sent []byte
	for {
		b, waiting, last := t.nextBatch(sent)
		if b == nil {
			t.Close()
			return
		}
		for _, l := range waiting {
			l.handler.HandleWritable()
		}
		conn.SetWriteDeadline(time.Now().Add(t.stall))
		if _, err := conn.Write(b); err != nil {
			t.Close() // makes readLoop return
			return
		}
		if last {
			return
		}
		sent = b[:0]
	}
}

// nextBatch waits for queued frames and returns them, along with the lines to notify. The
// argument is the previous batch, which is reused as the next send buffer. nextBatch
// returns nil once the trunk has closed or is no longer needed.
func (t *Trunk) nextBatch(sent []byte) (b []byte, waiting []*Line, last bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for len(t.out) == 0 && !t.ended && !t.suspending {
		if t.retired && len(t.lines) == 0 {
			return nil, nil, false
		}
		if cap(sent) > maxIdleBufferBytes {
			sent = nil
		}
		if cap(t.out) > maxIdleBufferBytes {
			t.out = nil
		}
		t.queued.Wait()
	}
	if t.ended {
		return nil, nil, false
	}
	if t.suspending {
		t.appendHeader(kindSuspend, 0, 0)
	}
	b, waiting = t.out, t.waiting
	t.out, t.waiting = sent, nil
	for _, l := range waiting {
		l.waiting = false
	}
	return b, waiting, t.suspending
}

func (t *Trunk) readLoop(conn net.Conn) error {
	buf, have := make([]byte, readBufferBytes), 0
	for {
		n, err := conn.Read(buf[have:])
		have += n
		used, badErr := t.handleFrames(buf[:have])
		if badErr != nil {
			return badErr
		}
		have = copy(buf, buf[used:have])
		if err != nil {
			return err
		}
	}
}

// handleFrames processes the complete frames at the start of b and returns the number of
// bytes consumed.
func (t *Trunk) handleFrames(b []byte) (used int, err error) {
	for len(b)-used >= headerBytes {
		head := b[used:]
		k, length, id := frameKind(head[0]), int(binary.BigEndian.Uint32(head)&0xffffff), binary.BigEndian.Uint32(head[4:])
		if k == kindCredit {
			t.handleCredit(id, length)
			used += headerBytes
			continue
		}
		if length > MaxFrame {
			return used, fmt.Errorf("%w: frame of %d bytes exceeds the limit of %d", ErrProtocol, length, MaxFrame)
		}
		if len(head) < headerBytes+length {
			break
		}
		if err := t.handleFrame(k, id, head[headerBytes:headerBytes+length]); err != nil {
			return used, err
		}
		used += headerBytes + length
	}
	return used, nil
}

func (t *Trunk) handleFrame(k frameKind, id uint32, body []byte) error {
	switch k {
	case kindOpen:
		return t.handleOpen(id, body)
	case kindData:
		l := t.lookupLine(id)
		if l == nil {
			return nil // this node has already closed the Line
		}
		if l.uncredited.Add(int32(len(body))) > Window {
			return fmt.Errorf("%w: relayed connection %d exceeded its flow control window", ErrProtocol, id)
		}
		l.handler.HandleData(body)
	case kindEnd:
		if l := t.markPeerEnded(id); l != nil {
			if len(body) > 0 {
				l.peerReason.Store(1 + uint32(body[0]))
			}
			l.handler.HandleEnd()
		}
	case kindSuspend:
		if t.id == "" {
			return fmt.Errorf("%w: this trunk cannot be suspended", ErrProtocol)
		}
		return errSuspended
	default:
		return fmt.Errorf("%w: unknown frame kind %d", ErrProtocol, k)
	}
	return nil
}

// handleOpen registers a line that the peer has opened and passes it to t.accept.
func (t *Trunk) handleOpen(id uint32, first []byte) error {
	l := &Line{trunk: t, id: id, window: Window}
	t.mu.Lock()
	known := t.lines[id] != nil
	if !known {
		t.lines[id] = l
	}
	t.mu.Unlock()
	if known || t.accept == nil {
		return fmt.Errorf("%w: unexpected open frame for relayed connection %d", ErrProtocol, id)
	}
	t.accept(l, first)
	return nil
}

func (t *Trunk) lookupLine(id uint32) *Line {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lines[id]
}

// markPeerEnded records that the peer has closed its half of a Line. It returns nil if the
// Line is unknown or the peer had already closed its half.
func (t *Trunk) markPeerEnded(id uint32) *Line {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.lines[id]
	if l == nil || l.peerEnded {
		return nil
	}
	l.peerEnded = true
	return l
}

// handleCredit adds n bytes to a line's send window, and notifies the handler if it was
// waiting for credit.
func (t *Trunk) handleCredit(id uint32, n int) {
	t.mu.Lock()
	l := t.lines[id]
	wasBlocked := l != nil && l.needsCredit
	if l != nil {
		l.window = min(l.window+n, Window)
		l.needsCredit = false
	}
	t.mu.Unlock()
	if wasBlocked {
		l.handler.HandleWritable()
	}
}
