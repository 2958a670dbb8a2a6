package names

import (
	"fmt"
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"
)

// CheckChannel returns an error if s is not a valid channel name. A channel name is 1 to
// 255 bytes of printable UTF-8 that neither starts nor ends with white space. It cannot
// contain "*", ">" or "{user}", so a valid name is always a pattern that matches only
// itself. Use Subject to put a name in a NATS subject.
func CheckChannel(s string) error {
	if err := checkText("channel", s); err != nil {
		return err
	}
	if HasWildcard(s) {
		return fmt.Errorf("channel %q must not contain wildcards (* or >); use a full name instead of a pattern", Clip(s))
	}
	if HasUser(s) {
		return fmt.Errorf("channel %q must not contain %s; replace the placeholder with the user ID", Clip(s), UserPlaceholder)
	}
	return nil
}

// checkText applies the rules that channel names and patterns have in common.
func checkText(what, s string) error {
	if len(s) == 0 || len(s) > MaxChannelBytes {
		return fmt.Errorf("%s is %d bytes long: must be between 1 and %d", what, len(s), MaxChannelBytes)
	}
	for _, r := range s {
		// U+FFFD is rejected together with invalid UTF-8, because JSON decoders replace
		// invalid bytes with it, and nats-server does not accept it in subjects.
		if (r < ' ' || r > '~') && (r == utf8.RuneError || !IsPlain(r)) {
			return fmt.Errorf("%s %q must be valid UTF-8 without control characters", what, Clip(s))
		}
	}
	if strings.TrimSpace(s) != s {
		return fmt.Errorf("%s %q must not start or end with white space", what, Clip(s))
	}
	return nil
}

// emptySegment is the subject token for an empty segment, which NATS does not allow. It
// cannot result from any other segment, because "%" itself is escaped.
const emptySegment = "%"

// Subject returns the NATS subject tokens for a channel name, with one token for each
// dot-separated segment. Most names are returned unchanged. White space and "%" are
// percent-encoded, and an empty segment becomes "%". For example, "50% off." becomes
// "50%25%20off.%". Different names always have different results. The result is also safe
// to use in a NATS header.
func Subject(channel string) string {
	if !needsEscaping(channel) {
		return channel
	}
	segments := strings.Split(channel, ".")
	for i, segment := range segments {
		segments[i] = escapeSegment(segment)
	}
	return strings.Join(segments, ".")
}

func needsEscaping(channel string) bool {
	previous := '.'
	for _, r := range channel {
		if isEscaped(r) || r == '.' && previous == '.' {
			return true
		}
		previous = r
	}
	return previous == '.'
}

// isEscaped reports whether r is percent-encoded in subjects. The NATS protocol reserves
// only ASCII white space, but nats-server and some clients split lines at any white space.
func isEscaped(r rune) bool { return r == '%' || unicode.IsSpace(r) }

func escapeSegment(segment string) string {
	if segment == "" {
		return emptySegment
	}
	var b strings.Builder
	for _, r := range segment {
		if isEscaped(r) {
			b.WriteString(url.PathEscape(string(r)))
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// ParseSubject reverses Subject and validates the channel name. It accepts only the exact
// result of Subject, so each channel has a single subject.
func ParseSubject(tokens string) (channel string, err error) {
	if !needsEscaping(tokens) {
		return tokens, CheckChannel(tokens)
	}
	segments := strings.Split(tokens, ".")
	for i, token := range segments {
		segments[i], _ = url.PathUnescape(token) // "" for emptySegment; other errors fail the comparison below
	}
	if channel = strings.Join(segments, "."); Subject(channel) != tokens {
		return "", fmt.Errorf("subject %q does not name a channel: write %%25 for a percent sign, %%20 for a space and %% for an empty segment, and escape nothing else", Clip(tokens))
	}
	return channel, CheckChannel(channel)
}
