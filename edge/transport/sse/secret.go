package sse

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"net/http"
	"strings"

	"hawser/edge/transport/admission"
)

// The name of a stream appears in URLs, and therefore in access logs. Its secret does not:
// a request with commands has the line "secret=SECRET" at the start of its body. The secret is
// not in a header because nodes of release 0.1 forward only the body to the stream's node, and
// their CORS responses allow no further header.
//
// SDKs of release 0.1 send only the name. Their commands are accepted unless
// Config.RequireSecret is set or the stream has already received its secret.
const (
	secretPrefix = "secret="
	// maxSecretLine is how many bytes a body may have in addition to its commands.
	maxSecretLine = 64
)

// Proof says how a request with commands identified its sender. It is a metric label.
type Proof string

// The proofs.
const (
	ProofSecret   Proof = "secret"   // accepted with the stream's secret
	ProofName     Proof = "name"     // accepted with only the stream's name
	ProofRejected Proof = "rejected" // the secret was wrong, or it was missing and required
)

// Proofs lists every proof, for metrics.
var Proofs = []Proof{ProofSecret, ProofName, ProofRejected}

// cutSecret splits the body of a request into the secret, if it has one, and the commands.
func cutSecret(body []byte) (secret, commands []byte, found bool) {
	rest, found := bytes.CutPrefix(body, []byte(secretPrefix))
	if !found {
		return nil, body, false
	}
	secret, commands, _ = bytes.Cut(rest, []byte("\n"))
	return bytes.TrimSuffix(secret, []byte("\r")), commands, true
}

// authorize returns the commands in body if their sender may use the stream. The error is
// always ErrNoStream, because nodes of release 0.1 report any other refusal as a success.
func (s *Server) authorize(c *streamConn, body []byte) ([]byte, error) {
	secret, commands, found := cutSecret(body)
	switch {
	case found && subtle.ConstantTimeCompare(secret, []byte(c.secret)) == 1:
		c.usesSecret.Store(true)
		s.recorder.StreamCommand(ProofSecret)
		return commands, nil
	case found, c.usesSecret.Load():
	case s.config.RequireSecret:
		s.noteName.Do(func() {
			s.log.Warn("rejected a command for an event stream because it lacks the stream's secret: update the client's SDK, or set edge.stream_secret to optional", "tenant", c.tenant)
		})
	default:
		s.recorder.StreamCommand(ProofName)
		s.noteName.Do(func() {
			s.log.Warn("accepted a command for an event stream without the stream's secret, so a reader of access logs could act as that user: update the client's SDK, then set edge.stream_secret to required", "tenant", c.tenant)
		})
		return commands, nil
	}
	s.recorder.StreamCommand(ProofRejected)
	return nil, ErrNoStream
}

// newName returns the name for a stream that r opens: NODE.RANDOM. If r has a bearer token,
// digests of the token and of the client's address follow, which any node can check with
// matchesOpener. They cannot be removed, because the whole name identifies the stream.
func newName(node string, r *http.Request) string {
	salt := rand.Text()
	token := admission.Bearer(r.Header.Get("Authorization"))
	if token == "" {
		return node + "." + salt
	}
	return strings.Join([]string{node, salt, digest(salt, token), digest(salt, clientOf(r).String())}, ".")
}

// matchesOpener reports whether a command without a secret may come from the client that
// opened the stream: it has the same bearer token or the same address. A stream that was opened
// without such a token is not bound to its address, because many corporate proxies send each
// request from a different one.
func matchesOpener(name string, r *http.Request) bool {
	parts := strings.Split(name, ".")
	if len(parts) != 4 {
		return true
	}
	salt, client := parts[1], clientOf(r)
	return parts[2] == digest(salt, admission.Bearer(r.Header.Get("Authorization"))) || client.IsValid() && parts[3] == digest(salt, client.String())
}

func digest(salt, text string) string {
	sum := sha256.Sum256([]byte(salt + "." + text))
	return hex.EncodeToString(sum[:16])
}
