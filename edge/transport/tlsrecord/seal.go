package tlsrecord

import (
	"fmt"
	"slices"
)

// maxRecordsPerKey is the number of records after which Seal updates the key. RFC 8446 §5.5
// allows 2^24.5 full records with AES-GCM.
const maxRecordsPerKey = 1 << 23

// Seal appends to dst one record that contains the concatenation of the parts, whose total size
// must not exceed MaxPlaintextBytes. If a key update is due, a KeyUpdate record precedes it. The
// parts must not overlap dst.
func (c *Conn) Seal(dst []byte, parts ...[]byte) ([]byte, error) {
	isUpdateDue := c.out.sequence >= maxRecordsPerKey || c.updateRequested.Load()
	if isUpdateDue && c.out.layout == tls13 {
		c.updateRequested.Store(false)
		var err error
		if dst, err = c.sealRecord(dst, typeHandshake, []byte(keyUpdatePrefix+"\x00")); err != nil {
			return dst, err
		}
		if err := c.out.update(); err != nil {
			return dst, err
		}
	}
	return c.sealRecord(dst, typeData, parts...)
}

// SealAlert appends an alert record to dst and closes the writing half.
func (c *Conn) SealAlert(dst []byte, a Alert) ([]byte, error) {
	defer c.out.clear()
	level := byte(levelFatal)
	if a == CloseNotify {
		level = levelWarning
	}
	return c.sealRecord(dst, typeAlert, []byte{level, byte(a)})
}

// sealRecord appends one record to dst, and encrypts it in place. It adds no padding.
func (c *Conn) sealRecord(dst []byte, kind byte, parts ...[]byte) ([]byte, error) {
	size := 0
	for _, part := range parts {
		size += len(part)
	}
	if size > MaxPlaintextBytes {
		return dst, fmt.Errorf("tlsrecord: %d bytes do not fit in one record", size)
	}
	aead, err := c.cache.cipher(&c.out, size)
	if err != nil {
		return dst, err
	}
	if c.out.layout != tls13 {
		return c.out.seal12(aead, dst, kind, size, parts), nil
	}
	length := size + 1 + tagBytes
	dst = append(slices.Grow(dst, HeaderBytes+length), typeData, 3, 3, byte(length>>8), byte(length))
	body := len(dst)
	for _, part := range parts {
		dst = append(dst, part...)
	}
	dst = append(dst, kind)
	sealed := aead.Seal(dst[body:body], c.out.nextNonce(), dst[body:], dst[body-HeaderBytes:body])
	return dst[:body+len(sealed)], nil
}
