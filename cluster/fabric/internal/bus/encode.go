package bus

import (
	"github.com/nats-io/nats.go"

	pausev1 "hawser/proto/support/pause/v1"
)

// EncodeMessage converts a message for a node's next process. The result shares the data of m.
func EncodeMessage(m *nats.Msg) *pausev1.Message {
	encoded := &pausev1.Message{Subject: []byte(m.Subject), Reply: []byte(m.Reply), Data: m.Data}
	for name, values := range m.Header {
		for _, value := range values {
			encoded.Headers = append(encoded.Headers, &pausev1.Header{Name: []byte(name), Value: []byte(value)})
		}
	}
	return encoded
}

// DecodeMessage reverses EncodeMessage.
func DecodeMessage(encoded *pausev1.Message) *nats.Msg {
	m := &nats.Msg{Subject: string(encoded.GetSubject()), Reply: string(encoded.GetReply()), Data: encoded.GetData()}
	for _, h := range encoded.GetHeaders() {
		if m.Header == nil {
			m.Header = nats.Header{}
		}
		m.Header.Add(string(h.GetName()), string(h.GetValue()))
	}
	return m
}
