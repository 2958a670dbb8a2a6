// Package names validates and matches the names of tenants, channels, methods and users.
// Tenant, channel and method names are used directly as NATS subject tokens. They therefore
// cannot contain wildcards, spaces, control characters or empty tokens, which have special
// meaning in NATS or in logs.
package names

import (
	"fmt"
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Size limits for names. They keep NATS subjects short, which bounds the cost of matching
// subscriptions and of indexing the session journal.
const (
	MaxTenantBytes   = 64
	MaxChannelBytes  = 200
	MaxChannelTokens = 12
	MaxMethodBytes   = 128
	MaxUserBytes     = 255 // maximum length of the "sub" claim (OpenID Connect Core 1.0 §2)
)

// Reserved is a name that tenants cannot use, because /ws/health is the health endpoint.
const Reserved = "health"

// CheckTenant returns an error if s is not a valid tenant name. A tenant name consists of
// the characters [A-Za-z0-9_-].
func CheckTenant(s string) error {
	if len(s) == 0 || len(s) > MaxTenantBytes {
		return fmt.Errorf("tenant is %d bytes long: must be between 1 and %d", len(s), MaxTenantBytes)
	}
	if s == Reserved {
		return fmt.Errorf("tenant %q is reserved", s)
	}
	if !IsToken(s) {
		return fmt.Errorf("tenant %q must contain only letters, digits, underscores and hyphens", Clip(s))
	}
	return nil
}

// CheckChannel returns an error if s is not a valid channel name. A channel name consists
// of 1 to 12 dot-separated segments that contain only the characters [A-Za-z0-9_-].
func CheckChannel(s string) error {
	return checkDotted("channel", s, MaxChannelBytes, 1)
}

// CheckMethod returns an error if s is not a valid RPC method name. A method name has the
// form service.method, with 2 to 12 dot-separated segments.
func CheckMethod(s string) error {
	return checkDotted("method", s, MaxMethodBytes, 2)
}

// IsPlain reports whether r is safe to print in a log or terminal. It returns false for
// control characters, line and paragraph separators, and bidirectional text controls.
func IsPlain(r rune) bool {
	return !unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// CheckUser returns an error if s is not a valid user id. A user id is 1 to 255 bytes of
// UTF-8 without control characters. The rule is permissive because identity providers issue
// ids such as "auth0|5f7c" and email addresses. Use EscapeUser to put an id in a NATS
// subject.
func CheckUser(s string) error {
	if len(s) == 0 || len(s) > MaxUserBytes {
		return fmt.Errorf("user is %d bytes long: must be between 1 and %d", len(s), MaxUserBytes)
	}
	if !utf8.ValidString(s) || strings.ContainsFunc(s, unicode.IsControl) {
		return fmt.Errorf("user %q must be valid UTF-8 without control characters", Clip(s))
	}
	return nil
}

// EscapeUser encodes a user id as a single NATS subject token. Each byte outside
// [A-Za-z0-9_-] is percent-encoded, so "ann@example.org" becomes "ann%40example%2Eorg".
func EscapeUser(s string) string {
	if IsToken(s) {
		return s
	}
	const hex = "0123456789ABCDEF"
	b := make([]byte, 0, len(s)+16)
	for i := range len(s) {
		if c := s[i]; IsToken(s[i : i+1]) {
			b = append(b, c)
		} else {
			b = append(b, '%', hex[c>>4], hex[c&15])
		}
	}
	return string(b)
}

// UnescapeUser reverses EscapeUser and validates the result. It also accepts an id that was
// never escaped, provided that the id contains no valid escape sequence. Examples are
// "ann@example.org", "auth0|5f7c" and "50%".
func UnescapeUser(text string) (string, error) {
	s, err := url.PathUnescape(text)
	if err != nil {
		s = text
	}
	return s, CheckUser(s)
}

func checkDotted(what, s string, maxBytes, minTokens int) error {
	if len(s) == 0 || len(s) > maxBytes {
		return fmt.Errorf("%s is %d bytes long: must be between 1 and %d", what, len(s), maxBytes)
	}
	tokens := 0
	for rest := s; ; {
		token, tail, more := strings.Cut(rest, ".")
		if token == "*" || token == ">" {
			return fmt.Errorf("%s %q must not contain wildcards; use a full name instead of a pattern", what, Clip(s))
		}
		if !IsToken(token) {
			return fmt.Errorf("%s %q must consist of dot-separated segments of letters, digits, underscores and hyphens", what, Clip(s))
		}
		tokens++
		if !more {
			break
		}
		rest = tail
	}
	if tokens < minTokens || tokens > MaxChannelTokens {
		return fmt.Errorf("%s %q must have between %d and %d dot-separated segments, but has %d", what, Clip(s), minTokens, MaxChannelTokens, tokens)
	}
	return nil
}

// IsToken reports whether s is a non-empty string of ASCII letters, digits, _ and -.
func IsToken(s string) bool {
	for i := range len(s) {
		c := s[i]
		if c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '_' || c == '-' {
			continue
		}
		return false
	}
	return len(s) > 0
}

// Clip truncates s to 40 bytes, so that untrusted input cannot inflate logs and error
// messages.
func Clip(s string) string {
	const most = 40 // bytes
	if len(s) > most {
		return s[:most] + "…"
	}
	return s
}

// Match reports whether name matches pattern. As in NATS, segments are separated by dots,
// "*" matches exactly one segment, and a final ">" matches one or more segments.
func Match(pattern, name string) bool {
	for {
		p, restP, moreP := strings.Cut(pattern, ".")
		if p == ">" && !moreP {
			return name != ""
		}
		n, restN, moreN := strings.Cut(name, ".")
		if p != n && (p != "*" || n == "") {
			return false
		}
		if moreP != moreN {
			return false
		}
		if !moreP {
			return true
		}
		pattern, name = restP, restN
	}
}

// Overlap reports whether any channel matches both patterns.
func Overlap(a, b string) bool {
	for {
		tokenA, restA, moreA := strings.Cut(a, ".")
		tokenB, restB, moreB := strings.Cut(b, ".")
		if tokenA == ">" || tokenB == ">" {
			return true
		}
		if tokenA != tokenB && tokenA != "*" && tokenB != "*" || moreA != moreB {
			return false
		}
		if !moreA {
			return true
		}
		a, b = restA, restB
	}
}

// Covers reports whether pattern a matches every channel that pattern b matches.
func Covers(a, b string) bool { return coversWithSeparator(a, b, ".") }

func coversWithSeparator(a, b, between string) bool {
	for {
		tokenA, restA, moreA := strings.Cut(a, between)
		tokenB, restB, moreB := strings.Cut(b, between)
		if tokenA == ">" {
			return true
		}
		if tokenB == ">" || tokenA != tokenB && tokenA != "*" || moreA != moreB {
			return false
		}
		if !moreA {
			return true
		}
		a, b = restA, restB
	}
}

// CheckPattern returns an error if s is not a valid pattern for Match.
func CheckPattern(s string) error {
	if len(s) == 0 || len(s) > MaxChannelBytes {
		return fmt.Errorf("pattern is %d bytes long: must be between 1 and %d", len(s), MaxChannelBytes)
	}
	tokens := strings.Split(s, ".")
	for i, token := range tokens {
		if token == "*" || token == ">" && i == len(tokens)-1 || IsToken(token) {
			continue
		}
		return fmt.Errorf("pattern %q is invalid: each segment must be \"*\", a final \">\", or a name made of letters, digits, underscores and hyphens", Clip(s))
	}
	return nil
}
