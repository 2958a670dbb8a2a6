// Package codec encodes and decodes the messages in a WebSocket frame, for every
// subprotocol. The server, the Go SDK, the benchmark tool and the simulator all use it, so
// they interpret PROTOCOL.md identically.
//
// The package is safe for concurrent use. Decoders copy their input, so
// the caller may reuse the frame buffer immediately.
package codec

import (
	"errors"
	"fmt"

	clientv1 "hawser/proto/client/v1"
)

// MaxMessagesPerFrame limits the number of messages in a frame, which bounds the work
// required to process one frame.
const MaxMessagesPerFrame = 128

// ErrMalformed is wrapped by every decoding error. The server responds to such an error by
// closing the connection with cause.BadRequest.
var ErrMalformed = errors.New("malformed message")

func malformedError(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrMalformed, fmt.Sprintf(format, args...))
}

// DecodeClient decodes the commands in a frame. An unknown command is returned with a nil
// Body. The server should respond with error 400 and keep the connection open, because a
// newer client may be able to continue without that command.
func DecodeClient(p Protocol, frame []byte) ([]*clientv1.ClientMessage, error) {
	if p == Proto {
		if commands := decodePlainPublish(frame); commands != nil {
			return commands, nil
		}
		return decodeRecords(frame, clientType, func() *clientv1.ClientMessage { return new(clientv1.ClientMessage) })
	}
	if p == Typed {
		return decodeTyped(frame)
	}
	return decodeJSON(frame, clientFromJSON)
}

// DecodeServer decodes the responses and push messages in a frame. An unknown message is
// returned with a nil Body and should be ignored.
func DecodeServer(p Protocol, frame []byte) ([]*clientv1.ServerMessage, error) {
	if p == Proto {
		return decodeRecords(frame, serverType, func() *clientv1.ServerMessage { return new(clientv1.ServerMessage) })
	}
	return decodeJSON(frame, serverFromJSON)
}

// AppendClient appends the encoding of m to dst. The encoding is a complete frame payload.
func AppendClient(dst []byte, p Protocol, m *clientv1.ClientMessage) []byte {
	if p == Proto {
		return appendRecord(dst, clientType(m), m)
	}
	return appendClientJSON(dst, m)
}

// AppendServer appends the encoding of m to dst. The encoding is a complete frame payload.
func AppendServer(dst []byte, p Protocol, m *clientv1.ServerMessage) []byte {
	if p == Proto {
		return appendServerRecord(dst, m)
	}
	if p == Typed {
		return appendTyped(dst, m)
	}
	return appendServerJSON(dst, m, false)
}

// AppendServerBytes is like AppendServer, but for channels that carry binary data. In JSON,
// it always writes publication data as data_base64, even if the data looks like text or
// JSON.
func AppendServerBytes(dst []byte, p Protocol, m *clientv1.ServerMessage) []byte {
	if p == Proto {
		return appendServerRecord(dst, m)
	}
	return appendServerJSON(dst, m, true)
}
