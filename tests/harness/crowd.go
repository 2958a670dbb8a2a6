package harness

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"

	"hawser/edge/client"
	"hawser/sim/testbed/ledger"
	"hawser/tests/testkit"
)

// Crowd is a group of SDK clients connected to a cluster. Each client subscribes to two
// channels, one with history and one without, and tracks the messages that it receives.
type Crowd struct {
	T         *testing.T
	channels  []string
	Listeners []*Listener
}

// Listener is one client in a Crowd. On the channel that has history, it must receive each
// numbered message from the Publisher exactly once and in order.
type Listener struct {
	Client  *client.Client
	Number  int    // index of this client in the Crowd
	channel string // name of the channel with history; the channel without history is fire.<channel>
	session string // session ID from the first connection
	history Tally
	fire    Tally

	mu      sync.Mutex           // guards the fields below
	via     string               // host:port that the client dialed most recently
	conn    net.Conn             // most recently dialed connection
	joined  bool                 // true once the SDK has reported the first connection
	Changes []client.StateChange // connection state changes since the first connection
	gaps    []client.Gap         // gaps (missed messages) that the SDK reported on the channel with history
	resumed []client.Resubscribed
}

// Gather connects and subscribes n clients, half of which use JSON and half protobuf. Call
// it before the first publication.
func (c *Cluster) Gather(n int, channels []string) *Crowd {
	c.T.Helper()
	w, front, guard := &Crowd{T: c.T, channels: channels}, c.Front, c.Guard
	for i := range n {
		l := &Listener{Number: i, channel: channels[i%len(channels)]}
		l.Client = NewSDK(c.T, nil, client.Config{
			URL:            "ws://" + FrontAddress + "/ws/demo",
			Protocol:       Protocols[i/len(channels)%2],
			OnState:        l.changed,
			OnResubscribed: l.back,
			OnGap:          l.missed,
			Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := front.Dial(ctx, network, address)
				if err == nil && guard != nil {
					conn = guard(conn)
				}
				if err == nil {
					l.dialed(conn)
				}
				return conn, err
			},
		})
		w.Listeners = append(w.Listeners, l)
	}
	InParallel(c.T, n, 16, func(i int) error { return w.Listeners[i].begin(testkit.Context(c.T)) })
	return w
}

// begin connects the client and subscribes it to its channels.
func (l *Listener) begin(ctx context.Context) error {
	if err := l.Client.Connect(ctx); err != nil {
		return fmt.Errorf("client %d: %w", l.Number, err)
	}
	for channel, tally := range map[string]*Tally{l.channel: &l.history, "fire." + l.channel: &l.fire} {
		_, err := l.Client.Subscribe(ctx, channel, func(_ context.Context, p client.Publication) {
			tally.Record(p.Data)
		})
		if err != nil {
			return fmt.Errorf("client %d: subscribe %s: %w", l.Number, channel, err)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.session = l.Client.Session().ID
	return nil
}

func (l *Listener) dialed(conn net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.via, l.conn = conn.RemoteAddr().String(), conn
}

// Cut closes the client's socket to simulate a network change.
func (l *Listener) Cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	_ = l.conn.Close() // the connection may already be closed
}

func (l *Listener) changed(_ context.Context, change client.StateChange) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.joined {
		l.Changes = append(l.Changes, change)
	}
	l.joined = l.joined || change.To == client.Connected
}

func (l *Listener) back(_ context.Context, r client.Resubscribed) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.resumed = append(l.resumed, r)
}

func (l *Listener) missed(_ context.Context, gap client.Gap) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if gap.Channel == l.channel {
		l.gaps = append(l.gaps, gap)
	}
	return nil
}

// Route returns the node that holds the session and the address that the client dialed. If
// the connection is relayed, the dialed address belongs to the relaying node instead of the
// session's node.
func (l *Listener) Route() (node, via string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.Client.Session().Node, l.via
}

// Disturbed reports whether the client's connection state has changed since it first
// connected, or since the last call to Crowd.ResetEvents.
func (l *Listener) Disturbed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.Changes) > 0
}

// resetEvents clears the recorded state changes and resubscriptions.
func (l *Listener) resetEvents() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Changes, l.resumed = nil, nil
}

// Connected reports whether the client is connected.
func (l *Listener) Connected() bool {
	state, _ := l.Client.State()
	return state == client.Connected
}

// SessionsByNode returns the number of sessions on each node.
func (w *Crowd) SessionsByNode() map[string]int {
	count := make(map[string]int)
	for _, l := range w.Listeners {
		count[l.Client.Session().Node]++
	}
	return count
}

// ResetEvents clears the recorded state changes and resubscriptions of all clients.
func (w *Crowd) ResetEvents() {
	for _, l := range w.Listeners {
		l.resetEvents()
	}
}

// Count returns the number of clients that satisfy the predicate.
func (w *Crowd) Count(is func(l *Listener) bool) (n int) {
	for _, l := range w.Listeners {
		if is(l) {
			n++
		}
	}
	return n
}

// AwaitConnected waits until all clients are connected.
func (w *Crowd) AwaitConnected() {
	w.T.Helper()
	testkit.Within(w.T, DrainTime, "all clients are connected", func() bool {
		return w.Count((*Listener).Connected) == len(w.Listeners)
	})
}

// AwaitNews waits until every client has received a message that was published after
// AwaitNews was called. This proves that delivery works.
func (w *Crowd) AwaitNews(p *Publisher) {
	w.T.Helper()
	w.AwaitNewsOf(p, w.Listeners)
}

// AwaitNewsOf is like AwaitNews, but waits only for the given clients.
func (w *Crowd) AwaitNewsOf(p *Publisher, some []*Listener) {
	w.T.Helper()
	floor := make([]uint64, len(p.channels))
	for i := range floor {
		floor[i] = p.numbers[i].Load() + 1 // the message with the next number may already be in flight
	}
	testkit.Within(w.T, DrainTime, "every client receives a new publication", func() bool {
		return !slices.ContainsFunc(some, func(l *Listener) bool {
			return l.history.Last() <= floor[l.Number%len(floor)]
		})
	})
}

// AwaitLast waits until every client has received the final publication of a stopped
// Publisher. Any duplicates will have arrived by the time it returns.
func (w *Crowd) AwaitLast(p *Publisher) {
	w.T.Helper()
	if !testkit.PollFor(DrainTime, func() bool {
		return w.Count(func(l *Listener) bool { return l.history.Last() >= p.LastFor(l) }) == len(w.Listeners)
	}) {
		few := FirstErrors{T: w.T}
		for _, l := range w.Listeners {
			if state, err := l.Client.State(); l.history.Last() < p.LastFor(l) {
				few.Errorf("client %d is %v (%v) and has received %d of %d publications on %s",
					l.Number, state, err, l.history.Last(), p.LastFor(l), l.channel)
			}
		}
		few.Done()
		w.T.FailNow()
	}
}

// LastFor returns the number of the last message published to the channel with history that
// l subscribes to.
func (p *Publisher) LastFor(l *Listener) uint64 { return p.numbers[l.Number%len(p.numbers)].Load() }

// CheckHistory fails the test if any client saw a gap, or a lost, duplicated or reordered
// message, on a channel with history. Messages lost on channels without history are only
// logged, because those channels do not guarantee delivery.
func (w *Crowd) CheckHistory(p *Publisher) {
	w.T.Helper()
	var fire ledger.Sequence
	lost := 0
	few := FirstErrors{T: w.T}
	defer few.Done()
	for _, l := range w.Listeners {
		if err := l.history.Err(); err != nil {
			few.Errorf("client %d on %s: %v", l.Number, l.channel, err)
		}
		l.mu.Lock()
		if len(l.gaps) > 0 {
			few.Errorf("client %d on %s: gaps %v; want none", l.Number, l.channel, l.gaps)
		}
		l.mu.Unlock()
		l.fire.mu.Lock()
		lost += l.fire.sequence.Skipped()
		fire.Twice += l.fire.sequence.Twice
		fire.Late += l.fire.sequence.Late
		l.fire.mu.Unlock()
	}
	w.T.Logf("checked %d clients and %d publications with history; on channels without history: "+
		"%d lost, %d duplicated, %d out of order; %d publish retries",
		len(w.Listeners), p.Published(), lost, fire.Twice, fire.Late, p.retries.Load())
}

// FirstErrors reports the first few of many similar errors and counts the rest.
type FirstErrors struct {
	T testing.TB
	n int
}

const fewErrors = 5 // number of errors reported in full

// Errorf reports an error. After the first few errors, it only counts them.
func (f *FirstErrors) Errorf(format string, args ...any) {
	f.T.Helper()
	f.n++
	if f.n <= fewErrors {
		f.T.Errorf(format, args...)
	}
}

// Done reports the number of suppressed errors.
func (f *FirstErrors) Done() {
	f.T.Helper()
	if f.n > fewErrors {
		f.T.Errorf("and %d similar errors", f.n-fewErrors)
	}
}

// CheckUndisturbed fails the test if any client saw a disconnect or no longer has its
// original session.
func (w *Crowd) CheckUndisturbed() {
	w.T.Helper()
	few := FirstErrors{T: w.T}
	defer few.Done()
	for _, l := range w.Listeners {
		l.mu.Lock()
		if len(l.Changes) > 0 {
			few.Errorf("client %d saw %d state changes, starting with %v (%v); want none",
				l.Number, len(l.Changes), l.Changes[0].To, l.Changes[0].Err)
		}
		l.mu.Unlock()
	}
	w.CheckSessions()
}

// CheckSessions fails the test if any client no longer has its original session.
func (w *Crowd) CheckSessions() {
	w.T.Helper()
	few := FirstErrors{T: w.T}
	defer few.Done()
	for _, l := range w.Listeners {
		if s := l.Client.Session(); s.ID != l.session {
			few.Errorf("client %d has session %s on %s, want its original session %s",
				l.Number, s.ID, s.Node, l.session)
		}
	}
}

// ChannelNames returns n channel names.
func ChannelNames(n int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprintf("room.%d", i))
	}
	return all
}

// CountMoves returns the total number of times that clients have moved to another node.
func (w *Crowd) CountMoves() (sum uint64) {
	for _, l := range w.Listeners {
		sum += l.Client.Stats().Moves
	}
	return sum
}

// ListenersOn returns the clients whose session or socket is on node n.
func (w *Crowd) ListenersOn(n *Node) (all []*Listener) {
	for _, l := range w.Listeners {
		if node, via := l.Route(); node == n.ID || via == n.Edge {
			all = append(all, l)
		}
	}
	return all
}

// CheckBack checks that the client resumed its session on a surviving node and recovered
// the messages that it missed on the channel with history.
func (l *Listener) CheckBack(t *testing.T, lost string) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.Client.Session()
	if s.ID != l.session || !s.Resumed || s.Node == lost {
		t.Errorf("client %d reconnected as %+v; want session %s resumed on a node other than %s",
			l.Number, s, l.session, lost)
	}
	i := slices.IndexFunc(l.resumed, func(r client.Resubscribed) bool { return r.Channel == l.channel })
	if i < 0 || !l.resumed[i].Recovered {
		t.Errorf("client %d resubscribed with %+v; want channel %s to be recovered", l.Number, l.resumed, l.channel)
	}
}
