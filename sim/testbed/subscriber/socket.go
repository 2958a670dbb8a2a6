package subscriber

import (
	"net"
	"net/http"

	"github.com/lxzan/gws"

	"hawser/proto/codec"
)

// socketProtocol is the client side of a WebSocket protocol. It keeps the client's position across
// connections.
type socketProtocol interface {
	path() string
	wire() codec.Protocol
	// greet sends the first messages of a connection.
	greet(send func([]byte))
	// handle processes a message from the server. It returns false if the client must reconnect.
	handle(message []byte, send func([]byte)) bool
}

// serveSocket speaks p on conn until the connection ends.
func serveSocket(conn net.Conn, p socketProtocol) {
	header := http.Header{}
	if name := p.wire().Subprotocol(); name != "" {
		header.Set("Sec-WebSocket-Protocol", name)
	}
	if raw, ok := p.(*rawProtocol); ok {
		header.Set("Authorization", "Bearer "+raw.client.Token())
	}
	h := &socketHandler{protocol: p}
	socket, _, err := gws.NewClientFromConn(h, &gws.ClientOption{
		Addr:             "ws://localhost" + p.path(), // the caller has already applied TLS
		RequestHeader:    header,
		HandshakeTimeout: connectTimeout,
	}, conn)
	if err != nil {
		return
	}
	opcode := gws.OpcodeBinary
	if p.wire().Text() {
		opcode = gws.OpcodeText
	}
	h.send = func(b []byte) { _ = socket.WriteMessage(opcode, b) } // a failed write also ends ReadLoop
	p.greet(h.send)
	socket.ReadLoop()
}

// socketHandler passes the messages of one WebSocket to its protocol.
type socketHandler struct {
	gws.BuiltinEventHandler
	protocol socketProtocol
	send     func([]byte)
	failed   bool
}

// OnPing implements gws.Event.
func (h *socketHandler) OnPing(socket *gws.Conn, payload []byte) {
	_ = socket.WritePong(payload) // a failed write also ends ReadLoop
}

// OnMessage implements gws.Event.
func (h *socketHandler) OnMessage(socket *gws.Conn, m *gws.Message) {
	defer m.Close()
	if !h.failed && !h.protocol.handle(m.Bytes(), h.send) {
		h.failed = true
		socket.NetConn().Close()
	}
}
