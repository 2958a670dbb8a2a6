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
	MaxChannelBytes  = 255
	MaxChannelTokens = 12 // segments of a method name; channel names have no such limit
	MaxMethodBytes   = 128
	MaxUserBytes     = 255 // maximum length of the "sub" claim (OpenID Connect Core 1.0 §2)

	maxDottedBytes = 200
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

// CheckDotted returns an error unless s consists of 1 to 12 dot-separated segments that
// contain only the characters [A-Za-z0-9_-]. Such a name is a valid NATS subject.
func CheckDotted(s string) error {
	return checkDotted("name", s, maxDottedBytes, 1)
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

// Clip truncates s to at most 40 bytes, so that untrusted input cannot inflate logs and
// error messages.
func Clip(s string) string {
	const most = 40 // bytes
	if len(s) <= most {
		return s
	}
	end := most
	for end > most-utf8.UTFMax && !utf8.RuneStart(s[end]) {
		end--
	}
	return s[:end] + "…"
}

// CheckMethodPattern returns an error if s is not a valid pattern for RPC methods. Unlike a
// channel pattern, it can contain wildcards only as whole segments.
func CheckMethodPattern(s string) error {
	if len(s) == 0 || len(s) > maxDottedBytes {
		return fmt.Errorf("pattern is %d bytes long: must be between 1 and %d", len(s), maxDottedBytes)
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
