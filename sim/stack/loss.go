package stack

import (
	"bytes"
	"context"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"sync/atomic"

	"hawser/sim/driver"
	"hawser/sim/fault"
	"hawser/sim/stack/network"
)

// messageLoss silently drops publications on their way from NATS to a node. This simulates
// the messages that NATS drops for a slow consumer.
type messageLoss struct {
	broker string        // host:port of the NATS server; connections to other addresses are unaffected
	on     bool          // whether the scenario includes message loss
	share  atomic.Uint64 // loss rate in parts per million
	mu     sync.Mutex
	rng    *rand.Rand // guarded by mu
}

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// wrapDial wraps the given dial function so that its NATS connections can lose messages.
func (k *messageLoss) wrapDial(dial dialFunc) dialFunc {
	return func(ctx context.Context, via, address string) (net.Conn, error) {
		conn, err := dial(ctx, via, address)
		if err != nil || !k.on || address != k.broker {
			return conn, err
		}
		return &lossyConn{Conn: conn, loss: k}, nil
	}
}

// shouldDrop randomly decides whether to drop the next message.
func (k *messageLoss) shouldDrop() bool {
	share := k.share.Load()
	if share == 0 {
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.rng.Uint64N(1_000_000) < share
}

// lossyConn parses enough of the NATS protocol to find message boundaries:
//
//	MSG <subject> <sid> [reply] <bytes>\r\n<payload>\r\n
//	HMSG <subject> <sid> [reply] <header bytes> <total bytes>\r\n<both>\r\n
//
// Every other protocol element is a single line. Only the reading goroutine uses the parser
// state.
type lossyConn struct {
	net.Conn
	loss *messageLoss
	line []byte // incomplete line
	rest int    // bytes remaining in the current message
	drop bool   // whether the current message is being dropped
	out  []byte // bytes waiting to be returned by Read
	buf  []byte
}

// SetLinger passes the option to the socket. A node sets it so that an abandoned NATS
// connection does not deliver old publications after a partition.
func (l *lossyConn) SetLinger(seconds int) error { return l.Conn.(*network.Conn).SetLinger(seconds) }

// Read implements net.Conn.
func (l *lossyConn) Read(p []byte) (int, error) {
	for len(l.out) == 0 {
		if l.buf == nil {
			l.buf = make([]byte, 32<<10)
		}
		n, err := l.Conn.Read(l.buf)
		l.filter(l.buf[:n])
		if err != nil && len(l.out) == 0 {
			return 0, err
		}
	}
	n := copy(p, l.out)
	l.out = l.out[:copy(l.out, l.out[n:])]
	return n, nil
}

// filter parses p and appends everything except dropped messages to l.out.
func (l *lossyConn) filter(p []byte) {
	for len(p) > 0 {
		if l.rest > 0 {
			n := min(l.rest, len(p))
			if !l.drop {
				l.out = append(l.out, p[:n]...)
			}
			l.rest, p = l.rest-n, p[n:]
			continue
		}
		end := bytes.IndexByte(p, '\n') + 1
		if end == 0 {
			l.line = append(l.line, p...)
			return
		}
		l.line = append(l.line, p[:end]...)
		p = p[end:]
		l.rest, l.drop = payloadLen(l.line), false
		if l.rest > 0 && isLive(l.line) {
			l.drop = l.loss.shouldDrop()
		}
		if !l.drop {
			l.out = append(l.out, l.line...)
		}
		l.line = l.line[:0]
	}
}

// payloadLen returns the number of bytes that follow a protocol line.
func payloadLen(line []byte) int {
	if !bytes.HasPrefix(line, []byte("MSG ")) && !bytes.HasPrefix(line, []byte("HMSG ")) {
		return 0
	}
	fields := bytes.Fields(line)
	n, err := strconv.Atoi(string(fields[len(fields)-1]))
	if err != nil {
		return 0
	}
	return n + len("\r\n")
}

// isLive reports whether a NATS protocol line starts a message that carries a publication
// or a change of state for a channel's subscribers.
func isLive(line []byte) bool {
	_, subject, _ := bytes.Cut(line, []byte(" "))
	return bytes.HasPrefix(subject, []byte("hw.live.")) || bytes.HasPrefix(subject, []byte("hw.fire.")) ||
		bytes.HasPrefix(subject, []byte("_hw.changed."))
}

// beginLoss starts dropping publications to the affected nodes.
func (w *world) beginLoss(_ context.Context, f *fault.Fault) error {
	return w.driver.Each(f, func(n *driver.Node) error {
		n.Machine.(*nodeMachine).loss.share.Store(uint64(f.Value("loss") * 1_000_000))
		return nil
	})
}

func (w *world) endLoss(_ context.Context, f *fault.Fault) error {
	return w.driver.Each(f, func(n *driver.Node) error {
		n.Machine.(*nodeMachine).loss.share.Store(0)
		return nil
	})
}
