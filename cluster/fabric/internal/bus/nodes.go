package bus

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/status"
	"hawser/proto/names"
)

// maxInternal is how many messages from other nodes, and answers of theirs,
// may wait for ListenLoop. A voter of a thousand nodes gets a thousand
// heartbeats a second; a full queue therefore means that a listener blocks.
// NATS then drops the newest: Stats.Dropped, and an error line.
const maxInternal = 8192

// maxAsks is how many Asks may wait for their answer. More are refused with
// 503: only a node that asks in a loop gets there.
const maxAsks = 1024

// Nodes is what the nodes of a cluster say to each other, on subjects that
// begin with "_" and the prefix. It shares the control link only with answers
// and with what this node sends, so a flood of publications to clients does not
// delay it.
type Nodes struct {
	// Immutable after Open.
	ctx       context.Context // the life of the fabric
	prefix    string          // "_hw."
	link      *Link
	publisher *Publisher
	Asks      *Requests
	In        chan *nats.Msg // never closed; a nil message ends ListenLoop

	mu        sync.Mutex
	listeners map[*nats.Subscription]func(*nats.Msg)
	closed    bool
	dropped   uint64 // of subscriptions that are gone
}

// NewNodes returns the conversation of nodes with a prefix over the control link,
// until ctx ends. It needs an Open.
func NewNodes(ctx context.Context, prefix string, control *Link, p *Publisher) *Nodes {
	n := &Nodes{ctx: ctx, prefix: "_" + prefix + ".", link: control, publisher: p,
		Asks:      NewRequests(p, maxAsks, 0, func() {}), // each ends with its caller's ctx
		In:        make(chan *nats.Msg, maxInternal),
		listeners: make(map[*nats.Subscription]func(*nats.Msg)),
	}
	n.Asks.full = status.Unavailable("too many questions to other nodes wait for their answer")
	n.Asks.Nobody = func(subject string) *status.Error {
		return status.Unavailable("no node listens on " + subject + ": see whether the voters run and reach NATS")
	}
	return n
}

// Open makes the subscription for answers to Ask.
func (n *Nodes) Open() error {
	inbox := n.link.Connection.NewInbox()
	n.Asks.Inbox = inbox + "."
	sub, err := n.link.Connection.ChanSubscribe(inbox+".*", n.In)
	if err != nil {
		return err
	}
	return n.listen(sub, n.Asks.answer)
}

// Tell is fabric.Fabric.Tell.
func (n *Nodes) Tell(subject string, data []byte) error {
	if err := checkInternal(subject, false); err != nil {
		return err
	}
	return status.OrNil(n.publisher.Push(Outgoing{Subject: n.prefix + subject, Data: data}))
}

// Ask is fabric.Fabric.Ask.
func (n *Nodes) Ask(ctx context.Context, subject string, data []byte) ([]byte, error) {
	if err := checkInternal(subject, false); err != nil {
		return nil, err
	}
	type answer struct {
		data []byte
		err  error
	}
	answers := make(chan answer, 1)
	id := n.Asks.Ask(Outgoing{Subject: n.prefix + subject, Data: data}, subject, time.Now(), func(data []byte, err error) { answers <- answer{data, err} })
	if id == 0 {
		return nil, (<-answers).err
	}
	defer n.Asks.take(id)
	select {
	case a := <-answers:
		return a.data, a.err
	case <-ctx.Done():
		return nil, status.TimedOut("no node answered " + subject + " in time: see whether the voters run and reach NATS")
	case <-n.ctx.Done():
		return nil, status.ErrStopping
	}
}

// Listen is fabric.Fabric.Listen.
func (n *Nodes) Listen(subject, queue string, fn func(subject string, data []byte, reply func(data []byte))) (stop func(), err error) {
	if err := checkInternal(subject, true); err != nil {
		return nil, err
	}
	if queue != "" && !names.IsToken(queue) {
		return nil, status.BadName(fmt.Errorf("queue %q: want letters, digits, _ and -", names.Clip(queue)))
	}
	if n.ctx.Err() != nil {
		return nil, status.ErrStopping
	}
	sub, err := n.link.Connection.ChanQueueSubscribe(n.prefix+subject, queue, n.In)
	if err != nil {
		return nil, status.Unavailable("cannot listen on " + subject + ": " + err.Error())
	}
	err = n.listen(sub, func(m *nats.Msg) {
		fn(strings.TrimPrefix(m.Subject, n.prefix), m.Data, func(answer []byte) { n.reply(m.Reply, answer) })
	})
	return func() { n.unlisten(sub) }, err
}

// reply answers an Ask. Only nodes may publish internal subjects, but
// the reply subject of a message is checked all the same: see IsInbox.
func (n *Nodes) reply(reply string, answer []byte) {
	if IsInbox(reply) {
		_ = n.publisher.Push(Outgoing{Subject: reply, Data: answer})
	}
}

// ListenLoop hands messages to their listeners until a nil message comes.
func (n *Nodes) ListenLoop() {
	for m := range n.In {
		if m == nil {
			return
		}
		if fn := n.listener(m.Sub); fn != nil {
			fn(m)
		}
	}
}

func (n *Nodes) listener(sub *nats.Subscription) func(*nats.Msg) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.listeners[sub]
}

// listen registers fn. A message that came before is not lost when the
// listener is new, as no sender could count on it yet; it is ignored.
func (n *Nodes) listen(sub *nats.Subscription, fn func(*nats.Msg)) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return status.ErrStopping // the link closes, and the subscription with it
	}
	n.listeners[sub] = fn
	return nil
}

func (n *Nodes) unlisten(sub *nats.Subscription) {
	n.mu.Lock()
	_, known := n.listeners[sub]
	delete(n.listeners, sub)
	if known {
		n.dropped += droppedOf(sub)
	}
	n.mu.Unlock()
	if known {
		_ = sub.Unsubscribe() // fails only when the link is closed
	}
}

// Close refuses further Asks and listeners.
func (n *Nodes) Close() {
	n.mu.Lock()
	n.closed = true
	n.mu.Unlock()
	n.Asks.Close()
}

// Drops is how many messages NATS dropped because In was full.
func (n *Nodes) Drops() uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	sum := n.dropped
	for sub := range n.listeners {
		sum += droppedOf(sub)
	}
	return sum
}

func droppedOf(sub *nats.Subscription) uint64 {
	count, err := sub.Dropped()
	if err != nil || count < 0 {
		return 0 // the link is closed
	}
	return uint64(count)
}

// checkInternal reports why subject cannot be one: 1 to 200 bytes of tokens
// of [A-Za-z0-9_-] with dots between, in a pattern also * and a last >.
func checkInternal(subject string, pattern bool) error {
	if len(subject) > names.MaxChannelBytes {
		return status.BadName(fmt.Errorf("subject has %d bytes: want 1 to %d", len(subject), names.MaxChannelBytes))
	}
	tokens := strings.Split(subject, ".")
	for i, token := range tokens {
		wild := pattern && (token == "*" || token == ">" && i == len(tokens)-1)
		if !wild && !names.IsToken(token) {
			return status.BadName(fmt.Errorf("subject %q: want letters, digits, _ and - with dots between", names.Clip(subject)))
		}
	}
	return nil
}
