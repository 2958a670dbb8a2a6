package session

import (
	"math"
	"time"

	carriedv1 "hawser/proto/support/carried/v1"
)

// CredentialKind distinguishes the sources of a client's permissions.
type CredentialKind uint8

// The kinds of credentials. A handover carries these values.
const (
	ConnectionToken CredentialKind = iota
	SubscriptionToken
	// HookApproval is a decision or a signature of the backend that is valid for only one connection.
	HookApproval
)

// Credential holds the times that show whether the backend has withdrawn a client's permission since it
// granted it. It must stay small, because every session with grants stores one.
type Credential struct {
	IssuedMs int64  // Unix milliseconds; 0 if the token has no iat claim
	Expires  uint32 // Unix seconds, including the leeway; 0 if the credential never expires
	Kind     CredentialKind
}

// NewCredential returns the credential of a token that has been verified at the given time.
func NewCredential(kind CredentialKind, id Identity, now time.Time) Credential {
	c := Credential{Kind: kind, IssuedMs: min(id.Issued.UnixMilli(), now.UnixMilli())} // the issuer's clock may be ahead
	if !id.TokenExpires.IsZero() {
		c.Expires = uint32(min(max(id.TokenExpires.Unix(), 1), math.MaxUint32))
	}
	return c
}

// TokenWithdrawn begins the error message for a token that is older than a withdrawal.
const TokenWithdrawn = "the backend withdrew access to this channel after the token was issued"

// Withdrawals tells one session which of its credentials the backend has withdrawn.
type Withdrawals interface {
	// Check returns a StatusError if the credential no longer grants anything on the channel.
	Check(channel string, c Credential) error
}

// checkWithdrawal returns an error if the connection's credential no longer grants anything on the channel.
func (s *Session) checkWithdrawal(channel string) error {
	if s.claims == nil || s.claims.withdrawals == nil {
		return nil
	}
	return s.claims.withdrawals.Check(channel, s.claims.credential)
}

// RestoreCredential completes Import. If the state has no credential, the fallback takes its place.
func (s *Session) RestoreCredential(state *carriedv1.Credential, fallback Credential, w Withdrawals) {
	if s.claims == nil {
		return
	}
	s.claims.credential, s.claims.withdrawals = fallback, w
	if state != nil {
		s.claims.credential = Credential{state.IssuedUnixMs, state.ExpiresUnix, CredentialKind(state.Kind)}
	}
}

func (s *Session) exportCredential() *carriedv1.Credential {
	if len(s.subscribeGrants())+len(s.publishGrants()) == 0 {
		return nil
	}
	c := s.claims.credential
	return &carriedv1.Credential{IssuedUnixMs: c.IssuedMs, ExpiresUnix: c.Expires, Kind: uint32(c.Kind)}
}
