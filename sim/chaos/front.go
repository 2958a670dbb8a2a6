package chaos

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	appapi "hawser/edge/backend/api"
	"hawser/edge/node/config"
	"hawser/proto/support/ticks"
	"hawser/sim"
	"hawser/sim/driver"
	"hawser/sim/testbed"
)

// front lets the user's own application use the cluster. Its addresses outlast every fault.
//
// Each client connection borrows the name of a simulated client on the Network, so the faults of clients and
// of links affect it too. Like the simulated backends, the application's backends bypass the Network.
type front struct {
	// Immutable after newFront.
	w        *world
	access   sim.Access // without the addresses of NATS and of the nodes
	keyEntry string     // the entry of applications.keys for access.Key
	ctx      context.Context
	stop     context.CancelFunc

	opened chan struct{}  // closed by open; connections wait for it, because w.driver is set later
	group  sync.WaitGroup // tracks accept and forward
}

// dialer connects to the node that should serve a port's connection with the given number.
type dialer func(ctx context.Context, number int) (net.Conn, error)

// newFront creates the credentials and opens the load balancer's ports. The caller must close the result.
func newFront(w *world) (*front, error) {
	// The key lacks the prefix of generated keys, so that NATS accepts it as a password without nats.tls.
	bearer := rand.Text()
	key := appapi.Key{Name: "application", Tenant: appapi.AnyTenant, Scopes: appapi.Scopes}
	key.Hash = sha256.Sum256([]byte(bearer))
	f := &front{w: w, keyEntry: key.String(), opened: make(chan struct{})}
	f.ctx, f.stop = context.WithCancel(context.Background())
	edge, edgeErr := f.listen(f.balance(func(ctx context.Context, number int, n *driver.Node) (net.Conn, error) {
		return f.dialAsClient(ctx, number, n.ID, n.Edge)
	}))
	api, apiErr := f.listen(f.balance(dialDirectly(func(n *driver.Node) string { return n.API })))
	admin, adminErr := f.listen(f.balance(dialDirectly(func(n *driver.Node) string { return n.Admin })))
	if err := errors.Join(edgeErr, apiErr, adminErr); err != nil {
		f.close()
		return nil, err
	}
	f.access = sim.Access{
		Addresses: sim.Addresses{URL: "ws://" + edge + "/ws/", API: "http://" + api, Admin: "http://" + admin},
		Key:       bearer,
		Secret:    rand.Text() + rand.Text() + rand.Text(), // long enough for HS512
	}
	return f, nil
}

// admit adds the application's credentials to the nodes' configuration.
func (f *front) admit(c *config.Config) {
	*c = c.WithLocalPages()
	c.Auth.HMACSecret = config.Secret(f.access.Secret)
	c.Applications.Keys = append(c.Applications.Keys, f.keyEntry)
}

// listenFor returns the public URL of a node. A client that is asked to move there stays behind the front.
func (f *front) listenFor(n *testbed.Node) (string, error) {
	address, err := f.listen(func(ctx context.Context, number int) (net.Conn, error) {
		return f.dialAsClient(ctx, number, n.ID, n.Edge)
	})
	return "ws://" + address, err
}

// open starts to forward connections, and returns what the application needs. Call it once.
func (f *front) open() sim.Access {
	close(f.opened)
	access := f.access
	access.NATS = strings.Join(f.w.natsURLs(), ",")
	for _, n := range f.w.driver.All() {
		access.Nodes = append(access.Nodes, sim.Node{Name: n.ID, Addresses: sim.Addresses{
			URL:   n.Config.Cluster.PublicURL + "/ws/",
			API:   "http://" + n.API,
			Admin: "http://" + n.Admin,
			NATS:  n.Machine.(*machine).node.NATS,
		}})
	}
	return access
}

// close closes the ports and all connections, and waits for the goroutines. It may be called again.
func (f *front) close() {
	f.stop()
	f.group.Wait()
}

// nodeDialer connects to one service of a node.
type nodeDialer func(ctx context.Context, number int, n *driver.Node) (net.Conn, error)

func dialDirectly(addressOf func(*driver.Node) string) nodeDialer {
	return func(ctx context.Context, _ int, n *driver.Node) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", addressOf(n))
	}
}

func (f *front) dialAsClient(ctx context.Context, number int, node, address string) (net.Conn, error) {
	name := "c0"
	if names := f.w.driver.ClientNames(); len(names) > 0 {
		name = names[number%len(names)]
	}
	return f.w.network.Dial(ctx, name, node, address)
}

// attemptTimeout is how long the load balancer tries one node.
const attemptTimeout = 2 * time.Second

// balance returns a dialer that tries the ready nodes in turn. If none is ready, it tries all nodes, so
// that the application gets a node's own explanation.
func (f *front) balance(dial nodeDialer) dialer {
	return func(ctx context.Context, number int) (conn net.Conn, err error) {
		nodes := f.w.driver.ReadyNodes()
		if len(nodes) == 0 {
			nodes = f.w.driver.All()
		}
		first := number % len(nodes)
		for _, n := range slices.Concat(nodes[first:], nodes[:first]) {
			attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
			conn, err = dial(attempt, number, n)
			cancel()
			if err == nil {
				break
			}
		}
		return conn, err
	}
}

// listen opens a port whose connections go where dial leads, and returns its address.
func (f *front) listen(dial dialer) (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	context.AfterFunc(f.ctx, func() { _ = l.Close() }) // closing a listener cannot lose data
	f.group.Go(func() { f.accept(l, dial) })
	return l.Addr().String(), nil
}

func (f *front) accept(l net.Listener, dial dialer) {
	select {
	case <-f.opened:
	case <-f.ctx.Done():
		return
	}
	for number := 0; ; number++ {
		conn, err := l.Accept()
		if err == nil {
			f.group.Go(func() { f.forward(conn, number, dial) })
		} else if !ticks.Sleep(f.ctx, 100*time.Millisecond) { // unless closed, the process lacks file descriptors
			return
		}
	}
}

// dialTimeout limits the search for a node.
const dialTimeout = 30 * time.Second

// forward copies data in both directions until one side or the front closes.
func (f *front) forward(near net.Conn, number int, dial dialer) {
	defer near.Close()
	dialing, cancel := context.WithTimeout(f.ctx, dialTimeout)
	far, err := dial(dialing, number)
	cancel()
	if err != nil {
		return
	}
	closeBoth := func() { _, _ = near.Close(), far.Close() } // either may already be closed
	defer context.AfterFunc(f.ctx, closeBoth)()
	pump := func(to, from net.Conn) {
		_, _ = io.Copy(to, from) // every ending closes the connection
		closeBoth()
	}
	var back sync.WaitGroup
	back.Go(func() { pump(near, far) })
	pump(far, near)
	back.Wait()
}
