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

// dedicatedTunnel copies bytes between a client and a dedicated connection to its home
// node, without parsing them. Each direction uses one goroutine. On plain TCP, that
// goroutine does not hold a buffer while it waits for data.
//
// The tunnel does not use splice(2), which would tie up a pipe (two descriptors and their
// pages) for each direction. That would be wasteful, because most connections are idle.
type dedicatedTunnel struct {
	// Immutable.
	entry        *Entry
	node         string // ID of the home node
	client, home net.Conn

	ending atomic.Bool // set when one direction has ended and CloseTimeout applies
}

// abort implements tunnel.
func (t *dedicatedTunnel) abort() {
	t.client.Close()
	t.home.Close()
}

// run copies bytes until both directions have ended, and then frees the client's admission
// slot.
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

// pump copies bytes from src to dst. When src reaches EOF, pump half-closes dst, and the
// opposite direction must then finish within CloseTimeout. Any error closes both
// connections, which makes the client reconnect.
func (t *dedicatedTunnel) pump(dst, src net.Conn) {
	err := tcp.ReadLoop(src, func(b []byte) error { return t.write(dst, b) })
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

// write writes b to dst and returns an error if the write takes longer than StallTimeout.
// The entry node has to enforce StallTimeout, because the home node cannot detect that the
// client has stopped reading.
func (t *dedicatedTunnel) write(dst net.Conn, b []byte) error {
	if !t.ending.Load() {
		dst.SetWriteDeadline(time.Now().Add(t.entry.config.StallTimeout))
	}
	n, err := dst.Write(b)
	t.entry.recorder.Relayed(n)
	return err
}
