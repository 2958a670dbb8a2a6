package peer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

const (
	// probeIdle is how long an incoming probe connection may be idle before it is closed.
	probeIdle = 2 * time.Minute
	// maxProbeTime is how long a probe waits for its response, even if the caller has given up.
	maxProbeTime = 5 * time.Second
	// maxIdleProbes is the maximum number of idle probe connections retained per node.
	// Multiple connections are needed only if probes overlap.
	maxIdleProbes = 2
	// maxProbedNodes limits how many nodes have connections in the pool of idle probe
	// connections.
	maxProbedNodes = 256
)

// target identifies the destination of a probe.
type target struct{ node, addr string }

// Probe checks whether the node at addr is alive. It gives up when ctx is done. The remote
// Port responds without involving the rest of the node, so a response shows only that the
// process is running, not that it is healthy. The returned round-trip time does not include
// the handshake.
//
// The probe itself continues for up to maxProbeTime, so that a late response leaves a connection
// for the next probe. An overloaded node would otherwise have to perform a handshake for every
// probe, and would never complete one in time.
func (p *Port) Probe(ctx context.Context, node, addr string) (*clusterv1.Probe, time.Duration, error) {
	var (
		answer *clusterv1.Probe
		rtt    time.Duration
		ended  = make(chan error, 1)
	)
	isStarted := p.startTask(func() {
		ctx, cancel := context.WithTimeout(p.ctx, maxProbeTime)
		defer cancel()
		var err error
		answer, rtt, err = p.runProbe(ctx, node, addr)
		ended <- err
	})
	if !isStarted {
		return nil, 0, fmt.Errorf("peer: probe %s at %s: %w", node, addr, net.ErrClosed)
	}
	select {
	case err := <-ended:
		return answer, rtt, err
	case <-ctx.Done():
		return nil, 0, fmt.Errorf("peer: probe %s at %s: %w", node, addr, context.Cause(ctx))
	}
}

// startTask runs fn on a goroutine that Close waits for. It returns false if the Port is closed.
func (p *Port) startTask(fn func()) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.closed {
		p.tasks.Go(fn)
	}
	return !p.closed
}

// runProbe sends a probe over an idle connection, or else over a new one.
func (p *Port) runProbe(
	ctx context.Context,
	node, addr string,
) (answer *clusterv1.Probe, rtt time.Duration, err error) {
	if idle := p.getIdleConn(target{node, addr}); idle != nil {
		if answer, rtt, err = p.sendProbe(ctx, idle, target{node, addr}); err == nil || ctx.Err() != nil {
			return answer, rtt, err
		}
		// The idle connection was broken, for example because the node restarted. Dial
		// again.
	}
	c, err := p.open(ctx, node, addr, probe)
	if err != nil {
		return nil, 0, err
	}
	return p.sendProbe(ctx, c, target{node, addr})
}

// sendProbe sends one probe and, if it succeeds, keeps the connection for reuse.
func (p *Port) sendProbe(ctx context.Context, c *Conn, to target) (*clusterv1.Probe, time.Duration, error) {
	stop := context.AfterFunc(ctx, func() { c.SetDeadline(time.Unix(1, 0)) })
	request := &clusterv1.Probe{Number: p.number.Add(1), Node: p.config.NodeID, Incarnation: p.Incarnation()}
	answer := new(clusterv1.Probe)
	start := p.now()
	err := writeMessage(c, request)
	if err == nil {
		err = readMessage(c, answer)
	}
	rtt := p.now().Sub(start)
	isMismatch := answer.Number != request.Number || answer.Node != to.node
	if err == nil && isMismatch {
		err = errors.New("the response does not match the probe")
	}
	if !stop() && err == nil {
		c.Close() // the cancellation callback may still interrupt the connection, so do not reuse it
		return answer, rtt, nil
	}
	if err != nil {
		c.Close()
		return nil, 0, fmt.Errorf("peer: probe %s at %s: %w", to.node, to.addr, causeOr(ctx, err))
	}
	p.putIdleConn(to, c)
	return answer, rtt, nil
}

// getIdleConn removes and returns an idle probe connection, or returns nil if there is
// none.
func (p *Port) getIdleConn(to target) *Conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	idle := p.idleProbes[to]
	if len(idle) == 0 {
		return nil
	}
	c := idle[len(idle)-1]
	idle = idle[:len(idle)-1]
	if len(idle) == 0 {
		delete(p.idleProbes, to)
	} else {
		p.idleProbes[to] = idle
	}
	return c
}

// putIdleConn retains a probe connection for reuse, or closes it if the idle pool is full.
func (p *Port) putIdleConn(to target, c *Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	idle := p.idleProbes[to]
	if p.closed || len(idle) >= maxIdleProbes {
		c.Close()
		return
	}
	if len(idle) == 0 && len(p.idleProbes) >= maxProbedNodes {
		p.evictIdleConns()
	}
	p.idleProbes[to] = append(idle, c)
}

// evictIdleConns closes the idle connections of one arbitrary node. This eventually removes
// the connections to nodes that no longer exist.
func (p *Port) evictIdleConns() {
	for to, idle := range p.idleProbes {
		for _, c := range idle {
			c.Close()
		}
		delete(p.idleProbes, to)
		return
	}
}

// serveProbes completes the handshake and responds to probes until the connection is
// closed.
func (p *Port) serveProbes(raw net.Conn, c *Conn) *refusal {
	if !p.addProber(raw) {
		return newRefusal(RefusedBusy, "too many probe connections (limit %d)", p.config.MaxProbers)
	}
	defer p.removeProber(raw)
	if bad := p.completeGreeting(raw, c, probe); bad != nil {
		return bad
	}
	defer c.Close()
	for {
		var request clusterv1.Probe
		c.SetDeadline(p.now().Add(probeIdle))
		if readMessage(c, &request) != nil {
			return nil
		}
		answer := &clusterv1.Probe{Number: request.Number, Node: p.config.NodeID, Incarnation: p.Incarnation()}
		if writeMessage(c, answer) != nil {
			return nil
		}
	}
}

func (p *Port) addProber(raw net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(p.probers) >= p.config.MaxProbers {
		return false
	}
	p.probers[raw] = struct{}{}
	return true
}

func (p *Port) removeProber(raw net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.probers, raw)
}
