package client

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	clientv1 "hawser/proto/client/v1"

	"hawser/edge/client/httpstream"
	"hawser/edge/client/machine"
	"hawser/proto/names"
)

// State is the connection state of a client. The package documentation describes each
// state.
type State uint8

// The connection states.
const (
	Initialized State = State(machine.Initialized)
	Connecting  State = State(machine.Connecting)
	Connected   State = State(machine.Connected)
	Suspended   State = State(machine.Suspended)
	Failed      State = State(machine.Failed)
	Closed      State = State(machine.Closed)
)

// String returns the name of the state in lower case.
func (s State) String() string { return machine.State(s).String() }

// StateChange describes a transition between two connection states.
type StateChange struct {
	From, To State
	// Err is the reason for the change. It is set if To is Suspended or Failed. It is also
	// set if the client left the Connected state without a call to Close. Otherwise it is
	// nil.
	Err *DisconnectError
}

// Session holds the session details that the server reported when the connection was
// established.
type Session struct {
	ID      string // session ID, which survives reconnects
	User    string // user ID; empty for an anonymous client
	Node    string // name of the node that serves the connection
	Resumed bool   // true if the previous connection's session was resumed
}

// Stats holds counters that start at zero when the client is created.
type Stats struct {
	Attempts   uint64 // number of sockets dialed
	Received   uint64 // number of publications and direct messages received
	Duplicates uint64 // number of publications dropped as duplicates
	Gaps       uint64 // number of times publications may have been missed
	Moves      uint64 // number of times the client has moved to another node or replaced a connection whose pong was late
	Stalls     uint64 // number of times a slow handler has let a queue overflow; see Config.QueueLen
	Dropped    uint64 // number of direct messages and backend subscriptions dropped because a queue was full
}

// Client maintains a session with a hawser cluster. Its methods are safe for concurrent
// use. Handlers may call any method except Close, which waits for handlers to return.
//
// A handler that waits for a response, for example in Publish or RPC, delays all later
// callbacks, but not the response. See "Delivery" in the package documentation.
type Client struct {
	// These fields do not change after New returns.
	cfg           Config
	hasLogger     bool   // Config.Logger was set
	hasOnState    bool   // Config.OnState was set
	queue         *queue // callbacks waiting for the dispatch goroutine
	events        chan posted
	tokenSlot     chan struct{} // semaphore held while Config.Token runs; never closed
	life          context.Context
	end           context.CancelCauseFunc // cancels the context that is passed to handlers
	kill          context.Context
	cancelSockets context.CancelFunc // cancels the sockets' context, which closes the sockets without a close frame

	renewals    renewals
	closeCalled atomic.Bool  // set with mu held
	excessBytes atomic.Int64 // size of the queued messages that exceed Config.QueueLen

	reportedState State // last state passed to OnState; owned by the dispatch goroutine

	closing      chan struct{} // closed by the run goroutine when the state becomes Closed
	runDone      chan struct{} // closed when the run goroutine exits
	dispatchDone chan struct{} // closed when the dispatch goroutine exits
	sessions     sync.WaitGroup

	// These fields are accessed only by the run goroutine.
	retry  *time.Timer
	stable *time.Timer
	first  *running // the current connection attempt; nil before the first attempt
	second *running // the most recent attempt to move to another node

	stalled stalled // zero unless the client keeps a connection whose pong is late

	moveRound *round // URLs to try for the most recent move to another node; contents guarded by mu

	// Accessed only by the dispatch goroutine.
	reportedHealth Degraded // last value passed to OnDegraded

	mu                sync.Mutex
	token             string           // guarded by mu
	hasToken          bool             // guarded by mu
	tokenExpires      time.Time        // guarded by mu; zero if the token has no known expiry
	resumeToken       string           // guarded by mu; the most recent resume token
	groups            groups           // guarded by mu
	forgiving         bool             // guarded by mu; true if the client would reconnect after a cause.Replaced close
	placeFailed       bool             // guarded by mu; the last attempt to reach the home node failed
	upgraded          bool             // guarded by mu; at least one handshake has succeeded
	way               httpstream.Way   // guarded by mu
	idleWays          []httpstream.Way // guarded by mu; the HTTP fallback state of each group when the client last left that group
	step              string           // guarded by mu; current step of the latest attempt, for error messages
	pendingConnects   int              // guarded by mu; number of pending Connect calls
	openEndedConnects int              // guarded by mu; number of pending Connect calls without a deadline
	warned            bool             // guarded by mu; true once the client has logged a warning about a stalled Connect call

	assumed    limits  // guarded by mu; server limits to assume if the server does not report any
	lastLimits *limits // guarded by mu; limits of the last connection; nil once a socket has pipelined with them

	rand     *rand.Rand               // guarded by mu
	started  bool                     // guarded by mu; the run and dispatch goroutines have been started
	state    State                    // guarded by mu
	err      *DisconnectError         // guarded by mu; reason the last connection ended
	changed  chan struct{}            // guarded by mu; closed and replaced on every state change
	socket   *socket                  // guarded by mu; the current socket, or nil
	joining  *socket                  // guarded by mu; the socket to the node that the client is moving to, once the session has resumed there, or a new socket with pipelined commands
	held     bool                     // guarded by mu; commands are waiting for a new connection
	session  Session                  // guarded by mu
	subs     map[string]*Subscription // guarded by mu
	leaving  []*Subscription          // guarded by mu; subscriptions that have ended but whose unsubscribe command has not been sent
	commands commands                 // guarded by mu
	stats    Stats                    // guarded by mu

	user    string // guarded by mu; the user of the last connection, if hasUser is true
	hasUser bool   // guarded by mu
	era     int    // guarded by mu; number of changes of user

	// These fields limit the queued callbacks that do not belong to a subscription. They are guarded by mu.
	directs, accepts                                                    losses
	stateNotices, healthNotices, moveNotices, groupNotices, userNotices notices
}

// New returns a client that is not yet connected. It returns an error if cfg is invalid.
func New(cfg Config) (*Client, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	logs, heard := cfg.Logger != nil, cfg.OnState != nil
	cfg = cfg.withDefaults()
	c := &Client{
		cfg:          cfg,
		hasLogger:    logs,
		hasOnState:   heard,
		groups:       newGroups(cfg),
		idleWays:     make([]httpstream.Way, 1+len(cfg.FailoverURLs)),
		queue:        newQueue(),
		events:       make(chan posted),
		tokenSlot:    make(chan struct{}, 1),
		closing:      make(chan struct{}),
		runDone:      make(chan struct{}),
		dispatchDone: make(chan struct{}),
		assumed:      usualLimits,
		rand:         cfg.Rand,
		changed:      make(chan struct{}),
		subs:         make(map[string]*Subscription),
		renewals:     renewals{slot: make(chan struct{}, 1), denied: make(map[string]time.Time)},
		commands:     commands{lanes: make(map[string]*lane)},
	}
	c.life, c.end = context.WithCancelCause(context.Background())
	c.kill, c.cancelSockets = context.WithCancel(context.Background())
	return c, nil
}

// Connect starts the client and waits until it is connected. It returns an error if ctx
// ends, the connection fails permanently or Close is called.
//
// If ctx ends first, the client keeps trying in the background. Connect may be called again
// to wait for the connection, or to restart a client in the Failed state.
func (c *Client) Connect(ctx context.Context) error {
	c.mu.Lock()
	if !c.started {
		c.started = true
		c.retry, c.stable = stoppedTimer(), stoppedTimer()
		go c.run()      // Close waits for this goroutine by using runDone
		go c.dispatch() // Close waits for this goroutine by using dispatchDone
	}
	c.mu.Unlock()
	_, hurried := ctx.Deadline()
	defer c.trackConnect(!hurried)()
	if c.closeCalled.Load() || !c.post(machine.ConnectCalled{}) {
		return ErrClosed
	}
	_, err := c.waitForSocket(ctx)
	return err
}

// State returns the current state and the reason the last connection ended. The error is
// nil if no connection has ended.
func (c *Client) State() (State, *DisconnectError) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closeCalled.Load() {
		return Closed, c.err
	}
	return c.state, c.err
}

// Session returns the session details of the current or most recent connection. Before the
// first connection, it returns the zero Session.
func (c *Client) Session() Session {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.session
}

// Stats returns a snapshot of the client's counters.
func (c *Client) Stats() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stats
}

// Publish sends data to a channel and waits for the server to accept it. The channel rule
// determines whether the data goes to subscribers or to the backend. If the rule does not
// allow publishing, Publish returns an *Error.
//
// A *DisconnectError means that the connection ended before the response arrived, so the
// data may or may not have been published, unless the error matches ErrNotSent.
// With the JSON subprotocol, data that is not valid JSON is sent as a string.
//
// The commands of one channel take effect in the order in which their calls began, even if
// the calls are concurrent.
func (c *Client) Publish(ctx context.Context, channel string, data []byte) error {
	return c.PublishTagged(ctx, channel, data, nil)
}

// PublishTagged is like Publish but attaches tags, which subscribers can filter on. It
// returns an *Error with code 403 if the channel rule does not allow clients to set tags.
func (c *Client) PublishTagged(ctx context.Context, channel string, data []byte, tags map[string]string) error {
	_, err := c.PublishWith(ctx, channel, data, PublishOptions{Tags: tags})
	return err
}

// PublishOptions holds the optional parts of a publication.
type PublishOptions struct {
	Tags        map[string]string // see PublishTagged
	Event       string            // an event name for subscribers to dispatch on
	ExcludeSelf bool              // if true, this client's session does not receive the publication
}

// PublishWith is like Publish but takes options. It returns the position of the
// publication, or the zero Position if the publication was not stored in a history.
func (c *Client) PublishWith(ctx context.Context, channel string, data []byte, o PublishOptions) (Position, error) {
	if err := cmp.Or(names.CheckChannel(channel), names.CheckEvent(o.Event)); err != nil {
		return Position{}, fmt.Errorf("client: publish: %w", err)
	}
	if err := cmp.Or(checkData(data), checkTags(o.Tags)); err != nil {
		return Position{}, err
	}
	m, err := c.call(ctx, &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Publish{
		Publish: &clientv1.Publish{Channel: channel, Data: data, Tags: o.Tags, Event: o.Event, ExcludeSelf: o.ExcludeSelf}}})
	if err != nil {
		return Position{}, err
	}
	at := m.GetPublished().GetPosition()
	return Position{Incarnation: at.GetIncarnation(), Seq: at.GetSeq()}, nil
}

// RPC calls a backend method and returns its response. The method name has the form
// "service.method". RPC returns the same kinds of errors as Publish.
func (c *Client) RPC(ctx context.Context, method string, data []byte) ([]byte, error) {
	if err := names.CheckMethod(method); err != nil {
		return nil, fmt.Errorf("client: rpc: %w", err)
	}
	if err := checkData(data); err != nil {
		return nil, err
	}
	m, err := c.call(ctx, &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Rpc{
		Rpc: &clientv1.Rpc{Method: method, Data: data}}})
	return m.GetRpc().GetData(), err
}

// withCommandTimeout applies Config.CommandTimeout to a context that has no deadline.
func (c *Client) withCommandTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeoutCause(ctx, c.cfg.CommandTimeout, ErrNoAnswer)
}

// waitForSocket returns the current socket. If the client is disconnected, it waits until the
// client connects or ctx ends.
func (c *Client) waitForSocket(ctx context.Context) (*socket, error) {
	for {
		s, changed, err := c.currentSocket()
		if s != nil || err != nil {
			return s, err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, c.annotateError(context.Cause(ctx))
		}
	}
}

// annotateError adds the connection status to the error of a call that timed out or was
// canceled while the client was disconnected.
func (c *Client) annotateError(err error) error {
	c.mu.Lock()
	state, last, step := c.state, c.err, c.step
	c.mu.Unlock()
	if state == Connected {
		return err
	}
	err = fmt.Errorf("client: not connected: %w", err)
	if state == Connecting && step != "" {
		err = fmt.Errorf("%w, %s", err, step)
	}
	if last != nil {
		err = fmt.Errorf("%w; last error: %w", err, last)
	}
	return err
}

// setStep records the current step of a connection attempt, so that annotateError can
// report it.
func (c *Client) setStep(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.step = fmt.Sprintf(format, args...)
}

// currentSocket returns the current socket, or an error if the client is not trying to
// connect. If both the socket and the error are nil, the caller should wait on the returned
// channel and try again.
func (c *Client) currentSocket() (*socket, <-chan struct{}, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.unusableError(); err != nil {
		return nil, nil, err
	}
	return c.readySocket(), c.changed, nil
}

// readySocket returns the socket for the application's commands, or nil if they have to wait. The caller
// must hold c.mu.
func (c *Client) readySocket() *socket {
	s := c.socket
	if c.state != Connected || c.held || s == nil || s.isRestoring || s.era != c.era || s.hasEnded() {
		return nil
	}
	return s
}

// refusalError returns the reason why the client accepts no new call, or nil. The caller must hold c.mu.
func (c *Client) refusalError() error {
	if c.closeCalled.Load() {
		return ErrClosed
	}
	return c.unusableError()
}

// unusableError returns nil if the client is connected or trying to connect. Otherwise it
// returns the reason why the client cannot be used. The caller must hold c.mu.
func (c *Client) unusableError() error {
	switch c.state {
	case Initialized:
		if !c.started {
			return ErrNotConnected
		}
	case Failed:
		return c.err
	case Closed:
		return ErrClosed
	}
	return nil
}
