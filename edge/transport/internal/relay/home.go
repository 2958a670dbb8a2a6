package relay

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"

	"hawser/actors/ports"
	"hawser/edge/transport/admission"
	"hawser/edge/transport/message"
	"hawser/edge/transport/tcp"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/codec"
	"hawser/proto/names"
)

// Engine is the interface that a Home uses to hand relayed clients to a socket engine.
type Engine interface {
	// Admit reserves an admission slot for a relayed client, or returns the reason for refusing
	// it. The slot is freed by Release, or by the engine after a successful call to Adopt.
	Admit() *admission.Refusal
	// Readmit is like Admit for a client of the previous process. It applies no limits.
	Readmit()
	// Release frees a slot that Admit reserved.
	Release()
	// Adopt serves an admitted client on a dedicated connection. On success, the engine owns nc.
	Adopt(nc net.Conn, c Client) error
	// Attach starts the connection actor for an admitted client. The caller handles the
	// client's I/O. Attach passes the new connection to the bind callback before any other
	// code can use t.
	Attach(t ports.Transport, c Client, bind func(message.Conn))
}

// Client describes a relayed client as reported by its entry node.
type Client struct {
	admission.Request            // the result of the handshake; the HTTP field is nil
	Addr              netip.Addr // the client's IP address, if known
	EntryNode         string     // ID of the node that relays the client
}

// HomeDeps holds the dependencies of a Home. All fields except Evacuating are required.
type HomeDeps struct {
	// Engine serves clients that arrive over a shared connection (a trunk) or over a
	// dedicated connection that uses plain TCP.
	Engine Engine
	// BlockingEngine serves clients on dedicated connections that do not use plain TCP,
	// such as TLS connections.
	BlockingEngine Engine
	// Evacuating reports whether the node is moving its clients to other nodes. While it returns
	// true, new relayed clients are rejected.
	Evacuating func() bool
	// LogPanic logs a panic that was recovered while processing a client's frames.
	LogPanic   func(reason any)
	Guests     *Guests
	Assemblers *message.Assemblers
	Recorder   Recorder
	Logger     *slog.Logger
}

// Home accepts the clients that other nodes relay to this node.
type Home struct {
	// Immutable after NewHome.
	config Config
	deps   HomeDeps

	trunks Trunks
	tasks  sync.WaitGroup // one goroutine per entry in conns and per inherited trunk

	mu       sync.Mutex
	closed   bool                  // guarded by mu
	listener net.Listener          // guarded by mu
	conns    map[net.Conn]struct{} // guarded by mu; open trunks and connections that have not completed the relay handshake
}

// NewHome returns a Home. Call Serve to start accepting connections.
func NewHome(c Config, d HomeDeps) *Home {
	return &Home{config: c, deps: d, conns: make(map[net.Conn]struct{})}
}

// Serve accepts connections from other nodes until Close is called, and then returns nil. It
// trusts every connection from ln, so the listener must authenticate its peers.
func (h *Home) Serve(ln net.Listener) error {
	h.mu.Lock()
	h.listener = ln
	closed := h.closed
	h.mu.Unlock()
	if closed {
		ln.Close()
	}
	for {
		nc, err := ln.Accept()
		switch {
		case err == nil:
			h.startConn(nc)
		case errors.Is(err, net.ErrClosed):
			return nil
		default:
			return err
		}
	}
}

// Close closes the listener, all trunks and all connections in the relay handshake. It waits for
// their goroutines to exit, or until ctx is done. Connections that an engine adopted stay open.
func (h *Home) Close(ctx context.Context) error {
	h.mu.Lock()
	h.closed = true
	if h.listener != nil {
		h.listener.Close()
	}
	for nc := range h.conns {
		nc.Close()
	}
	h.mu.Unlock()
	h.trunks.close()
	done := make(chan struct{}) // closed when the last goroutine has exited
	go func() {
		h.tasks.Wait()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (h *Home) startConn(nc net.Conn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		nc.Close()
		return
	}
	h.conns[nc] = struct{}{}
	h.tasks.Go(func() { h.serveConn(nc) })
}

// serveConn reads the RelayOpen message on a new connection. Depending on the message, it
// serves the connection as a Trunk that many clients share, hands the connection to an
// engine, or rejects it.
func (h *Home) serveConn(nc net.Conn) {
	defer func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.conns, nc)
	}()
	nc.SetDeadline(time.Now().Add(h.config.RequestTimeout))
	var open clusterv1.RelayOpen
	if err := ReadMessage(nc, &open); err != nil {
		nc.Close()
		return
	}
	peer := open.From
	if authenticated, ok := nc.(interface{ PeerNode() string }); ok {
		peer = authenticated.PeerNode()
	}
	if open.Shared && h.checkPeer(peer, &open) == "" {
		if open.Resume {
			h.resumeTrunk(nc, &open)
		} else {
			h.serveTrunk(nc, &open)
		}
		return
	}
	engine := h.deps.Engine
	if tcp.Plain(nc) == nil {
		engine = h.deps.BlockingEngine
	}
	client, reason := h.admitClient(peer, &open, engine)
	if reason != "" {
		WriteMessage(nc, &clusterv1.RelayAnswer{Reason: reason})
		nc.Close()
		return
	}
	tcp.LimitReceiveBuffer(nc)
	tcp.LimitUnsent(nc)
	err := WriteMessage(nc, &clusterv1.RelayAnswer{Accepted: true})
	nc.SetDeadline(time.Time{})
	if err == nil {
		err = engine.Adopt(nc, client)
	}
	if err != nil {
		nc.Close()
		engine.Release()
	}
}

// serveTrunk accepts a trunk request and runs the trunk until it closes.
func (h *Home) serveTrunk(nc net.Conn, open *clusterv1.RelayOpen) {
	t := h.newTrunk(nc, open.From, open.Trunk)
	if WriteMessage(nc, &clusterv1.RelayAnswer{Accepted: true, Resumable: t.id != ""}) != nil || !h.trunks.add(t) {
		nc.Close()
		return
	}
	defer h.trunks.remove(t)
	nc.SetDeadline(time.Time{})
	err := t.Run()
	h.deps.Logger.Debug("shared relay connection (trunk) closed", "peer", t.node, "err", err)
}

func (h *Home) newTrunk(nc net.Conn, entryNode, id string) *Trunk {
	t := NewTrunk(nc, h.config.StallTimeout, h.acceptLine)
	t.node, t.id = entryNode, id
	return t
}

// admitClient validates a relay request for one client and reserves an admission slot in
// the given engine. If the request is rejected, the second result is the reason to send in
// the RelayAnswer.
func (h *Home) admitClient(peer string, open *clusterv1.RelayOpen, engine Engine) (c Client, reason string) {
	if reason = h.checkPeer(peer, open); reason == "" {
		c, reason = h.parseClient(open)
	}
	if reason == "" && h.deps.Evacuating != nil && h.deps.Evacuating() {
		reason = ReasonDraining
	}
	if reason == "" {
		switch engine.Admit() {
		case nil:
			return c, ""
		case admission.RefuseDraining:
			reason = ReasonDraining
		default:
			reason = ReasonFull
		}
	}
	h.deps.Logger.Debug("relay request rejected", "peer", open.From, "remote", open.Remote, "reason", reason, "ring_version", open.Version)
	return Client{}, reason
}

// checkPeer verifies that a request is addressed to this node and that its sender is the
// given peer. It returns the reason for rejecting the request, or "" if the request is valid.
func (h *Home) checkPeer(peer string, open *clusterv1.RelayOpen) (reason string) {
	switch {
	case open.ClusterId != h.config.ClusterID:
		return ReasonWrongCluster
	case open.To != h.config.NodeID:
		return ReasonWrongNode
	case peer != open.From, open.From == "":
		return ReasonWrongNode
	}
	return ""
}

// parseClient extracts the client's handshake from a request. It returns ReasonBadRequest
// for an invalid tenant, an unsupported subprotocol or unsupported compression.
func (h *Home) parseClient(open *clusterv1.RelayOpen) (c Client, reason string) {
	protocol, known := codec.Parse(open.Subprotocol)
	if !known || names.CheckTenant(open.Tenant) != nil || open.Deflate && !h.config.Compression {
		return Client{}, ReasonBadRequest
	}
	c.Request = admission.Request{Tenant: open.Tenant, Protocol: protocol, Deflate: open.Deflate, Token: open.Token,
		Header: open.Header, Path: open.Path, ViaProxy: open.ViaProxy}
	c.Addr, _ = netip.ParseAddr(open.Remote)
	c.EntryNode = open.From
	return c, ""
}
