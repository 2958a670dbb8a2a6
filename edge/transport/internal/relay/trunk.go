package relay

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"
)

const (
	// Window is how many bytes of a line may be under way in one direction.
	Window = 64 << 10
	// MaxFrame bounds what follows a head, and so the first words of a line.
	MaxFrame = 16 << 10

	headBytes = 8
	// readBytes holds a frame that began at the end of the last read.
	readBytes = 2 * (headBytes + MaxFrame)
	// maxQueued is how much may wait for the connection before lines have to.
	maxQueued = 256 << 10
	// keptBytes is the largest buffer that an idle trunk keeps.
	keptBytes = 16 << 10
)

type kind byte

const (
	kindOpen kind = iota + 1
	kindData
	kindCredit
	kindEnd
)

// ErrProtocol is for a peer that sends what is no trunk.
var ErrProtocol = errors.New("trunk: not the protocol")

// Trunk is one connection between two nodes. All methods are for any goroutine.
type Trunk struct {
	// Immutable after NewTrunk.
	conn   net.Conn
	accept func(l *Line, first []byte)
	stall  time.Duration

	mu      sync.Mutex
	queued  sync.Cond        // on mu: there is something for write
	lines   map[uint32]*Line // guarded by mu
	last    uint32           // guarded by mu; of the lines opened here
	out     []byte           // guarded by mu; frames that write has not taken yet
	waiting []*Line          // guarded by mu; found out too long
	retired bool             // guarded by mu; ends with its last line
	ended   bool             // guarded by mu
}

// NewTrunk makes a Trunk of a connection; Run serves it. accept gets each line that
// the peer opens: it calls Serve first, or Close. It is nil on the side that
// opens them. A peer that takes nothing for as long as stall is given up.
func NewTrunk(conn net.Conn, stall time.Duration, accept func(l *Line, first []byte)) *Trunk {
	t := &Trunk{conn: conn, accept: accept, stall: stall, lines: make(map[uint32]*Line)}
	t.queued.L = &t.mu
	return t
}

// Run carries the lines until the connection ends, and ends them with it.
func (t *Trunk) Run() error {
	var writing sync.WaitGroup
	writing.Go(t.write)
	err := t.read()
	t.conn.Close()
	for _, l := range t.end() {
		l.user.Ended()
	}
	writing.Wait()
	return err
}

// Close ends the connection, and so Run.
func (t *Trunk) Close() { t.conn.Close() }

// Retire ends the trunk with its last line. It takes no new ones.
func (t *Trunk) Retire() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.retired = true
	t.closeUnused()
}

// closeUnused closes a retired trunk without lines. mu is held.
func (t *Trunk) closeUnused() {
	if t.retired && len(t.lines) == 0 {
		t.conn.Close()
	}
}

// Open begins a line with its first words, MaxFrame bytes at most. It returns
// nil when the trunk has ended or is retired.
func (t *Trunk) Open(u LineUser, first []byte) *Line {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended || t.retired || t.last == 1<<32-1 {
		return nil
	}
	t.last++
	l := &Line{trunk: t, id: t.last, user: u, room: Window}
	t.lines[l.id] = l
	t.append(kindOpen, l.id, len(first))
	t.out = append(t.out, first...)
	return l
}

// end lets no line go on, and returns those that have not heard of it.
func (t *Trunk) end() (open []*Line) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ended = true
	t.queued.Signal()
	for _, l := range t.lines {
		if !l.heard && l.user != nil {
			l.heard = true
			open = append(open, l)
		}
	}
	return open
}

// append queues the head of a frame and wakes write. mu is held.
func (t *Trunk) append(k kind, line uint32, length int) {
	if len(t.out) == 0 {
		t.queued.Signal()
	}
	t.out = binary.BigEndian.AppendUint32(t.out, uint32(k)<<24|uint32(length))
	t.out = binary.BigEndian.AppendUint32(t.out, line)
}

// write sends what is queued, all of it at once: the busier the lines, the
// fewer writes. It tells the lines that found the queue full.
func (t *Trunk) write() {
	var sent []byte
	for {
		b, waiting := t.take(sent)
		if b == nil {
			return
		}
		for _, l := range waiting {
			l.user.Ready()
		}
		t.conn.SetWriteDeadline(time.Now().Add(t.stall))
		if _, err := t.conn.Write(b); err != nil {
			t.conn.Close() // read sees it
			return
		}
		sent = b[:0]
	}
}

// take waits for frames and gives the buffer of the last ones back; nil is the
// end.
func (t *Trunk) take(sent []byte) (b []byte, waiting []*Line) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for len(t.out) == 0 && !t.ended {
		if cap(sent) > keptBytes {
			sent = nil
		}
		if cap(t.out) > keptBytes {
			t.out = nil
		}
		t.queued.Wait()
	}
	if t.ended {
		return nil, nil
	}
	b, waiting = t.out, t.waiting
	t.out, t.waiting = sent, nil
	for _, l := range waiting {
		l.waits = false
	}
	return b, waiting
}

func (t *Trunk) read() error {
	buf, have := make([]byte, readBytes), 0
	for {
		n, err := t.conn.Read(buf[have:])
		have += n
		used, badErr := t.run(buf[:have])
		if badErr != nil {
			return badErr
		}
		have = copy(buf, buf[used:have])
		if err != nil {
			return err
		}
	}
}

// run runs the whole frames at the start of b and returns their length.
func (t *Trunk) run(b []byte) (used int, err error) {
	for len(b)-used >= headBytes {
		head := b[used:]
		k, length, id := kind(head[0]), int(binary.BigEndian.Uint32(head)&0xffffff), binary.BigEndian.Uint32(head[4:])
		if k == kindCredit {
			t.credit(id, length)
			used += headBytes
			continue
		}
		if length > MaxFrame {
			return used, fmt.Errorf("%w: a frame of %d bytes: want at most %d", ErrProtocol, length, MaxFrame)
		}
		if len(head) < headBytes+length {
			break
		}
		if err := t.frame(k, id, head[headBytes:headBytes+length]); err != nil {
			return used, err
		}
		used += headBytes + length
	}
	return used, nil
}

func (t *Trunk) frame(k kind, id uint32, body []byte) error {
	switch k {
	case kindOpen:
		return t.opened(id, body)
	case kindData:
		l := t.line(id)
		if l == nil {
			return nil // it has ended here
		}
		if l.owed.Add(int32(len(body))) > Window {
			return fmt.Errorf("%w: more than a window in line %d", ErrProtocol, id)
		}
		l.user.Data(body)
	case kindEnd:
		if l := t.hear(id); l != nil {
			if len(body) > 0 {
				l.told.Store(1 + uint32(body[0]))
			}
			l.user.Ended()
		}
	default:
		return fmt.Errorf("%w: a frame of kind %d", ErrProtocol, k)
	}
	return nil
}

// opened takes a line of the peer.
func (t *Trunk) opened(id uint32, first []byte) error {
	l := &Line{trunk: t, id: id, room: Window}
	t.mu.Lock()
	known := t.lines[id] != nil
	if !known {
		t.lines[id] = l
	}
	t.mu.Unlock()
	if known || t.accept == nil {
		return fmt.Errorf("%w: line %d opened", ErrProtocol, id)
	}
	t.accept(l, first)
	return nil
}

func (t *Trunk) line(id uint32) *Line {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lines[id]
}

// hear notes that the peer has ended a line, the first time.
func (t *Trunk) hear(id uint32) *Line {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.lines[id]
	if l == nil || l.heard {
		return nil
	}
	l.heard = true
	return l
}

// credit gives room to a line, and tells it when it lacked some.
func (t *Trunk) credit(id uint32, n int) {
	t.mu.Lock()
	l := t.lines[id]
	lacked := l != nil && l.lacks
	if l != nil {
		l.room = min(l.room+n, Window)
		l.lacks = false
	}
	t.mu.Unlock()
	if lacked {
		l.user.Ready()
	}
}
