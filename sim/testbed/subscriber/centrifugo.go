package subscriber

import (
	"errors"
	"io"

	"github.com/centrifugal/protocol"

	"hawser/proto/codec"
)

// firstResubscribeCode is the lowest unsubscribe code after which Centrifugo's libraries subscribe again.
const firstResubscribeCode = 2500

// centrifugoProtocol speaks the Centrifugo client protocol and recovers by offset and epoch.
type centrifugoProtocol struct {
	client   *Client
	encoding codec.Protocol
	epoch    string // empty before the first subscription
	offset   uint64
}

func (*centrifugoProtocol) path() string           { return "/connection/websocket" }
func (p *centrifugoProtocol) wire() codec.Protocol { return p.encoding }

func (p *centrifugoProtocol) greet(send func([]byte)) {
	connect := &protocol.ConnectRequest{Headers: p.client.LoginHeaders}
	if connect.Headers == nil {
		connect.Token = p.client.Token()
	}
	send(p.encode(&protocol.Command{Id: 1, Connect: connect}))
}

func (p *centrifugoProtocol) encode(c *protocol.Command) []byte {
	var encoder protocol.CommandEncoder = protocol.NewProtobufCommandEncoder()
	if p.encoding.Text() {
		encoder = protocol.NewJSONCommandEncoder()
	}
	b, _ := encoder.Encode(c) // fails only for a payload that is not JSON, and these commands have none
	return b
}

func (p *centrifugoProtocol) subscribe() []byte {
	return p.encode(&protocol.Command{Id: 2, Subscribe: &protocol.SubscribeRequest{
		Channel:   p.client.Channel,
		Recover:   p.epoch != "",
		Epoch:     p.epoch,
		Offset:    p.offset,
		JoinLeave: p.client.Joins,
	}})
}

func (p *centrifugoProtocol) handle(message []byte, send func([]byte)) bool {
	var decoder protocol.ReplyDecoder = protocol.NewProtobufReplyDecoder(message)
	if p.encoding.Text() {
		decoder = protocol.NewJSONReplyDecoder(message)
	}
	for {
		reply, err := decoder.Decode()
		switch {
		case err != nil:
			return errors.Is(err, io.EOF)
		case reply.Error != nil:
			return false
		case reply.Connect != nil:
			send(p.subscribe())
		case reply.GetPush().GetUnsubscribe() != nil:
			if end := reply.Push.Unsubscribe; end.Code < firstResubscribeCode {
				p.client.Account.Abandoned(end.Reason)
			}
			p.client.Account.Interrupted()
			send(p.subscribe())
		case reply.GetPush().GetJoin() != nil:
			p.client.handleJoin(reply.Push.Join.Info.GetUser())
		case reply.Subscribe != nil:
			p.handleSubscribed(reply.Subscribe)
		case reply.GetPush().GetPub() != nil:
			p.handlePublication(reply.Push.Pub)
		case reply.GetPush().GetMessage() != nil:
			p.client.Account.Received(reply.Push.Message.Data)
		case reply.Id == 0 && reply.Push == nil: // a ping
			send(p.encode(&protocol.Command{}))
		}
	}
}

func (p *centrifugoProtocol) handleSubscribed(r *protocol.SubscribeResult) {
	if p.epoch != "" && !r.Recovered {
		p.client.Account.Gap()
	}
	p.epoch, p.offset = r.Epoch, r.Offset
	p.client.subscribed()
	for _, publication := range r.Publications {
		p.handlePublication(publication)
	}
}

func (p *centrifugoProtocol) handlePublication(publication *protocol.Publication) {
	p.offset = publication.Offset
	p.client.Account.CheckTags(publication.Data, publication.Tags) // the protocol has no event names
	p.client.Account.Received(publication.Data)
}
