package relay

import (
	"context"
	"errors"
	"runtime"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

const (
	// maxTrunks is how many connections to one node are shared: one for each CPU,
	// as one goroutine reads it, up to this many.
	maxTrunks = 4
	// unsharedFor is how long a node that knows no trunk is not asked again. It
	// may have been upgraded meanwhile.
	unsharedFor = time.Minute
	// trunkAge is when new clients get a new connection, for which both nodes
	// look at each other's certificates again.
	trunkAge = 24 * time.Hour
)

// Way is one of the trunks to a node.
type Way struct {
	node, addr string
	number     int
}

// NewWay names the trunk that a loop of an engine uses.
func NewWay(node, addr string, loop int) Way { return Way{node, addr, loop % maxTrunks} }

// trial is a trunk, or the try to open it.
type trial struct {
	done  chan struct{} // closed when the rest is set
	trunk *Trunk
	err   error
	until time.Time // when err is no answer any more
}

// up is the trunk, once it is open.
func (w *trial) up() *Trunk {
	select {
	case <-w.done:
		return w.trunk
	default:
		return nil
	}
}

func (w *trial) isStale(now time.Time) bool {
	select {
	case <-w.done:
		return w.err != nil && now.After(w.until)
	default:
		return false
	}
}

// Next names the trunks to a node in turn.
func (l *Links) Next(node, addr string) Way {
	return Way{node, addr, int(l.turn.Add(1)) % min(runtime.GOMAXPROCS(0), maxTrunks)}
}

// Up is the trunk, if there is one already.
func (l *Links) Up(to Way) *Trunk {
	l.mu.Lock()
	defer l.mu.Unlock()
	if w := l.ways[to]; w != nil {
		return w.up()
	}
	return nil
}

// Trunk is Up, or waits for a trunk that is opened.
func (l *Links) Trunk(ctx context.Context, to Way) (*Trunk, error) {
	l.mu.Lock()
	w := l.ways[to]
	if w == nil || w.isStale(time.Now()) {
		w = &trial{done: make(chan struct{})}
		l.ways[to] = w
		l.tasks.Go(func() { l.serve(to, w) })
	}
	l.mu.Unlock()
	select {
	case <-w.done:
		return w.trunk, w.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// serve opens a trunk and runs it until its connection ends.
func (l *Links) serve(to Way, w *trial) {
	nc, err := l.Open(to.addr, &clusterv1.RelayOpen{To: to.node, Shared: true})
	if err != nil {
		if w.err = err; errors.Is(err, Refused(BadRequest)) {
			w.err, w.until = ErrUnshared, time.Now().Add(unsharedFor)
		}
		close(w.done)
		return
	}
	defer nc.Close()
	w.trunk = NewTrunk(nc, l.config.Stall, nil)
	defer l.register(w.trunk, to.node)()
	stop := context.AfterFunc(l.ctx, w.trunk.Close)
	defer stop()
	old := time.AfterFunc(trunkAge, func() { l.Leave(to, w.trunk) })
	defer old.Stop()
	close(w.done)
	err = w.trunk.Run()
	l.forget(to, w.trunk)
	l.log.Debug("a connection for relayed clients has ended", "peer", to.node, "err", err)
}

// forget gives the next client another trunk.
func (l *Links) forget(to Way, t *Trunk) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if w := l.ways[to]; w != nil && w.up() == t {
		delete(l.ways, to)
	}
}

// Leave is forget for a trunk that may be of no use, but for those in it.
func (l *Links) Leave(to Way, t *Trunk) {
	l.forget(to, t)
	t.Retire()
}
