package wsconform

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"strings"
)

// Dial is a function that opens a connection and completes the WebSocket handshake.
type Dial func() (net.Conn, error)

// Offer is like Dial, but it sends the given extensions in the Sec-WebSocket-Extensions
// header. It also returns the value of that header in the response.
type Offer func(extensions string) (conn net.Conn, agreed string, err error)

// The example key and accept value from RFC 6455 §1.3.
const (
	sampleKey    = "dGhlIHNhbXBsZSBub25jZQ=="
	sampleAccept = "s3pPLMBiTxaQ9kYGzzhZRbK+xOo="
)

// Handshake performs the WebSocket opening handshake on conn. Afterward, use the returned
// connection instead of conn, because it holds any bytes that were read past the end of the
// response. The "target" parameter is the path and query. The "extra" parameter holds
// complete header lines such as "Sec-WebSocket-Protocol: x". Handshake closes conn on
// error.
func Handshake(conn net.Conn, target string, extra ...string) (net.Conn, error) {
	conn, _, err := HandshakeOffer(conn, target, "", extra...)
	return conn, err
}

// HandshakeOffer is like Handshake, but it also offers the given extensions, if any, and
// returns the extensions that the server accepted.
func HandshakeOffer(conn net.Conn, target, extensions string, extra ...string) (_ net.Conn, agreed string, err error) {
	if extensions != "" {
		extra = append(extra, "Sec-WebSocket-Extensions: "+extensions)
	}
	lines := append([]string{
		"GET " + target + " HTTP/1.1",
		"Host: " + conn.RemoteAddr().String(),
		"Connection: Upgrade",
		"Upgrade: websocket",
		"Sec-WebSocket-Version: 13",
		"Sec-WebSocket-Key: " + sampleKey,
	}, extra...)
	br := bufio.NewReader(conn)
	header, err := exchangeHandshake(conn, br, strings.Join(lines, "\r\n")+"\r\n\r\n")
	if err != nil {
		conn.Close()
		return nil, "", err
	}
	return &bufferedConn{Conn: conn, br: br}, strings.Join(header.Values("Sec-WebSocket-Extensions"), ", "), nil
}

// exchangeHandshake sends the upgrade request, validates the response and returns the
// response headers.
func exchangeHandshake(conn net.Conn, br *bufio.Reader, request string) (http.Header, error) {
	if _, err := conn.Write([]byte(request)); err != nil {
		return nil, fmt.Errorf("wsconform: handshake: %w", err)
	}
	answer, err := http.ReadResponse(br, nil)
	if err != nil {
		return nil, fmt.Errorf("wsconform: handshake: %w", err)
	}
	if answer.StatusCode != http.StatusSwitchingProtocols || answer.Header.Get("Sec-WebSocket-Accept") != sampleAccept {
		return nil, fmt.Errorf("wsconform: handshake: got %s and accept key %q", answer.Status, answer.Header.Get("Sec-WebSocket-Accept"))
	}
	return answer.Header, nil
}

// bufferedConn is a net.Conn that reads through the same buffer that was used to read the
// handshake response.
type bufferedConn struct {
	net.Conn
	br *bufio.Reader
}

// Read implements net.Conn.
func (c *bufferedConn) Read(p []byte) (int, error) { return c.br.Read(p) }
