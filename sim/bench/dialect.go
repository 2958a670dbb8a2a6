package bench

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	clientv1 "hawser/proto/client/v1"
)

// dialect implements one client protocol for all benchmarks. Its methods are called with loop.mu held.
type dialect interface {
	// subprotocol returns the WebSocket subprotocol to request, or "" for none.
	subprotocol() string
	// encodeHello returns a single message with the commands that connect and subscribe. It returns
	// nil if the server sends the first message, or if the connection has failed.
	encodeHello(p *peer) []byte
	// encodeSubscribe returns a message that subscribes to a channel.
	encodeSubscribe(id uint32, channel string) []byte
	// appendPublish appends a publish command to b. It may be called without loop.mu.
	appendPublish(b []byte, channel string, data []byte) []byte
	// handleMessage processes the payload of one message. If it returns an error, the
	// connection is closed.
	handleMessage(p *peer, payload []byte) error
}

// Command IDs in hawser's and Centrifugo's protocols. The subscriptions of a hello have consecutive IDs.
const (
	connectID        = 1
	firstSubscribeID = 2
)

// hello is the content of a connection's first message, independent of the protocol.
type hello struct {
	token         string
	subscriptions []*clientv1.Subscribe // the first is for peer.channel
}

// newHello returns the peer's hello. A client without an audit sends the given token.
// If newHello returns false, it has closed the connection.
func (p *peer) newHello(token string) (hello, bool) {
	a := p.audit()
	if a == nil {
		return hello{token, []*clientv1.Subscribe{{Channel: p.channel}}}, true
	}
	token, err := a.signToken()
	if err != nil {
		p.loop.fail(p, fmt.Errorf("sign a token: %w", err))
		return hello{}, false
	}
	return hello{token, a.beginSubscriptions(p)}, true
}

// handleRejection retries a rejected request for a member list. For any other command, it returns
// the error that ends the connection.
func (p *peer) handleRejection(id, code uint32, message string) error {
	if a := p.audit(); a != nil && id == memberListID {
		a.retryMembers(p)
		return nil
	}
	return fmt.Errorf("rejected by the server: %d %s", code, message)
}

// findField returns the contents of a length-delimited protobuf field.
func findField(b []byte, number protowire.Number) ([]byte, bool) {
	for len(b) > 0 {
		num, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			return nil, false
		}
		b = b[n:]
		if num == number && kind == protowire.BytesType {
			v, n := protowire.ConsumeBytes(b)
			return v, n >= 0
		}
		n = protowire.ConsumeFieldValue(num, kind, b)
		if n < 0 {
			return nil, false
		}
		b = b[n:]
	}
	return nil, false
}
