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
	"hawser/edge/transport/tlsrecord"
)

// Each socket is registered once, in edge-triggered mode, so writes never need an extra
// epoll_ctl call.
const (
	epollET     = 1 << 31
	epollEvents = syscall.EPOLLIN | syscall.EPOLLOUT | syscall.EPOLLRDHUP | epollET
	epollHangup = syscall.EPOLLHUP | syscall.EPOLLERR | syscall.EPOLLRDHUP
)

const (
	// loopBufferBytes is the size of the read buffer that all connections in a loop share.
	loopBufferBytes = 64 << 10
	// loopEvents is the maximum number of events that one epoll_wait call returns.
	loopEvents = 256
	// maxReads limits how many times the loop reads from a socket before moving on to the
	// next socket. It is small because a single buffer can hold 10,000 empty frames, which
	// take about a millisecond to process.
	maxReads = 1
	// loopTick is how often a loop checks its pending deadlines. It determines the
	// resolution of all timeouts in the poll engine.
	loopTick = 50 * time.Millisecond
)

// pollLoop serves a set of sockets with one epoll instance and one goroutine. The epoll
// descriptor is itself registered with Go's network poller, so an idle loop does not occupy
// a thread.
type pollLoop struct {
	// Immutable after newPollLoop.
	engine *pollEngine
	number int // index in engine.loops
	epoll  int
	file   *os.File // owns the epoll descriptor

	sockets atomic.Int32 // number of registered sockets
	closing atomic.Bool  // if set, the run method closes all sockets and returns

	mu                 sync.Mutex
	slots              []*pollSocket // guarded by mu; indexed by slot number; free slots are nil
	free               []uint32      // guarded by mu; free slot numbers
	closeDeadlines     []deadline    // guarded by mu; sockets that are closing
	handshakeDeadlines []deadline    // guarded by mu; sockets that have not completed their handshake
	peekDeadlines      []deadline    // guarded by mu; sockets waiting for their first message
	relayDeadlines     []deadline    // guarded by mu; sockets waiting for a response from their home node
	stalled            []*pollTunnel // guarded by mu; relayed clients that are not reading their data
	ticking            bool          // guarded by mu; the loop will wake up after loopTick
	ended              bool          // guarded by mu; the loop no longer accepts sockets
	generation         uint32        // guarded by mu; generation number of the most recently added socket

	// serving is held by run, except while it waits for events. A goroutine that locks it stops
	// the loop, and may act as the loop's goroutine until it unlocks it.
	serving sync.Mutex

	// Owned by run.
	events    [loopEvents]syscall.EpollEvent
	buf       []byte        // shared read buffer
	plaintext []byte        // shared buffer for the decrypted contents of buf; nil without TLS
	backlog   []*pollSocket // sockets that may have more data to read
}

// deadline is an entry in one of a loop's timeout queues. All entries in a queue use the
// same timeout, so appending keeps the queue sorted. An entry refers to its socket by slot
// and generation, so it does not keep a closed socket in memory.
type deadline struct {
	slot, generation uint32
	at               time.Duration // measured from pollEngine.start
}

func newPollLoop(e *pollEngine) (*pollLoop, error) {
	epoll, err := syscall.EpollCreate1(syscall.EPOLL_CLOEXEC)
	if err != nil {
		return nil, err
	}
	if err := syscall.SetNonblock(epoll, true); err != nil { // os.File uses the poller only for non-blocking descriptors
		syscall.Close(epoll)
		return nil, err
	}
	l := &pollLoop{engine: e, number: len(e.loops), epoll: epoll, file: os.NewFile(uintptr(epoll), "epoll"),
		buf: make([]byte, loopBufferBytes)}
	if e.config.TLS != nil {
		l.plaintext = make([]byte, loopBufferBytes+tlsrecord.MaxSealedBytes)
	}
	return l, nil
}

// accept registers a newly accepted socket and starts its handshake timeout. It may be called
// from any goroutine.
func (l *pollLoop) accept(fd int, in admission.Entry) (*pollSocket, error) {
	s := &pollSocket{loop: l, fd: int32(fd), held: !in.Counted}
	s.state = &pollState{entry: &in}
	s.setCountedAddr(in.Remote)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.add(s); err != nil {
		return nil, err
	}
	l.handshakeDeadlines = append(l.handshakeDeadlines, l.deadlineOf(s, l.engine.config.HeaderTimeout))
	l.startTicking()
	return s, nil
}

// adopt registers s for a connection that has already completed its handshake. It may be
// called from any goroutine. The loop opens the connection on the socket's first event, which
// arrives immediately because the socket is writable.
func (l *pollLoop) adopt(s *pollSocket, fd int, st *pendingConn) error {
	s.loop, s.fd, s.stage = l, int32(fd), stageAdopted
	s.state = &pollState{pending: st}
	s.setCountedAddr(st.remote)
	l.mu.Lock()
	defer l.mu.Unlock()
	err := l.add(s)
	if err == nil && s.secure {
		l.engine.handover.polled.Add(1)
	}
	return err
}

// add assigns a slot to s and registers the socket with epoll. The caller must hold l.mu.
func (l *pollLoop) add(s *pollSocket) error {
	if l.ended {
		return net.ErrClosed
	}
	l.generation++
	s.generation = l.generation
	if n := len(l.free); n > 0 {
		s.slot = l.free[n-1]
		l.free = l.free[:n-1]
		l.slots[s.slot] = s
	} else {
		s.slot = uint32(len(l.slots))
		l.slots = append(l.slots, s)
	}
	// An event identifies its socket by slot and generation instead of by descriptor. A
	// late event for a closed socket is therefore ignored, even if the descriptor has been
	// reused.
	ev := s.event()
	if err := syscall.EpollCtl(l.epoll, syscall.EPOLL_CTL_ADD, int(s.fd), &ev); err != nil {
		l.slots[s.slot] = nil
		l.free = append(l.free, s.slot)
		return os.NewSyscallError("epoll_ctl", err)
	}
	l.sockets.Add(1)
	return nil
}

func (s *pollSocket) event() syscall.EpollEvent {
	return syscall.EpollEvent{Events: epollEvents, Fd: int32(s.slot), Pad: int32(s.generation)}
}

// remove frees the slot of s. The caller is responsible for closing the descriptor.
func (l *pollLoop) remove(s *pollSocket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.slots[s.slot] = nil
	l.free = append(l.free, s.slot)
	l.sockets.Add(-1)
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

// setCloseDeadline starts the CloseTimeout timer for a socket. It may be called from any
// goroutine.
func (l *pollLoop) setCloseDeadline(s *pollSocket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closeDeadlines = append(l.closeDeadlines, l.deadlineOf(s, l.engine.config.CloseTimeout))
	l.startTicking()
}

// setPeekDeadline starts the timeout for a socket's first message. It is called only on the
// loop's goroutine.
func (l *pollLoop) setPeekDeadline(s *pollSocket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.peekDeadlines = append(l.peekDeadlines, l.deadlineOf(s, l.engine.config.PeekTimeout))
	l.startTicking()
}

// startTicking ensures that an idle loop wakes up to check its deadlines. The caller must
// hold l.mu.
func (l *pollLoop) startTicking() {
	if !l.ticking {
		l.ticking = true
		l.file.SetReadDeadline(time.Now().Add(loopTick))
	}
}

// scheduleWakeup arranges for the loop to wake up after loopTick if any deadline is
// pending. Otherwise the loop sleeps until the next event.
func (l *pollLoop) scheduleWakeup(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ticking = l.closing.Load() || len(l.closeDeadlines)+len(l.handshakeDeadlines)+len(l.peekDeadlines)+len(l.relayDeadlines)+len(l.stalled) > 0
	wake := time.Time{}
	if l.ticking {
		wake = now.Add(loopTick)
	}
	l.file.SetReadDeadline(wake)
}

// close signals the loop to close all sockets and exit. It may be called from any goroutine
// and does not wait.
func (l *pollLoop) close() {
	l.closing.Store(true)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ticking = true
	l.file.SetReadDeadline(time.Now())
}

// run processes events and deadlines until close is called or epoll fails.
func (l *pollLoop) run() {
	defer l.file.Close()
	raw, err := l.file.SyscallConn()
	if err != nil {
		l.engine.log.Error("epoll loop failed", "err", err)
		return
	}
	l.serving.Lock()
	defer l.serving.Unlock()
	for tick := (time.Time{}); ; {
		now := time.Now()
		if now.Sub(tick) >= loopTick || l.closing.Load() {
			tick = now
			l.expireDeadlines(now)
			if l.closing.Load() {
				l.closeAllSockets()
				return
			}
			l.scheduleWakeup(now)
		}
		n, err := l.poll(raw)
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			l.engine.log.Error("epoll loop failed", "err", err)
			l.closeAllSockets()
			return
		}
		l.readBacklog()
		for i := range n {
			l.dispatch(&l.events[i])
		}
	}
}

// poll returns the number of events that it stored in l.events. It blocks only if no socket
// has unread data. The caller must hold l.serving, which poll releases during the call.
func (l *pollLoop) poll(raw syscall.RawConn) (n int, err error) {
	idle := len(l.backlog) == 0
	l.serving.Unlock()
	defer l.serving.Lock()
	if idle {
		return l.wait(raw)
	}
	n, err = syscall.EpollWait(l.epoll, l.events[:], 0)
	if err == syscall.EINTR {
		return 0, nil
	}
	return n, os.NewSyscallError("epoll_wait", err)
}

// wait blocks until events arrive or the next tick is due, and returns the number of
// events.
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
		s.openAdopted()
	}
	s.hangup = s.hangup || ev.Events&epollHangup != 0
	if s.isWaiting() {
		s.advanceWait()
	}
	if s.stage == stageRelayPending && !s.advanceRelay() {
		return // the socket gets another epoll event when the home node responds
	}
	if ev.Events&syscall.EPOLLOUT != 0 {
		s.handleWritable()
	}
	if ev.Events&(syscall.EPOLLIN|epollHangup) != 0 {
		if !s.inBacklog && s.read(maxReads) {
			s.scheduleRead()
		}
	}
}

// readBacklog reads once more from each socket that may have unread data. It does not drain
// the sockets completely, because a client that sends continuously would starve the other
// sockets and delay the deadline checks.
func (l *pollLoop) readBacklog() {
	more := l.backlog[:0]
	for _, s := range l.backlog {
		if s.inBacklog = s.read(maxReads); s.inBacklog {
			more = append(more, s)
		}
	}
	clear(l.backlog[len(more):])
	l.backlog = more
}

// expireDeadlines handles all timeouts that have expired.
func (l *pollLoop) expireDeadlines(now time.Time) {
	for _, s := range l.popExpired(&l.handshakeDeadlines, now) {
		if s.stage == stageHandshake && !s.isWaiting() { // the turnstile and the hook have their own timeouts
			s.refuse(nil, admission.RefuseHeaderTimeout)
		}
	}
	for _, s := range l.popExpired(&l.peekDeadlines, now) {
		if s.stage == stagePeeking {
			s.expirePeek()
		}
	}
	for _, s := range l.popExpired(&l.relayDeadlines, now) {
		if s.stage == stageRelayPending {
			s.expireRelayAttempt()
		}
	}
	for _, s := range l.popExpired(&l.closeDeadlines, now) {
		if s.stage != stageEnded {
			s.end()
		}
	}
	l.expireStalled(now)
}

func (l *pollLoop) popExpired(queue *[]deadline, now time.Time) (sockets []*pollSocket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n, elapsed := 0, now.Sub(l.engine.start)
	for ; n < len(*queue); n++ {
		s := l.lookupLocked((*queue)[n].slot, (*queue)[n].generation)
		if s == nil {
			continue // otherwise, one health check would keep an idle loop ticking for seconds
		}
		if elapsed <= (*queue)[n].at {
			break
		}
		sockets = append(sockets, s)
	}
	if n == len(*queue) {
		*queue = nil // free the queue, which can be large after a burst of connections
		return sockets
	}
	left := copy(*queue, (*queue)[n:])
	*queue = (*queue)[:left]
	return sockets
}

func (l *pollLoop) closeAllSockets() {
	l.mu.Lock()
	l.ended = true
	l.mu.Unlock()
	for _, s := range l.allSockets() {
		s.end()
	}
}
