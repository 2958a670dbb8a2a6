package raw

import (
	"fmt"
	"sync"
	"unique"

	"google.golang.org/protobuf/proto"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	carriedv1 "hawser/proto/support/carried/v1"
)

// link is the state of one connection.
type link struct {
	subprotocol unique.Handle[string] // immutable
	path        string                // immutable

	mu      sync.Mutex
	context string // guarded by mu
	handled uint64 // guarded by mu; number of messages whose responses have been applied
	queue   *queue // guarded by mu; nil while the connection is idle
}

// lock returns c's link, which the caller must unlock.
func lock(c ports.RawConn) *link {
	l := c.Link().(*link)
	l.mu.Lock()
	return l
}

// NewLink implements ports.RawDialect.
func (*dialect) NewLink(id ports.Identity, path string) ports.Translator {
	return &link{subprotocol: unique.Make(id.Subprotocol), path: path, context: id.Context}
}

// Path implements ports.RawDialect.
func (*dialect) Path(c ports.RawConn) string { return c.Link().(*link).path }

// RestoreTranslator implements ports.Dialect. Review starts sending the waiting messages.
func (*dialect) RestoreTranslator(_ string, encoded []byte) (ports.Translator, error) {
	var state carriedv1.RawLink
	if err := proto.Unmarshal(encoded, &state); err != nil {
		return nil, fmt.Errorf("raw: decode the connection's state: %w", err)
	}
	l := &link{subprotocol: unique.Make(state.Subprotocol), path: state.Path, context: state.Context, handled: state.Handled}
	if len(state.Waiting) > 0 {
		l.queue = new(queue)
	}
	for _, m := range state.Waiting {
		l.queue.messages = append(l.queue.messages, message{string(m.Payload), m.Text})
	}
	return l, nil
}

// AppendState implements ports.Translator.
func (l *link) AppendState(dst []byte) ([]byte, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	state := &carriedv1.RawLink{Subprotocol: l.subprotocol.Value(), Path: l.path, Context: l.context, Handled: l.handled}
	if l.queue != nil {
		for _, m := range l.queue.messages {
			state.Waiting = append(state.Waiting, &carriedv1.RawLink_Message{Text: m.isText, Payload: []byte(m.payload)})
		}
	}
	dst, err := proto.MarshalOptions{}.MarshalAppend(dst, state)
	return dst, err == nil
}

// Start implements ports.Translator.
func (*link) Start(out *ports.Translation) {
	out.Run(&clientv1.ClientMessage{Id: 1, Body: &clientv1.ClientMessage_Connect{Connect: new(clientv1.Connect)}})
}

// ToClient implements ports.Translator. If a subscription ends although the backend did not ask
// for that, closing the connection is the only way to tell the client.
func (l *link) ToClient(r ports.Reply, out *ports.Translation) {
	if failed := r.Message.GetUnsubscribed().GetError(); failed != nil && !session.IsUnsubscribedByServer(failed.Message) {
		out.Close = cause.MissedPublications
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.queue != nil {
		out.Farewell = l.queue.farewell
	}
}

// FromClient implements ports.Translator. The actors call Receive instead.
func (*link) FromClient([]byte, *ports.Translation) {}

// Heartbeat implements ports.Translator. Raw clients receive only WebSocket pings.
func (*link) Heartbeat(*ports.Translation) {}
