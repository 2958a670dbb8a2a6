package proxy

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
)

// maxHelloBytes is the size limit of the hello message that starts a peer connection. See
// cluster/peer.
const maxHelloBytes = 1 << 10

// greetWithin is the timeout for a node to send its hello message.
const greetWithin = 5 * time.Second

// ReadHello reads the hello message from a peer connection and returns the sender's node
// ID. The port does not identify the sender, because all nodes dial the same address for a
// given peer. When no certificates are configured, every peer connection starts with a
// plaintext hello message.
func ReadHello(c net.Conn) (from string, read []byte, err error) {
	_ = c.SetReadDeadline(time.Now().Add(greetWithin)) // if this call fails, the next read also fails
	head := make([]byte, 2, 2+maxHelloBytes)
	if _, err := io.ReadFull(c, head); err != nil {
		return "", nil, err
	}
	size := int(binary.BigEndian.Uint16(head))
	if size > maxHelloBytes {
		return "", nil, fmt.Errorf("proxy: hello message of %d bytes is too long", size)
	}
	all := head[:2+size]
	if _, err := io.ReadFull(c, all[2:]); err != nil {
		return "", nil, err
	}
	var hello clusterv1.PeerHello
	if err := proto.Unmarshal(all[2:], &hello); err != nil {
		return "", nil, fmt.Errorf("proxy: invalid hello message: %w", err)
	}
	_ = c.SetReadDeadline(time.Time{}) // if this call fails, the next read also fails
	return hello.GetNode(), all, nil
}
