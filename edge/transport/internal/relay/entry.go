package relay

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/edge/transport/tcp"
	clusterv1 "hawser/proto/cluster/v1"
)

// Dialer opens connections to other nodes. Package cluster/peer provides the implementation.
type Dialer interface {
	DialContext(ctx context.Context, node, addr string) (net.Conn, error)
}

// EntryDeps holds the dependencies of an Entry.
type EntryDeps struct {
	Dialer   Dialer // nil disables relaying
	Recorder Recorder
	Logger   *slog.Logger
	// Release frees a client's admission slot. The Entry calls Release once for each client
	// socket that it owns, after closing the socket.
	Release func(remote netip.Addr)
}

// Entry relays this node's clients to their home nodes. It opens connections to other nodes on
// demand. Its methods are safe for concurrent use.
type Entry struct {
	// Immutable after NewEntry.
	config   Config
	dialer   Dialer
	recorder Recorder
	log      *slog.Logger
	release  func(remote netip.Addr)
	ctx      context.Context // canceled by Close
	cancel   context.CancelFunc

	trunks  Trunks // includes retired trunks
	tunnels tunnelSet
	tasks   sync.WaitGroup // counts one goroutine for each shared connection (trunk)
	turn    atomic.Uint32  // round-robin counter for nextTrunkKey

	mu    sync.Mutex
	dials map[TrunkKey]*trunkDial // guarded by mu; shared connections (trunks) that accept new clients
}

// NewEntry returns an Entry with no open connections.
func NewEntry(c Config, d EntryDeps) *Entry {
	e := &Entry{config: c, dialer: d.Dialer, recorder: d.Recorder, log: d.Logger, release: d.Release,
		dials: make(map[TrunkKey]*trunkDial)}
	e.tunnels.open = make(map[tunnel]struct{})
	e.ctx, e.cancel = context.WithCancel(context.Background())
	return e
}

// Enabled reports whether the Entry has a Dialer and can therefore relay clients.
func (e *Entry) Enabled() bool { return e.dialer != nil }

// Close closes all trunks and tunnels, cancels pending requests and rejects new tunnels. It does
// not wait. Each tunnel calls EntryDeps.Release when it has finished.
func (e *Entry) Close() {
	e.cancel()
	e.trunks.close()
	e.tunnels.close()
}

// Wait blocks until all shared connections (trunks) have stopped. Call it after Close, once
// no client can request a trunk.
func (e *Entry) Wait() { e.tasks.Wait() }

// Request describes a client that is to be relayed.
type Request struct {
	Open   *clusterv1.RelayOpen // the result of the client's handshake, addressed to its home node
	Addr   string               // the home node's peer address
	Early  []byte               // bytes already read from the client
	Remote netip.Addr           // passed to EntryDeps.Release
}

// Encode returns the body of the frame that opens a Line for r. It returns
// ErrNeedsDedicated if the body would exceed MaxFrame, which can happen with a long token.
func (r Request) Encode() ([]byte, error) {
	b, err := proto.Marshal(r.Open)
	if err == nil && len(b) > MaxFrame {
		return nil, ErrNeedsDedicated
	}
	return b, err
}

// Relay forwards a client to its home node, over a trunk if possible. It blocks until the home
// node responds or the request times out.
//
// If Relay returns nil, the Entry has taken over the socket. If it returns an error, no client
// data has been forwarded, and the caller should serve the client locally.
func (e *Entry) Relay(client net.Conn, r Request) error {
	t := newLineTunnel(e, client)
	if !e.tunnels.add(t) {
		client.Close()
		e.release(r.Remote)
		return nil
	}
	err := t.requestLine(r)
	if err == nil {
		e.recorder.TunnelOpened()
		go t.run(r.Early, r.Remote) // use a new goroutine, because it starts with a small stack
		return nil
	}
	if errors.Is(err, ErrNeedsDedicated) {
		var home net.Conn
		if home, err = e.DialDedicated(r); err == nil {
			e.StartDedicated(client, home, r.Open.To, r.Remote)
		}
	}
	e.tunnels.remove(t)
	return err
}

// DialDedicated opens a connection to the home node for a single client. It sends r.Early
// only after the home node has accepted the request, so the client can still be served
// locally after an error.
func (e *Entry) DialDedicated(r Request) (net.Conn, error) {
	home, _, err := e.dial(e.ctx, r.Addr, r.Open)
	if err != nil {
		return nil, err
	}
	tcp.LimitReceiveBuffer(home)
	home.SetDeadline(time.Now().Add(e.config.StallTimeout))
	home.Write(r.Early) // if this write fails, the tunnel detects the error later
	home.SetDeadline(time.Time{})
	return home, nil
}

// StartDedicated takes over a client socket and a connection from DialDedicated to the given node, and starts
// copying bytes between them. If the Entry is closed, it closes both connections instead.
func (e *Entry) StartDedicated(client, home net.Conn, node string, remote netip.Addr) {
	t := &dedicatedTunnel{entry: e, node: node, client: client, home: home}
	if !e.tunnels.add(t) {
		t.abort()
		e.release(remote)
		return
	}
	e.recorder.TunnelOpened()
	go t.run(remote) // use a new goroutine with a small stack, because dialing has grown the caller's stack
}

// openContext returns a context that expires after Config.OpenTimeout or when e is closed.
func (e *Entry) openContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(e.ctx, e.config.OpenTimeout)
}

// dial connects to the node specified by open.To and returns the connection if that node
// accepts the request.
func (e *Entry) dial(ctx context.Context, addr string, open *clusterv1.RelayOpen) (_ net.Conn, resumable bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, e.config.OpenTimeout)
	defer cancel()
	home, err := e.dialer.DialContext(ctx, open.To, addr)
	if err != nil {
		return nil, false, err
	}
	stop := context.AfterFunc(ctx, func() { home.SetDeadline(time.Unix(1, 0)) })
	open.ClusterId, open.From = e.config.ClusterID, e.config.NodeID
	resumable, err = handshake(home, open)
	if !stop() {
		err = errors.Join(err, context.Cause(ctx))
	}
	if err != nil {
		home.Close()
		return nil, false, err
	}
	home.SetDeadline(time.Time{})
	return home, resumable, nil
}
