package subscriber

import (
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// plainProtocol speaks hawser's JSON protocol. It recovers from its last position, but does not
// move to another node, and each connection is a new session.
type plainProtocol struct {
	client      *Client
	position    *clientv1.Position
	resumeToken string // for the next connection only
}

func (p *plainProtocol) path() string       { return "/ws/" + p.client.Tenant }
func (*plainProtocol) wire() codec.Protocol { return codec.JSON }

func (p *plainProtocol) greet(send func([]byte)) {
	connect := &clientv1.Connect{Token: p.client.Token(), ResumeToken: p.resumeToken}
	subscribe := &clientv1.Subscribe{Channel: p.client.Channel, Since: p.position, Presence: p.client.Joins}
	send(codec.AppendClient(nil, codec.JSON, &clientv1.ClientMessage{
		Id:   1,
		Body: &clientv1.ClientMessage_Connect{Connect: connect},
	}))
	send(codec.AppendClient(nil, codec.JSON, &clientv1.ClientMessage{
		Id:   2,
		Body: &clientv1.ClientMessage_Subscribe{Subscribe: subscribe},
	}))
}

func (p *plainProtocol) handle(message []byte, _ func([]byte)) bool {
	all, err := codec.DecodeServer(codec.JSON, message)
	for _, m := range all {
		switch body := m.Body.(type) {
		case *clientv1.ServerMessage_Connected:
			p.resumeToken = ""
			p.client.connected(body.Connected.Node)
			p.client.mu.Lock()
			p.client.resumeToken = body.Connected.ResumeToken
			p.client.mu.Unlock()
		case *clientv1.ServerMessage_Degraded:
			p.client.Account.Degraded(body.Degraded.On)
		case *clientv1.ServerMessage_Join:
			p.client.handleJoin(body.Join.Member.GetUser())
		case *clientv1.ServerMessage_Subscribed:
			isPush := m.Id == 0
			needsRecovery := isPush || p.position != nil
			if needsRecovery && !body.Subscribed.Recovered {
				p.client.Account.Gap()
			}
			p.position = body.Subscribed.Position
			p.client.subscribed()
		case *clientv1.ServerMessage_Publication:
			if p.position != nil {
				p.position = &clientv1.Position{Incarnation: p.position.Incarnation, Seq: body.Publication.Seq}
			}
			p.client.handlePublication(body.Publication.Data, body.Publication.Event, body.Publication.Tags)
		case *clientv1.ServerMessage_Direct:
			p.client.Account.Received(body.Direct.Data)
		case *clientv1.ServerMessage_Error, *clientv1.ServerMessage_Unsubscribed:
			return false
		}
	}
	return err == nil
}
