package message

import (
	"hawser/actors/outbox"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

// Conn is a connection as its engine calls it; the node's is an actors.Conn. All
// calls come from the goroutine that reads the socket, in order; none may block on
// the network.
type Conn interface {
	// Message is one whole data message; payload is valid during the call.
	Message(text bool, payload []byte)
	// Receive is Message for the first one, where it has been decoded.
	Receive(commands []*clientv1.ClientMessage, payloadBytes int)
	// Ping and Pong are control frames; payload is valid during the call.
	Ping(payload []byte)
	Pong(payload []byte)
	// Violate says that the client broke the protocol. The engine reads no
	// further frame.
	Violate(code cause.Code)
	// SocketEnded is the last call: the socket is gone. code is the client's close
	// code, or cause.PeerLost: end is then how the socket ended. socket is what the
	// kernel calls it (SO_COOKIE), or 0.
	SocketEnded(code cause.Code, end cause.End, socket uint64)
	// Outbox holds what the engine has to write.
	Outbox() *outbox.Outbox
}

// Host is the socket around a Reader: it does what follows when the client closes.
type Host interface {
	// Closing reports whether a close frame is queued: then only the client's
	// is of interest.
	Closing() bool
	// Closed is called when the client's close frame has come.
	Closed(code cause.Code)
	// CountRead counts the bytes of one data frame.
	CountRead(bytes int)
	// Inflows are the engine's.
	Inflows() *Inflows
}
