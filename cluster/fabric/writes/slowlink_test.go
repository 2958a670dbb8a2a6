package writes

import (
	"sync"
	"testing"
	"time"

	"hawser/cluster/fabric/internal/bus"
	"hawser/tests/testkit"
)

// A slowPath carries writes and queries in order to a healthy stream, and loses nothing.
type slowPath struct {
	bytesPerSecond int
	isRoute        bool          // the slow link is behind the node's NATS server, whose receipts are therefore immediate
	latency        time.Duration // the time that the stream needs for a write

	mu       sync.Mutex
	freeAt   time.Time // when the link has carried everything
	carried  int
	failures int
}

func (*slowPath) Leader() string                 { return firstLeader }
func (*slowPath) ScheduleCheck()                 {}
func (*slowPath) DuplicateWindow() time.Duration { return time.Minute }

// carry returns the time until a message of the given size has passed the link.
func (p *slowPath) carry(size int) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	wait := max(time.Until(p.freeAt), 0) + time.Duration(size+100)*time.Second/time.Duration(p.bytesPerSecond)
	p.freeAt, p.carried = time.Now().Add(wait), p.carried+size
	return wait
}

func (p *slowPath) send(o bus.Outgoing, done func([]byte, error)) {
	wait := p.carry(len(o.Data))
	switch {
	case o.Received == nil:
	case p.isRoute:
		o.Received(nil)
	default:
		time.AfterFunc(wait, func() { o.Received(nil) })
	}
	time.AfterFunc(wait+p.latency, func() { done(nil, nil) })
}

func (p *slowPath) findLeader(_ destination, found func(string)) {
	time.AfterFunc(p.carry(0), func() { found(firstLeader) })
}

func (p *slowPath) countFailure(_ []byte, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		p.failures++
	}
}

func TestSlowWritesAreNotRepeated(t *testing.T) {
	const megabit, megabyte = 125_000, 1_000_000
	for name, c := range map[string]struct {
		path         *slowPath
		writes, size int
		every        time.Duration
		maxCopies    int // of all writes together
	}{
		"large writes":           {&slowPath{bytesPerSecond: 20 * megabit}, 8, megabyte, time.Second, 0},
		"a burst":                {&slowPath{bytesPerSecond: 20 * megabit}, 16, megabyte, 0, 0},
		"a burst of small ones":  {&slowPath{bytesPerSecond: 20 * megabit}, 900, 10_000, 0, 0},
		"a very slow link":       {&slowPath{bytesPerSecond: 1200_000 / 8}, 1, megabyte, 0, 0},
		"a slow route":           {&slowPath{bytesPerSecond: 10 * megabit, isRoute: true}, 8, megabyte, 0, 0},
		"a slow stream":          {&slowPath{bytesPerSecond: 1000 * megabit, latency: time.Second}, 8, megabyte, time.Second, 0},
		"a nearly silent stream": {&slowPath{bytesPerSecond: 1000 * megabit, latency: 7 * time.Second}, 1, 100, 0, 4},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			p := c.path
			r := newRepeater(repeaterConfig{
				Send:       p.send,
				FindLeader: p.findLeader,
				Dials:      func() uint64 { return 1 },
				IsPending:  func([]byte) bool { return false },
				MaxWrites:  1000,
				MaxBytes:   64 << 20,
			})
			for range c.writes {
				r.Store(p, bus.Outgoing{Subject: "room", Data: make([]byte, c.size)}, p.countFailure)
				advance(c.every)
			}
			advance(time.Minute)
			p.mu.Lock()
			defer p.mu.Unlock()
			if copies := p.carried/c.size - c.writes; copies > c.maxCopies || p.failures > 0 {
				t.Errorf("%s: got %d copies and %d failures, want at most %d copies", name, copies, p.failures, c.maxCopies)
			}
		})
	}
}
