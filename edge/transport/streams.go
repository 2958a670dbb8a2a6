package transport

import (
	"net"
	"net/netip"
	"time"

	"hawser/edge/transport/admission"
	"hawser/edge/transport/sse"
)

// streamEngine serves event streams. Admission has counted the HTTP request of each stream,
// so the connection behind it is not counted again.
type streamEngine struct{ adopter }

var _ sse.Engine = streamEngine{}

// Serve implements eventstream.Engine.
func (e streamEngine) Serve(nc net.Conn, r admission.Request, client netip.Addr) error {
	common := e.common()
	r.ViaProxy = admission.ViaProxy(r.HTTP)
	r.Header, r.HTTP = admission.Select(r.HTTP, common.config.PassHeaders), nil
	common.conns.Add(1)
	err := e.adopt(nc, &pendingConn{Request: r, remote: admission.NotCounted, client: client, shaken: time.Now()})
	if err != nil {
		e.leave(admission.NotCounted)
	}
	return err
}
