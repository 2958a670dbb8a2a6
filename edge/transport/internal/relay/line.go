package relay

import "sync/atomic"

// LineUser is what a line ends in. None of its methods may wait for a client. Data
// and Ended come from the goroutine of Run, in order; Ready from any.
type LineUser interface {
	// Data are bytes of the other side, at most a frame of them, and as whole as
	// they were sent. They may be changed, and are good until it returns. The
	// user owes a Took for them.
	Data(b []byte)
	// Ready says that there is room again, after Room or Write lacked it.
	Ready()
	// Ended says that the other side sends nothing more. It comes once, also when
	// the connection has ended; the user owes a Close.
	Ended()
}

// Line is one client in a trunk. Its methods are for any goroutine and never
// wait.
type Line struct {
	// Immutable after Open or Serve.
	trunk *Trunk
	user  LineUser
	id    uint32

	room  int  // guarded by trunk.mu; bytes that may be sent
	lacks bool // guarded by trunk.mu; the user waits for room
	waits bool // guarded by trunk.mu; in trunk.waiting
	done  bool // guarded by trunk.mu; this side has ended
	heard bool // guarded by trunk.mu; the other side has ended, and the user knows

	why  []byte        // guarded by trunk.mu; at most one, which goes with the end of this side
	told atomic.Uint32 // 1 + what came with that of the other one; 0: nothing

	owed atomic.Int32 // bytes received, for which no room was given back
	took atomic.Int32 // of them, what the user took
}

// Serve gives a line that the peer opened its user.
func (l *Line) Serve(u LineUser) { l.user = u }

// Room is how many bytes Write takes now, at most want. When there is none,
// Ready follows.
func (l *Line) Room(want int) int {
	l.trunk.mu.Lock()
	defer l.trunk.mu.Unlock()
	return l.space(want)
}

// space is Room with mu held.
func (l *Line) space(want int) int {
	t := l.trunk
	switch {
	case l.done || t.ended:
		return 0
	case len(t.out) >= maxQueued:
		if !l.waits {
			l.waits = true
			t.waiting = append(t.waiting, l)
		}
		return 0
	case l.room == 0:
		l.lacks = true
	}
	return min(want, l.room)
}

// Write sends what there is room for, and returns how much that was. When it is
// not all, Ready follows.
func (l *Line) Write(bufs ...[]byte) (n int) {
	t := l.trunk
	t.mu.Lock()
	defer t.mu.Unlock()
	offered := 0
	for _, b := range bufs {
		offered += len(b)
	}
	n = l.space(offered)
	l.room -= n
	if n < offered && l.room == 0 {
		l.lacks = true
	}
	for left, frame := n, 0; left > 0; bufs = bufs[1:] {
		for b := bufs[0][:min(len(bufs[0]), left)]; len(b) > 0; {
			if frame == 0 {
				frame = min(left, MaxFrame)
				t.append(kindData, l.id, frame)
			}
			part := min(len(b), frame)
			t.out = append(t.out, b[:part]...)
			b, frame, left = b[part:], frame-part, left-part
		}
	}
	return n
}

// Answer sends the first words back, whether there is room or not: a frame of
// them at most.
func (l *Line) Answer(b []byte) {
	l.trunk.mu.Lock()
	defer l.trunk.mu.Unlock()
	if l.trunk.ended {
		return
	}
	l.room -= len(b)
	l.trunk.append(kindData, l.id, len(b))
	l.trunk.out = append(l.trunk.out, b...)
}

// Took gives the other side room for bytes that the user is done with.
func (l *Line) Took(n int) {
	if l.took.Add(int32(n)) < Window/2 {
		return
	}
	back := l.took.Swap(0)
	if back == 0 { // another goroutine was faster
		return
	}
	l.owed.Add(-back)
	t := l.trunk
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.ended && !l.heard {
		t.append(kindCredit, l.id, int(back))
	}
}

// Because gives the end of this side a reason, which Why returns on the other one.
// It comes before End or Close.
func (l *Line) Because(why byte) {
	l.trunk.mu.Lock()
	defer l.trunk.mu.Unlock()
	l.why = []byte{why}
}

// Why is the reason that came with the end of the other side. Without one, or when
// the connection has ended, ok is false.
func (l *Line) Why() (why byte, ok bool) {
	told := l.told.Load()
	return byte(told - 1), told > 0
}

// End says that this side sends nothing more. It still hears the other one.
func (l *Line) End() {
	l.trunk.mu.Lock()
	defer l.trunk.mu.Unlock()
	l.finish()
}

// finish is End with mu held.
func (l *Line) finish() {
	if !l.done && !l.trunk.ended {
		l.trunk.append(kindEnd, l.id, len(l.why))
		l.trunk.out = append(l.trunk.out, l.why...)
	}
	l.done = true
}

// Close ends the line on this side. The user hears nothing more, but for what
// was on its way.
func (l *Line) Close() {
	t := l.trunk
	t.mu.Lock()
	defer t.mu.Unlock()
	l.finish()
	delete(t.lines, l.id)
	t.closeUnused()
}
