package transport

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"
	"github.com/quic-go/quic-go/quicvarint"

	"hawser/edge/frame"
	"hawser/edge/transport/admission"
)

// overHTTP3 can be passed in place of an engine name. It selects the goroutine engine over
// HTTP/3.
const overHTTP3 = "http3"

// servePackets opens a UDP socket at addr and returns a function that serves HTTP/3 on it.
func servePackets(t *testing.T, s *Server, addr string) func() {
	t.Helper()
	pc, err := net.ListenPacket("udp", addr)
	if err != nil {
		t.Fatal(err)
	}
	return func() {
		defer pc.Close()
		if err := s.ServeHTTP3(pc); err != nil {
			t.Errorf("ServeHTTP3: %v", err)
		}
	}
}

type quicLink struct{ *quic.Conn }

// Close implements io.Closer.
func (l quicLink) Close() error { return l.CloseWithError(0, "") }

// connectHTTP3 is the HTTP/3 version of connect.
func (b *bridge) connectHTTP3() error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	conn, err := quic.DialAddr(ctx, b.host,
		&tls.Config{InsecureSkipVerify: true, NextProtos: []string{http3.NextProtoH3}}, nil)
	if err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.conn, b.server = quicLink{conn}, new(http3.Transport).NewClientConn(conn)
	return nil
}

// quicClient is a client that reconnects using the state from its previous connection. That
// state consists of a session ticket and an address validation token.
type quicClient struct {
	quic.TokenStore
	tls    *tls.Config
	tokens atomic.Int32
}

func newQUICClient() *quicClient {
	return &quicClient{
		TokenStore: quic.NewLRUTokenStore(1, 1),
		tls: &tls.Config{
			InsecureSkipVerify: true,
			ServerName:         "hawser.test",
			NextProtos:         []string{http3.NextProtoH3},
			ClientSessionCache: tls.NewLRUClientSessionCache(1),
		},
	}
}

// Put implements quic.TokenStore.
func (c *quicClient) Put(key string, token *quic.ClientToken) {
	c.TokenStore.Put(key, token)
	c.tokens.Add(1)
}

// appendHandshake appends the HEADERS frame of a WebSocket handshake, followed by a DATA
// frame. The quic-go client cannot send these frames as early data, because it waits for
// the server's SETTINGS frame.
func appendHandshake(b, data []byte) []byte {
	section := []byte{0, 0} // RFC 9204 §4.5.1: no dynamic table
	for _, field := range [][2]string{
		{":method", "CONNECT"},
		{":protocol", "websocket"},
		{":scheme", "https"},
		{":authority", "hawser.test"},
		{":path", "/ws/demo"},
		{"sec-websocket-version", "13"},
		{"sec-websocket-protocol", "hawser.v1.json"},
	} {
		if n := byte(len(field[0])); n < 7 { // §4.5.6: a literal name, whose length uses a 3-bit prefix
			section = append(section, 0x20|n)
		} else {
			section = append(section, 0x27, n-7)
		}
		section = append(append(append(section, field[0]...), byte(len(field[1]))), field[1]...)
	}
	b = append(quicvarint.Append(append(b, 0x01), uint64(len(section))), section...)
	return append(quicvarint.Append(append(b, 0x00), uint64(len(data))), data...)
}

// connect opens a session. It waits until the client has a ticket and a token for
// reconnecting, and until the server has counted the handshake.
func (c *quicClient) connect(r *rig, addr string) {
	t := r.t
	t.Helper()
	tokens, secured := c.tokens.Load(), r.counts.shaken(false)+r.counts.shaken(true)
	conn, err := quic.DialAddrEarly(t.Context(), addr, c.tls, &quic.Config{TokenStore: c})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.CloseWithError(0, "")
	stream, err := conn.OpenStream()
	if err != nil {
		t.Fatal(err)
	}
	stream.SetDeadline(time.Now().Add(patience))
	if _, err := stream.Write(appendHandshake(nil,
		frame.AppendMasked(nil, frame.Text, []byte(`{"id":1,"connect":{}}`), [4]byte{1, 2, 3, 4}))); err != nil {
		t.Fatal(err)
	}
	for got := []byte(nil); !bytes.Contains(got, []byte(`"connected"`)); {
		b := make([]byte, 512)
		n, err := stream.Read(b)
		got = append(got, b[:n]...)
		if err != nil {
			t.Fatalf("got %q, %v, want connected", got, err)
		}
	}
	r.until("the client has a ticket and a token", func() bool {
		_, ticket := c.tls.ClientSessionCache.Get(c.tls.ServerName)
		return ticket && c.tokens.Load() > tokens && r.counts.shaken(false)+r.counts.shaken(true) > secured
	})
}

// TestHTTP3_Refused verifies that a full node refuses a new connection before doing any
// cryptography, and that it ignores packets that are not QUIC.
func TestHTTP3_Refused(t *testing.T) {
	r := newRig(t, overHTTP3, rigOptions{edge: func(c *Config) { c.Limits = admission.Limits{MaxConns: 1} }})
	stranger, err := net.Dial("udp", r.secure)
	if err != nil {
		t.Fatal(err)
	}
	defer stranger.Close()
	fmt.Fprint(stranger, "GET / HTTP/1.1\r\n\r\n")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var refused *quic.TransportError
	if _, err := quic.DialAddr(ctx, r.secure, newQUICClient().tls, nil); !errors.As(err, &refused) ||
		refused.ErrorCode != quic.ConnectionRefused {
		t.Errorf("got %v, want the connection refused", err)
	}
	r.connected(t) // uses the existing connection
}
