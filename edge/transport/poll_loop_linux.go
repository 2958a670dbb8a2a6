package transport

import (
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"hawser/edge/transport/admission"
)

// What a loop registers a socket for, once: edge-triggered, so that neither a
// write nor its completion needs another epoll_ctl.
const (
	epollET     = 1 << 31
	epollEvents = syscall.EPOLLIN | syscall.EPOLLOUT | syscall.EPOLLRDHUP | epollET
	epollGone   = syscall.EPOLLHUP | syscall.EPOLLERR | syscall.EPOLLRDHUP
)

const (
	// loopBufferBytes is the read buffer that all connections of a loop share.
	loopBufferBytes = 64 << 10
	// loopEvents is how many sockets one epoll_wait reports.
	loopEvents = 256
	// maxReads is how often one socket is read before the others get their
	// turn. One buffer can hold 10,000 empty frames: a millisecond of work.
	maxReads = 1
	// loopTick is how often a loop looks at its deadlines while there are any, and
	// the resolution of HeaderTimeout and CloseTimeout here.
	loopTick = 50 * time.Millisecond
)

// pollLoop is one epoll descriptor, its sockets and the goroutine that serves
// them. The descriptor is itself in Go's poller, so an idle loop holds no
// thread.
type pollLoop struct {
	// Immutable after newPollLoop.
	engine *pollEngine
	number int // in engine.loops
	epoll  int
	file   *os.File // owns epoll

	open    atomic.Int32 // sockets
	closing atomic.Bool  // cut everything, then end

	mu      sync.Mutex
	slots   []*pollSocket // guarded by mu; by slot number; nil when free
	free    []uint32      // guarded by mu; free slot numbers
	due     []deadline    // guarded by mu; closing sockets, oldest first
	shake   []deadline    // guarded by mu; sockets in their handshake, oldest first
	peeks   []deadline    // guarded by mu; sockets before their first message, oldest first
	homings []deadline    // guarded by mu; sockets whose home is looked for, oldest first
	stalled []*pollTunnel // guarded by mu; clients that do not take what they are owed
	ticks   bool          // guarded by mu; the loop wakes after loopTick, as a deadline waits
	ended   bool          // guarded by mu; everything was cut
	next    uint32        // guarded by mu; generation of the next socket

	// Owned by run.
	events [loopEvents]syscall.EpollEvent
	buf    []byte        // what read(2) fills
	again  []*pollSocket // had more to read when their turn was over
}

// deadline is when a socket has to have moved on. The queues have one timeout
// each, so they are in order. It names the socket by slot and
// generation: one that ended long before must not stay in memory.
type deadline struct {
	slot, generation uint32
	at               time.Duration // since pollEngine.start
}

func newPollLoop(e *pollEngine) (*pollLoop, error) {
	epoll, err := syscall.EpollCreate1(syscall.EPOLL_CLOEXEC)
	if err != nil {
		return nil, err
	}
	if err := syscall.SetNonblock(epoll, true); err != nil { // else os.File would not use the poller
		syscall.Close(epoll)
		return nil, err
	}
	return &pollLoop{engine: e, number: len(e.loops), epoll: epoll, file: os.NewFile(uintptr(epoll), "epoll"),
		buf: make([]byte, loopBufferBytes)}, nil
}

// accept takes a new socket in. Only the accept loop calls it.
func (l *pollLoop) accept(fd int, in admission.Entry) error {
	s := &pollSocket{loop: l, fd: int32(fd), held: !in.Counted}
	s.state = &pollState{entry: &in}
	s.countAs(in.Remote)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.add(s); err != nil {
		return err
	}
	l.shake = append(l.shake, l.deadlineOf(s, l.engine.config.HeaderTimeout))
	l.tick()
	return nil
}

// adopt takes a socket in whose handshake is done. It begins with its first
// event, on the loop's goroutine; that one comes at once, as it can be written
// to. Any goroutine.
func (l *pollLoop) adopt(fd int, st *pendingConn) error {
	s := &pollSocket{loop: l, fd: int32(fd), stage: stageAdopted}
	s.state = &pollState{pending: st}
	if st.remote.IsValid() {
		s.remote = &st.remote
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.add(s)
}

// add registers a socket. mu is held.
func (l *pollLoop) add(s *pollSocket) error {
	if l.ended {
		return net.ErrClosed
	}
	l.next++
	s.generation = l.next
	if n := len(l.free); n > 0 {
		s.slot = l.free[n-1]
		l.free = l.free[:n-1]
		l.slots[s.slot] = s
	} else {
		s.slot = uint32(len(l.slots))
		l.slots = append(l.slots, s)
	}
	// The kernel returns slot and generation with each event, so an event of a
	// descriptor that was closed and reused meanwhile finds no socket.
	ev := s.event()
	if err := syscall.EpollCtl(l.epoll, syscall.EPOLL_CTL_ADD, int(s.fd), &ev); err != nil {
		l.slots[s.slot] = nil
		l.free = append(l.free, s.slot)
		return os.NewSyscallError("epoll_ctl", err)
	}
	l.open.Add(1)
	return nil
}

func (s *pollSocket) event() syscall.EpollEvent {
	return syscall.EpollEvent{Events: epollEvents, Fd: int32(s.slot), Pad: int32(s.generation)}
}

// remove takes a socket out of the table; its descriptor is closed by the
// caller.
func (l *pollLoop) remove(s *pollSocket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.slots[s.slot] = nil
	l.free = append(l.free, s.slot)
	l.open.Add(-1)
}

func (l *pollLoop) lookup(slot, generation uint32) *pollSocket {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lookupLocked(slot, generation)
}

func (l *pollLoop) lookupLocked(slot, generation uint32) *pollSocket {
	if int(slot) >= len(l.slots) {
		return nil
	}
	if s := l.slots[slot]; s != nil && s.generation == generation {
		return s
	}
	return nil
}

func (l *pollLoop) deadlineOf(s *pollSocket, timeout time.Duration) deadline {
	return deadline{s.slot, s.generation, time.Since(l.engine.start) + timeout}
}

// closeBy sets the deadline of a closing socket. Any goroutine.
func (l *pollLoop) closeBy(s *pollSocket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.due = append(l.due, l.deadlineOf(s, l.engine.config.CloseTimeout))
	l.tick()
}

// peekBy sets the deadline of a socket's first message. Only the loop calls it.
func (l *pollLoop) peekBy(s *pollSocket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.peeks = append(l.peeks, l.deadlineOf(s, l.engine.config.PeekTimeout))
	l.tick()
}

// tick has a loop that rests look at its deadlines again. mu is held.
func (l *pollLoop) tick() {
	if !l.ticks {
		l.ticks = true
		l.file.SetReadDeadline(time.Now().Add(loopTick))
	}
}

// rest sets when the loop wakes without events: after a tick, or not at all
// while nothing has a deadline.
func (l *pollLoop) rest(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ticks = l.closing.Load() || len(l.due)+len(l.shake)+len(l.peeks)+len(l.homings)+len(l.stalled) > 0
	wake := time.Time{}
	if l.ticks {
		wake = now.Add(loopTick)
	}
	l.file.SetReadDeadline(wake)
}

// close has the loop cut everything and end. Any goroutine.
func (l *pollLoop) close() {
	l.closing.Store(true)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tick()
}

// run serves until closing is set and the last socket has gone.
func (l *pollLoop) run() {
	defer l.file.Close()
	raw, err := l.file.SyscallConn()
	if err != nil {
		l.engine.log.Error("epoll loop ended", "err", err)
		return
	}
	for tick := (time.Time{}); ; {
		now := time.Now()
		if now.Sub(tick) >= loopTick {
			tick = now
			l.expire(now)
			if l.closing.Load() {
				l.cutAll()
				return
			}
			l.rest(now)
		}
		n, err := l.poll(raw)
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			l.engine.log.Error("epoll loop ended", "err", err)
			l.cutAll()
			return
		}
		l.finishReading()
		for i := range n {
			l.dispatch(&l.events[i])
		}
	}
}

// poll returns the next events. It waits for them unless sockets have more to
// read.
func (l *pollLoop) poll(raw syscall.RawConn) (n int, err error) {
	if len(l.again) == 0 {
		return l.wait(raw)
	}
	n, err = syscall.EpollWait(l.epoll, l.events[:], 0)
	if err == syscall.EINTR {
		return 0, nil
	}
	return n, os.NewSyscallError("epoll_wait", err)
}

// wait returns the next events; none when the tick is over.
func (l *pollLoop) wait(raw syscall.RawConn) (n int, err error) {
	readErr := raw.Read(func(fd uintptr) (done bool) {
		n, err = syscall.EpollWait(int(fd), l.events[:], 0)
		if err == syscall.EINTR {
			n, err = 0, nil
			return false
		}
		return n > 0 || err != nil
	})
	if err != nil {
		return 0, os.NewSyscallError("epoll_wait", err)
	}
	if readErr != nil {
		return 0, readErr
	}
	return n, nil
}

func (l *pollLoop) dispatch(ev *syscall.EpollEvent) {
	s := l.lookup(uint32(ev.Fd), uint32(ev.Pad))
	if s == nil {
		return
	}
	if s.stage == stageAdopted {
		s.begin()
	}
	if s.stage == stageHoming && !s.settleRelay() {
		return // its events come again with the home
	}
	if ev.Events&syscall.EPOLLOUT != 0 {
		s.writable()
	}
	if ev.Events&(syscall.EPOLLIN|epollGone) != 0 {
		s.hangup = s.hangup || ev.Events&epollGone != 0
		if !s.again && s.read(maxReads) {
			s.again, l.again = true, append(l.again, s)
		}
	}
}

// finishReading gives one more turn to each socket that had more to read. It
// does not wait until they have no more: a client that sends without pause
// would keep the loop from all others, and from its deadlines.
func (l *pollLoop) finishReading() {
	more := l.again[:0]
	for _, s := range l.again {
		if s.again = s.read(maxReads); s.again {
			more = append(more, s)
		}
	}
	clear(l.again[len(more):])
	l.again = more
}

// expire ends the sockets whose time is up.
func (l *pollLoop) expire(now time.Time) {
	for _, s := range l.overdue(&l.shake, now) {
		if s.stage == stageShaking {
			s.refuse(nil, admission.RefuseHeaderTimeout)
		}
	}
	for _, s := range l.overdue(&l.peeks, now) {
		switch {
		case s.stage != stagePeeking:
		case s.state.pending.Early && len(s.state.peek.Seen) == 0:
			s.end() // it was never there
		default:
			s.settleHere(DecideUnusual)
		}
	}
	for _, s := range l.overdue(&l.homings, now) {
		if s.stage == stageHoming {
			s.expireHoming()
		}
	}
	for _, s := range l.overdue(&l.due, now) {
		if s.stage != stageEnded {
			s.end()
		}
	}
	l.expireStalled(now)
}

func (l *pollLoop) overdue(queue *[]deadline, now time.Time) (sockets []*pollSocket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n, elapsed := 0, now.Sub(l.engine.start)
	for n < len(*queue) && elapsed > (*queue)[n].at {
		if s := l.lookupLocked((*queue)[n].slot, (*queue)[n].generation); s != nil {
			sockets = append(sockets, s)
		}
		n++
	}
	if n == len(*queue) {
		*queue = nil // a storm's queue is not kept
		return sockets
	}
	left := copy(*queue, (*queue)[n:])
	*queue = (*queue)[:left]
	return sockets
}

func (l *pollLoop) cutAll() {
	l.mu.Lock()
	l.ended = true
	sockets := make([]*pollSocket, 0, len(l.slots))
	for _, s := range l.slots {
		if s != nil {
			sockets = append(sockets, s)
		}
	}
	l.mu.Unlock()
	for _, s := range sockets {
		s.end()
	}
}
