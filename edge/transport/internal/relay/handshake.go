package relay

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
)

// Reasons that a home node gives in a RelayAnswer when it rejects a request.
const (
	ReasonDraining     = "draining"
	ReasonFull         = "full"
	ReasonWrongNode    = "wrong_node"
	ReasonWrongCluster = "wrong_cluster"
	ReasonBadRequest   = "bad_request"
	ReasonUnknownTrunk = "unknown_trunk"
)

// RefusedError is returned when the home node rejects a request. Its value is the reason from
// the RelayAnswer.
type RefusedError string

// Error implements error.
func (r RefusedError) Error() string { return "home node rejected the relay request: " + string(r) }

var (
	// ErrNeedsDedicated indicates that the client cannot use a shared relay connection (a
	// trunk), because the request does not fit in a trunk frame.
	ErrNeedsDedicated = errors.New("relay: the client requires a dedicated connection to its home node")
	// ErrTimeout indicates that the home node did not respond within Config.OpenTimeout.
	ErrTimeout = errors.New("relay: timed out waiting for the home node")
)

// maxMessageBytes limits the size of a RelayOpen or a RelayAnswer. The largest field is the
// client's token, which comes from an HTTP header of at most 1 MiB.
const maxMessageBytes = 1<<20 + 4096

// WriteMessage sends m in a single write, prefixed with its length as a big-endian uint32.
func WriteMessage(w io.Writer, m proto.Message) error {
	body, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	b := binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(body)), uint32(len(body)))
	_, err = w.Write(append(b, body...))
	return err
}

// ReadMessage reads one length-prefixed message into m. It never reads ahead, because the bytes
// after the message belong to the client.
func ReadMessage(r io.Reader, m proto.Message) error {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > maxMessageBytes {
		return fmt.Errorf("relay message of %d bytes exceeds the limit of %d", n, maxMessageBytes)
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(r, body); err != nil {
		return err
	}
	return proto.Unmarshal(body, m)
}

// handshake sends a RelayOpen to the home node and waits for the response.
func handshake(home net.Conn, open *clusterv1.RelayOpen) (resumable bool, err error) {
	if err := WriteMessage(home, open); err != nil {
		return false, err
	}
	var answer clusterv1.RelayAnswer
	if err := ReadMessage(home, &answer); err != nil {
		return false, err
	}
	return answer.Resumable, answerError(&answer)
}

// ParseAnswer decodes the RelayAnswer in the first data frame of a Line. It returns nil if
// the home node accepted the client.
func ParseAnswer(b []byte) error {
	var answer clusterv1.RelayAnswer
	if err := proto.Unmarshal(b, &answer); err != nil {
		return err
	}
	return answerError(&answer)
}

func answerError(answer *clusterv1.RelayAnswer) error {
	if !answer.Accepted {
		return RefusedError(answer.Reason)
	}
	return nil
}
