package stamp

import (
	"bytes"
	"strconv"
	"time"
)

// A stamp is the start of a payload: number and time in hexadecimal of fixed
// width, inside a JSON string, so that a payload is the same bytes in both
// subprotocols.
//
//	"0000002a 000000012a05f200 xxxx…"
const (
	numberAt = 1 // offset, after the quote
	timeAt   = numberAt + 8 + 1
	stampEnd = timeAt + 16
	// MinBytes is a payload of a stamp and the quotes only.
	MinBytes = stampEnd + 1
)

// NewPayload returns a payload of size bytes, at least MinBytes.
func NewPayload(size int) []byte {
	b := bytes.Repeat([]byte{'x'}, max(size, MinBytes))
	b[0], b[len(b)-1] = '"', '"'
	b[timeAt-1] = ' '
	if len(b) > MinBytes {
		b[stampEnd] = ' '
	}
	Put(b, 0, 0)
	return b
}

// Put writes a number and a time into a payload.
func Put(payload []byte, number uint32, at time.Duration) {
	putHex(payload[numberAt:numberAt+8], uint64(number))
	putHex(payload[timeAt:stampEnd], uint64(at))
}

// Read returns the number and the time of a payload. ok is false for a payload that is not ours.
func Read(payload []byte) (number uint32, at time.Duration, ok bool) {
	if len(payload) < MinBytes {
		return 0, 0, false
	}
	n, err := strconv.ParseUint(string(payload[numberAt:numberAt+8]), 16, 32)
	if err != nil {
		return 0, 0, false
	}
	t, err := strconv.ParseUint(string(payload[timeAt:stampEnd]), 16, 63)
	if err != nil {
		return 0, 0, false
	}
	return uint32(n), time.Duration(t), true
}

func putHex(dst []byte, v uint64) {
	const digits = "0123456789abcdef"
	for i := len(dst) - 1; i >= 0; i-- {
		dst[i] = digits[v&15]
		v >>= 4
	}
}
