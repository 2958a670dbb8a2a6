package subscriber

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"

	"hawser/proto/codec"
)

// unnamedEvent is the name under which a publication without an event name arrives.
const unnamedEvent = "message"

// pusherProtocol speaks the Pusher Channels protocol, which cannot recover publications.
type pusherProtocol struct {
	client   *Client
	socketID string
}

// SignPusher returns the signature of a text, as it is used in the Pusher protocol and its HTTP API.
func SignPusher(secret, text string) string {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(text))
	return hex.EncodeToString(mac.Sum(nil))
}

// authorize returns what an application's authorization endpoint would return for the connection.
func (p *pusherProtocol) authorize(subject string) string {
	return p.client.Tenant + ":" + SignPusher(p.client.PusherSecret(), p.socketID+subject)
}

func (p *pusherProtocol) path() string       { return "/app/" + p.client.Tenant + "?protocol=7" }
func (*pusherProtocol) wire() codec.Protocol { return codec.Pusher }
func (*pusherProtocol) greet(func([]byte))   {} // the server speaks first

func (p *pusherProtocol) handle(message []byte, send func([]byte)) bool {
	var m struct {
		Event string
		Data  json.RawMessage
	}
	if json.Unmarshal(message, &m) != nil {
		return false
	}
	switch m.Event {
	case "pusher:connection_established":
		if p.client.PusherSecret != nil {
			return p.signIn(m.Data, send)
		}
		send(fmt.Appendf(nil, `{"event":"pusher:subscribe","data":{"channel":%q}}`, p.client.Channel))
	case "pusher:signin_success":
		channel := p.client.Channel
		send(fmt.Appendf(nil, `{"event":"pusher:subscribe","data":{"channel":%q,"auth":%q}}`,
			channel, p.authorize(":"+channel)))
	case "pusher:error":
		return p.client.IsOnline() // otherwise the sign-in has failed
	case "pusher_internal:subscription_succeeded":
		p.client.subscribed()
	case "pusher:ping":
		send([]byte(`{"event":"pusher:pong","data":{}}`))
	case "pusher:subscription_error":
		if p.client.IsOnline() { // Pusher's libraries do not subscribe again
			p.client.Account.Abandoned(string(m.Data))
		}
		return false
	default:
		if !strings.Contains(m.Event, ":") { // the protocol's own events have a prefix such as "pusher:"
			p.handlePublication(m.Event, m.Data)
		}
	}
	return true
}

// handlePublication records an event of the application. The protocol has no tags.
func (p *pusherProtocol) handlePublication(event string, data []byte) {
	var text string
	if json.Unmarshal(data, &text) == nil { // the data of a client event is not wrapped in a string
		data = []byte(text)
	}
	event, fromClient := strings.CutPrefix(event, "client-")
	if event == unnamedEvent {
		event = ""
	}
	p.client.Account.CheckOrigin(fromClient)
	p.client.Account.CheckEvent(data, event)
	p.client.Account.Received(data)
}

// signIn responds to the event "pusher:connection_established", whose data is a string that contains JSON.
func (p *pusherProtocol) signIn(data []byte, send func([]byte)) bool {
	var text string
	var established struct {
		SocketID string `json:"socket_id"`
	}
	if json.Unmarshal(data, &text) != nil || json.Unmarshal([]byte(text), &established) != nil {
		return false
	}
	p.socketID = established.SocketID
	user := fmt.Sprintf(`{"id":%q}`, p.client.User)
	send(fmt.Appendf(nil, `{"event":"pusher:signin","data":{"auth":%q,"user_data":%q}}`,
		p.authorize("::user::"+user), user))
	return true
}
