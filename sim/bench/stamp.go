package bench

import (
	"bytes"
	"strconv"
	"time"
)

// This file has what each message of the load begins with, its number in its
// channel and a time, and tells from the numbers that came which messages were lost,
// reordered or duplicated.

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

// newStampedPayload returns a payload of size bytes, at least MinBytes.
func newStampedPayload(size int) []byte {
	b := bytes.Repeat([]byte{'x'}, max(size, MinBytes))
	b[0], b[len(b)-1] = '"', '"'
	b[timeAt-1] = ' '
	if len(b) > MinBytes {
		b[stampEnd] = ' '
	}
	putStamp(b, 0, 0)
	return b
}

// putStamp writes a number and a time into a payload.
func putStamp(payload []byte, number uint32, at time.Duration) {
	putHex(payload[numberAt:numberAt+8], uint64(number))
	putHex(payload[timeAt:stampEnd], uint64(at))
}

// readStamp returns the number and the time of a payload. ok is false for a payload that is not ours.
func readStamp(payload []byte) (number uint32, at time.Duration, ok bool) {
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
