package uplink

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"hawser/proto/support/wakeup"
)

const (
	readBytes = 32 << 10
	// ownSID identifies a leg's subscription to the answers of its barriers. nats.go uses only numbers.
	ownSID = "uplink"
	// barrierRetry is how long a barrier waits before it repeats its request and checks again who must answer.
	barrierRetry = 100 * time.Millisecond
	// ownWriteTimeout limits the writes that do not come from nats.go, which sets its own deadlines.
	ownWriteTimeout = 5 * time.Second
	// writeDelay is how long a subscription may wait for others, so that they need only one system call.
	writeDelay     = time.Millisecond
	maxUnsentBytes = 64 << 10
)

var errLegClosed = errors.New("uplink: the connection to the core node was closed")

// Barrier describes the requests that the core nodes answer with the names of their processes.
type Barrier struct {
	Subject string
	Inbox   string // prefix of the reply subjects, without the final dot
	Process string // this process, which does not answer its own requests
	// Awaited returns the processes that must answer. It must not block.
	Awaited func() []string
}

// A leg is one connection to the NATS server of a core node.
type leg struct {
	// Immutable after newLeg.
	core    string
	socket  net.Conn
	barrier Barrier
	inbox   string        // prefix of the reply subjects of barriers
	done    chan struct{} // closed when readLoop has returned
	answer  chan struct{} // wakes pass; capacity 1, never closed

	filtered []byte // the result of Config.FilterPrefix; immutable once the leg is in use

	mode mode // guarded by Conn.mu

	writeMu sync.Mutex  // held during a write
	unsent  []byte      // see writeSoon; guarded by writeMu
	flusher *time.Timer // sends unsent; guarded by writeMu

	passMu   sync.Mutex // held during a barrier
	hasInbox bool       // guarded by passMu

	mu       sync.Mutex
	number   uint64          // of the latest barrier; guarded by mu
	answered map[string]bool // by process; guarded by mu
}

func newLeg(core string, socket net.Conn, barrier Barrier) *leg {
	return &leg{
		core:    core,
		socket:  socket,
		barrier: barrier,
		inbox:   barrier.Inbox + "." + rand.Text() + ".",
		done:    make(chan struct{}),
		answer:  make(chan struct{}, 1),
	}
}

// readLoop passes all complete operations of each read to receive, which returns the number of bytes
// that it has used. The loop ends at the first error.
func (l *leg) readLoop(receive func(data []byte) (used int, err error)) error {
	buffer := make([]byte, 0, readBytes)
	for {
		if len(buffer) == cap(buffer) { // the server limits the size of a message
			buffer = slices.Grow(buffer, len(buffer))
		}
		n, readErr := l.socket.Read(buffer[len(buffer):cap(buffer)])
		buffer = buffer[:len(buffer)+n]
		used, err := receive(buffer)
		if err := errors.Join(err, readErr); err != nil {
			return err
		}
		if used == len(buffer) && cap(buffer) > readBytes {
			buffer = make([]byte, 0, readBytes)
		} else if used > 0 {
			buffer = buffer[:copy(buffer, buffer[used:])]
		}
	}
}

// write sends whole operations. A failure closes the leg, because an operation may be incomplete.
func (l *leg) write(data []byte, deadline time.Time) error {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	if len(l.unsent) > 0 {
		data, l.unsent = append(l.unsent, data...), nil
		l.flusher.Stop()
	}
	if len(data) == 0 {
		return nil
	}
	_ = l.socket.SetWriteDeadline(deadline) // fails only if the write does too
	_, err := l.socket.Write(data)
	if err != nil {
		l.abort()
	}
	return err
}

// writeSoon sends whole operations together with the next write, or after writeDelay. It does nothing and returns
// false if more than maxUnsentBytes would be waiting.
func (l *leg) writeSoon(data []byte) bool {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	if len(l.unsent)+len(data) > maxUnsentBytes {
		return false
	}
	if len(l.unsent) == 0 && len(data) > 0 {
		l.flusher = time.AfterFunc(writeDelay, func() { _ = l.send(nil) }) // a failure closes the leg
	}
	l.unsent = append(l.unsent, data...)
	return true
}

// send is like write, for operations that do not come from nats.go.
func (l *leg) send(data []byte) error { return l.write(data, time.Now().Add(ownWriteTimeout)) }

// abort closes the socket without waiting, and discards unsent data. A publication could otherwise
// arrive after later ones that were sent to another server.
func (l *leg) abort() {
	if tunnel, ok := l.socket.(interface{ Socket() *net.TCPConn }); ok && tunnel.Socket() != nil {
		_ = tunnel.Socket().SetLinger(0) // fails only if the socket is closed
		_ = tunnel.Socket().Close()      // closing the TLS connection could wait for a server that does not read
	}
	_ = l.socket.Close()
}

// pass sends a barrier request, and waits until all core nodes have answered.
func (l *leg) pass(ctx context.Context) error {
	l.passMu.Lock()
	defer l.passMu.Unlock()
	l.mu.Lock()
	l.number++
	reply := l.inbox + strconv.FormatUint(l.number, 10)
	l.answered = make(map[string]bool)
	l.mu.Unlock()

	if !l.hasInbox {
		l.hasInbox = true
		if err := l.send(fmt.Appendf(nil, "SUB %s* %s\r\n", l.inbox, ownSID)); err != nil {
			return err
		}
	}
	// The leg also answers itself, so that there is a round trip even if no core node is awaited.
	b := l.barrier
	request := fmt.Appendf(nil, "PUB %[1]s %[2]s %[3]d\r\n%[4]s\r\nPUB %[2]s %[3]d\r\n%[4]s\r\n",
		b.Subject, reply, len(b.Process), b.Process)
	retry := time.NewTicker(barrierRetry)
	defer retry.Stop()
	err := l.send(request)
	for err == nil && !l.isAnswered() {
		select {
		case <-l.answer:
		case <-retry.C:
			err = l.send(request)
		case <-l.done:
			err = errLegClosed
		case <-ctx.Done():
			err = fmt.Errorf("uplink: the core nodes did not answer through %s: %w", l.core, context.Cause(ctx))
		}
	}
	return err
}

func (l *leg) passWithin(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return l.pass(ctx)
}

func (l *leg) isAnswered() bool {
	awaited := l.barrier.Awaited()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.answered[l.barrier.Process] &&
		!slices.ContainsFunc(awaited, func(process string) bool { return !l.answered[process] })
}

// recordAnswer handles a message of the leg's own subscription.
func (l *leg) recordAnswer(subject, process []byte) {
	// No barrier has the number 0.
	number, _ := strconv.ParseUint(string(bytes.TrimPrefix(subject, []byte(l.inbox))), 10, 64)
	l.mu.Lock()
	defer l.mu.Unlock()
	if number == l.number && l.answered != nil {
		l.answered[string(process)] = true
		wakeup.Send(l.answer)
	}
}
