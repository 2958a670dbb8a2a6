package relay

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

// A trunk outlives its connection if either node is upgraded in place. That node sends a suspend
// frame, and its peer responds with one. Each side has then received everything that the other has
// sent, so no frame is ever repeated. Later frames stay queued. A connection that ends in any other
// way closes the trunk.
//
// The entry node resumes the trunk on a new connection, and confirms the home node's answer with
// one byte. The home node sends no frames before that, because the entry node may have given up on
// a request that waited for the new process.

const (
	// maxSuspension is as long as an upgrade keeps trying to roll back.
	maxSuspension  = 30 * time.Second
	redialInterval = 100 * time.Millisecond
	aliveInterval  = time.Second
	confirmTimeout = 5 * time.Second
)

var errSuspended = errors.New("relay: the trunk was suspended and has not been resumed")

// IsResumable reports whether the line survives an upgrade of either node.
func (l *Line) IsResumable() bool { return l.trunk.id != "" }

// suspendLocked makes writeLoop send the suspend frame. The entry node opens no further lines,
// because new clients should not wait for the pause. The caller must hold t.mu.
func (t *Trunk) suspendLocked() { t.suspending, t.retired = t.conn != nil, t.redial != nil }

// detach closes the trunk's connection. A trunk that has nothing to resume ends with it.
func (t *Trunk) detach(conn net.Conn) {
	conn.Close()
	t.change(func() { t.conn, t.suspending, t.ended = nil, false, t.ended || len(t.lines)+len(t.out) == 0 })
}

// await calls try with t.mu held until it succeeds. It returns false if the trunk ends or ctx is
// done first.
func (t *Trunk) await(ctx context.Context, try func() bool) bool {
	defer context.AfterFunc(ctx, func() { t.change(func() {}) })()
	t.mu.Lock()
	defer t.mu.Unlock()
	for ; !t.ended; t.changed.Wait() {
		if ok := try(); ok || ctx.Err() != nil {
			return ok
		}
	}
	return false
}

// attach gives the trunk a new connection as soon as it may resume. Otherwise it closes conn.
func (t *Trunk) attach(ctx context.Context, conn net.Conn) bool {
	ok := t.await(ctx, func() bool {
		if t.conn != nil || t.held {
			return false
		}
		t.conn = conn
		t.changed.Broadcast()
		return true
	})
	if !ok {
		conn.Close()
	}
	return ok
}

// awaitResume returns the trunk's next connection, or nil if there will be none.
func (t *Trunk) awaitResume() (conn net.Conn) {
	ctx, cancel := context.WithTimeout(context.Background(), maxSuspension)
	defer cancel()
	for {
		if t.redial != nil {
			t.redial(ctx)
		}
		if conn = t.awaitConn(ctx); conn == nil || t.confirm(conn) == nil {
			return conn
		}
		t.detach(conn)
	}
}

// awaitConn returns the connection that attach provides, or nil. Meanwhile, the home node answers
// pings on behalf of its guests, which cannot receive them.
func (t *Trunk) awaitConn(ctx context.Context) (conn net.Conn) {
	for {
		for _, k := range t.waitingGuests() {
			k.markAlive()
		}
		step, cancel := context.WithTimeout(ctx, aliveInterval)
		t.await(step, func() bool { conn = t.conn; return conn != nil })
		elapsed := step.Err() != nil
		if cancel(); conn != nil || !elapsed || ctx.Err() != nil {
			return conn
		}
	}
}

// waitingGuests returns the trunk's guests, unless this node is the one that is paused.
func (t *Trunk) waitingGuests() (guests []*lineSocket) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.held || t.ended {
		return nil
	}
	for _, l := range t.lines {
		if k, ok := l.handler.(*lineSocket); ok {
			guests = append(guests, k)
		}
	}
	return guests
}

func (k *lineSocket) markAlive() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.ended {
		k.conn.Pong(nil)
	}
}

// confirm completes the handshake of a connection that resumes the trunk.
func (t *Trunk) confirm(conn net.Conn) (err error) {
	conn.SetDeadline(time.Now().Add(confirmTimeout))
	defer conn.SetDeadline(time.Time{})
	var confirmation [1]byte
	if t.redial != nil {
		_, err = conn.Write(confirmation[:])
	} else if err = WriteMessage(conn, &clusterv1.RelayAnswer{Accepted: true, Resumable: true}); err == nil {
		_, err = io.ReadFull(conn, confirmation[:])
	}
	return err
}

// redial connects to the home node until t has a connection, t has ended or ctx is done.
func (e *Entry) redial(ctx context.Context, t *Trunk) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(e.ctx, cancel)()
	for t.await(ctx, func() bool { return !t.held }) {
		nc, resumed, err := e.dial(ctx, t.addr, &clusterv1.RelayOpen{To: t.node, Shared: true, Trunk: t.id, Resume: true})
		if err == nil && resumed {
			t.attach(ctx, nc)
			return
		}
		if err == nil { // the node has restarted as an older release, which has opened a new trunk
			nc.Close()
			err = RefusedError(ReasonUnknownTrunk)
		}
		if errors.As(err, new(RefusedError)) || !ticks.Sleep(ctx, redialInterval) {
			e.log.Debug("cannot resume a shared relay connection (trunk)", "peer", t.node, "err", err)
			t.Close()
		}
	}
}

// resumeTrunk passes a connection to the trunk that it continues. While this node is pausing, the
// request waits, so that the entry node does not repeat its TLS handshake again and again.
func (h *Home) resumeTrunk(nc net.Conn, open *clusterv1.RelayOpen) {
	ctx, cancel := context.WithTimeout(context.Background(), h.config.OpenTimeout)
	defer cancel()
	for _, t := range h.trunks.resumable() {
		if t.id == open.Trunk && t.node == open.From {
			t.attach(ctx, nc)
			return
		}
	}
	if !h.trunks.isClosed() { // otherwise the next process may have the trunk
		WriteMessage(nc, &clusterv1.RelayAnswer{Reason: ReasonUnknownTrunk})
	}
	nc.Close()
}
