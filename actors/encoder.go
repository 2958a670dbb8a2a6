package actors

import (
	"hawser/actors/outbox"
	"hawser/actors/ports"
	clientv1 "hawser/proto/client/v1"
)

// ruleEncoder wraps the System's Encoder and applies each channel's Rule.Bytes setting. It
// encodes live publications, recovered publications and history pages.
type ruleEncoder struct {
	ports.Encoder
	config *settings
}

// Message implements ports.Encoder.
func (f ruleEncoder) Message(w ports.Wire, m *clientv1.ServerMessage) *outbox.Frame {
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
