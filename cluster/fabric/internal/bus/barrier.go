package bus

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/status"
	"hawser/proto/support/wakeup"
)

// barrierRetry is how long Pass waits for the answers before it repeats its request.
const barrierRetry = 100 * time.Millisecond

// A Barrier sends requests that every node answers, except for client nodes. NATS keeps the
// order of one connection's operations on each route. When a node has answered, its NATS server has
// therefore processed everything that the connection sent before the request.
type Barrier struct {
	// Immutable after Open.
	nodes   *Nodes
	process string // identifies this process in requests and answers
	onSlow  func()
	inbox   string // prefix of the reply subjects

	Passed, TimedOut atomic.Uint64

	mu       sync.Mutex
	started  bool                // guarded by mu
	awaited  []string            // the processes that must answer; guarded by mu
	passages map[uint64]*passage // at most a few for each lane; guarded by mu
	lastID   uint64              // guarded by mu
}

// A passage is one call of Pass.
type passage struct {
	answered map[string]bool // by process; guarded by Barrier.mu
	done     chan struct{}   // closed when all have answered
}

// NewBarrier returns a Barrier that cannot be passed until Await is called. The onSlow function is
// called while an answer is overdue, and must not block.
func NewBarrier(nodes *Nodes, process string, onSlow func()) *Barrier {
	return &Barrier{nodes: nodes, process: process, onSlow: onSlow, passages: make(map[uint64]*passage)}
}

// Subject returns the subject of the requests.
func (b *Barrier) Subject() string { return b.nodes.prefix + "barrier" }

// Open subscribes to the answers of other nodes.
func (b *Barrier) Open() error {
	b.inbox = b.nodes.link.Connection.NewInbox() + "."
	_, err := b.nodes.Subscribe(b.inbox+"*", "", b.recordAnswer)
	return err
}

// Serve answers the requests of other nodes until stop is called.
func (b *Barrier) Serve() (stop func(), err error) {
	return b.nodes.Subscribe(b.Subject(), "", b.answer)
}

// Awaited returns the processes that must answer. The caller must not modify the result.
func (b *Barrier) Awaited() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.awaited
}

func (b *Barrier) answer(m *nats.Msg) {
	if string(m.Data) != b.process && IsInbox(m.Reply) {
		// The sender repeats its request.
		_ = b.nodes.publisher.Push(Outgoing{Subject: m.Reply, Data: []byte(b.process), Urgent: true})
	}
}

func (b *Barrier) recordAnswer(m *nats.Msg) {
	id, _ := strconv.ParseUint(strings.TrimPrefix(m.Subject, b.inbox), 36, 64) // no passage has the ID 0
	b.mu.Lock()
	defer b.mu.Unlock()
	if p := b.passages[id]; p != nil && slices.Contains(b.awaited, string(m.Data)) {
		p.answered[string(m.Data)] = true
		b.finishIfAnswered(id, p)
	}
}

// Await sets the processes that must answer. It also applies to the calls of Pass in progress.
func (b *Barrier) Await(processes []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.started, b.awaited = true, processes
	for id, p := range b.passages {
		b.finishIfAnswered(id, p)
	}
}

// finishIfAnswered ends a passage if no answer is missing. The caller must hold mu.
func (b *Barrier) finishIfAnswered(id uint64, p *passage) {
	if b.started && !slices.ContainsFunc(b.awaited, func(process string) bool { return !p.answered[process] }) {
		delete(b.passages, id)
		close(p.done)
	}
}

// state reports whether Await has been called, and whether any process must answer.
func (b *Barrier) state() (started, hasPeers bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.started, len(b.awaited) > 0
}

// Pass sends a request over l, and waits until all awaited processes have answered or ctx is done.
func (b *Barrier) Pass(ctx context.Context, l *Link) error {
	err := b.pass(ctx, l)
	if err != nil {
		b.TimedOut.Add(1)
	} else {
		b.Passed.Add(1)
	}
	return err
}

// Probe is like Pass for a caller that only measures the delay. It is not counted, and it returns at once if no
// process must answer yet.
func (b *Barrier) Probe(ctx context.Context, l *Link) {
	if _, hasPeers := b.state(); hasPeers {
		_ = b.pass(ctx, l) // the caller sees a timeout as a delay
	}
}

func (b *Barrier) pass(ctx context.Context, l *Link) error {
	p := &passage{answered: make(map[string]bool), done: make(chan struct{})}
	b.mu.Lock()
	b.lastID++
	id := b.lastID
	b.passages[id] = p
	b.finishIfAnswered(id, p)
	b.mu.Unlock()

	retry := time.NewTicker(barrierRetry)
	defer retry.Stop()
	for {
		// A failure is retried.
		_ = l.Connection.PublishRequest(b.Subject(), b.inbox+strconv.FormatUint(id, 36), []byte(b.process))
		select {
		case <-p.done:
			return nil
		case <-retry.C:
			b.onSlow()
		case <-ctx.Done():
			b.mu.Lock()
			delete(b.passages, id)
			b.mu.Unlock()
			return ctx.Err()
		}
	}
}

// queueForBarrier passes subscriptions that the local server has confirmed to BarrierLoop. It
// returns those that need no barrier. A channel with history needs none once the node has started,
// because the node reads from the stream what it has missed.
func (n *Lane) queueForBarrier(sent []*interest) (confirmed []*interest) {
	if n.Barrier == nil {
		return sent
	}
	started, hasPeers := n.Barrier.state()
	if started && !hasPeers {
		return sent
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.unpassed) == 0 {
		n.unpassedAt = time.Now()
	}
	for _, it := range sent {
		if started && it.channel != nil {
			confirmed = append(confirmed, it)
		} else {
			n.unpassed = append(n.unpassed, it)
		}
	}
	if len(n.unpassed) > 0 {
		wakeup.Send(n.kickBarrier)
	}
	return confirmed
}

// BarrierLoop confirms subscriptions when the other nodes know of them. One barrier confirms all
// subscriptions that arrived during the previous one.
func (n *Lane) BarrierLoop() {
	for {
		select {
		case <-n.ctx.Done():
			return // InterestLoop rejects the subscriptions that are waiting
		case <-n.kickBarrier:
		}
		n.mu.Lock()
		batch, due := n.unpassed, n.unpassedAt.Add(n.wait)
		n.unpassed = nil
		n.mu.Unlock()
		if len(batch) == 0 {
			continue
		}
		ctx, cancel := context.WithDeadline(n.ctx, due)
		err := n.Barrier.Pass(ctx, n.Link)
		cancel()
		switch {
		case err == nil:
			n.markLive(batch)
		case n.ctx.Err() == nil:
			for _, it := range batch {
				n.rejectInterest(it, status.ErrOutOfTouch)
			}
		}
	}
}
