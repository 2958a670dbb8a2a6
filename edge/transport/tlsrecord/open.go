package tlsrecord

import (
	"crypto/cipher"
	"io"
)

const (
	// maxUselessRecords limits consecutive empty records, ignored alerts and key updates.
	maxUselessRecords = 16
	// maxUpdates limits the peer's key updates between two calls to Cache.Sweep. Without it, a
	// peer could alternate key updates with single bytes of data. A key update takes 27 bytes to
	// send but several microseconds to process.
	maxUpdates = 32
)

// Open processes the next bytes from the peer and appends their application data to dst. The
// bytes need not end at a record boundary. Open does not modify or retain b, which must not
// overlap dst. It appends at most len(b) + MaxPlaintextBytes bytes.
//
// The error is io.EOF after close_notify, and an *Error if the peer has violated the protocol.
// The data that precedes the error is valid and is returned with it.
func (c *Conn) Open(dst, b []byte) ([]byte, error) {
	var aead cipher.AEAD // shared by the records in b, even if the cache is full
	for c.err == nil && len(b) > 0 {
		var record []byte
		record, b, c.err = c.nextRecord(b)
		if record == nil {
			break
		}
		if aead == nil || c.in.sequence == 0 { // a key update restarts the sequence
			aead, c.err = c.cache.cipher(&c.in, len(record)-c.in.overhead())
			if c.err != nil {
				break
			}
		}
		dst, c.err = c.openRecord(aead, dst, record)
	}
	return dst, c.err
}

// Err returns the error that Open has returned, if any.
func (c *Conn) Err() error { return c.err }

// nextRecord returns the next complete record and the bytes of b that follow it. If b does not
// complete a record, nextRecord buffers b and returns a nil record. The buffer grows with the
// bytes received, never with the length that the header declares.
func (c *Conn) nextRecord(b []byte) (record, rest []byte, err error) {
	if c.partial == nil && len(b) >= HeaderBytes && len(b) >= RecordBytes(b) {
		if err := c.checkHeader(b); err != nil {
			return nil, nil, err
		}
		return b[:RecordBytes(b)], b[RecordBytes(b):], nil
	}
	b = c.fillPartial(b, HeaderBytes)
	if len(c.partial) < HeaderBytes {
		return nil, nil, nil
	}
	if err := c.checkHeader(c.partial); err != nil {
		return nil, nil, err
	}
	b = c.fillPartial(b, RecordBytes(c.partial))
	if len(c.partial) < RecordBytes(c.partial) {
		return nil, nil, nil
	}
	record, c.partial = c.partial, nil
	return record, b, nil
}

// fillPartial moves bytes from b to c.partial until c.partial has the given size. It returns the
// rest of b.
func (c *Conn) fillPartial(b []byte, size int) []byte {
	n := min(len(b), max(size-len(c.partial), 0))
	c.partial = append(c.partial, b[:n]...)
	return b[n:]
}

func (c *Conn) checkHeader(header []byte) error {
	isKnownType := header[0] == typeData
	if header[0] == typeAlert || header[0] == typeHandshake {
		isKnownType = c.IsTLS12()
	}
	switch {
	case !isKnownType || header[1] != 3 || header[2] != 3:
		return ErrMalformed
	case RecordBytes(header) > HeaderBytes+maxCiphertextBytes:
		return ErrOversized
	}
	return nil
}

// open authenticates and decrypts one record. It appends the content to dst, without the padding
// and the content type (RFC 8446 §5.2 and §5.4).
func (k *keys) open(aead cipher.AEAD, dst, record []byte) (out []byte, kind byte, err error) {
	if k.layout != tls13 {
		return k.open12(aead, dst, record)
	}
	out, err = aead.Open(dst, k.nextNonce(), record[HeaderBytes:], record[:HeaderBytes])
	switch {
	case err != nil:
		return dst, 0, ErrForged
	case len(out)-len(dst) > MaxPlaintextBytes+1:
		return dst, 0, ErrOversized
	}
	for i := len(out) - 1; i >= len(dst); i-- {
		if out[i] != 0 {
			return out[:i], out[i], nil
		}
	}
	return dst, 0, ErrMalformed
}

// openRecord processes one complete record, and appends its application data to dst.
func (c *Conn) openRecord(aead cipher.AEAD, dst, record []byte) ([]byte, error) {
	out, kind, err := c.in.open(aead, dst, record)
	if err != nil {
		return dst, err
	}
	switch content := out[len(dst):]; {
	case kind == typeHandshake && c.IsTLS12():
		return dst, ErrRenegotiation
	case kind == typeHandshake:
		return dst, c.handleHandshake(content)
	case c.messageBytes > 0: // RFC 8446 §5.1: no other record may interrupt a handshake message
		return dst, ErrMalformed
	case kind == typeAlert:
		return dst, c.handleAlert(content)
	case kind != typeData:
		return dst, ErrMalformed
	case len(content) == 0:
		return dst, c.countUseless()
	}
	c.useless = 0
	return out, nil
}

func (c *Conn) countUseless() error {
	c.useless++
	if c.useless > maxUselessRecords {
		return ErrFlood
	}
	return nil
}

func (c *Conn) handleAlert(content []byte) error {
	switch {
	case len(content) != 2:
		return ErrMalformed
	case c.IsTLS12():
		return c.handleAlert12(content[0], Alert(content[1]))
	case Alert(content[1]) == CloseNotify:
		return io.EOF
	case Alert(content[1]) == userCanceled: // Java sends this alert before close_notify
		return c.countUseless()
	}
	return ErrPeerAlert
}

// handleHandshake processes a fragment of a handshake message. KeyUpdate is the only message that
// a client may send after the handshake. It may span several records, but it must end its record,
// because the bytes that follow it need the new key (RFC 8446 §5.1).
func (c *Conn) handleHandshake(fragment []byte) error {
	if len(fragment) == 0 || int(c.messageBytes)+len(fragment) > keyUpdateBytes {
		return ErrMalformed
	}
	for _, b := range fragment {
		if int(c.messageBytes) == len(keyUpdatePrefix) {
			c.messageBytes = 0
			return c.handleKeyUpdate(b)
		}
		if b != keyUpdatePrefix[c.messageBytes] {
			return ErrMalformed
		}
		c.messageBytes++
	}
	return nil
}

// handleKeyUpdate switches to the peer's next key. If the peer requests an update in return, Seal
// sends it before the next data. Any number of requests therefore cause a single response, and a
// peer that does not read cannot make the server queue responses (RFC 8446 §4.6.3).
func (c *Conn) handleKeyUpdate(requested byte) error {
	if requested > 1 {
		return ErrKeyUpdate
	}
	if epoch := c.cache.epoch.Load(); epoch != c.updatesEpoch {
		c.updatesEpoch, c.updates = epoch, 0
	}
	c.updates++
	if c.updates > maxUpdates {
		return ErrFlood
	}
	if err := c.countUseless(); err != nil {
		return err
	}
	if requested == 1 {
		c.updateRequested.Store(true)
	}
	return c.in.update()
}
