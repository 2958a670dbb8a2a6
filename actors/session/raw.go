package session

import (
	"slices"
	"time"

	carriedv1 "hawser/proto/support/carried/v1"
)

// RawHandshake holds the parts of a handshake that exist only on a raw path.
type RawHandshake struct {
	Query        string
	Subprotocols []string // offered by the client and allowed on the path
	// Approval is nil before the client has been approved, and after the login has used it.
	Approval *Approval
}

// RawPath returns the request path if it is a raw path, and "" otherwise.
func (h Handshake) RawPath() string {
	if h.Raw == nil {
		return ""
	}
	return h.Path
}

// RawGreeting is what the connect hook sends to a raw client ahead of all other messages.
type RawGreeting struct {
	Messages []RawMessage
	// CloseCode, if not 0, closes the connection after the messages.
	CloseCode   uint16
	CloseReason string
}

// Closes reports whether the greeting ends the connection. The receiver may be nil.
func (g *RawGreeting) Closes() bool { return g != nil && g.CloseCode != 0 }

// RawMessage is a WebSocket data message.
type RawMessage struct {
	Payload []byte
	IsText  bool
}

// Approval is the result of a login that preceded the response to the handshake.
type Approval struct {
	Identity    Identity
	Epoch       uint64 // see Verified.Epoch
	Changes     uint64 // identifies the settings under which the login began
	IsRenewable bool   // the connect hook alone has identified the client
}

func importRaw(h *carriedv1.Handshake) *RawHandshake {
	if h.GetQuery() == "" && len(h.GetSubprotocols()) == 0 {
		return nil
	}
	return &RawHandshake{Query: h.Query, Subprotocols: h.Subprotocols}
}

// ShedClaims frees the grants and the path of an open raw session, which runs no commands. The
// caller must store the path, pass it to UseSettingsOn, and add it to the result of Export.
func (s *Session) ShedClaims() {
	if s.claims != nil && s.claims.public == nil {
		s.claims = nil
	}
}

// SignInAs returns the event that gives an anonymous raw session a user, and changes nothing else.
func (s *Session) SignInAs(user string, now time.Time) Verified {
	return Verified{Refresh: true, Identity: Identity{User: user, Claims: s.publicClaims(), SignIn: true}, Now: now}
}

// IsSubscribing reports whether a subscription has been requested but has not started yet.
func (s *Session) IsSubscribing() bool {
	return slices.ContainsFunc(s.subs, func(sub subscription) bool { return !sub.joined })
}

// controlReserve is the number of pings and pongs for which CanSpend leaves room.
const controlReserve = 2

// CanSpend reports whether the rate limits allow a raw message now. A client whose messages are
// being delayed can still exchange pings.
func (s *Session) CanSpend(now time.Time, size int) bool {
	const maxControlPayload = 125 // bytes, RFC 6455 §5.5
	messages, bytes, c := s.messages, s.bytes, s.config
	return messages.takeTokens(now, 1+controlReserve, c.RateMessages, c.RateBurst) &&
		bytes.takeTokens(now, size+controlReserve*maxControlPayload, c.RateBytes, byteBurst*c.RateBytes)
}

// Spend charges a message that CanSpend has allowed.
func (s *Session) Spend(now time.Time, size int) {
	s.spendBytes(now, size)
	s.spendMessage(now)
}
