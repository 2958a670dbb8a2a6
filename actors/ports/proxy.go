package ports

import (
	"strings"

	"hawser/actors/session"
)

// Proxy is implemented by a Dialect whose product has its own protocol for calling backends. Its
// methods must not block. They call done exactly once, on any goroutine, unless they return false.
type Proxy interface {
	// Introduce is called before a client of the dialect is authenticated. The handshake is not
	// available afterward.
	Introduce(p Peer, h Handshake) Introduction
	// Connect replaces Dialect.Verify if Introduction.Identifies is true.
	Connect(p Peer, l LoginRequest, session string, done func(Identity, error))
	// Renew extends l.Identity shortly before it expires, if Introduction.Renews is true.
	Renew(p Peer, l LoginRequest, session string, done func(Identity, error))
	// Decide is offered every request for the Decider, from the clients of all protocols.
	Decide(p Peer, q DecisionRequest, done func(session.Decided)) bool
	// Restricts reports whether Withhold applies to a tenant.
	Restricts(tenant string) bool
	// Withhold returns what the clients of other protocols may not read.
	Withhold(channel string, hasUser bool) session.Withheld
	// Call is offered every RPC of the dialect's clients before the Router.
	Call(p Peer, c Call) bool
	// ExplainClose supplies the code and the reason for a disconnect that the backend is about to request.
	ExplainClose(p Peer, f Farewell)
}

// Peer runs a function like a method of a connection's Translator, and returns afterward. It does
// nothing if the connection has no Translator, or if it has ended and the request is not for a write.
type Peer func(func(Translator, *Translation))

// Introduction describes how a client logs in.
type Introduction struct {
	Greeting
	Identifies, Renews bool // see Proxy.Connect and Proxy.Renew
}

// Greeting holds what a client has sent for the backend in its connect command. It may contain credentials.
type Greeting struct {
	Data         []byte
	ClientHeader map[string]string
}

// CredentialHeaders is an optional interface of Tenants.
type CredentialHeaders interface {
	// CredentialHeader returns the name under which the tenant's connect hook receives the
	// Authorization header, or "" if it does not receive that header.
	CredentialHeader(tenant, rawPath string) string
}

// IsJWT reports whether a token has the form of a JWT, whose "{" starts with "e" in base64. Such a
// token is never treated as an opaque credential.
func IsJWT(token string) bool { return strings.HasPrefix(token, "e") && strings.Count(token, ".") == 2 }
