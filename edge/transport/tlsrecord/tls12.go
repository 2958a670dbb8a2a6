package tlsrecord

import (
	"crypto/cipher"
	"crypto/hmac"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
)

// This file has the parts of TLS 1.2 (RFC 5246) that differ from TLS 1.3. The header shows the content
// type, the sequence number is part of the additional data, and the keys are never updated.

const (
	// RandomBytes is the size of the random value in a ClientHello or a ServerHello.
	RandomBytes = 32

	masterBytes     = 48 // RFC 5246 §8.1
	saltBytes       = 4  // the implicit part of an AES-GCM nonce, RFC 5288 §3
	explicitBytes   = 8  // the part of an AES-GCM nonce that each record contains
	additionalBytes = 13 // RFC 5246 §6.2.3.3
)

// ExpandMaster returns the values of Position.Secret for a TLS 1.2 connection. Each consists of
// the direction's key and IV (RFC 5246 §6.3). The caller should overwrite them after Init.
func ExpandMaster(
	id uint16,
	master Secret,
	clientRandom, serverRandom [RandomBytes]byte,
) (client, server Secret, err error) {
	s, known := suites[id]
	if !known || s.layout == tls13 || len(master) != masterBytes {
		return nil, nil, fmt.Errorf("tlsrecord: unsupported cipher suite %#04x with a master secret of %d bytes",
			id, len(master))
	}
	seed := slices.Concat([]byte("key expansion"), serverRandom[:], clientRandom[:])
	block := s.prf(master, seed, 2*(s.keyBytes+s.ivBytes()))
	defer clear(block[:cap(block)])
	clientKey, serverKey, ivs := block[:s.keyBytes], block[s.keyBytes:2*s.keyBytes], block[2*s.keyBytes:]
	return slices.Concat(clientKey, ivs[:s.ivBytes()]), slices.Concat(serverKey, ivs[s.ivBytes():]), nil
}

// prf returns n bytes of P_hash (RFC 5246 §5). The seed starts with the label.
func (s suite) prf(secret, seed []byte, n int) []byte {
	mac := hmac.New(s.hash, secret)
	out := make([]byte, 0, n+mac.Size())
	for a := seed; len(out) < n; {
		mac.Reset()
		mac.Write(a)
		a = mac.Sum(nil)
		mac.Reset()
		mac.Write(a)
		mac.Write(seed)
		out = mac.Sum(out)
	}
	return out[:n]
}

// ivBytes returns the size of a direction's IV in the key block of TLS 1.2.
func (s suite) ivBytes() int {
	if s.layout == tls12GCM {
		return saltBytes
	}
	return len(keys{}.iv) // RFC 7905 §2
}

// IsTLS12 reports whether the connection uses TLS 1.2. It belongs to the reading half.
func (c *Conn) IsTLS12() bool { return c.in.layout != tls13 }

// additionalData returns what the next record authenticates besides its content. The result is stored
// in k.secret, which TLS 1.2 does not use, because a local array would escape to the heap.
func (k *keys) additionalData(kind byte, contentBytes int) []byte {
	data := binary.BigEndian.AppendUint64(k.secret[:0:additionalBytes], k.sequence)
	return append(data, kind, 3, 3, byte(contentBytes>>8), byte(contentBytes))
}

// open12 is like open.
func (k *keys) open12(aead cipher.AEAD, dst, record []byte) (out []byte, kind byte, err error) {
	kind, size := record[0], len(record)-k.overhead()
	if size < 0 {
		return dst, 0, ErrForged
	}
	if size > MaxPlaintextBytes {
		return dst, 0, ErrOversized
	}
	additional := k.additionalData(kind, size)
	nonce, body := k.nextNonce(), record[HeaderBytes:]
	if k.layout == tls12GCM { // the peer may choose any explicit part
		copy(nonce[saltBytes:], body)
		body = body[explicitBytes:]
	}
	if out, err = aead.Open(dst, nonce, body, additional); err != nil {
		return dst, 0, ErrForged
	}
	return out, kind, nil
}

// seal12 appends a record with content of the given size to dst. With AES-GCM, the explicit part of the
// nonce is the sequence number, as in crypto/tls.
func (k *keys) seal12(aead cipher.AEAD, dst []byte, kind byte, size int, parts [][]byte) []byte {
	length := size + k.overhead() - HeaderBytes
	dst = append(slices.Grow(dst, HeaderBytes+length), kind, 3, 3, byte(length>>8), byte(length))
	additional := k.additionalData(kind, size)
	nonce := k.nextNonce()
	if k.layout == tls12GCM {
		dst = append(dst, nonce[saltBytes:]...)
	}
	body := len(dst)
	for _, part := range parts {
		dst = append(dst, part...)
	}
	sealed := aead.Seal(dst[body:body], nonce, dst[body:], additional)
	return dst[:body+len(sealed)]
}

// continuesNonces reports whether a record that k has just opened has the nonce that seal12 would have
// chosen. Otherwise the previous writer might already have used the nonces of later sequence numbers.
func (k *keys) continuesNonces(record []byte) bool {
	return k.layout != tls12GCM || binary.BigEndian.Uint64(record[HeaderBytes:]) == k.sequence-1
}

// handleAlert12 is like handleAlert. TLS 1.2 permits warnings, which are ignored (RFC 5246 §7.2).
func (c *Conn) handleAlert12(level byte, a Alert) error {
	switch {
	case a == CloseNotify:
		return io.EOF
	case level == levelWarning:
		return c.countUseless()
	case level == levelFatal:
		return ErrPeerAlert
	}
	return ErrMalformed
}
