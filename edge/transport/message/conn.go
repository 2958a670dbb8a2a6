package message

import (
	"hawser/actors/outbox"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

// Conn receives the events of one connection from its engine. In a node, it is an
// actors.Conn. The engine makes all calls in order from the goroutine that reads the
// socket. The methods must not block on the network.
type Conn interface {
	// Message delivers a complete data message. The payload is valid only during the call.
	Message(text bool, payload []byte)
	// Receive is called instead of Message if a Peek has already decoded the first message.
	Receive(commands []*clientv1.ClientMessage, payloadBytes int)
	// Ping and Pong deliver control frames. The payload is valid only during the call.
	Ping(payload []byte)
	Pong(payload []byte)
	// Fail reports that the client violated the protocol. The engine does not deliver any
	// further frames.
	Fail(code cause.Code)
	// SocketEnded reports that the socket has closed, and is always the last call. The code
	// argument is the client's close code. If the client did not send a close frame, the
	// code is cause.PeerLost, and the "end" argument describes how the connection ended.
	// The socket argument is the kernel's SO_COOKIE value, or 0.
	SocketEnded(code cause.Code, end cause.End, socket uint64)
	// Outbox returns the queue of frames for the engine to write.
	Outbox() *outbox.Outbox
}

// Host is the socket that owns a Reader. It handles the closing handshake and provides the
// engine's shared resources.
type Host interface {
	// Closing reports whether the server has queued its close frame. From then on, the
	// Reader ignores all frames except the client's close frame.
	Closing() bool
	// Closed is called when the client's close frame arrives.
	Closed(code cause.Code)
	// CountRead records the size of one data frame.
	CountRead(bytes int)
	// Assemblers returns the engine's pool of assemblers.
	Assemblers() *Assemblers
}
