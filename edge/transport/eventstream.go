package transport

import (
	"net"
	"net/http"
	"net/netip"
	"time"

	"hawser/edge/transport/admission"
	"hawser/edge/transport/sse"
)

// sseEngine adapts the socket engines to event streams (SSE). Admission has already counted
// each stream's HTTP request, so the connection is not counted again.
type sseEngine struct{ blocking adopter }

var _ sse.Engine = sseEngine{}

// Serve implements sse.Engine.
func (e sseEngine) Serve(nc net.Conn, r admission.Request, client netip.Addr) error {
	s := e.pending(r, client)
	s.kind = kindMultiplexed
	if web := webConnOf(r.HTTP); web != nil {
		s.kind = blockingKind(web.Conn)
	}
	e.blocking.sharedCore().conns.Add(1)
	err := e.blocking.adopt(nc, s)
	if err != nil {
		e.blocking.releaseSlot(admission.NotCounted)
	}
	return err
}

// CanAdopt implements sse.Engine.
func (sseEngine) CanAdopt(r *http.Request) bool {
	web := webConnOf(r)
	return web != nil && web.poller != nil
}

// Adopt implements sse.Engine.
func (e sseEngine) Adopt(nc net.Conn, d *sse.Direct, r admission.Request, client netip.Addr, first []byte) {
	web, s := nc.(*webConn), e.pending(r, client)
	defer web.Close()
	if web.omit > 0 {
		d.OmitPrefix()
	}
	s.remote, s.early, s.stream = web.remote, first, d
	web.adopted = web.poller.adopt(web.Conn, s) == nil
}

func (e sseEngine) pending(r admission.Request, client netip.Addr) *pendingConn {
	r.ViaProxy = admission.ViaProxy(r.HTTP)
	r.Header, r.HTTP = admission.SelectHeaders(r.HTTP, e.blocking.sharedCore().admission.PassHeaders(r.Tenant)), nil
	return &pendingConn{Request: r, remote: admission.NotCounted, client: client, handshakeAt: time.Now()}
}
