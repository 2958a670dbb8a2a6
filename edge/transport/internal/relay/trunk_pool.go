package relay

import (
	"context"
	"crypto/rand"
	"net"
	"runtime"
	"slices"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

const (
	// maxTrunks limits the number of shared connections (trunks) to one node. A single
	// goroutine reads each trunk, so an Entry opens one trunk per CPU, up to maxTrunks.
	maxTrunks = 4
	// A shared connection (trunk) stops accepting new clients once it is older than
	// maxTrunkAge. When a new trunk replaces it, the two nodes verify each other's
	// certificates again.
	maxTrunkAge = 24 * time.Hour
)

// TrunkKey identifies one of the shared relay connections (trunks) to a node.
type TrunkKey struct {
	node, addr string
	number     int
}

// NewTrunkKey returns the key of the trunk that the given epoll loop uses to reach a node.
func NewTrunkKey(node, addr string, loop int) TrunkKey { return TrunkKey{node, addr, loop % maxTrunks} }

// nextTrunkKey selects a trunk to a node in round-robin order.
func (e *Entry) nextTrunkKey(node, addr string) TrunkKey {
	return TrunkKey{node, addr, int(e.turn.Add(1)) % min(runtime.GOMAXPROCS(0), maxTrunks)}
}

// trunkDial is a pending or completed attempt to open a trunk.
type trunkDial struct {
	done  chan struct{} // closed after the other fields are set
	trunk *Trunk
	err   error
}

// result returns the trunk, or nil if the attempt is pending or has failed.
func (d *trunkDial) result() *Trunk {
	select {
	case <-d.done:
		return d.trunk
	default:
		return nil
	}
}

// hasFailed reports whether the attempt has ended with an error.
func (d *trunkDial) hasFailed() bool {
	select {
	case <-d.done:
		return d.err != nil
	default:
		return false
	}
}

// LookupTrunk returns the open trunk for key, or nil if there is none. It does not block.
func (e *Entry) LookupTrunk(key TrunkKey) *Trunk {
	e.mu.Lock()
	defer e.mu.Unlock()
	if d := e.dials[key]; d != nil {
		return d.result()
	}
	return nil
}

// DialTrunk returns the trunk for key, opening it if necessary. It waits for at most
// Config.OpenTimeout.
func (e *Entry) DialTrunk(key TrunkKey) (*Trunk, error) {
	ctx, cancel := e.openContext()
	defer cancel()
	return e.awaitTrunk(ctx, key)
}

// awaitTrunk is like DialTrunk, but waits until ctx is done. Concurrent callers share one dial.
func (e *Entry) awaitTrunk(ctx context.Context, key TrunkKey) (*Trunk, error) {
	e.mu.Lock()
	d := e.dials[key]
	if d == nil || d.hasFailed() {
		d = &trunkDial{done: make(chan struct{})}
		e.dials[key] = d
		e.tasks.Go(func() { e.runTrunk(key, d) })
	}
	e.mu.Unlock()
	select {
	case <-d.done:
		return d.trunk, d.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// runTrunk opens a trunk, stores the result in d, and runs the trunk until its connection closes.
func (e *Entry) runTrunk(key TrunkKey, d *trunkDial) {
	t, err := e.openTrunk(key)
	if err != nil {
		d.err = err
		close(d.done)
		return
	}
	d.trunk = t
	defer e.trunks.remove(t)
	expiry := time.AfterFunc(maxTrunkAge, func() { e.RetireTrunk(key, d.trunk) })
	defer expiry.Stop()
	close(d.done)
	err = d.trunk.Run()
	e.removeTrunk(key, d.trunk)
	e.log.Debug("shared relay connection (trunk) closed", "peer", key.node, "err", err)
}

// openTrunk connects to a node, and adds the new trunk to e.trunks.
func (e *Entry) openTrunk(key TrunkKey) (*Trunk, error) {
	id := rand.Text()
	nc, resumable, err := e.dial(e.ctx, key.addr, &clusterv1.RelayOpen{To: key.node, Shared: true, Trunk: id})
	if err != nil {
		return nil, err
	}
	t := e.newTrunk(nc, key.node, key.addr)
	if resumable {
		t.id = id
	}
	if !e.trunks.add(t) {
		nc.Close()
		return nil, net.ErrClosed
	}
	return t, nil
}

func (e *Entry) newTrunk(nc net.Conn, node, addr string) *Trunk {
	t := NewTrunk(nc, e.config.StallTimeout, nil)
	t.node, t.addr, t.redial = node, addr, func(ctx context.Context) { e.redial(ctx, t) }
	return t
}

// removeTrunk removes t from the pool, so that a new trunk is opened for the next client.
func (e *Entry) removeTrunk(key TrunkKey, t *Trunk) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if d := e.dials[key]; d != nil && d.result() == t {
		delete(e.dials, key)
	}
}

// RetireTrunk stops assigning new clients to t. Existing clients keep using the trunk,
// which closes when its last line closes.
func (e *Entry) RetireTrunk(key TrunkKey, t *Trunk) {
	e.removeTrunk(key, t)
	t.Retire()
}

// Homes returns the sorted IDs of the nodes to which this node has a trunk or a dedicated connection.
func (e *Entry) Homes() (nodes []string) {
	for _, t := range e.trunks.list() {
		nodes = append(nodes, t.node)
	}
	for _, t := range e.tunnels.dedicated() {
		nodes = append(nodes, t.node)
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// Disconnect closes all trunks and dedicated connections to a node, which disconnects their clients.
func (e *Entry) Disconnect(node string) {
	for _, t := range e.trunks.list() {
		if t.node == node {
			t.Close()
		}
	}
	for _, t := range e.tunnels.dedicated() {
		if t.node == node {
			t.abort()
		}
	}
}
