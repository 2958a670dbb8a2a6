//go:build slow

package clustered

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"hawser/edge/auth"
	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed"
	"hawser/sim/testbed/ledger"
	"hawser/sim/testbed/subscriber"
)

const (
	// noticeWithin is the time that P15 allows for a notice.
	noticeWithin = 15 * time.Second
	// attemptTimeout limits one attempt to publish. A publisher then avoids the node for avoidFor, so that
	// a silent node does not stop the traffic through the others.
	attemptTimeout, avoidFor = time.Second, 4 * time.Second
	// callTimeout replaces attemptTimeout for the calls that must succeed. It is the timeout of the SDKs.
	callTimeout = 10 * time.Second
)

// directChannel has no publications. Its subscribers are sessions of directUser, who receives direct messages.
const directChannel, directUser = "direct", "recipient"

// backendChannel receives its publications through the NATS ports instead of the application API.
const backendChannel = "backend"

// Each node is the home of one client from each of these groups, if the feed supports the group's protocol. See also
// schedule.withoutSDK.
var (
	sdkKinds    = []subscriber.Kind{subscriber.SDKProto, subscriber.SDKJSON}
	nativeKinds = []subscriber.Kind{
		subscriber.SDKProto, subscriber.SDKJSON, subscriber.Plain, subscriber.EventStream,
	}
	pusherKinds     = []subscriber.Kind{subscriber.Pusher}
	centrifugoKinds = []subscriber.Kind{subscriber.CentrifugoJSON, subscriber.CentrifugoProto}
)

// workload lists the feeds of every run. The name of a feed is also its channel.
var workload = []struct {
	feed     ledger.Feed
	interval time.Duration // mean time between two publications
	groups   [][]subscriber.Kind
}{
	{ledger.Feed{Name: "history", Class: ledger.History, Retained: retention}, 400 * time.Millisecond,
		[][]subscriber.Kind{nativeKinds, pusherKinds, centrifugoKinds}},
	{ledger.Feed{Name: "fire", Class: ledger.Fire, KeepsNodeOrder: true}, 200 * time.Millisecond,
		[][]subscriber.Kind{nativeKinds, pusherKinds, centrifugoKinds}},
	{ledger.Feed{Name: backendChannel, Class: ledger.Fire, KeepsNodeOrder: true}, 400 * time.Millisecond,
		[][]subscriber.Kind{pusherKinds}},
	{ledger.Feed{Name: directChannel, Class: ledger.Fire, KeepsNodeOrder: true}, 400 * time.Millisecond,
		[][]subscriber.Kind{nativeKinds, centrifugoKinds}},
	{ledger.Feed{Name: "state", Class: ledger.State}, 800 * time.Millisecond, [][]subscriber.Kind{sdkKinds}},
	{ledger.Feed{Name: "keyless", Class: ledger.History, Retained: retention, Keyless: true}, 400 * time.Millisecond,
		[][]subscriber.Kind{nativeKinds}},
}

// feed is a channel with a publisher.
type feed struct {
	*ledger.Feed
	confirmedBy []atomic.Uint64 // the last number that each node has confirmed
	synced      uint64          // the last number that a power loss must keep; owned by the goroutine that performs the steps
}

// client is a subscriber that prefers one node.
type client struct {
	*subscriber.Client
	name string
	home *member
	node atomic.Pointer[member] // the node of the newest connection
	// subscribedAt is the node of the last connect. A move changes only node, whether it succeeds or fails.
	subscribedAt atomic.Pointer[member]
}

// startTraffic starts the clients and publishers of all feeds. They run until ctx is done.
func (r *run) startTraffic(ctx context.Context) {
	for i, w := range workload {
		f := &feed{Feed: r.ledger.AddFeed(w.feed), confirmedBy: make([]atomic.Uint64, len(r.nodes))}
		r.feeds = append(r.feeds, f)
		rng := rand.New(rand.NewPCG(r.schedule.seed, uint64(i+1)))
		for n, home := range r.nodes {
			for _, group := range w.groups {
				if kind := pick(rng, group); !kind.IsNative() || !slices.Contains(r.schedule.withoutSDK, n) {
					r.startClient(ctx, f, kind, home)
				}
			}
		}
		r.traffic.Go(func() { r.publishLoop(ctx, f, w.interval, rng) })
	}
}

func (r *run) startClient(ctx context.Context, f *feed, kind subscriber.Kind, home *member) {
	owner := kind.Describe(fmt.Sprintf("%s of %s", kind, home.id))
	c := &client{name: owner.Name, home: home}
	owner.NoticeWithin = noticeWithin + r.schedule.longestFreeze() // a frozen node cannot notify its clients
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := r.net.Host("clients").DialContext(ctx, network, address)
		if err == nil {
			c.node.Store(
				r.nodes[slices.IndexFunc(r.nodes, func(m *member) bool { return m.Host.IP()+edgePort == address })],
			)
		}
		return conn, err
	}
	isLate := len(r.clients)%2 == 1
	balance := func(ctx context.Context) (net.Conn, error) {
		if isLate && r.refusesLate.Load() {
			return nil, errors.New("the client is backing off")
		}
		for _, m := range []*member{home, r.nodes[rand.N(len(r.nodes))]} {
			if m.isServing() {
				return dial(ctx, "tcp", m.Host.IP()+edgePort)
			}
		}
		return nil, errors.New("the node is not in service")
	}
	user := fmt.Sprint("user-", len(r.clients))
	if f.Name == directChannel {
		user = directUser
	}
	token, err := auth.Mint(auth.MintOptions{
		Tenant: tenant,
		User:   user,
		Secret: secret,
		TTL:    24 * time.Hour,
		Now:    time.Now(),
	})
	if err != nil {
		r.t.Error(err)
	}
	c.Client = subscriber.New(subscriber.Config{
		Kind:    kind,
		Tenant:  tenant,
		Channel: f.Name,
		Account: f.Open(owner),
		Front:   &testbed.Balancer{Through: balance, DialNode: dial},
		Token:   func() string { return token },
		OnOnline: func() {
			c.subscribedAt.Store(c.node.Load())
			r.log.Info("client subscribed", "client", owner.Name, "feed", f.Name, "node", c.node.Load().id)
		},
		OnOffline: func(dropped bool) {
			r.log.Info("client disconnected", "client", owner.Name, "feed", f.Name, "dropped", dropped)
		},
	})
	r.clients = append(r.clients, c)
	r.traffic.Go(func() {
		if err := c.Run(ctx); err != nil {
			r.t.Error(err)
		}
	})
}

// publishLoop publishes through one node after another, whether or not it is ready, until ctx is done.
func (r *run) publishLoop(ctx context.Context, f *feed, interval time.Duration, rng *rand.Rand) {
	avoidUntil := make([]time.Time, len(r.nodes))
	for turn := 0; ; turn++ {
		i := turn % len(r.nodes)
		if !ticks.Sleep(ctx, time.Duration(rng.Int64N(int64(2*interval)))) {
			return
		}
		if time.Now().Before(avoidUntil[i]) {
			continue
		}
		n, s := f.Begin(), r.step.Load()
		mustSucceed := s.isNodeFailure() && i != s.node && f.Name != backendChannel
		began := time.Now()
		err := r.publish(ctx, r.nodes[i], f, n, mustSucceed)
		if err == nil {
			f.Confirm(r.acceptor(f, i))
			f.confirmedBy[i].Store(n)
			if took := time.Since(began); mustSucceed && took > attemptTimeout {
				fmt.Printf("%s a call for %s on %s took %v\n",
					time.Now().Format(time.TimeOnly+".000"), f.Name, r.nodes[i].id, took.Round(time.Millisecond))
			}
			continue
		}
		if mustSucceed && r.step.Load() == s && ctx.Err() == nil {
			r.ledger.Report(ledger.Availability, "a call for %s on %s failed because of the failure of %s: %v",
				f.Name, r.nodes[i].id, nodeID(s.node), err)
		}
		r.log.Info("publication failed", "feed", f.Name, "number", n, "node", r.nodes[i].id, "err", err)
		if errors.Is(err, context.DeadlineExceeded) {
			avoidUntil[i] = time.Now().Add(avoidFor)
		}
	}
}

// acceptor returns the node that has accepted a publication that was sent to the node with the given index. It
// is unknown if a client node has passed a backend on to a core node.
func (r *run) acceptor(f *feed, index int) string {
	if f.Name == backendChannel && !r.step.Load().isCore(index) {
		return ""
	}
	return nodeID(index)
}

func (r *run) publish(ctx context.Context, m *member, f *feed, n uint64, isPatient bool) error {
	timeout := attemptTimeout
	if isPatient {
		timeout = callTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if f.Name == backendChannel {
		return r.publishOnNATS(ctx, m, f, n)
	}
	api := r.api(m)
	method, request := f.request(n)
	if f.Class != ledger.History || !isPatient {
		return api.Call(ctx, method, request, nil)
	}
	var reading sync.WaitGroup // the read must meet the same phase of the failure as the write
	var readErr error
	reading.Go(func() {
		readErr = api.Call(ctx, "history",
			&appv1.HistoryRequest{Tenant: tenant, Channel: f.Name, Newest: true, Limit: 2}, nil)
	})
	err := api.Call(ctx, method, request, nil)
	reading.Wait()
	if err == nil && readErr != nil {
		return fmt.Errorf("reading the history: %w", readErr)
	}
	return err
}

// publishOnNATS publishes as a backend does, and waits until the server has received the publication.
func (r *run) publishOnNATS(ctx context.Context, m *member, f *feed, n uint64) error {
	conn, err := r.connectNATS(ctx, m)
	if err != nil {
		return err
	}
	defer conn.Close()
	metadata := ledger.MetadataOf(n)
	metadata.Tags = nil // the feed has only Pusher clients
	err = conn.PublishMsg(&nats.Msg{
		Subject: "hw.fire." + tenant + "." + f.Name,
		Header:  nats.Header{"Hw-Event": {metadata.Event}},
		Data:    f.PayloadWith(n, metadata),
	})
	if err != nil {
		return err
	}
	return conn.FlushWithContext(ctx)
}

// connectNATS logs in to a node's NATS port as a backend.
func (r *run) connectNATS(ctx context.Context, m *member) (*nats.Conn, error) {
	socket, err := r.net.Host("ops").DialContext(ctx, "tcp", m.Host.IP()+natsPort)
	if err != nil {
		return nil, err
	}
	conn, err := nats.Connect("", nats.InProcessServer(openSocket{socket}), nats.UserInfo("sim", secret),
		nats.NoReconnect(), nats.Timeout(attemptTimeout))
	if err != nil {
		socket.Close()
		return nil, errors.Join(err, ctx.Err())
	}
	return conn, nil
}

// openSocket passes a connection to nats.go.
type openSocket struct{ net.Conn }

// InProcessConn implements nats.InProcessConnProvider.
func (s openSocket) InProcessConn() (net.Conn, error) { return s.Conn, nil }

// request returns the API call that publishes a number. Repeating the call is harmless if Begin repeats the number.
func (f *feed) request(n uint64) (method string, request proto.Message) {
	number := strconv.FormatUint(n, 10)
	switch {
	case f.Name == directChannel:
		return "send", &appv1.SendRequest{Tenant: tenant, User: directUser, Data: f.Payload(n)}
	case f.Class != ledger.State:
		m := ledger.MetadataOf(n)
		publication := &appv1.PublishRequest{
			Tenant:  tenant,
			Channel: f.Name,
			Event:   m.Event,
			Tags:    m.Tags,
			Data:    f.PayloadWith(n, m),
		}
		if !f.Keyless {
			publication.IdempotencyKey = number
		}
		return "publish", publication
	}
	ops := []*clientv1.Operation{{Op: "set", Key: number, Data: f.Payload(n)}}
	if n > ledger.StateKeys {
		ops = append(ops, &clientv1.Operation{Op: "delete", Key: strconv.FormatUint(n-ledger.StateKeys, 10)})
	}
	return "update", &appv1.UpdateRequest{Tenant: tenant, Channel: f.Name, Ops: ops}
}
