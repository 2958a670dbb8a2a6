package transport

import (
	"crypto/tls"
	"net"

	"hawser/edge/transport/tlsrecord"
)

// connKind classifies a connection by what an in-place upgrade can do with it.
type connKind uint8

const (
	// In the goroutine engine.
	kindOther connKind = iota
	kindTLS12
	kindMultiplexed

	// In the poll engine.
	kindWebSocket
	kindEventStream
	kindTunnel // relayed to another node over a resumable trunk

	kindGuest // relayed to this node; relay.Guests has the complete count
	kindCount
)

// blockingKind returns the kind of an HTTP/1 connection in the goroutine engine.
func blockingKind(nc net.Conn) connKind {
	if secure, ok := nc.(*tls.Conn); ok && !tlsrecord.Supports(secure.ConnectionState().CipherSuite) {
		return kindTLS12
	}
	return kindOther
}

// Kinds counts the open connections by whether an in-place upgrade keeps them open.
type Kinds struct {
	// Number of open connections that an in-place upgrade would keep open. The kind is "websocket", "event_stream" or
	// "relayed". A relayed client counts on both of its nodes.
	Carriable map[string]int `metric:"hawser_edge_carriable_connections" label:"kind"`
	// Number of open connections that an in-place upgrade would move or close. The kind is "tls12" (a CBC
	// cipher suite), "multiplexed" (HTTP/2 or HTTP/3), "relayed" (such a client that this node relays) or
	// "other" (the goroutine engine or FIPS 140 mode).
	Uncarriable map[string]int `metric:"hawser_edge_uncarriable_connections" label:"kind"`
}

// Kinds returns the current numbers of connections.
func (s *Server) Kinds() Kinds {
	polled := func(k connKind) int { return int(s.engine.sharedCore().kinds[k].Load()) }
	blocking := func(k connKind) int { return int(s.blockingEngine.sharedCore().kinds[k].Load()) }
	guests, otherGuests := s.guests.Count()
	if _, ok := s.engine.(carrierEngine); !ok {
		guests, otherGuests = 0, guests+otherGuests
	}
	return Kinds{
		Carriable: map[string]int{
			"websocket":    polled(kindWebSocket),
			"event_stream": polled(kindEventStream),
			"relayed":      guests + polled(kindTunnel),
		},
		Uncarriable: map[string]int{
			"tls12":       blocking(kindTLS12),
			"multiplexed": blocking(kindMultiplexed),
			"other":       blocking(kindOther),
			"relayed":     otherGuests + max(s.Tunnels()-polled(kindTunnel), 0),
		},
	}
}
