package protocols

import (
	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/codec"
)

// RawPaths admits the clients that speak their application's own protocol. Its methods do not
// block, and are safe for concurrent use.
type RawPaths interface {
	// Match reports whether an escaped URL path below /ws/ is raw, and returns the path's settings.
	Match(path string) (p codec.Protocol, subprotocols []string, ok bool)
	// Approve decides on a handshake, and calls done exactly once within a bounded time.
	Approve(tenant string, h ports.Handshake, done func(*session.Approval, error))
}
