package ports

import "hawser/proto/cause"

// Router forwards client RPCs to gRPC services. RPCs without a matching route go to the
// Broker instead. The methods return immediately and may be called from any goroutine.
type Router interface {
	// Call starts an RPC. If the method has no route, Call does nothing and returns false.
	Call(c Call) bool
	// ControlStream applies flow control to a connection's streaming RPC. It allows the
	// service to send the given number of additional responses. If end is true,
	// ControlStream cancels the RPC, and only the final response follows. ControlStream has
	// no effect if the RPC has already ended.
	ControlStream(conn any, id uint32, messages int, end bool)
	// EndStreams ends all of a connection's streaming RPCs with the given StatusError and
	// returns their ids. Unary calls continue.
	EndStreams(conn any, why error) (ids []uint32)
	// Authenticates reports whether a gRPC service must authenticate an anonymous
	// connection before the connection's session opens.
	Authenticates() bool
	// Leave cancels all RPCs of a connection that has closed. It is called when the unary calls have
	// finished, or when the user is removed, and may be called more than once.
	Leave(conn any)
}

// Call describes a client's RPC.
type Call struct {
	Conn                  any // identifies the connection in ControlStream, EndStreams and Leave
	ID                    uint32
	Tenant, Session, User string
	Method                string
	Path                  string // copied from Handshake.Path
	Trace                 string // the client's traceparent, if any
	Claims                []byte // the user's claims to pass to the backend, or nil
	Data                  []byte
	// Unauthenticated is true if no service has authenticated the connection yet. The
	// Router must then accept only calls to a route that authenticates clients. It must
	// reject all other calls, even if their method does not match any route.
	Unauthenticated bool
	// Stream is the number of responses that the client initially accepts from a streaming
	// RPC. It is 0 for a unary call.
	Stream int
	// Respond delivers a response to the client. It may be called on any goroutine, but
	// never concurrently. Every RPC ends with a final response that has More == false.
	Respond func(Response)
	// HasRoom reports whether the connection's outbox has room for the given number of bytes.
	// A streaming RPC uses it to pause while the client is behind.
	HasRoom func(bytes int) bool
}

// Response is a service's response to a Call.
type Response struct {
	Data []byte
	More bool // true if another response follows
	Err  error
	// Authenticated is true if an authenticating service has accepted the connection. User
	// is the user id that the service returned, if any.
	Authenticated bool
	User          string
	// Close, if not zero, is the cause with which to close the connection after the
	// response is sent.
	Close cause.Code
}
