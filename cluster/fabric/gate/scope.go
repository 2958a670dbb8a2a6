package gate

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"slices"
	"strings"
)

const (
	inboxPrefix = "_INBOX."
	// A NUID is the random token in an inbox.
	nuidBytes  = 22
	nuidDigits = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	// signatureBytes is the length of the truncated HMAC in a reply subject.
	signatureBytes = 16
	// maxHeaderBytes limits the headers of one message, which the gate holds in memory.
	maxHeaderBytes = 64 << 10
	headerVersion  = "NATS/1.0"
	messageID      = "Nats-Msg-Id"
)

// A kind describes the subjects of a tenant that share their second token. What an API key may do on
// them follows from the methods of the application API that have the same effect.
type kind struct {
	publish   string   // the method that a publication amounts to; empty if a tenant cannot publish
	subscribe []string // the methods that a subscription amounts to; nil if a tenant cannot subscribe
	isMessage bool     // a publication counts toward the tenant's message rate
	isRequest bool     // a subscriber can respond
}

const (
	publishMethod = "publish"
	batchMethod   = "batch"
	// namedMethod stands for the method that the rest of the subject names.
	namedMethod = "*"
)

// kinds is keyed by the second token. A subscriber of "in" and "rpc" both learns what clients send, and
// decides what they receive.
var kinds = map[string]kind{
	"pub":      {publish: publishMethod, isMessage: true},
	"fire":     {publish: publishMethod, isMessage: true, subscribe: []string{"history"}},
	"user":     {publish: "send", isMessage: true},
	"session":  {publish: "send", isMessage: true},
	"presence": {publish: "presence"},
	"app":      {publish: namedMethod},
	"live":     {subscribe: []string{"history"}},
	"event":    {subscribe: []string{"sessions"}},
	"in":       {subscribe: []string{"history", publishMethod}, isRequest: true},
	"rpc":      {subscribe: []string{"history", "send"}, isRequest: true},
}

// allowedNATSHeaders lists the headers starting with "Nats-" that a tenant can send. Their effect
// is limited to the message and its subject.
var allowedNATSHeaders = []string{messageID, "Nats-Expected-Stream", "Nats-Expected-Last-Subject-Sequence", "Nats-Service-Error", "Nats-Service-Error-Code"}

// nodeHeaders lists the headers that only nodes may add to a publication.
var nodeHeaders = []string{"Hw-Purge", "Hw-Stamp", "Hw-Forwarded"}

// scope holds the rules for one connection of a tenant. It is immutable.
type scope struct {
	prefix, tenant string
	// inbox precedes each of the client's inboxes on the server. A node's inbox cannot start with it,
	// because a node ID cannot contain a tilde.
	inbox string
}

func newScope(prefix, tenant string) scope {
	return scope{prefix: prefix, tenant: tenant, inbox: inboxPrefix + "~" + rand.Text() + "."}
}

// split returns the parts of a subject of the form prefix.token.tenant.rest. It returns nil if the
// subject does not belong to the tenant.
func (s scope) split(subject []byte) (token, rest []byte) {
	dot := []byte{'.'}
	prefix, rest, _ := bytes.Cut(subject, dot)
	token, rest, _ = bytes.Cut(rest, dot)
	tenant, rest, _ := bytes.Cut(rest, dot)
	if string(prefix) != s.prefix || string(tenant) != s.tenant || len(rest) == 0 {
		return nil, nil
	}
	return token, rest
}

// kindOf returns the zero value if the subject does not belong to the tenant.
func (s scope) kindOf(subject []byte) kind {
	token, _ := s.split(subject)
	return kinds[string(token)]
}

func isOneOf(list []string, word []byte) bool {
	return slices.ContainsFunc(list, func(s string) bool { return s == string(word) })
}

// isInbox reports whether a client uses a subject for responses. NATS clients add a NUID to a custom inbox
// prefix. A wrong guess is harmless, because inboxes are private. However, if every subject counted
// as an inbox, a subscription to a foreign subject would stay silent instead of being refused.
func (s scope) isInbox(subject []byte) bool {
	if rest, ok := bytes.CutPrefix(subject, []byte(inboxPrefix)); ok {
		return len(rest) > 0
	}
	prefix, rest, _ := bytes.Cut(subject, []byte{'.'})
	if string(prefix) == s.prefix {
		return false
	}
	for token := range bytes.SplitSeq(rest, []byte{'.'}) {
		if len(token) == nuidBytes && len(bytes.TrimLeft(token, nuidDigits)) == 0 {
			return true
		}
	}
	return false
}

// appendInbox appends the server's name for one of the client's inboxes. It reports false if
// subject is not an inbox.
func (s scope) appendInbox(dst, subject []byte) ([]byte, bool) {
	if !s.isInbox(subject) {
		return dst, false
	}
	return append(append(dst, s.inbox...), subject...), true
}

// appendClientSubject appends the client's name for a subject on the server.
func (s scope) appendClientSubject(dst, subject []byte) []byte {
	return append(dst, bytes.TrimPrefix(subject, []byte(s.inbox))...)
}

// appendHeaders checks a header block and appends it in canonical form, so that the server
// cannot read it differently.
func (s scope) appendHeaders(dst, block []byte) ([]byte, error) {
	crlf := []byte("\r\n")
	version, lines, _ := bytes.Cut(block, crlf)
	if !bytes.HasPrefix(version, []byte(headerVersion)) {
		return dst, errors.New("the headers are malformed")
	}
	dst = append(dst, headerVersion+"\r\n"...)
	for line := range bytes.SplitSeq(lines, crlf) {
		if len(line) == 0 {
			continue
		}
		name, value, found := bytes.Cut(line, []byte{':'})
		if !found || !isHeaderName(name) || bytes.ContainsAny(value, "\r\n") {
			return dst, errors.New("the headers are malformed")
		}
		if !isAllowedHeader(name) {
			return dst, fmt.Errorf("a tenant cannot set the header %.64s", name)
		}
		dst = append(append(dst, name...), ": "...)
		value = bytes.TrimLeft(value, " \t")
		if string(name) == messageID && len(value) > 0 {
			dst = append(append(dst, s.tenant...), ':')
		}
		dst = append(append(dst, value...), crlf...)
	}
	return append(dst, crlf...), nil
}

func isHeaderName(name []byte) bool {
	return len(name) > 0 && !slices.ContainsFunc(name, func(b byte) bool { return b <= ' ' || b > '~' })
}

func isAllowedHeader(name []byte) bool {
	const reserved = "Nats-"
	if len(name) >= len(reserved) && bytes.EqualFold(name[:len(reserved)], []byte(reserved)) {
		return isOneOf(allowedNATSHeaders, name)
	}
	return !slices.ContainsFunc(nodeHeaders, func(h string) bool { return strings.EqualFold(h, string(name)) })
}

// signer signs and verifies reply subjects. It is not safe for concurrent use.
type signer struct {
	mac       hash.Hash
	sum       [sha256.Size]byte
	signature [2 * signatureBytes]byte
}

func newSigner(key string) *signer { return &signer{mac: hmac.New(sha256.New, []byte(key))} }

// sign returns the signature of subject. The result is valid until the next call.
func (s *signer) sign(subject []byte) []byte {
	s.mac.Reset()
	s.mac.Write(subject)
	hex.Encode(s.signature[:], s.mac.Sum(s.sum[:0])[:signatureBytes])
	return s.signature[:]
}

// appendSigned appends subject with its signature as an additional token.
func (s *signer) appendSigned(dst, subject []byte) []byte {
	return append(append(append(dst, subject...), '.'), s.sign(subject)...)
}

// verify returns the subject from which appendSigned produced signed.
func (s *signer) verify(signed []byte) (subject []byte, ok bool) {
	i := bytes.LastIndexByte(signed, '.')
	if i < 0 || !hmac.Equal(signed[i+1:], s.sign(signed[:i])) {
		return nil, false
	}
	return signed[:i], true
}
