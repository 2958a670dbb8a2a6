package sse

import (
	"bytes"
	"crypto/subtle"
)

// An event stream's name appears in URLs and therefore in access logs, so commands are
// authenticated with a separate secret. The body of a command request starts with the line
// "secret=SECRET".
const (
	secretPrefix = "secret="
	// maxSecretLine is the number of bytes that a request body may contain in addition to
	// its commands, to allow for the line with the secret.
	maxSecretLine = 64
)

// Proof describes how a command request was authenticated. It is used as a metric label.
type Proof string

// The values of Proof.
const (
	ProofSecret   Proof = "secret"   // accepted with the stream's secret
	ProofRejected Proof = "rejected" // the secret was wrong or missing
)

// Proofs lists all values of Proof.
var Proofs = []Proof{ProofSecret, ProofRejected}

// cutSecret splits a request body into the secret and the commands.
func cutSecret(body []byte) (secret, commands []byte, found bool) {
	rest, found := bytes.CutPrefix(body, []byte(secretPrefix))
	if !found {
		return nil, body, false
	}
	secret, commands, _ = bytes.Cut(rest, []byte("\n"))
	return bytes.TrimSuffix(secret, []byte("\r")), commands, true
}

// authorize returns the commands in body if it starts with the stream's secret. Otherwise, it returns
// ErrNoStream, so that the sender does not learn whether the stream exists.
func (s *Server) authorize(c *inbox, body []byte) ([]byte, error) {
	secret, commands, found := cutSecret(body)
	if !found || subtle.ConstantTimeCompare(secret, []byte(c.secret)) != 1 {
		s.recorder.StreamCommand(ProofRejected)
		return nil, ErrNoStream
	}
	s.recorder.StreamCommand(ProofSecret)
	return commands, nil
}
