package centrifugo

import (
	"sync/atomic"

	"github.com/centrifugal/protocol"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/edge/auth"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/support/status"
)

// Dialect is one encoding of the Centrifugo client protocol.
type Dialect struct {
	protocol codec.Protocol
	version  string // the server's version
	verifier *auth.Verifier
	settings *atomic.Pointer[settings] // shared by both encodings
	backlogs *backlogMemory            // shared by both encodings
}

var _ ports.Dialect = (*Dialect)(nil)

func (d *Dialect) tenant() string { return d.settings.Load().tenant }

// Protocol implements ports.Dialect.
func (d *Dialect) Protocol() codec.Protocol { return d.protocol }

// ListsUsers implements ports.Dialect.
func (*Dialect) ListsUsers() bool { return false }

// NewTranslator implements ports.Dialect.
func (d *Dialect) NewTranslator(string) ports.Translator { return &translator{dialect: d} }

// AppendShared implements ports.Dialect.
func (d *Dialect) AppendShared(dst []byte, m *clientv1.ServerMessage, binary bool) []byte {
	var push protocol.Push
	switch body := m.Body.(type) {
	case *clientv1.ServerMessage_Publication:
		push.Channel, push.Pub = body.Publication.Channel, d.publicationOf(body.Publication, binary)
	case *clientv1.ServerMessage_Join:
		push.Channel, push.Join = body.Join.Channel, &protocol.Join{Info: d.infoOf(body.Join.Member)}
	case *clientv1.ServerMessage_Leave:
		push.Channel, push.Leave = body.Leave.Channel, &protocol.Leave{Info: d.infoOf(body.Leave.Member)}
	case *clientv1.ServerMessage_Direct:
		push.Message = &protocol.Message{Data: d.payloadOf(body.Direct.Data, false)}
	default:
		return dst
	}
	return d.appendReply(dst, &protocol.Reply{Push: &push})
}

func (d *Dialect) publicationOf(p *clientv1.Publication, binary bool) *protocol.Publication {
	pub := &protocol.Publication{Data: d.payloadOf(p.Data, binary), Offset: p.Seq, Tags: p.Tags}
	if s := p.Sender; s != nil || p.FromClient {
		// Only a backend's publication may lack the info, even if the rule hides the sender.
		pub.Info = &protocol.ClientInfo{
			User:     s.GetUser(),
			Client:   s.GetSession(),
			ConnInfo: d.payloadOf(s.GetClaims(), false),
			ChanInfo: d.payloadOf(s.GetData(), false),
		}
	}
	return pub
}

func (d *Dialect) infoOf(m *clientv1.Member) *protocol.ClientInfo {
	return &protocol.ClientInfo{
		User:     m.GetUser(),
		Client:   m.GetSession(),
		ConnInfo: d.payloadOf(m.GetClaims(), false),
		ChanInfo: d.payloadOf(codec.SignedData(m), false),
	}
}

// statusTokenExpired is the error code with which Verify reports an expired token to the
// translator. A Centrifugo client replaces an expired token, but gives up on any other bad token.
const statusTokenExpired = 419

// statusUnknownChannel is like statusTokenExpired for a login that lists a channel of an unknown namespace.
const statusUnknownChannel = 420

var errOtherClient = status.Permanent(status.Forbidden, `the token's "client" claim names another connection`)

// errTenantChanged rejects a client whose handshake preceded a change of the tenant.
var errTenantChanged = status.Temporary(status.Unavailable, "centrifugo.tenant has changed; reconnect")

// Verify implements ports.Dialect.
func (d *Dialect) Verify(c ports.Credential, done func(ports.Identity, error)) {
	if c.Tenant != d.tenant() {
		done(ports.Identity{}, errTenantChanged)
		return
	}
	if c.Token == "" && d.policy().AllowsTokenless {
		done(ports.Identity{}, nil)
		return
	}
	d.verifier.VerifyCentrifugo(c.Tenant, c.Token, func(id ports.Identity, err error) {
		if err == nil && id.User == "" && d.policy().RequiresUser {
			err = errNeedsUser
		}
		if err == nil {
			err = CheckTokenOptions(c.Token)
		}
		if auth.ReasonOf(err) == auth.ReasonExpired {
			err = status.Permanent(statusTokenExpired, err.Error())
		}
		if err == nil {
			id, err = d.completeChannels(id)
		}
		done(id, err)
	})
}

// VerifySubscription implements ports.Dialect.
func (d *Dialect) VerifySubscription(c ports.Credential, done func(session.Permit, ports.Identity, error)) {
	d.verifier.VerifyCentrifugoSubscription(c.Tenant, c.User, c.Channel, c.Token,
		func(s auth.CentrifugoSubscription, err error) {
			if err == nil {
				err = CheckTokenOptions(c.Token)
			}
			if err == nil && !isForClient(c.Token, c.Session) {
				err = errOtherClient
			}
			done(session.Permit{Data: s.Info}, s.Identity, err)
		})
}

// isForClient returns false if a subscription token is bound to another connection.
func isForClient(token, client string) bool {
	claim := string(decodeClaims(token)["client"])
	return claim == "" || claim == "null" || claim == `""` || claim == `"`+client+`"`
}
