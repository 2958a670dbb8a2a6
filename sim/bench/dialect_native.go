package bench

import (
	"encoding/binary"
	"fmt"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// native implements hawser's own protocol in either wire format.
type native struct{ codec codec.Protocol }

var _ dialect = native{}

func (d native) subprotocol() string { return d.codec.Subprotocol() }

func (d native) encodeHello(p *peer) []byte {
	h, ok := p.newHello(p.loop.swarm.token)
	if !ok {
		return nil
	}
	var begin, separator, end string
	if d.codec == codec.JSON {
		begin, separator, end = "[", ",", "]"
	}
	connect := &clientv1.Connect{Token: h.token, ResumeToken: p.visit.resumeToken(), ClientName: "hawser-bench"}
	command := &clientv1.ClientMessage{Id: connectID, Body: &clientv1.ClientMessage_Connect{Connect: connect}}
	b := codec.AppendClient(append(p.loop.body[:0], begin...), d.codec, command)
	for i, s := range h.subscriptions {
		b = d.appendSubscribe(append(b, separator...), firstSubscribeID+uint32(i), s)
	}
	p.loop.body = append(b, end...)
	return p.loop.body
}

func (d native) encodeSubscribe(id uint32, channel string) []byte {
	return d.appendSubscribe(nil, id, &clientv1.Subscribe{Channel: channel})
}

func (d native) appendSubscribe(b []byte, id uint32, s *clientv1.Subscribe) []byte {
	body := &clientv1.ClientMessage_Subscribe{Subscribe: s}
	return codec.AppendClient(b, d.codec, &clientv1.ClientMessage{Id: id, Body: body})
}

// appendPublish implements dialect. The command has ID 0, so the server responds only if it rejects the command.
func (d native) appendPublish(b []byte, channel string, data []byte) []byte {
	body := &clientv1.ClientMessage_Publish{Publish: &clientv1.Publish{Channel: channel, Data: data}}
	return codec.AppendClient(b, d.codec, &clientv1.ClientMessage{Body: body})
}

// handleMessage implements dialect. Almost all messages are protobuf publications. A client without
// an audit needs only their data, so it takes a fast path that avoids full decoding.
func (d native) handleMessage(p *peer, payload []byte) error {
	if d.codec == codec.Proto && p.audit() == nil {
		for len(payload) > 0 {
			data, size := publicationData(payload)
			if size == 0 {
				break
			}
			p.loop.handlePublication(p, data)
			payload = payload[size:]
		}
		if len(payload) == 0 {
			return nil
		}
	}
	messages, err := codec.DecodeServer(d.codec, payload)
	if err != nil {
		return err
	}
	for _, m := range messages {
		if err := p.handleServerMessage(m); err != nil {
			return err
		}
	}
	return nil
}

func (p *peer) handleServerMessage(m *clientv1.ServerMessage) error {
	p.visit.handleMessage(m)
	switch a := p.audit(); {
	case m.GetError() != nil && a == nil && p.phase == ready:
		p.loop.handleError(p, m.GetError())
	case m.GetError() != nil:
		return p.handleRejection(m.Id, m.GetError().Code, m.GetError().Message)
	case m.GetUnsubscribed() != nil:
		return fmt.Errorf("unsubscribed by the server: %s", m.GetUnsubscribed().GetError().GetMessage())
	case a != nil:
		a.handleMessage(p, m)
	case m.GetSubscribed() != nil && m.Id != 0: // without an ID, it reports a gap
		p.handleSubscribed()
	case m.GetPublication() != nil:
		p.loop.handlePublication(p, m.GetPublication().Data)
	case m.GetPong() != nil:
		p.loop.recordPingResponse(p)
	}
	return nil
}

// Field numbers from client.proto that publicationData uses.
const (
	fieldPublication = 10 // field of the ServerMessage message
	fieldData        = 3  // field of the Publication message
)

// publicationData parses the encoded publication at the start of b and returns its data and
// its total encoded size. The size is 0 if b does not start with a complete publication.
func publicationData(b []byte) (data []byte, size int) {
	if b[0] != codec.TypePublication {
		return nil, 0
	}
	length, n := binary.Uvarint(b[1:])
	if n <= 0 || length > uint64(len(b)-1-n) {
		return nil, 0
	}
	record := b[1+n:][:length]
	publication, ok := findField(record, fieldPublication)
	if !ok {
		return nil, 0
	}
	data, _ = findField(publication, fieldData)
	return data, 1 + n + int(length)
}
