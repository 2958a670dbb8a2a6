package subscriber

import (
	"encoding/json"
	"fmt"

	"hawser/proto/codec"
)

// Event is the event name that publications must have in order to reach Pusher clients.
const Event = "tick"

// pusherProtocol speaks the Pusher Channels protocol, which cannot recover publications.
type pusherProtocol struct{ client *Client }

func (p pusherProtocol) path() string       { return "/app/" + p.client.Tenant + "?protocol=7" }
func (pusherProtocol) wire() codec.Protocol { return codec.Pusher }
func (pusherProtocol) greet(func([]byte))   {} // the server speaks first

func (p pusherProtocol) handle(message []byte, send func([]byte)) bool {
	var m struct {
		Event string
		Data  json.RawMessage
	}
	if json.Unmarshal(message, &m) != nil {
		return false
	}
	switch m.Event {
	case "pusher:connection_established":
		send(fmt.Appendf(nil, `{"event":"pusher:subscribe","data":{"channel":%q}}`, p.client.Channel))
	case "pusher_internal:subscription_succeeded":
		p.client.subscribed()
	case "pusher:ping":
		send([]byte(`{"event":"pusher:pong","data":{}}`))
	case "pusher:subscription_error":
		if p.client.IsOnline() { // Pusher's libraries do not subscribe again
			p.client.Account.Abandoned(string(m.Data))
		}
		return false
	case Event, "client-" + Event:
		var text string
		if json.Unmarshal(m.Data, &text) == nil { // the data of a client event is not wrapped in a string
			m.Data = []byte(text)
		}
		p.client.Account.CheckOrigin(m.Event != Event)
		p.client.Account.Received(m.Data)
	}
	return true
}
