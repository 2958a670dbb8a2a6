package actors

import (
	"hawser/actors/outbox"
	"hawser/actors/ports"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// ruleEncoder wraps the System's Encoder and applies each channel's Rule.Bytes and Rule.Text
// settings. It encodes live publications, recovered publications and history pages, so it is
// also the one place that removes the ID of an excluded session from a publication.
type ruleEncoder struct {
	ports.Encoder
	config *settings
}

// Message implements ports.Encoder.
func (f ruleEncoder) Message(w ports.Wire, m *clientv1.ServerMessage) *outbox.Frame {
	var text bool
	switch body := m.Body.(type) {
	case *clientv1.ServerMessage_Publication:
		w.Bytes, text = f.config.dataForm(body.Publication.Channel)
		if p := codec.ForDelivery(body.Publication, text); p != body.Publication {
			m = &clientv1.ServerMessage{Id: m.Id, Body: &clientv1.ServerMessage_Publication{Publication: p}}
		}
	case *clientv1.ServerMessage_History:
		w.Bytes, text = f.config.dataForm(body.History.Channel)
		h := codec.WithPublications(body.History, codec.AllForDelivery(body.History.Publications, text))
		m = &clientv1.ServerMessage{Id: m.Id, Body: &clientv1.ServerMessage_History{History: h}}
	}
	w.Bytes = w.Bytes && w.Protocol.Text()
	return f.Encoder.Message(w, m)
}
