package network

import "time"

// This file models the kernel's TCP behavior at each end of a connection. Callers of the
// methods in this file must hold circuit.mu.

// Timeouts for an unresponsive peer.
const (
	// keepaliveTimeout applies to idle connections. Package net sends the first probe after
	// 15 s and gives up after 9 probes at 15 s intervals.
	keepaliveTimeout = 150 * time.Second
	// retransmitTimeout applies to unacknowledged data. It corresponds to
	// net.ipv4.tcp_retries2 = 15 on Linux.
	retransmitTimeout = 924 * time.Second
	// orphanTimeout applies to data that is still unsent when Close is called. It
	// corresponds to net.ipv4.tcp_orphan_retries = 8.
	orphanTimeout = 102 * time.Second
)

// send transmits p to the peer.
func (c *Conn) send(p []byte, now int64) {
	out := &c.peer.in
	if c.expiry > 0 && !c.unacked {
		c.unacked, c.expiry = true, now+int64(retransmitTimeout)
	}
	switch {
	case c.peer.closed, out.fate == refused, c.peer.terminalErrno(now) != 0:
		if at := out.arrivalTime(now, len(p)); at == never {
			out.unbuffered += len(p)
		} else if !c.in.path.isSilent() {
			c.reset(at, now)
		}
	case out.rst > 0: // the data would arrive after the reset
	case out.fate == halved:
		out.put(p[:len(p)/2], now)
		c.circuit.sendFINs(now)
	case out.put(p, now):
		c.peer.wakeReader(now)
	}
}

// resetAt schedules a TCP reset from the peer to arrive at the given time. If the reset is
// lost, it is not retransmitted.
func (c *Conn) resetAt(at, now int64) {
	if !c.in.isSilent() {
		c.reset(at, now)
	}
}

func (c *Conn) reset(at, now int64) {
	if c.in.rst > 0 {
		return
	}
	c.in.newest = max(c.in.newest, at+c.in.losslessDelay(c.in.path.link.Load()))
	c.in.rst = c.in.newest
	c.wakeReader(now)
	c.wakeWriter(now)
}

// sendFIN sends a FIN unless one was already sent.
func (c *Conn) sendFIN(now int64) {
	out := &c.peer.in
	if c.finished {
		return
	}
	c.finished = true
	if !c.peer.closed && out.fin == 0 && out.fate != refused {
		out.fin = out.arrivalTime(now, 0)
		c.peer.wakeReader(now)
	}
}

// closeNormally closes this end of the connection normally. Any inbound data that is still
// in flight triggers a reset.
func (c *Conn) closeNormally(now int64) {
	c.sendFIN(now)
	if c.in.buffer != nil {
		if at := c.in.buffer.nextReadableTime(); at != never {
			c.peer.resetAt(at, now)
		}
	}
	c.close(now)
}

// abort closes this end of the connection with a reset and discards any outgoing data that
// is being held back.
func (c *Conn) abort(now int64) {
	if out := &c.peer.in; out.stalled > 0 {
		out.discardInFlight(now)
	}
	c.peer.resetAt(now, now)
	c.close(now)
}

// closeSilently closes this end of the connection without notifying the peer. The peer
// keeps retransmitting any data that has not arrived.
func (c *Conn) closeSilently(now int64) {
	c.in.hold(now)
	c.in.unbuffered = c.in.unreadLen()
	c.peer.in.discardInFlight(now)
	c.close(now)
}

func (c *Conn) close(now int64) {
	c.closed = true
	c.in.drop()
	c.wakeReader(now)
	c.wakeWriter(now)
}

// resume lets inbound data flow again after it was held back by a network outage or a
// paused sender.
func (c *Conn) resume(now int64, retransmit bool) {
	sender := c.peer
	if c.in.stalled > 0 && !c.in.isSilent() &&
		(sender.terminalErrno(now) != 0 || sender.closed && now-c.in.stalled > int64(orphanTimeout)) {
		c.in.discardInFlight(now)
		return
	}
	at := c.in.release(now, retransmit)
	switch {
	case at == 0:
	case c.closed, c.terminalErrno(now) != 0:
		sender.resetAt(at, now)
	default:
		c.wakeReader(now)
	}
}

// updateTimeouts starts the TCP timeouts at both ends of the connection if traffic is
// blocked in either direction. It cancels the timeouts when connectivity is restored.
func (k *circuit) updateTimeouts(now int64) {
	deaf := false
	for i := range k.ends {
		deaf = deaf || k.ends[i].in.fate == lost || k.ends[i].in.path.isDead()
	}
	for i := range k.ends {
		c := &k.ends[i]
		switch {
		case deaf && c.expiry == 0:
			patience := keepaliveTimeout
			if c.unacked = c.peer.in.stalled > 0; c.unacked {
				patience = retransmitTimeout
			}
			c.expiry = now + int64(patience)
		case !deaf && c.expiry > now:
			c.expiry = 0
		default:
			continue
		}
		c.wakeReader(now)
		c.wakeWriter(now)
	}
}

// sendFINs sends a FIN in both directions, queued behind any data in flight. Later writes
// trigger a reset.
func (k *circuit) sendFINs(now int64) {
	for i := range k.ends {
		c := &k.ends[i]
		if c.in.fin == 0 {
			c.in.fin = c.in.arrivalTime(now, 0)
		}
		c.in.fate = refused
		c.wakeReader(now)
	}
}
