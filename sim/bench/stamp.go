package bench

import (
	"bytes"
	"strconv"
	"time"
)

// Every payload starts with a stamp, which consists of a sequence number and a timestamp in
// fixed-width hexadecimal. The payload is a JSON string, so the same bytes are valid in the
// JSON and protobuf subprotocols.
//
//	"0000002a 000000012a05f200 xxxx…"
const (
	numberAt = 1 // offset just past the opening quote
	timeAt   = numberAt + 8 + 1
	stampEnd = timeAt + 16
	// minPayload is the size of a payload that holds only the sequence number, the
	// timestamp and the enclosing quotes.
	minPayload = stampEnd + 1
)

// newStampedPayload returns a payload of the given size, but at least minPayload bytes.
func newStampedPayload(size int) []byte {
	b := bytes.Repeat([]byte{'x'}, max(size, minPayload))
	b[0], b[len(b)-1] = '"', '"'
	b[timeAt-1] = ' '
	if len(b) > minPayload {
		b[stampEnd] = ' '
	}
	putStamp(b, 0, 0)
	return b
}

// putStamp writes a sequence number and a timestamp into a payload.
func putStamp(payload []byte, number uint32, at time.Duration) {
	putHex(payload[numberAt:numberAt+8], uint64(number))
	putHex(payload[timeAt:stampEnd], uint64(at))
}

// readStamp returns a payload's sequence number and timestamp. ok is false if the payload
// does not start with a valid stamp.
func readStamp(payload []byte) (number uint32, at time.Duration, ok bool) {
	if len(payload) < minPayload {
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
