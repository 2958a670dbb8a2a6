package network

import "time"

// What the two kernels of a connection do, each for its end. All of it needs
// circuit.mu.

// How long a kernel puts up with silence.
const (
	// idlePatience is for connections with nothing to send: probes after 15 s,
	// 9 of them, 15 s apart. Package net sets that for all it opens.
	idlePatience = 150 * time.Second
	// dataPatience is for unanswered data: net.ipv4.tcp_retries2 of Linux, 15.
	dataPatience = 924 * time.Second
	// orphanPatience is for what was still to be sent at Close:
	// net.ipv4.tcp_orphan_retries, 8.
	orphanPatience = 102 * time.Second
)

// send puts p on its way.
func (c *Conn) send(p []byte, now int64) {
	out := &c.peer.in
	if c.expiry > 0 && !c.owed {
		c.owed, c.expiry = true, now+int64(dataPatience)
	}
	switch {
	case c.peer.closed, out.fate == refused, c.peer.broken(now) != 0:
		if at := out.arrival(now, len(p)); at == never {
			out.adrift += len(p)
		} else if !c.in.path.silent() {
			c.reset(at, now)
		}
	case out.rst > 0: // it would arrive behind the reset
	case out.fate == halved:
		out.put(p[:len(p)/2], now)
		c.circuit.sever(now)
	case out.put(p, now):
		c.peer.wakeReader(now)
	}
}

// resetAt has the peer's kernel send a reset at that moment. A lost one is not sent
// again.
func (c *Conn) resetAt(at, now int64) {
	if !c.in.silent() {
		c.reset(at, now)
	}
}

func (c *Conn) reset(at, now int64) {
	if c.in.rst > 0 {
		return
	}
	c.in.newest = max(c.in.newest, at+c.in.trip(c.in.path.link.Load()))
	c.in.rst = c.in.newest
	c.wakeReader(now)
	c.wakeWriter(now)
}

// finish sends the end of the stream, once.
func (c *Conn) finish(now int64) {
	out := &c.peer.in
	if c.finished {
		return
	}
	c.finished = true
	if !c.peer.closed && out.fin == 0 && out.fate != refused {
		out.fin = out.arrival(now, 0)
		c.peer.wakeReader(now)
	}
}

// end closes this end. What is still on its way here will be answered with a
// reset.
func (c *Conn) end(now int64) {
	c.finish(now)
	if c.in.cargo != nil {
		if at := c.in.cargo.next(); at != never {
			c.peer.resetAt(at, now)
		}
	}
	c.close(now)
}

// abort closes this end with a reset, and forgets what was still to be sent.
func (c *Conn) abort(now int64) {
	if out := &c.peer.in; out.stalled > 0 {
		out.lose(now)
	}
	c.peer.resetAt(now, now)
	c.close(now)
}

// vanish closes this end without a message. What was sent to it and has not arrived
// will be sent again until there is an answer.
func (c *Conn) vanish(now int64) {
	c.in.hold(now)
	c.in.adrift = c.in.unread()
	c.peer.in.lose(now)
	c.close(now)
}

func (c *Conn) close(now int64) {
	c.closed = true
	c.in.drop()
	c.wakeReader(now)
	c.wakeWriter(now)
}

// resume gets things going towards this end that a silent path or a paused
// sender held up.
func (c *Conn) resume(now int64, retransmit bool) {
	sender := c.peer
	if c.in.stalled > 0 && !c.in.silent() &&
		(sender.broken(now) != 0 || sender.closed && now-c.in.stalled > int64(orphanPatience)) {
		c.in.lose(now)
		return
	}
	at := c.in.release(now, retransmit)
	switch {
	case at == 0:
	case c.closed, c.broken(now) != 0:
		sender.resetAt(at, now)
	default:
		c.wakeReader(now)
	}
}

// watch starts the patience of both kernels when they do not hear each other,
// and ends it when they do again.
func (k *circuit) watch(now int64) {
	deaf := false
	for i := range k.ends {
		deaf = deaf || k.ends[i].in.fate == lost || k.ends[i].in.path.dead()
	}
	for i := range k.ends {
		c := &k.ends[i]
		switch {
		case deaf && c.expiry == 0:
			patience := idlePatience
			if c.owed = c.peer.in.stalled > 0; c.owed {
				patience = dataPatience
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

// sever ends both directions behind what is on its way, and has whatever comes
// later answered with a reset.
func (k *circuit) sever(now int64) {
	for i := range k.ends {
		c := &k.ends[i]
		if c.in.fin == 0 {
			c.in.fin = c.in.arrival(now, 0)
		}
		c.in.fate = refused
		c.wakeReader(now)
	}
}
