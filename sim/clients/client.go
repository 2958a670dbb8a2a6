package clients

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hawser/edge/client"
	"hawser/proto/support/ticks"
	"hawser/sim/event"
	"hawser/sim/scenario"
)

// sdkClient runs the production SDK and records the events that an application would see.
type sdkClient struct {
	// Immutable after connect.
	cfg     *Config
	name    string // for example, "c17"
	crowd   *scenario.ClientGroup
	sdk     *client.Client
	stop    context.CancelFunc // stops publish and subscribeFresh; nil if connect failed
	watcher watcher

	publishing sync.WaitGroup // tracks publish and subscribeFresh
	up         atomic.Bool    // whether the application sees the client as connected
	isBusy     atomic.Bool    // a slow reader is handling a publication
	random     *rand.Rand     // used only by the connect method, and afterward only by the publish goroutine

	session atomic.Pointer[client.Session] // the SDK's session state when the last event was recorded; initially nil
	latest  atomic.Pointer[socket]         // most recently opened socket
	inUse   atomic.Pointer[socket]         // socket that currently carries the session

	mu       sync.Mutex
	entry    string                   // ID of the most recently dialed node, which may relay the connection to another node
	channels map[string]*subscription // keyed by channel name
}

// subscription wraps an SDK subscription. If publications arrive before Subscribe returns,
// it buffers the simulator events that record them.
type subscription struct {
	sub   *client.Subscription
	early []event.Event
}

// connect creates an SDK client with the client number in p, connects it, and subscribes it
// to its channels. The returned client is non-nil even if there is an error.
func (c *Config) connect(ctx context.Context, p *slot) (*sdkClient, error) {
	crowd := p.crowd
	v := &sdkClient{cfg: c, name: p.name(), crowd: crowd, channels: make(map[string]*subscription), random: c.newRand(clientRandStream, p.number)}
	url := func(region string) string { return "ws://" + Balancer(region) + "/ws/" + Tenant(c.Scenario, crowd) }
	own := c.Scenario.RegionOf(v.name)
	cfg := client.Config{URL: url(own), Name: "hawser-" + v.name, Dial: v.dial,
		OnState: v.recordState, OnResubscribed: v.recordResubscribed, OnGap: v.recordGap, OnDegraded: v.recordDegraded, OnMove: v.handleMoved, Rand: c.newRand(backoffRandStream, p.number)}
	for _, region := range c.Scenario.RegionNames() {
		if region != own && crowd.FailsOver() {
			cfg.FailoverURLs = append(cfg.FailoverURLs, []string{url(region)})
		}
	}
	switch crowd.Kind {
	case "json":
		cfg.Protocol = client.JSON
	case "no-backoff":
		cfg.Rand = rand.New(zeros{})
	}
	var err error
	if v.sdk, err = client.New(cfg); err != nil {
		panic(err) // an invalid configuration is a bug in this package
	}
	if err := v.sdk.Connect(ctx); err != nil {
		return v, fmt.Errorf("%s: connect: %w", v.name, err)
	}
	channels := Channels(c.Scenario, crowd)
	var chosen []string
	for _, i := range v.random.Perm(len(channels))[:min(max(crowd.Each, 1), len(channels))] {
		chosen = append(chosen, channels[i])
		if err := v.subscribe(ctx, channels[i]); err != nil {
			return v, fmt.Errorf("%s: subscribe %s: %w", v.name, channels[i], err)
		}
	}
	if err := v.watch(ctx, p.updater); err != nil {
		return v, err
	}
	var working context.Context
	working, v.stop = context.WithCancel(context.Background())
	if crowd.Publish > 0 {
		v.publishing.Go(func() { v.publish(working, p, chosen) })
	}
	if crowd.Fresh > 0 {
		c.partners.add(v)
		v.publishing.Go(func() { v.subscribeFresh(working, p) })
	}
	return v, nil
}

// zeros is a random source that always selects the shortest backoff.
type zeros struct{}

// Uint64 implements rand.Source. It cannot return 0, because math/rand would reject that
// value and loop forever.
func (zeros) Uint64() uint64 { return 1<<32 | 1 }

// fullName returns the channel name qualified by its tenant.
func (v *sdkClient) fullName(channel string) string {
	return Tenant(v.cfg.Scenario, v.crowd) + "/" + channel
}

func (v *sdkClient) recordEvent(e event.Event) {
	e.Client = v.name
	v.cfg.RecordEvent(e)
}

func (v *sdkClient) subscribe(ctx context.Context, channel string) error {
	s := new(subscription)
	v.mu.Lock()
	v.channels[channel] = s
	v.mu.Unlock()
	sub, err := v.sdk.Subscribe(ctx, channel, v.handlePublication)
	if err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	s.sub = sub
	at, _ := sub.Position()
	if len(s.early) > 0 { // the subscription's Position already reflects the buffered publications
		at.Seq = s.early[0].Seq - min(s.early[0].Seq, 1)
	}
	v.recordEvent(event.Event{Kind: event.Subscribed, Channel: v.fullName(channel), OK: true, Epoch: at.Incarnation, Seq: at.Seq})
	for _, e := range s.early {
		e.Epoch = at.Incarnation
		v.recordEvent(e)
	}
	s.early = nil
	return nil
}

// handlePublication is the SDK's publication handler.
func (v *sdkClient) handlePublication(ctx context.Context, p client.Publication) {
	if v.crowd.Kind == "slow-reader" {
		v.isBusy.Store(true)
		ticks.Sleep(ctx, time.Second) // returns early if the client closes
		v.isBusy.Store(false)
	}
	id, _, _ := bytes.Cut(p.Data, []byte(" "))
	e := event.Event{Kind: event.Delivered, Channel: v.fullName(p.Channel), ID: string(bytes.Trim(id, `"`)), Seq: p.Seq}
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.channels[p.Channel]
	if s == nil {
		return // the client has left a fresh channel
	}
	if s.sub == nil {
		s.early = append(s.early, e)
		return
	}
	if p.Seq > 0 {
		at, _ := s.sub.Position()
		e.Epoch = at.Incarnation
	}
	v.recordEvent(e)
}

// recordState records the events for a connection state change.
func (v *sdkClient) recordState(_ context.Context, c client.StateChange) {
	switch {
	case c.To == client.Connected:
		s := v.sdk.Session()
		v.session.Store(&s)
		v.inUse.Store(v.latest.Load())
		v.up.Store(true)
		v.recordEvent(event.Event{Kind: event.Connected, Session: s.ID, Node: s.Node, OK: s.Resumed})
	case c.From == client.Connected && c.To != client.Closed:
		v.up.Store(false)
		v.mu.Lock()
		e := event.Event{Kind: event.Disconnected, Node: v.entry}
		v.mu.Unlock()
		if c.Err != nil {
			e.Code, e.Cause, e.Text = int(c.Err.Code), c.Err.Cause.Name, c.Err.Error()
		}
		v.recordEvent(e)
	case c.To == client.Failed:
		v.recordEvent(event.Event{Kind: event.Note, Text: "client stopped reconnecting: " + c.Err.Error()})
	}
}

// recordMove records an event when the client has moved to another node. It does nothing if
// the previous event already identified the new node.
func (v *sdkClient) recordMove(now client.Session) {
	if before := v.session.Swap(&now); before.Node != now.Node {
		v.recordEvent(event.Event{Kind: event.Moved, Node: now.Node, Session: now.ID})
	}
}

// handleMoved records that the client moved to another node, but only if the previous
// socket has already closed. Otherwise, socket.Close records the move.
func (v *sdkClient) handleMoved(_ context.Context, now client.Session) {
	if before := v.inUse.Swap(v.latest.Load()); before != nil && before.closed.Load() {
		v.recordMove(now)
	}
}

func (v *sdkClient) recordResubscribed(_ context.Context, r client.Resubscribed) {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.channels[r.Channel]
	if s == nil {
		return // a state channel, or a fresh channel that the client has left
	}
	e := event.Event{Kind: event.Subscribed, Channel: v.fullName(r.Channel), OK: r.Recovered}
	if s.sub != nil {
		at, _ := s.sub.Position()
		e.Epoch, e.Seq = at.Incarnation, at.Seq
	}
	v.recordEvent(e)
}

func (v *sdkClient) recordGap(_ context.Context, g client.Gap) error {
	e := event.Event{Kind: event.Gap, Channel: v.fullName(g.Channel)}
	if g.From != nil {
		e.Epoch, e.Seq = g.From.Incarnation, g.From.Seq
	}
	if g.Since != nil {
		e.ID, e.N = g.Since.Incarnation, int64(g.Since.Seq)
	}
	v.recordEvent(e)
	return nil
}

// recordDegraded records a "degraded" notification from the client's current node. While
// the client is moving to another node, the notification may arrive from the new node
// before recordMove has run.
func (v *sdkClient) recordDegraded(_ context.Context, d client.Degraded) {
	v.recordEvent(event.Event{Kind: event.DegradedNotified, Node: v.sdk.Session().Node, OK: d.On, Text: d.Reason})
}

func (v *sdkClient) dial(ctx context.Context, _, address string) (net.Conn, error) {
	conn, to, err := v.cfg.Dial(ctx, v.name, address)
	if err != nil {
		return nil, err
	}
	v.mu.Lock()
	v.entry = to
	v.mu.Unlock()
	v.recordEvent(event.Event{Kind: event.Dialed, Node: to})
	s := &socket{Conn: conn, v: v, to: to}
	v.latest.Store(s)
	return s, nil
}

// socket is a net.Conn that records an event when it is closed.
type socket struct {
	net.Conn
	v      *sdkClient
	to     string
	once   sync.Once
	closed atomic.Bool // set after the event for closing this socket has been recorded
}

// Read implements net.Conn. The SDK keeps reading while a handler is busy, so a slow reader has to
// delay its socket in order to fill the node's outbox.
func (s *socket) Read(p []byte) (int, error) {
	const poll = 170 * time.Millisecond // rarely coincides with the instant between two publications
	for s.v.isBusy.Load() && !s.closed.Load() {
		ticks.Sleep(context.Background(), poll)
	}
	return s.Conn.Read(p)
}

// Close implements net.Conn. If the client is still connected, a new socket must have
// replaced this one. In that case, Close records that the client moved to another node.
func (s *socket) Close() error {
	s.once.Do(func() {
		s.v.recordEvent(event.Event{Kind: event.SocketClosed, Node: s.to})
		s.closed.Store(true)
		if state, _ := s.v.sdk.State(); state == client.Connected && s.v.up.Load() {
			s.v.recordMove(s.v.sdk.Session())
		}
	})
	return s.Conn.Close()
}

// publish sends messages at the rate configured for the client's group until ctx is done.
func (v *sdkClient) publish(ctx context.Context, p *slot, channels []string) {
	slices.Sort(channels)
	for ; ; p.published++ {
		if !ticks.Sleep(ctx, time.Duration(v.random.ExpFloat64()/v.crowd.Publish*float64(time.Second))) {
			return
		}
		v.publishOnce(ctx, channels[v.random.IntN(len(channels))], fmt.Sprintf("%s-%d", v.name, p.published))
	}
}

// commandTimeout limits how long a client waits for the reply to a command.
const commandTimeout = 10 * time.Second

// publishOnce sends one publication and records its outcome. It is safe for concurrent use.
func (v *sdkClient) publishOnce(ctx context.Context, channel, id string) {
	v.recordEvent(event.Event{Kind: event.Published, Channel: v.fullName(channel), ID: id, OK: !v.crowd.History})
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	e := event.Event{Channel: v.fullName(channel), ID: id}
	switch err := v.sdk.Publish(ctx, channel, []byte(`"`+id+`"`)); {
	case err != nil: // the publication may or may not have been stored
		e.Kind, e.Text = event.Unknown, err.Error()
	case v.crowd.History: // the SDK does not return the publication's position in the history
		e.Kind = event.Acked
	default:
		e.Kind, e.Node = event.Confirmed, v.sdk.Session().Node
	}
	v.recordEvent(e)
}

// close shuts the client down permanently.
func (v *sdkClient) close(ctx context.Context) error {
	v.cfg.partners.remove(v)
	if v.stop != nil {
		v.stop()
	}
	v.publishing.Wait()
	v.watcher.close()
	v.recordEvent(event.Event{Kind: event.ClientEnded})
	v.mu.Lock()
	for channel, s := range v.channels {
		if s.sub != nil && s.sub.Err() != nil {
			v.recordEvent(event.Event{Kind: event.Unsubscribed, Channel: v.fullName(channel), Text: s.sub.Err().Error()})
		}
	}
	v.mu.Unlock()
	return v.sdk.Close(ctx)
}
