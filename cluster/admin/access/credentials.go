package access

import (
	"bufio"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"

	"hawser/proto/textfile"
)

// Token is a static bearer token.
type Token struct {
	// Name identifies the token's holder in the audit log.
	Name string
	// Role is the role that the token grants.
	Role Role
	// SHA256 is the hash of the token, as 64 hexadecimal digits. The token itself is never
	// stored. See NewToken.
	SHA256 string
}

// Certificate assigns a role to matching client certificates. The TLS listener verifies the
// certificates; this package only compares their names.
type Certificate struct {
	// Match has the form URI:<uri>, DNS:<name>, EMAIL:<address>, OU:<unit> or CN:<name>.
	// The value must match exactly.
	Match string
	// Role is the role that a matching certificate grants.
	Role Role
}

// readTokens reads a token file. Each line consists of a name, a role and a SHA-256 hash.
// Blank lines and lines that start with # are ignored.
func readTokens(path string) ([]Token, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	var tokens []Token
	lines := bufio.NewScanner(strings.NewReader(text))
	for n := 1; lines.Scan(); n++ {
		fields := strings.Fields(lines.Text())
		if len(fields) == 0 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		if len(fields) != 3 {
			return nil, fmt.Errorf("%s:%d: found %d fields, but expected a name, a role and a SHA-256 hash", path, n, len(fields))
		}
		t := Token{Name: fields[0], SHA256: fields[2]}
		if t.Role, err = ParseRole(fields[1]); err == nil {
			err = t.validate()
		}
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, n, err)
		}
		tokens = append(tokens, t)
	}
	return tokens, lines.Err()
}

// NewToken generates a 256-bit bearer token. It returns the token and its SHA-256 hash,
// which goes into the configuration.
func NewToken(random io.Reader) (token, sum string, err error) {
	var raw [32]byte
	if _, err := io.ReadFull(random, raw[:]); err != nil {
		return "", "", fmt.Errorf("admin: cannot generate token: %w", err)
	}
	token = "hwa_" + base64.RawURLEncoding.EncodeToString(raw[:])
	digest := sha256.Sum256([]byte(token))
	return token, hex.EncodeToString(digest[:]), nil
}

// ParseCertificate parses a configuration entry of the form KIND:VALUE:ROLE. The value may
// contain colons.
func ParseCertificate(s string) (Certificate, error) {
	at := strings.LastIndex(s, ":")
	if at < 0 {
		return Certificate{}, fmt.Errorf("admin: certificate %q must have the form KIND:VALUE:ROLE", Clip(s))
	}
	role, err := ParseRole(s[at+1:])
	m := Certificate{Match: s[:at], Role: role}
	if err == nil {
		err = m.validate()
	}
	if err != nil {
		return Certificate{}, fmt.Errorf("admin: certificate %q: %w", Clip(s), err)
	}
	return m, nil
}

// ParseToken parses a configuration entry of the form NAME:ROLE:SHA256.
func ParseToken(s string) (Token, error) {
	parts := strings.Split(s, ":")
	if len(parts) != 3 {
		return Token{}, fmt.Errorf("admin: token has %d parts, but must have the form NAME:ROLE:SHA256", len(parts))
	}
	role, err := ParseRole(parts[1])
	t := Token{Name: parts[0], Role: role, SHA256: parts[2]}
	if err == nil {
		err = t.validate()
	}
	if err != nil {
		return Token{}, fmt.Errorf("admin: token %q: %w", Clip(parts[0]), err)
	}
	return t, nil
}

func (t Token) validate() error {
	if t.Name == "" || strings.ContainsAny(t.Name, " \t\r\n\"") {
		return fmt.Errorf("name %q must be a single word without quotes", t.Name)
	}
	if t.Role < Viewer || t.Role > Admin {
		return errors.New("role must be viewer, operator or admin")
	}
	if b, err := hex.DecodeString(t.SHA256); err != nil || len(b) != 32 {
		return errors.New("SHA256 must be 64 hexadecimal digits")
	}
	return nil
}

// certificateKinds lists the valid prefixes of Certificate.Match.
var certificateKinds = []string{"URI", "DNS", "EMAIL", "OU", "CN"}

func (m Certificate) validate() error {
	if m.Role < Viewer || m.Role > Admin {
		return fmt.Errorf("the role for match %q must be viewer, operator or admin", m.Match)
	}
	kind, value, _ := strings.Cut(m.Match, ":")
	for _, k := range certificateKinds {
		if k == kind && value != "" {
			return nil
		}
	}
	return fmt.Errorf("match %q must have the form KIND:VALUE, where KIND is one of %s", m.Match, strings.Join(certificateKinds, ", "))
}

// matchActor reports whether c matches m. If it does, it also returns the actor name for
// the audit log.
func (m Certificate) matchActor(c *x509.Certificate) (string, bool) {
	kind, value, _ := strings.Cut(m.Match, ":")
	for _, name := range certificateNames(c, kind) {
		if name == value {
			return c.Subject.CommonName + " (" + m.Match + ")", true
		}
	}
	return "", false
}

func certificateNames(c *x509.Certificate, kind string) []string {
	switch kind {
	case "URI":
		names := make([]string, len(c.URIs))
		for i, u := range c.URIs {
			names[i] = u.String()
		}
		return names
	case "DNS":
		return c.DNSNames
	case "EMAIL":
		return c.EmailAddresses
	case "OU":
		return c.Subject.OrganizationalUnit
	}
	return []string{c.Subject.CommonName}
}
