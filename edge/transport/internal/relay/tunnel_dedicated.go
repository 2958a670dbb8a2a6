package relay

import (
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"hawser/edge/transport/tcp"
)

// tunnel is a client that is relayed on a connection of its own, as nodes
// before 0.2 take them: two streams whose bytes it carries across, unread. Each
// direction is a goroutine, which holds no buffer while it waits for plain TCP.
// splice(2) would keep a pipe, two descriptors and its pages, for each waiting
// direction: most of these connections are idle.
type dedicatedTunnel struct {
	// Immutable.
	entry        *Entry
	client, home net.Conn

	ending atomic.Bool // one direction has ended: the other has CloseTimeout
}

// cut ends both streams at once. Any goroutine.
func (t *dedicatedTunnel) abort() {
	t.client.Close()
	t.home.Close()
}

// run carries bytes until both directions have ended.
func (t *dedicatedTunnel) run(remote netip.Addr) {
	var up sync.WaitGroup
	up.Go(func() { t.pump(t.home, t.client) })
	t.pump(t.client, t.home)
	up.Wait()
	t.abort()
	t.entry.tunnels.remove(t)
	t.entry.recorder.TunnelClosed()
	t.entry.release(remote)
}

// pump carries one direction until it ends. A client that half-closes, and a
// home that has sent its close frame, end one; whatever breaks, breaks both,
// and the client reconnects.
func (t *dedicatedTunnel) pump(dst, src net.Conn) {
	err := tcp.LendReads(src, func(b []byte) error { return t.write(dst, b) })
	half, ok := dst.(interface{ CloseWrite() error })
	if err != io.EOF || !ok || half.CloseWrite() != nil {
		t.abort()
		return
	}
	t.ending.Store(true)
	limit := time.Now().Add(t.entry.config.CloseTimeout)
	dst.SetDeadline(limit)
	src.SetDeadline(limit)
}

// write waits for dst as long as it takes any bytes. A client that takes none for
// RelayStall is gone, or does not read, which the home cannot see as long as this
// waits.
func (t *dedicatedTunnel) write(dst net.Conn, b []byte) error {
	if !t.ending.Load() {
		dst.SetWriteDeadline(time.Now().Add(t.entry.config.StallTimeout))
	}
	n, err := dst.Write(b)
	t.entry.recorder.Relayed(n)
	return err
}
