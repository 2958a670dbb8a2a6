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

// maxInternal is the maximum number of messages and responses from other nodes that can be
// queued for ListenLoop. Even in a cluster of 1000 nodes, a voter receives only 1000
// heartbeats per second, so a full queue indicates a blocked listener. New messages are
// then dropped, logged and counted in Stats.Dropped.
const maxInternal = 8192

// maxNodeRequests is the maximum number of Ask calls that can wait for a response. Further
// calls fail with code 503, including the failure detector's heartbeats. Each client that
// resumes its session from an unresponsive node holds a call for half a second, and the
// default accept limits admit 3000 clients in that time.
const maxNodeRequests = 4096

// Nodes carries messages between the members of a cluster. Its subjects start with an
// underscore followed by the configured prefix, as in "_hw". It uses the control connection,
// which otherwise carries only responses and outgoing messages. A flood of incoming
// publications therefore does not delay messages between nodes.
type Nodes struct {
	// Immutable after Open.
	ctx       context.Context // canceled when the fabric closes
	prefix    string          // subject prefix, for example "_hw."
	link      *Link
	publisher *Publisher
	Requests  *Requests
	In        chan *nats.Msg // never closed; a nil message stops ListenLoop

	mu        sync.Mutex
	listeners map[*nats.Subscription]func(*nats.Msg)
	closed    bool
	dropped   uint64 // number of messages dropped by subscriptions that have since been removed
}

// NewNodes returns a Nodes that uses the control connection until ctx is canceled. Call Open
// before using the result.
func NewNodes(ctx context.Context, prefix string, control *Link, p *Publisher) *Nodes {
	n := &Nodes{ctx: ctx, prefix: "_" + prefix + ".", link: control, publisher: p,
		Requests:  NewRequests(p, maxNodeRequests, 0, func() {}), // requests expire with the caller's context
		In:        make(chan *nats.Msg, maxInternal),
		listeners: make(map[*nats.Subscription]func(*nats.Msg)),
	}
	n.Requests.errFull = status.Unavailable("too many pending requests to other nodes")
	n.Requests.NoResponders = func(subject string) *status.Error {
		err := status.Unavailable("no node is listening on " + subject + "; check that the voters are running and connected to NATS")
		err.NoResponders = true
		return err
	}
	return n
}

// Open subscribes to the responses to requests sent with Ask.
func (n *Nodes) Open() error {
	inbox := n.link.Connection.NewInbox()
	n.Requests.Inbox = inbox + "."
	sub, err := n.link.Connection.ChanSubscribe(inbox+".*", n.In)
	if err != nil {
		return err
	}
	return n.listen(sub, n.Requests.handleResponse)
}

// Tell implements fabric.Fabric.Tell.
func (n *Nodes) Tell(subject string, data []byte) error {
	if err := checkInternal(subject, false); err != nil {
		return err
	}
	return status.OrNil(n.publisher.Push(Outgoing{Subject: n.prefix + subject, Data: data}))
}

// Ask implements fabric.Fabric.Ask.
func (n *Nodes) Ask(ctx context.Context, subject string, data []byte) ([]byte, error) {
	if err := checkInternal(subject, false); err != nil {
		return nil, err
	}
	type answer struct {
		data []byte
		err  error
	}
	answers := make(chan answer, 1)
	id := n.Requests.Send(Outgoing{Subject: n.prefix + subject, Data: data}, subject, time.Now(), func(data []byte, err error) { answers <- answer{data, err} })
	if id == 0 {
		return nil, (<-answers).err
	}
	defer n.Requests.removeByID(id)
	select {
	case a := <-answers:
		return a.data, a.err
	case <-ctx.Done():
		return nil, status.TimedOut("no node responded to " + subject + " in time; check that the voters are running and connected to NATS")
	case <-n.ctx.Done():
		return nil, status.ErrStopping
	}
}

// Listen implements fabric.Fabric.Listen.
func (n *Nodes) Listen(subject, queue string, fn func(subject string, data []byte, reply func(data []byte))) (stop func(), err error) {
	if err := checkInternal(subject, true); err != nil {
		return nil, err
	}
	if queue != "" && !names.IsToken(queue) {
		return nil, status.BadName(fmt.Errorf("invalid queue name %q: must contain only letters, digits, _ and -", names.Clip(queue)))
	}
	return n.Subscribe(n.prefix+subject, queue, func(m *nats.Msg) {
		fn(strings.TrimPrefix(m.Subject, n.prefix), m.Data, func(answer []byte) { n.reply(m.Reply, answer) })
	})
}

// Subscribe is like Listen, but takes a complete subject and passes on whole messages.
func (n *Nodes) Subscribe(subject, queue string, fn func(*nats.Msg)) (stop func(), err error) {
	if n.ctx.Err() != nil {
		return nil, status.ErrStopping
	}
	sub, err := n.link.Connection.ChanQueueSubscribe(subject, queue, n.In)
	if err != nil {
		return nil, status.Unavailable("cannot listen on " + strings.TrimPrefix(subject, n.prefix) + ": " + err.Error())
	}
	return func() { n.unlisten(sub) }, n.listen(sub, fn)
}

// reply sends the response to another node's Ask call. Only nodes should be able to publish
// on internal subjects, but the reply subject is validated anyway. See Subjects.CanReply.
func (n *Nodes) reply(reply string, answer []byte) {
	if IsInbox(reply) {
		_ = n.publisher.Push(Outgoing{Subject: reply, Data: answer})
	}
}

// ListenLoop passes incoming messages to their listeners. It returns when it receives a nil
// message.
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

// listen registers fn as the listener for sub. Messages that arrive before the registration
// are ignored, because no sender can rely on the listener yet.
func (n *Nodes) listen(sub *nats.Subscription, fn func(*nats.Msg)) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return status.ErrStopping // closing the connection also removes the subscription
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
		_ = sub.Unsubscribe() // fails only if the connection is closed
	}
}

// Close fails all pending requests. It rejects any further requests and listeners.
func (n *Nodes) Close() {
	n.mu.Lock()
	n.closed = true
	n.mu.Unlock()
	n.Requests.Close()
}

// Drops returns the number of messages that nats.go has dropped because the n.In queue was
// full.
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
		return 0 // the connection is closed
	}
	return uint64(count)
}

// checkInternal validates an internal subject. A valid subject is 1 to 255 bytes long and
// consists of dot-separated tokens of [A-Za-z0-9_-]. A pattern may also contain "*" tokens
// and end with ">".
func checkInternal(subject string, pattern bool) error {
	if len(subject) > names.MaxChannelBytes {
		return status.BadName(fmt.Errorf("subject is %d bytes long: must be between 1 and %d bytes", len(subject), names.MaxChannelBytes))
	}
	tokens := strings.Split(subject, ".")
	for i, token := range tokens {
		wild := pattern && (token == "*" || token == ">" && i == len(tokens)-1)
		if !wild && !names.IsToken(token) {
			return status.BadName(fmt.Errorf("invalid subject %q: must consist of dot-separated segments of letters, digits, _ and -", names.Clip(subject)))
		}
	}
	return nil
}
