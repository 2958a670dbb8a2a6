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

// An event stream's name appears in URLs and therefore in access logs, so commands are
// authenticated with a separate secret. The body of a command request starts with the line
// "secret=SECRET". A header would not work with nodes from release 0.2.0, which forward
// only the body and do not allow additional headers in CORS requests.
//
// SDKs from release 0.2.0 send only the name. Their commands are accepted unless
// Config.RequireSecret is set or an earlier command on the stream included the secret.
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
	ProofName     Proof = "name"     // accepted with only the stream's name
	ProofRejected Proof = "rejected" // the secret was wrong, or a required secret was missing
)

// Proofs lists all values of Proof.
var Proofs = []Proof{ProofSecret, ProofName, ProofRejected}

// cutSecret splits a request body into the optional secret and the commands.
func cutSecret(body []byte) (secret, commands []byte, found bool) {
	rest, found := bytes.CutPrefix(body, []byte(secretPrefix))
	if !found {
		return nil, body, false
	}
	secret, commands, _ = bytes.Cut(rest, []byte("\n"))
	return bytes.TrimSuffix(secret, []byte("\r")), commands, true
}

// authorize returns the commands in body if the sender may use the stream. The only error
// that it returns is ErrNoStream, because nodes from release 0.2.0 treat any other error
// as success.
func (s *Server) authorize(c *inbox, body []byte) ([]byte, error) {
	secret, commands, found := cutSecret(body)
	switch {
	case found && subtle.ConstantTimeCompare(secret, []byte(c.secret)) == 1:
		c.usesSecret.Store(true)
		s.recorder.StreamCommand(ProofSecret)
		return commands, nil
	case found, c.usesSecret.Load(), s.config.Load().RequireSecret:
	default:
		s.recorder.StreamCommand(ProofName)
		s.secretWarning.Do(func() {
			s.log.Warn("accepted an event stream command without the stream's secret; anyone who can read the access logs could impersonate the user; update the client's SDK, then set edge.stream_secret to \"required\"", "tenant", c.tenant)
		})
		return commands, nil
	}
	s.recorder.StreamCommand(ProofRejected)
	return nil, ErrNoStream
}

// newName returns a name of the form NODE.RANDOM for the event stream that r opens. If r
// has a bearer token, newName appends a digest of the token and a digest of the client's
// address. Any node can then check the digests with matchesOpener. A client cannot strip
// the digests, because the full name identifies the stream.
func newName(node string, r *http.Request) string {
	salt := rand.Text()
	token := admission.Bearer(r.Header.Get("Authorization"))
	if token == "" {
		return node + "." + salt
	}
	return strings.Join([]string{node, salt, digest(salt, token), digest(salt, clientOf(r).String())}, ".")
}

// matchesOpener reports whether a command without a secret uses the same bearer token or
// address as the request that opened the stream. It always returns true for a stream that
// was opened without a bearer token. Such a stream is not bound to an address, because many
// corporate proxies use a different address for each request.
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
