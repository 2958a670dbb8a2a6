package peer

import (
	"encoding/binary"
	"fmt"
	"io"

	"google.golang.org/protobuf/proto"
)

// maxMessageBytes limits the size of hello, welcome and probe messages. The limit also
// rejects HTTP, SSH and TLS traffic immediately. Read as a length prefix, the first two
// bytes of those protocols exceed the limit.
const maxMessageBytes = 1 << 10

// writeMessage writes m with its length prefix in a single Write call.
func writeMessage(w io.Writer, m proto.Message) error {
	body, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	if len(body) > maxMessageBytes {
		return fmt.Errorf("message too large: %d bytes (maximum %d)", len(body), maxMessageBytes)
	}
	b := binary.BigEndian.AppendUint16(make([]byte, 0, 2+len(body)), uint16(len(body)))
	_, err = w.Write(append(b, body...))
	return err
}

// readMessage reads one message into m. It never reads ahead, because the following bytes
// belong to the connection's protocol.
func readMessage(r io.Reader, m proto.Message) error {
	var head [2]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return err
	}
	n := int(binary.BigEndian.Uint16(head[:]))
	if n > maxMessageBytes {
		return fmt.Errorf("not a peer protocol message: the data starts with %q", head[:])
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(r, body); err != nil {
		return err
	}
	return proto.Unmarshal(body, m)
}
