package auth

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
)

// maxKeyIDBytes is the maximum length of a kid. Together with Config.MaxTokenBytes, it
// limits the cost of processing a token before its signature is checked.
const maxKeyIDBytes = 256

// token is a parsed JWT. Its contents must not be trusted until the signature has been
// verified.
type token struct {
	header    header
	signed    string // the header and payload as sent, which the signature covers
	signature []byte
	payload   []byte // the token's claims, as JSON
}

// header holds the JOSE header fields that hawser reads. All other fields are ignored, in
// particular jku, jwk, x5u and x5c, so that a token cannot supply its own key.
type header struct {
	alg   string
	keyID string
}

// base64url is the strict encoding that RFC 7515 §2 requires. It rejects padding and
// nonzero trailing bits, so that each token has exactly one encoding.
var base64url = base64.RawURLEncoding.Strict()

// partNames holds the names of the three parts of a JWT, for use in error messages.
var partNames = [3]string{"header", "payload", "signature"}

// parseToken splits a token into its parts and decodes them. It checks the length and the
// number of dots before splitting. This avoids CVE-2025-30204, which was caused by
// splitting a token that consists only of dots.
func parseToken(s string, maxBytes int) (token, error) {
	s = bareToken(s)
	if len(s) > maxBytes {
		return token{}, permanentError(ReasonTooLong, "token is %d bytes long; the limit is %d", len(s), maxBytes)
	}
	if strings.HasPrefix(s, "{") || strings.HasPrefix(s, `"`) {
		return token{}, permanentError(ReasonMalformed, "token looks like JSON; pass only the JWT, without an enclosing object or quotes")
	}
	if n := strings.Count(s, "."); n != 2 {
		return token{}, permanentError(ReasonMalformed, "token is not a signed JWT: it must contain exactly 2 dots, but contains %d", n)
	}
	signedEnd := strings.LastIndexByte(s, '.')
	head, body, _ := strings.Cut(s[:signedEnd], ".")
	parts := [3]string{head, body, s[signedEnd+1:]}
	var raw [3][]byte
	for i, part := range parts {
		var err error
		if raw[i], err = decodePart(part); err != nil {
			return token{}, permanentError(ReasonMalformed, "token is not a signed JWT: its %s %v", partNames[i], err)
		}
	}
	h, err := parseHeader(raw[0])
	if err != nil {
		return token{}, permanentError(ReasonMalformed, "invalid token header: %v", err)
	}
	return token{header: h, signed: s[:signedEnd], payload: raw[1], signature: raw[2]}, nil
}

// bareToken strips text that is often copied along with a token: surrounding whitespace,
// such as a trailing newline, and the "Bearer" prefix of an Authorization header.
func bareToken(s string) string {
	s = strings.Trim(s, " \t\r\n")
	if scheme, rest, found := strings.Cut(s, " "); found && strings.EqualFold(scheme, "Bearer") {
		return strings.TrimLeft(rest, " ")
	}
	return s
}

func decodePart(part string) ([]byte, error) {
	// Go's decoder skips line breaks, but RFC 7515 does not allow them.
	if strings.ContainsAny(part, "\r\n") {
		return nil, errors.New("contains a line break")
	}
	raw, err := base64url.DecodeString(part)
	if err != nil {
		return nil, errors.New("is not valid unpadded base64url")
	}
	return raw, nil
}

func parseHeader(raw []byte) (header, error) {
	o, err := parseObject(raw)
	if err != nil {
		return header{}, err
	}
	// RFC 7515 §4.1.11 requires a verifier to reject a token if the crit header lists an
	// extension that the verifier does not support. This package does not support any
	// extensions.
	if _, found := o["crit"]; found {
		return header{}, errors.New("the \"crit\" parameter is not supported")
	}
	var h header
	if h.alg, err = o.stringField("alg"); err != nil {
		return header{}, err
	}
	if h.keyID, err = o.stringField("kid"); err != nil {
		return header{}, err
	}
	if len(h.keyID) > maxKeyIDBytes {
		return header{}, fmt.Errorf("the key ID is %d bytes long; the limit is %d", len(h.keyID), maxKeyIDBytes)
	}
	h.alg = canonicalAlgorithm(h.alg)
	return h, nil
}
