package relay

import "sync/atomic"

// LineHandler receives the events of a relay line. Its methods must not block while waiting
// for a client. HandleData and HandleEnd are called in order from the goroutine that runs
// Trunk.Run. HandleWritable may be called from any goroutine.
type LineHandler interface {
	// HandleData is called with the body of one data frame. The handler may modify b but
	// must not retain it. It must eventually call Line.Consume for these bytes.
	HandleData(b []byte)
	// HandleWritable is called when the line can accept data again, after a call to
	// Available or Write found too little space.
	HandleWritable()
	// HandleEnd is called once, when the peer closes its half of the line or the trunk
	// closes. The handler must eventually call Line.Close.
	HandleEnd()
}

// Line is the byte stream of one client within a trunk. Its methods are safe for concurrent
// use and never block.
type Line struct {
	// Immutable after Open or SetHandler.
	trunk   *Trunk
	handler LineHandler
	id      uint32

	window      int  // guarded by trunk.mu; remaining send window in bytes
	needsCredit bool // guarded by trunk.mu; the handler is waiting for flow control credit
	waiting     bool // guarded by trunk.mu; the line is in trunk.waiting
	writeClosed bool // guarded by trunk.mu; this side has finished sending
	peerEnded   bool // guarded by trunk.mu; the peer has finished sending

	endReason  []byte        // guarded by trunk.mu; optional reason to send in the end frame
	peerReason atomic.Uint32 // 1 plus the reason in the peer's end frame, or 0 if there is no reason

	uncredited atomic.Int32 // bytes received for which no flow control credit has been sent to the peer yet
	consumed   atomic.Int32 // the part of l.uncredited that the handler has already processed
}

// SetHandler sets the handler of a Line that the peer node opened.
func (l *Line) SetHandler(h LineHandler) { l.handler = h }

// Available returns the number of bytes that Write would currently accept, up to the given
// maximum. If the Line is open and the result is zero, HandleWritable is called when space
// becomes available.
func (l *Line) Available(want int) int {
	l.trunk.mu.Lock()
	defer l.trunk.mu.Unlock()
	return l.availableLocked(want)
}

// availableLocked is like Available, but the caller must hold trunk.mu.
func (l *Line) availableLocked(want int) int {
	t := l.trunk
	switch {
	case l.writeClosed || t.ended:
		return 0
	case len(t.out) >= maxQueued || t.exported:
		if !l.waiting {
			l.waiting = true
			t.waiting = append(t.waiting, l)
		}
		return 0
	case l.window == 0:
		l.needsCredit = true
	}
	return min(want, l.window)
}

// Write queues as much of bufs as flow control allows and returns the number of bytes
// queued. After a short write on an open line, HandleWritable is called when space becomes
// available.
func (l *Line) Write(bufs ...[]byte) (n int) {
	t := l.trunk
	t.mu.Lock()
	defer t.mu.Unlock()
	offered := 0
	for _, b := range bufs {
		offered += len(b)
	}
	n = l.availableLocked(offered)
	l.window -= n
	if n < offered && l.window == 0 {
		l.needsCredit = true
	}
	for left, frame := n, 0; left > 0; bufs = bufs[1:] {
		for b := bufs[0][:min(len(bufs[0]), left)]; len(b) > 0; {
			if frame == 0 {
				frame = min(left, MaxFrame)
				t.appendHeader(kindData, l.id, frame)
			}
			part := min(len(b), frame)
			t.out = append(t.out, b[:part]...)
			b, frame, left = b[part:], frame-part, left-part
		}
	}
	return n
}

// Respond sends the response to the request that opened the Line. It bypasses the send
// queue limit. The response must not exceed MaxFrame bytes.
func (l *Line) Respond(b []byte) {
	l.trunk.mu.Lock()
	defer l.trunk.mu.Unlock()
	if l.trunk.ended {
		return
	}
	l.window -= len(b)
	l.trunk.appendHeader(kindData, l.id, len(b))
	l.trunk.out = append(l.trunk.out, b...)
}

// Consume records that the handler has processed n bytes. Once half of the flow control
// window has been consumed, it sends a credit frame to the peer.
func (l *Line) Consume(n int) {
	if l.consumed.Add(int32(n)) < Window/2 {
		return
	}
	credit := l.consumed.Swap(0)
	if credit == 0 { // a concurrent call is already sending the credit
		return
	}
	l.uncredited.Add(-credit)
	t := l.trunk
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.ended && !l.peerEnded {
		t.appendHeader(kindCredit, l.id, int(credit))
	}
}

// SetEndReason sets the reason to send in the frame that ends the Line. The peer reads the
// reason with EndReason. Call SetEndReason before CloseWrite or Close.
func (l *Line) SetEndReason(reason byte) {
	l.trunk.mu.Lock()
	defer l.trunk.mu.Unlock()
	l.endReason = []byte{reason}
}

// EndReason returns the reason from the peer's end frame. ok is false if the peer gave no
// reason or the trunk closed first.
func (l *Line) EndReason() (reason byte, ok bool) {
	stored := l.peerReason.Load()
	return byte(stored - 1), stored > 0
}

// CloseWrite closes the sending half of the line. The line can still receive data.
func (l *Line) CloseWrite() {
	l.trunk.mu.Lock()
	defer l.trunk.mu.Unlock()
	l.closeWriteLocked()
}

// closeWriteLocked is like CloseWrite, but the caller must hold trunk.mu.
func (l *Line) closeWriteLocked() {
	if !l.writeClosed && !l.trunk.ended {
		l.trunk.appendHeader(kindEnd, l.id, len(l.endReason))
		l.trunk.out = append(l.trunk.out, l.endReason...)
	}
	l.writeClosed = true
}

// Close closes both halves of the line. The handler does not receive any further events,
// although calls that are already in progress may complete.
func (l *Line) Close() {
	t := l.trunk
	t.mu.Lock()
	defer t.mu.Unlock()
	l.closeWriteLocked()
	delete(t.lines, l.id)
	t.closeUnused()
}
