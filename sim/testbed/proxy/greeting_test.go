package proxy

import (
	"encoding/binary"
	"net"
	"testing"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
)

// TestGreeting verifies that the proxy identifies the sender from the hello message and
// preserves the message for the node.
func TestGreeting(t *testing.T) {
	message, err := proto.Marshal(&clusterv1.PeerHello{Node: "n7", To: "n1", Protocol: "raft"})
	if err != nil {
		t.Fatal(err)
	}
	hello := append(binary.BigEndian.AppendUint16(nil, uint16(len(message))), message...)
	for _, c := range []struct {
		name, sent, from string
	}{
		{"hello", string(hello), "n7"},
		{"too long", "\xff\xff", ""},
		{"none", "\x00\x02\xff\xff", ""},
		{"cut off", string(hello[:4]), ""},
	} {
		near, far := net.Pipe()
		go func() {
			_, _ = near.Write([]byte(c.sent)) // if the reader stops early, the result check reports it
			near.Close()
		}()
		from, read, err := ReadHello(far)
		far.Close()
		if from != c.from || (err == nil) != (c.from != "") || c.from != "" && string(read) != c.sent {
			t.Errorf("%s: got %q, %q, %v; want %q", c.name, from, read, err, c.from)
		}
	}
}
