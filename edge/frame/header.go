package frame

import (
	"encoding/binary"
	"math"
)

// Header is a decoded frame header.
type Header struct {
	Op      Opcode
	FIN     bool
	RSV1    bool // marks a compressed message if permessage-deflate was negotiated
	Masked  bool
	Key     [4]byte // masking key; zero if Masked is false
	Offset  int     // offset of the payload from the start of the frame
	Payload int     // payload length in bytes
}

// Next parses the header of the frame at the start of b. The size result is the length of
// the whole frame, including the header, or 0 if the header is incomplete. The frame is
// complete if the size is nonzero and at most len(b).
//
// Next does not validate the frame, so b should already have passed a Guard. If the length
// overflows an int, the size is math.MaxInt.
func Next(b []byte) (h Header, size int) {
	if len(b) < 2 {
		return Header{}, 0
	}
	h = Header{
		Op:     Opcode(b[0] & maskOp),
		FIN:    b[0]&bitFIN != 0,
		RSV1:   b[0]&bitRSV1 != 0,
		Masked: b[1]&bitMask != 0,
		Offset: headerSize(b[1]),
	}
	if len(b) < h.Offset {
		return Header{}, 0
	}
	if h.Masked {
		h.Key = [4]byte(b[h.Offset-4 : h.Offset])
	}
	n := payloadLength(b)
	if n > math.MaxInt-MaxHeader {
		h.Payload = math.MaxInt - h.Offset
		return h, math.MaxInt
	}
	h.Payload = int(n)
	return h, h.Offset + h.Payload
}

// headerSize returns the length of a header whose second byte is b1.
func headerSize(b1 byte) int {
	size := 2
	switch b1 & maskLen {
	case length16:
		size += 2
	case length64:
		size += 8
	}
	if b1&bitMask != 0 {
		size += 4
	}
	return size
}

// payloadLength returns the payload length from a complete header.
func payloadLength(b []byte) uint64 {
	switch n := b[1] & maskLen; n {
	case length16:
		return uint64(binary.BigEndian.Uint16(b[2:]))
	case length64:
		return binary.BigEndian.Uint64(b[2:])
	default:
		return uint64(n)
	}
}

// Mask masks or unmasks p in place (RFC 6455 §5.3). key[0] applies to p[0].
func Mask(p []byte, key [4]byte) {
	k := binary.LittleEndian.Uint32(key[:])
	wide := widenMaskKey(k)
	for len(p) >= 8 {
		binary.LittleEndian.PutUint64(p, binary.LittleEndian.Uint64(p)^wide)
		p = p[8:]
	}
	for i := range p {
		p[i] ^= key[i&3]
	}
}

// widenMaskKey repeats a masking key to fill 64 bits.
func widenMaskKey(key uint32) uint64 { return uint64(key)<<32 | uint64(key) }
