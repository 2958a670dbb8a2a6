package relay

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"time"
)

// patience is the timeout for tests that hang.
const patience = 20 * time.Second

// end is a LineHandler that records the data that it receives. If lazy is set, it does not
// call Line.Consume.
type end struct {
	t    *testing.T
	line *Line
	lazy bool

	mu    sync.Mutex
	moved sync.Cond
	got   []byte
	ready int
	ended bool
}

func newEnd(t *testing.T) *end {
	e := &end{t: t}
	e.moved.L = &e.mu
	return e
}

func (e *end) change(f func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	f()
	e.moved.Broadcast()
}

func (e *end) HandleData(b []byte) {
	e.change(func() { e.got = append(e.got, b...) })
	if !e.lazy {
		e.line.Consume(len(b))
	}
}
func (e *end) HandleWritable() { e.change(func() { e.ready++ }) }
func (e *end) HandleEnd()      { e.change(func() { e.ended = true }) }

// until waits for a condition to become true.
func (e *end) until(what string, holds func() bool) {
	e.t.Helper()
	late := time.AfterFunc(patience, func() { panic("not " + what + " after " + patience.String()) })
	defer late.Stop()
	e.mu.Lock()
	defer e.mu.Unlock()
	for !holds() {
		e.moved.Wait()
	}
}

// write sends all of b, waiting for space as necessary.
func (e *end) write(b []byte) {
	for len(b) > 0 {
		e.mu.Lock()
		before := e.ready
		e.mu.Unlock()
		n := e.line.Write(b[:len(b)/2], b[len(b)/2:])
		if b = b[n:]; len(b) > 0 {
			e.until("told of room", func() bool { return e.ready > before })
		}
	}
}

// pair holds both sides of a trunk. The boarded channel receives the home node's end of
// each line that the entry node opens.
type pair struct {
	entry, home *Trunk
	boarded     chan *end
	down        chan struct{} // closed when both sides have stopped
}

func newPair(t *testing.T, lazy bool) *pair {
	t.Helper()
	a, b := tcpPair(t)
	p := &pair{boarded: make(chan *end, 100), down: make(chan struct{})}
	p.home = NewTrunk(b, patience, func(l *Line, first []byte) {
		e := newEnd(t)
		e.line, e.lazy, e.got = l, lazy, bytes.Clone(first)
		l.SetHandler(e)
		l.Respond([]byte("yes"))
		p.boarded <- e
	})
	p.entry = NewTrunk(a, patience, nil)
	var running sync.WaitGroup
	running.Go(func() { p.entry.Run() })
	running.Go(func() { p.home.Run() })
	go func() { running.Wait(); close(p.down) }()
	t.Cleanup(func() { p.entry.Close(); <-p.down })
	return p
}

func tcpPair(t *testing.T) (a, b net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if a, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if b, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.Close(); b.Close() })
	return a, b
}

// open opens a line and returns both of its ends.
func (p *pair) open(t *testing.T) (near, far *end) {
	t.Helper()
	near = newEnd(t)
	near.mu.Lock()
	near.line = p.entry.Open(near, []byte("hello"))
	near.mu.Unlock()
	far = <-p.boarded
	near.until("answered", func() bool { return len(near.got) == 3 })
	if string(near.got) != "yes" || string(far.got) != "hello" {
		t.Fatalf("got %q and %q, want yes and hello", near.got, far.got)
	}
	near.got, far.got = nil, nil
	return near, far
}

// TestTrunk_Carries verifies that all data arrives in order, in both directions and on many
// lines.
func TestTrunk_Carries(t *testing.T) {
	p := newPair(t, false)
	var lines sync.WaitGroup
	for i := range 20 {
		near, far := p.open(t)
		lines.Go(func() {
			random := rand.NewChaCha8([32]byte{byte(i)})
			b := make([]byte, 300_000+i*1000)
			random.Read(b)
			var both sync.WaitGroup
			both.Go(func() { near.write(b) })
			both.Go(func() { far.write(b) })
			both.Wait()
			for _, e := range []*end{near, far} {
				e.until("complete", func() bool { return len(e.got) == len(b) })
				if !bytes.Equal(e.got, b) {
					t.Errorf("line %d: got other bytes", i)
				}
			}
			near.line.CloseWrite()
			far.until("ended", func() bool { return far.ended })
			far.line.Close()
			near.until("ended", func() bool { return near.ended })
			near.line.Close()
		})
	}
	lines.Wait()
}

// TestTrunk_SlowUser verifies that a handler that consumes nothing receives at most one
// window of data and does not block other lines.
func TestTrunk_SlowUser(t *testing.T) {
	p := newPair(t, true)
	near, far := p.open(t)
	sent := 0
	for n := 1; n > 0; sent += n {
		n = near.line.Write(make([]byte, 10_000))
	}
	if sent != Window {
		t.Errorf("%d bytes are under way, want %d", sent, Window)
	}
	other, quick := p.open(t)
	other.write([]byte("here"))
	quick.until("complete", func() bool { return string(quick.got) == "here" })
	far.until("full", func() bool { return len(far.got) == Window })
	far.line.Consume(Window)
	near.until("told of room", func() bool { return near.ready == 1 })
	if n := near.line.Available(1 << 20); n != Window {
		t.Errorf("room for %d bytes, want %d", n, Window)
	}
}

// TestTrunk_Ends verifies that each line ends exactly once when the connection closes. It
// also verifies that a retired trunk closes with its last line.
func TestTrunk_Ends(t *testing.T) {
	p := newPair(t, false)
	one, far := p.open(t)
	two, _ := p.open(t)
	p.entry.Retire()
	if p.entry.Open(newEnd(t), nil) != nil {
		t.Error("a retired trunk opened a line")
	}
	one.line.Close()
	far.until("ended", func() bool { return far.ended })
	far.line.Close()
	two.write([]byte("still up"))
	two.line.Close()
	<-p.down

	p = newPair(t, false)
	one, far = p.open(t)
	p.home.Close()
	one.until("ended", func() bool { return one.ended })
	far.until("ended", func() bool { return far.ended })
	if n := one.line.Write([]byte("x")); n != 0 {
		t.Errorf("an ended trunk took %d bytes", n)
	}
}

// TestTrunk_Hostile verifies that malformed frames close the connection and do not cause a
// panic.
func TestTrunk_Hostile(t *testing.T) {
	head := func(k frameKind, length int, line uint32, body string) []byte {
		b := binary.BigEndian.AppendUint32(nil, uint32(k)<<24|uint32(length))
		return append(binary.BigEndian.AppendUint32(b, line), body...)
	}
	window := slices.Repeat(head(kindData, MaxFrame, 1, string(make([]byte, MaxFrame))), Window/MaxFrame+1)
	for name, b := range map[string][]byte{
		"http":      []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"),
		"kind 0":    head(0, 0, 1, ""),
		"long":      head(kindData, MaxFrame+1, 1, ""),
		"again":     append(head(kindOpen, 1, 1, "x"), head(kindOpen, 1, 1, "x")...),
		"no window": append(head(kindOpen, 1, 1, "x"), window...),
	} {
		t.Run(name, func(t *testing.T) {
			a, b2 := tcpPair(t)
			trunk := NewTrunk(a, patience, func(l *Line, _ []byte) {
				e := newEnd(t)
				e.line, e.lazy = l, true
				l.SetHandler(e)
			})
			go b2.Write(b)
			if err := trunk.Run(); !errors.Is(err, ErrProtocol) {
				t.Errorf("got %v, want %v", err, ErrProtocol)
			}
		})
	}
	t.Run("strangers", func(t *testing.T) { // frames for unknown lines are ignored
		p := newPair(t, false)
		near, far := p.open(t)
		p.entry.mu.Lock()
		for _, k := range []frameKind{kindData, kindEnd, kindCredit} {
			p.entry.appendHeader(k, 77, 0)
		}
		p.entry.appendHeader(kindCredit, near.line.id, 0xffffff)
		p.entry.mu.Unlock()
		near.write([]byte("on"))
		far.until("complete", func() bool { return string(far.got) == "on" })
		if n := far.line.Available(1 << 24); n > Window {
			t.Errorf("room for %d bytes", n)
		}
	})
}

func BenchmarkLine(b *testing.B) {
	for _, size := range []int{100, 10_000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			t := NewTrunk(nil, 0, nil)
			l := t.Open(nil, nil)
			payload := make([]byte, size)
			b.ReportAllocs()
			for b.Loop() {
				l.Write(payload)
				l.window, t.out = Window, t.out[:0]
			}
		})
	}
}
