package bench

import (
	"bytes"
	"encoding/json"
	"fmt"
)

// findData returns the text that follows the name of the first "data" field in a JSON message. The
// text starts with the payload's stamp, so the rest of the message need not be decoded.
func findData(message []byte) (data []byte, found bool) {
	_, data, found = bytes.Cut(message, []byte(`"data":`))
	return data, found
}

// centrifugalJSON implements the JSON variant of Centrifugo's client protocol. Each line of a
// message is a command or a reply. The benchmark's channel names need no escaping.
type centrifugalJSON struct{}

var _ dialect = centrifugalJSON{}

func (centrifugalJSON) subprotocol() string { return "" }

func (d centrifugalJSON) encodeHello(p *peer) []byte {
	return append([]byte(`{"id":1,"connect":{}}`+"\n"), d.encodeSubscribe(2, p.channel)...)
}

func (centrifugalJSON) encodeSubscribe(id uint32, channel string) []byte {
	return fmt.Appendf(nil, `{"id":%d,"subscribe":{"channel":"%s"}}`, id, channel)
}

func (centrifugalJSON) appendPublish(b []byte, channel string, data []byte) []byte {
	return fmt.Appendf(b, `{"id":3,"publish":{"channel":"%s","data":%s}}`, channel, data)
}

func (centrifugalJSON) handleMessage(p *peer, payload []byte) error {
	for line := range bytes.Lines(payload) {
		if data, found := findData(line); found && bytes.HasPrefix(line, []byte(`{"push":`)) {
			p.loop.handlePublication(p, data)
			continue
		}
		var reply map[string]json.RawMessage
		switch err := json.Unmarshal(line, &reply); {
		case err != nil:
			return fmt.Errorf("malformed reply: %w", err)
		case len(reply) == 0: // a ping
			p.loop.send(p, p.loop.opcode, []byte("{}"))
		case reply["error"] != nil:
			return fmt.Errorf("rejected by the server: %q", reply["error"])
		case reply["subscribe"] != nil:
			p.handleSubscribed()
		}
	}
	return nil
}

// pusherDialect implements the Pusher Channels protocol for public channels. Its clients cannot
// publish to such channels.
type pusherDialect struct{}

var _ dialect = pusherDialect{}

func (pusherDialect) subprotocol() string { return "" }

func (pusherDialect) encodeHello(*peer) []byte { return nil }

func (pusherDialect) encodeSubscribe(_ uint32, channel string) []byte {
	return fmt.Appendf(nil, `{"event":"pusher:subscribe","data":{"channel":"%s"}}`, channel)
}

func (pusherDialect) appendPublish([]byte, string, []byte) []byte {
	panic("bench: a Pusher client cannot publish; see target.subscribesOnly")
}

func (d pusherDialect) handleMessage(p *peer, payload []byte) error {
	if data, found := findData(payload); found && !bytes.Contains(payload, []byte(`"event":"pusher`)) {
		p.loop.handlePublication(p, data)
		return nil
	}
	var m struct {
		Event string
		Data  json.RawMessage
	}
	if err := json.Unmarshal(payload, &m); err != nil {
		return fmt.Errorf("malformed event: %w", err)
	}
	switch m.Event {
	case "pusher:connection_established":
		p.loop.send(p, p.loop.opcode, d.encodeSubscribe(0, p.channel))
	case "pusher_internal:subscription_succeeded":
		p.handleSubscribed()
	case "pusher:ping":
		p.loop.send(p, p.loop.opcode, []byte(`{"event":"pusher:pong","data":{}}`))
	case "pusher:error", "pusher:subscription_error":
		return fmt.Errorf("rejected by the server: %q", m.Data)
	}
	return nil
}
