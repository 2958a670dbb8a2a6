package message

import (
	"bytes"
	"fmt"
	"sync"

	"github.com/klauspost/compress/flate"

	"hawser/edge/frame"
	"hawser/proto/cause"
)

// emptyBlock is the suffix of a flushed deflate stream. The sender removes it and the
// receiver restores it (RFC 7692 §7.2.1).
var emptyBlock = []byte{0x00, 0x00, 0xff, 0xff}

// deflatePool holds output buffers for the compressor.
var deflatePool = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// CompressedFrame returns a frame that contains the compressed payload, or nil if
// compression does not make the payload shorter.
//
// It uses the stateless encoder from klauspost/compress, which avoids 490 KB of state per
// concurrent call. In BenchmarkDeflate, that encoder is as fast as compression level 1, and
// its output for JSON is 4 to 7% larger.
func CompressedFrame(op frame.Opcode, payload []byte) []byte {
	out := deflatePool.Get().(*bytes.Buffer)
	defer deflatePool.Put(out)
	out.Reset()
	if err := flate.StatelessDeflate(out, payload, false, nil); err != nil {
		panic(fmt.Sprintf("message: cannot compress %d bytes in memory: %v", len(payload), err))
	}
	short := bytes.TrimSuffix(out.Bytes(), emptyBlock)
	if len(short) >= len(payload) {
		return nil
	}
	return frame.AppendCompressed(make([]byte, 0, frame.Size(len(short))), op, short)
}

// inflateCause returns the close code for a message that frame.Guard accepted but the gws
// library rejected. The status code in the gws error distinguishes an oversized message
// from corrupt data. The library does not export the error's type.
func inflateCause(err error) cause.Code {
	if status, ok := err.(interface{ Uint16() uint16 }); ok && cause.Code(status.Uint16()) == cause.TooBig {
		return cause.TooBig
	}
	return cause.ProtocolError
}
