package bench

import (
	"bytes"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"iter"
	"net"

	"hawser/edge/transport/tlsrecord"
)

// tlsClient is the TLS state of one peer. crypto/tls performs the handshake and the HTTP
// upgrade, and package tlsrecord then continues the connection. An established connection
// therefore needs neither a goroutine nor a buffer. All methods are called with loop.mu held.
type tlsClient struct {
	records   tlsrecord.Conn
	handshake *tlsHandshake // nil once the connection is established
}

// tlsHandshake runs crypto/tls as a coroutine of the event loop. It is also the net.Conn that
// crypto/tls uses, and its Read method suspends the coroutine until more bytes arrive.
type tlsHandshake struct {
	net.Conn // always nil; crypto/tls calls only Read and Write during these steps
	socket   socket

	resume  func() (struct{}, bool) // returns false when the coroutine has finished
	stop    func()
	suspend func(struct{}) bool

	input         []byte // received bytes that crypto/tls has not read yet
	read, written tlsrecord.Position

	// Results of the coroutine.
	state    tls.ConnectionState
	response []byte // the HTTP response header, and any data in the same record
	err      error
}

// startTLS sends the first message of the TLS handshake.
func (l *loop) startTLS(p *peer) error {
	h := &tlsHandshake{socket: p.socket}
	h.resume, h.stop = iter.Pull(func(suspend func(struct{}) bool) {
		h.suspend = suspend
		h.err = h.run(l.swarm.tls, p.visit.request(l.swarm), l)
	})
	p.tls = &tlsClient{handshake: h}
	h.resume()
	return h.err
}

// run performs the handshake, sends the upgrade request and reads the response header.
func (h *tlsHandshake) run(base *tls.Config, request []byte, l *loop) error {
	config := base.Clone()
	config.KeyLogWriter = secretLog{h}
	conn := tls.Client(h, config)
	if _, err := conn.Write(request); err != nil {
		return fmt.Errorf("TLS handshake: %w", err)
	}
	h.state = conn.ConnectionState()
	for !bytes.Contains(h.response, []byte("\r\n\r\n")) && len(h.response) <= maxHead {
		// The buffer holds a whole record, so crypto/tls keeps no decrypted data. Other
		// handshakes can share it, because a call that writes to it does not suspend afterwards.
		n, err := conn.Read(l.record[:])
		if err != nil {
			return err
		}
		h.response = append(h.response, l.record[:n]...)
	}
	return nil
}

// Read implements net.Conn. It never returns bytes of two records in one call, because
// crypto/tls would keep the second record in its own buffer.
func (h *tlsHandshake) Read(b []byte) (int, error) {
	for len(h.input) == 0 {
		if !h.suspend(struct{}{}) {
			return 0, io.ErrUnexpectedEOF
		}
	}
	n := followRecord(&h.read.Record, h.input[:min(len(b), len(h.input))])
	copy(b, h.input[:n])
	h.input = h.input[n:]
	return n, nil
}

// Write implements net.Conn.
func (h *tlsHandshake) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		rest = rest[followRecord(&h.written.Record, rest):]
	}
	return len(b), h.socket.write(b)
}

// followRecord keeps the most recent TLS record of a byte stream in *record. It consumes b up to
// the end of the current header or record, and returns the number of bytes consumed.
func followRecord(record *[]byte, b []byte) int {
	size := tlsrecord.HeaderBytes
	if len(*record) >= size {
		size = tlsrecord.RecordBytes(*record)
		if len(*record) == size {
			*record, size = (*record)[:0], tlsrecord.HeaderBytes
		}
	}
	n := min(size-len(*record), len(b))
	*record = append(*record, b[:n]...)
	return n
}

// secretLog collects the traffic secrets of one handshake from lines of the form "label
// client_random secret".
type secretLog struct{ handshake *tlsHandshake }

// Write implements io.Writer.
func (s secretLog) Write(line []byte) (n int, err error) {
	fields := bytes.Fields(line)
	switch string(fields[0]) {
	case "CLIENT_TRAFFIC_SECRET_0":
		s.handshake.written.Secret, err = hex.AppendDecode(nil, fields[2])
	case "SERVER_TRAFFIC_SECRET_0":
		s.handshake.read.Secret, err = hex.AppendDecode(nil, fields[2])
	}
	return len(line), err
}

// decrypt processes bytes from the socket and returns their plaintext, which is valid until the
// next call on the same loop. The plaintext is valid even if there is an error.
func (c *tlsClient) decrypt(l *loop, b []byte) (_ []byte, err error) {
	l.plain = l.plain[:0]
	if h := c.handshake; h != nil {
		h.input = b
		if _, waiting := h.resume(); waiting {
			return nil, nil
		}
		c.handshake = nil
		if h.err != nil {
			return nil, h.err
		}
		if err := c.records.Init(l.swarm.ciphers, h.state.CipherSuite, h.read, h.written); err != nil {
			return nil, err
		}
		l.negotiated = negotiated{h.state.CipherSuite, h.state.CurveID}
		l.plain, b = append(l.plain, h.response...), h.input
	}
	if l.plain, err = c.records.Open(l.plain, b); errors.Is(err, io.EOF) {
		err = errors.New("the server closed the TLS connection")
	}
	return l.plain, err
}

// encrypt returns b as TLS records, which are valid until the next call on the same loop.
func (c *tlsClient) encrypt(l *loop, b []byte) (_ []byte, err error) {
	for l.sealed = l.sealed[:0]; len(b) > 0 && err == nil; {
		n := min(len(b), tlsrecord.MaxPlaintextBytes)
		l.sealed, err = c.records.Seal(l.sealed, b[:n])
		b = b[n:]
	}
	return l.sealed, err
}

// close ends an unfinished handshake. It does nothing if c is nil.
func (c *tlsClient) close() {
	if c != nil && c.handshake != nil {
		c.handshake.stop()
		c.handshake = nil
	}
}

// negotiated holds the algorithms of a TLS connection. It is zero without TLS.
type negotiated struct {
	suite uint16
	group tls.CurveID
}

// describeTLS returns the algorithms of a recent connection, or "" if there is none.
func (s *swarm) describeTLS() (text string) {
	s.forEachLoop(func(l *loop) {
		if n := l.negotiated; n.suite != 0 {
			text = fmt.Sprintf("TLS 1.3 with %s and %s, without session resumption",
				n.group, tls.CipherSuiteName(n.suite))
		}
	})
	return text
}
