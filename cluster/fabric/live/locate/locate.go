package locate

import (
	"bytes"
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"hawser/cluster/fabric/status"
)

// maxWaiting allows for a few full batches of the application API. maxKnown limits Router.known to about 8 MB.
const maxWaiting, maxKnown = 4096, 1 << 16

// A Session is the recipient of a message.
type Session struct{ Tenant, ID string }

// A Result is the response to a message.
type Result struct {
	IsDelivered bool
	Node        string // the node that has delivered the message; set only by a search
	Err         error
}

// A Transport carries the messages. Its methods must not block, and must copy the data. Each callback is called
// once, possibly before the method returns.
type Transport interface {
	// Home returns the home of a session, or "" if its messages must be sent to all nodes.
	Home(Session) string
	// SendTo sends a message to one node. It calls onAbsent if the node is not connected, in which case the node
	// may still fetch the message and respond. After a call of cancel, done need not be called.
	SendTo(node string, to Session, data []byte, onAbsent func(), done func(Result)) (cancel func())
	// Search sends a message to all nodes. The node with the given ID, if any, does not deliver it.
	Search(except string, to Session, data []byte, done func(Result))
	// SendToAll sends a message to all nodes, as a backend would.
	SendToAll(to Session, data []byte, done func(Result))
}

// Config configures a Router.
type Config struct {
	Transport Transport
	// Patience is how long the first node may stay silent before the others are asked.
	Patience time.Duration
	// StallWait is how much longer that node is awaited if no other one has the session.
	StallWait time.Duration
}

// A Router sends messages to sessions. It is safe for concurrent use.
type Router struct {
	cfg Config // immutable

	addressed, searched, refused atomic.Uint64

	mu      sync.Mutex
	waiting map[Session][]*message // has an entry, which may be empty, for each round in flight; guarded by mu
	known   knownNodes             // guarded by mu
}

// New returns a Router that knows no session.
func New(cfg Config) *Router { return &Router{cfg: cfg, waiting: make(map[Session][]*message)} }

// Send sends a message, and copies its data. The done callback is called once, and must not block.
func (r *Router) Send(to Session, data []byte, done func(isDelivered bool, err error)) {
	home := r.cfg.Transport.Home(to)
	r.mu.Lock()
	queue, isBusy := r.waiting[to]
	switch {
	case !isBusy && home == "":
		r.mu.Unlock()
		r.cfg.Transport.SendToAll(to, data, func(result Result) { done(result.IsDelivered, result.Err) })
	case !isBusy:
		r.waiting[to] = nil
		r.mu.Unlock()
		r.startRound(to, home, []*message{{data: bytes.Clone(data), done: done}})
	case len(queue) < maxWaiting:
		r.waiting[to] = append(queue, &message{data: bytes.Clone(data), done: done})
		r.mu.Unlock()
	default:
		r.mu.Unlock()
		r.refused.Add(1)
		done(false, status.ErrRequestsFull)
	}
}

func (r *Router) startRound(to Session, home string, messages []*message) {
	current := &round{router: r, to: to, home: home, messages: messages, unanswered: len(messages), open: len(messages)}
	if home == "" {
		current.sendToAll()
		return
	}
	r.mu.Lock()
	current.node = cmp.Or(r.known.get(to), home)
	r.mu.Unlock()
	current.sendToNode()
}

// endRound starts the next round of a session, if messages are waiting.
func (r *Router) endRound(to Session) {
	r.mu.Lock()
	next := r.waiting[to]
	if len(next) == 0 {
		delete(r.waiting, to)
		r.mu.Unlock()
		return
	}
	r.waiting[to] = nil
	r.mu.Unlock()
	r.startRound(to, r.cfg.Transport.Home(to), next)
}

// Stats counts the messages that were sent to one node, that then needed a search, and that found too many
// others waiting.
type Stats struct{ Addressed, Searched, Refused uint64 }

// Stats returns the current counters.
func (r *Router) Stats() Stats {
	return Stats{Addressed: r.addressed.Load(), Searched: r.searched.Load(), Refused: r.refused.Load()}
}

// knownNodes remembers where a search has found the sessions that are not at their home.
type knownNodes struct{ newer, older map[Session]string }

func (k *knownNodes) get(s Session) string { return cmp.Or(k.newer[s], k.older[s]) }

func (k *knownNodes) set(s Session, node string) {
	if k.newer == nil || len(k.newer) >= maxKnown/2 {
		k.newer, k.older = make(map[Session]string), k.newer
	}
	k.newer[s] = node
}

func (k *knownNodes) forget(s Session) {
	delete(k.newer, s)
	delete(k.older, s)
}
