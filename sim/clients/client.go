package clients

import (
	"bytes"
	"context"
	"fmt"
	"maps"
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

// sdkClient is a client that runs the production SDK, and tells what its
// application sees.
type sdkClient struct {
	// Immutable after connect.
	cfg   *Config
	name  string // "c17"
	crowd *scenario.Crowd
	sdk   *client.Client
	stop  context.CancelFunc // ends publish; nil without it

	publishing sync.WaitGroup // publish
	up         atomic.Bool    // connected, as the application sees it
	random     *rand.Rand     // owned by connect, then by publish

	session atomic.Pointer[client.Session] // as the last event had it; nil before the first
	latest  atomic.Pointer[socket]         // the one opened last
	inUse   atomic.Pointer[socket]         // the one that the session is on

	mu       sync.Mutex
	entry    string                   // the node dialed last, which may relay to another
	channels map[string]*subscription // by name
}

// subscription is one with the events of publications that came before Subscribe
// returned.
type subscription struct {
	sub   *client.Subscription
	early []event.Event
}

// connect makes the client of a place, connects it and subscribes it to its
// channels. The result is never nil.
func (c *Config) connect(ctx context.Context, p *place) (*sdkClient, error) {
	crowd := p.crowd
	v := &sdkClient{cfg: c, name: p.name(), crowd: crowd, channels: make(map[string]*subscription), random: c.dice(clientDice, p.number)}
	cfg := client.Config{URL: "ws://" + Balancer + "/ws/" + Tenant(c.Scenario, crowd), Name: v.name, QueueLen: 64, Dial: v.dial,
		OnState: v.tellState, OnResubscribed: v.tellResubscribed, OnGap: v.tellGap, OnDegraded: v.tellDegraded, OnMove: v.moved, Rand: c.dice(backoffDice, p.number)}
	switch crowd.Kind {
	case "json":
		cfg.Protocol = client.JSON
	case "no-backoff":
		cfg.Rand = rand.New(zeros{})
	case "slow-reader":
		cfg.QueueLen = 1
	}
	var err error
	if v.sdk, err = client.New(cfg); err != nil {
		panic(err) // the configuration is ours
	}
	if err := v.sdk.Connect(ctx); err != nil {
		return v, fmt.Errorf("%s: connect: %w", v.name, err)
	}
	channels := Channels(c.Scenario, crowd)
	for _, i := range v.random.Perm(len(channels))[:min(max(crowd.Each, 1), len(channels))] {
		if err := v.subscribe(ctx, channels[i]); err != nil {
			return v, fmt.Errorf("%s: subscribe %s: %w", v.name, channels[i], err)
		}
	}
	if crowd.Publish > 0 {
		var publishing context.Context
		publishing, v.stop = context.WithCancel(context.Background())
		v.publishing.Go(func() { v.publish(publishing) })
	}
	return v, nil
}

// zeros is a source of randomness that makes each backoff the shortest.
type zeros struct{}

// Uint64 implements rand.Source. It must not return 0 alone: math/rand would
// draw again for ever.
func (zeros) Uint64() uint64 { return 1<<32 | 1 }

// fullName is a channel with its tenant.
func (v *sdkClient) fullName(channel string) string {
	return Tenant(v.cfg.Scenario, v.crowd) + "/" + channel
}

func (v *sdkClient) tell(e event.Event) {
	e.Client = v.name
	v.cfg.Tell(e)
}

func (v *sdkClient) subscribe(ctx context.Context, channel string) error {
	s := new(subscription)
	v.mu.Lock()
	v.channels[channel] = s
	v.mu.Unlock()
	sub, err := v.sdk.Subscribe(ctx, channel, v.takePublication)
	if err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	s.sub = sub
	at, _ := sub.Position()
	if len(s.early) > 0 { // Position includes them already
		at.Seq = s.early[0].Seq - min(s.early[0].Seq, 1)
	}
	v.tell(event.Event{Kind: event.Subscribed, Channel: v.fullName(channel), OK: true, Epoch: at.Incarnation, Seq: at.Seq})
	for _, e := range s.early {
		e.Epoch = at.Incarnation
		v.tell(e)
	}
	s.early = nil
	return nil
}

// takePublication is the application's handler.
func (v *sdkClient) takePublication(ctx context.Context, p client.Publication) {
	if v.crowd.Kind == "slow-reader" {
		ticks.Sleep(ctx, time.Second) // or until it is closed
	}
	id, _, _ := bytes.Cut(p.Data, []byte(" "))
	e := event.Event{Kind: event.Delivered, Channel: v.fullName(p.Channel), ID: string(bytes.Trim(id, `"`)), Seq: p.Seq}
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.channels[p.Channel]
	if s.sub == nil {
		s.early = append(s.early, e)
		return
	}
	if p.Seq > 0 {
		at, _ := s.sub.Position()
		e.Epoch = at.Incarnation
	}
	v.tell(e)
}

// tellState adds the events of a new state of the connection.
func (v *sdkClient) tellState(_ context.Context, c client.StateChange) {
	switch {
	case c.To == client.Connected:
		s := v.sdk.Session()
		v.session.Store(&s)
		v.inUse.Store(v.latest.Load())
		v.up.Store(true)
		v.tell(event.Event{Kind: event.Connected, Session: s.ID, Node: s.Node, OK: s.Resumed})
	case c.From == client.Connected && c.To != client.Closed:
		v.up.Store(false)
		v.mu.Lock()
		e := event.Event{Kind: event.Disconnected, Node: v.entry}
		v.mu.Unlock()
		if c.Err != nil {
			e.Code, e.Cause, e.Text = int(c.Err.Code), c.Err.Cause.Name, c.Err.Error()
		}
		v.tell(e)
	case c.To == client.Failed:
		v.tell(event.Event{Kind: event.Note, Text: "the client gives up: " + c.Err.Error()})
	}
}

// tellMove adds the event of a move, unless the last event had that node already.
func (v *sdkClient) tellMove(now client.Session) {
	if before := v.session.Swap(&now); before.Node != now.Node {
		v.tell(event.Event{Kind: event.Moved, Node: now.Node, Session: now.ID})
	}
}

// moved adds the event of a move when the socket before had ended already. Else its
// Close does.
func (v *sdkClient) moved(_ context.Context, now client.Session) {
	if before := v.inUse.Swap(v.latest.Load()); before != nil && before.closed.Load() {
		v.tellMove(now)
	}
}

func (v *sdkClient) tellResubscribed(_ context.Context, r client.Resubscribed) {
	v.mu.Lock()
	defer v.mu.Unlock()
	e := event.Event{Kind: event.Subscribed, Channel: v.fullName(r.Channel), OK: r.Recovered}
	if s := v.channels[r.Channel]; s.sub != nil {
		at, _ := s.sub.Position()
		e.Epoch, e.Seq = at.Incarnation, at.Seq
	}
	v.tell(e)
}

func (v *sdkClient) tellGap(_ context.Context, g client.Gap) error {
	e := event.Event{Kind: event.Gap, Channel: v.fullName(g.Channel)}
	if g.From != nil {
		e.Epoch, e.Seq = g.From.Incarnation, g.From.Seq
	}
	if g.Since != nil {
		e.ID, e.N = g.Since.Incarnation, int64(g.Since.Seq)
	}
	v.tell(e)
	return nil
}

// tellDegraded adds the event with the node in use. During a move that is the next
// node already, before tellMove has run.
func (v *sdkClient) tellDegraded(_ context.Context, d client.Degraded) {
	v.tell(event.Event{Kind: event.DegradedTold, Node: v.sdk.Session().Node, OK: d.On, Text: d.Reason})
}

func (v *sdkClient) dial(ctx context.Context, _, address string) (net.Conn, error) {
	conn, to, err := v.cfg.Dial(ctx, v.name, address)
	if err != nil {
		return nil, err
	}
	v.mu.Lock()
	v.entry = to
	v.mu.Unlock()
	v.tell(event.Event{Kind: event.Dialed, Node: to})
	s := &socket{Conn: conn, v: v, to: to}
	v.latest.Store(s)
	return s, nil
}

// socket adds an event when it is closed.
type socket struct {
	net.Conn
	v      *sdkClient
	to     string
	once   sync.Once
	closed atomic.Bool // the event was added
}

// Close implements net.Conn. When the client is connected all the same, another
// socket has taken over.
func (s *socket) Close() error {
	s.once.Do(func() {
		s.v.tell(event.Event{Kind: event.SocketClosed, Node: s.to})
		s.closed.Store(true)
		if state, _ := s.v.sdk.State(); state == client.Connected && s.v.up.Load() {
			s.v.tellMove(s.v.sdk.Session())
		}
	})
	return s.Conn.Close()
}

// publish sends publications at the crowd's rate until ctx ends.
func (v *sdkClient) publish(ctx context.Context) {
	v.mu.Lock()
	channels := slices.Sorted(maps.Keys(v.channels))
	v.mu.Unlock()
	for n := 0; ; n++ {
		if !ticks.Sleep(ctx, time.Duration(v.random.ExpFloat64()/v.crowd.Publish*float64(time.Second))) {
			return
		}
		channel := channels[v.random.IntN(len(channels))]
		id := fmt.Sprintf("%s-%d", v.name, n)
		v.tell(event.Event{Kind: event.Published, Channel: v.fullName(channel), ID: id})
		bounded, cancel := context.WithTimeout(ctx, 10*time.Second)
		err := v.sdk.Publish(bounded, channel, []byte(`"`+id+`"`))
		cancel()
		switch {
		case err != nil: // stored or not: the client cannot know
			v.tell(event.Event{Kind: event.Unknown, Channel: v.fullName(channel), ID: id, Text: err.Error()})
		case v.crowd.History: // nor the position
			v.tell(event.Event{Kind: event.Acked, Channel: v.fullName(channel), ID: id})
		}
	}
}

// close ends the client for good.
func (v *sdkClient) close(ctx context.Context) error {
	if v.stop != nil {
		v.stop()
	}
	v.publishing.Wait()
	v.tell(event.Event{Kind: event.ClientEnded})
	v.mu.Lock()
	for channel, s := range v.channels {
		if s.sub != nil && s.sub.Err() != nil {
			v.tell(event.Event{Kind: event.Unsubscribed, Channel: v.fullName(channel), Text: s.sub.Err().Error()})
		}
	}
	v.mu.Unlock()
	return v.sdk.Close(ctx)
}
