package frame

import (
	"encoding/binary"
	"fmt"
	"unicode/utf8"

	"hawser/proto/cause"
)

// Opcode is the type of a frame (RFC 6455 §5.2).
type Opcode uint8

// The opcodes. 3–7 and 11–15 are reserved.
const (
	Continuation Opcode = 0
	Text         Opcode = 1
	Binary       Opcode = 2
	Close        Opcode = 8
	Ping         Opcode = 9
	Pong         Opcode = 10
)

// Control reports whether op is a control opcode. Control frames cannot be fragmented,
// carry at most MaxControlPayload bytes, and may appear between the fragments of a message.
func (op Opcode) Control() bool { return op&8 != 0 }

// Data reports whether op starts a message.
func (op Opcode) Data() bool { return op == Text || op == Binary }

// Size limits in bytes, from RFC 6455 §5.2 and §5.5.
const (
	MaxControlPayload = 125                   // maximum payload of a ping, pong or close frame
	MaxCloseReason    = MaxControlPayload - 2 // maximum length of the reason that follows a close frame's 2-byte status code
	MaxHeader         = 14                    // 2 fixed bytes, a 64-bit length and a masking key
)

// The bits of the first two header bytes, RFC 6455 §5.2.
const (
	bitFIN  = 0x80
	bitRSV1 = 0x40 // marks a compressed message (RFC 7692 §6)
	bitRSV2 = 0x20
	bitRSV3 = 0x10
	maskOp  = 0x0f
	bitMask = 0x80
	maskLen = 0x7f

	length16 = 126 // the length is in the next 2 bytes
	length64 = 127 // the length is in the next 8 bytes

	max16 = 1<<16 - 1 // the largest length that fits in 2 bytes
)

// Append appends an unmasked final frame, as sent by a server, to dst and returns the
// extended slice. It panics if the payload of a control frame exceeds MaxControlPayload.
func Append(dst []byte, op Opcode, payload []byte) []byte {
	dst = appendHeader(dst, op, len(payload), 0)
	return append(dst, payload...)
}

// AppendCompressed is like Append, but marks the frame as compressed (RFC 7692 §6). The
// payload must already be compressed.
func AppendCompressed(dst []byte, op Opcode, payload []byte) []byte {
	start := len(dst)
	dst = Append(dst, op, payload)
	dst[start] |= bitRSV1
	return dst
}

// AppendMasked is like Append, but appends a masked frame, as sent by a client. The masking
// key must be new and unpredictable for each frame (RFC 6455 §5.3). AppendMasked does not
// modify the payload.
func AppendMasked(dst []byte, op Opcode, payload []byte, key [4]byte) []byte {
	dst = appendHeader(dst, op, len(payload), bitMask)
	dst = append(dst, key[:]...)
	start := len(dst)
	dst = append(dst, payload...)
	Mask(dst[start:], key)
	return dst
}

// AppendClose appends an unmasked close frame. Like AppendClosePayload, it truncates a long
// reason.
func AppendClose(dst []byte, code cause.Code, reason string) []byte {
	var room [MaxControlPayload]byte
	return Append(dst, Close, AppendClosePayload(room[:0], code, reason))
}

// AppendClosePayload appends the payload of a close frame. It truncates the reason to
// MaxCloseReason bytes at a character boundary. It does not append anything for
// cause.NoStatus or cause.PeerLost, because RFC 6455 §7.4.1 forbids sending those codes.
func AppendClosePayload(dst []byte, code cause.Code, reason string) []byte {
	if code == cause.NoStatus || code == cause.PeerLost {
		return dst
	}
	dst = binary.BigEndian.AppendUint16(dst, uint16(code))
	return append(dst, truncateUTF8(reason, MaxCloseReason)...)
}

// truncateUTF8 truncates s to the given number of bytes without splitting a UTF-8 character.
func truncateUTF8(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	for limit > 0 && !utf8.RuneStart(s[limit]) {
		limit--
	}
	return s[:limit]
}

// Size returns the length in bytes of an unmasked frame with an n-byte payload.
func Size(n int) int {
	switch {
	case n < length16:
		return 2 + n
	case n <= max16:
		return 4 + n
	default:
		return 10 + n
	}
}

// appendHeader appends the header of a final frame. It uses the shortest length encoding,
// as RFC 6455 §5.2 requires. The mask argument must be bitMask or 0.
func appendHeader(dst []byte, op Opcode, n int, mask byte) []byte {
	if op.Control() && n > MaxControlPayload {
		panic(fmt.Sprintf("frame: control frame with opcode %d has a %d-byte payload; the limit is %d", op, n, MaxControlPayload))
	}
	dst = append(dst, bitFIN|byte(op))
	switch {
	case n < length16:
		return append(dst, mask|byte(n))
	case n <= max16:
		dst = append(dst, mask|length16)
		return binary.BigEndian.AppendUint16(dst, uint16(n))
	default:
		dst = append(dst, mask|length64)
		return binary.BigEndian.AppendUint64(dst, uint64(n))
	}
}
