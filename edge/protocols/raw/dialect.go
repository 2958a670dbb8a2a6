package raw

import (
	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/support/status"
)

// The two protocols differ only in the frame type of publications and direct messages.
var (
	Text   = codec.RegisterDialect(6, codec.Format{Name: "raw-text", Text: true})
	Binary = codec.RegisterDialect(7, codec.Format{Name: "raw-binary"})
)

// policyViolation is the close code for a client that should not reconnect (RFC 6455 §7.4.1).
const policyViolation = 1008

var errNoTokens = status.Permanent(status.Unauthorized, "a raw connection has no tokens of its own")

// dialect connects the actors to a Service.
type dialect struct {
	*Service
	protocol codec.Protocol
}

var _ ports.RawDialect = (*dialect)(nil)

// Protocol implements ports.Dialect.
func (d *dialect) Protocol() codec.Protocol { return d.protocol }

// ListsUsers implements ports.Dialect.
func (*dialect) ListsUsers() bool { return false }

// NewTranslator implements ports.Dialect.
func (d *dialect) NewTranslator(string) ports.Translator { return d.NewLink(ports.Identity{}, "") }

// AppendShared implements ports.Dialect. The actors frame bare payloads themselves.
func (*dialect) AppendShared(dst []byte, _ *clientv1.ServerMessage, _ bool) []byte { return dst }

// Verify implements ports.Dialect.
func (*dialect) Verify(_ ports.Credential, done func(ports.Identity, error)) {
	done(ports.Identity{}, errNoTokens)
}

// VerifySubscription implements ports.Dialect.
func (*dialect) VerifySubscription(_ ports.Credential, done func(session.Permit, ports.Identity, error)) {
	done(session.Permit{}, ports.Identity{}, errNoTokens)
}

// Farewell implements ports.Dialect. It uses only standard codes, because the codes from 4000 belong
// to the application's protocol.
func (*dialect) Farewell(c cause.Code) ports.Farewell {
	code := cause.Code(policyViolation)
	switch {
	case c < cause.BadToken:
		code = c
	case c == cause.Moved:
		code = cause.Shutdown
	case cause.Of(c).Reconnect():
		code = cause.Overload
	}
	return ports.Farewell{Code: uint16(code), Reason: c.String()}
}
