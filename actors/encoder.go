package actors

import (
	"hawser/actors/outbox"
	"hawser/actors/ports"
	clientv1 "hawser/proto/client/v1"
)

// formed is the Encoder of a System: publications get the form that the rule of
// their channel wants. Every frame for a client passes here, whether it is live,
// recovered or on a page.
type formed struct {
	ports.Encoder
	config *settings
}

// Message implements Encoder.
func (f formed) Message(w ports.Wire, m *clientv1.ServerMessage) *outbox.Frame {
	if w.Protocol.Text() && f.config.binary.Load() {
		switch body := m.Body.(type) {
		case *clientv1.ServerMessage_Publication:
			w.Bytes = f.config.isBinary(body.Publication.Channel)
		case *clientv1.ServerMessage_History:
			w.Bytes = f.config.isBinary(body.History.Channel)
		}
	}
	return f.Encoder.Message(w, m)
}
