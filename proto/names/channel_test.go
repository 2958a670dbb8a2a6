package names

import (
	"strings"
	"testing"
	"unicode"
)

func TestChannelSubjects(t *testing.T) {
	for channel, subject := range map[string]string{
		"news.sport": "", "chat:room-1": "", "private-App.Models.User.17": "", "ann@example.org": "", "auth0|5f7c": "", "чат.部屋": "",
		"$a#b=c,d;e/f+g": "", strings.Repeat("x", MaxChannelBytes): "", strings.Repeat("a.", 100) + "a": "",
		"50% off.": "50%25%20off.%", ".a..b": "%.a.%.b", ".": "%.%", "%": "%25", "a%20b": "a%2520b", "a\u3000b": "a%E3%80%80b",
	} {
		if subject == "" {
			subject = channel
		}
		if got := Subject(channel); got != subject {
			t.Errorf("Subject(%q): got %q, want %q", channel, got, subject)
		}
		if got, err := ParseSubject(subject); got != channel || err != nil {
			t.Errorf("ParseSubject(%q): got %q, %v, want %q", subject, got, err, channel)
		}
	}
}

func TestInvalidChannels(t *testing.T) {
	for _, s := range []string{"", " ", " a", "a\u00a0", "a*", "a>b", "user:{user}", "a\nb", "a\tb", "a\x7f", "\xff", "\ufffd", "a\u202eb", strings.Repeat("x", MaxChannelBytes+1)} {
		if CheckChannel(s) == nil {
			t.Errorf("CheckChannel(%q): got no error", s)
		}
	}
	for _, tokens := range []string{"", "50%", "a%3Ab", "a%2Eb", "%2A", "a%e3%80%80b", "a\u3000b", "a..b", "%20a", "a%0Ab", "a*"} {
		if got, err := ParseSubject(tokens); err == nil {
			t.Errorf("ParseSubject(%q): got %q, want an error", tokens, got)
		}
	}
}

// TestSubjectsAreCanonical verifies for all short names that a channel has exactly one
// subject, and that a subject has at most one channel.
func TestSubjectsAreCanonical(t *testing.T) {
	for _, s := range allStrings(6, "%", ".", " ", "2", "5", "0") {
		checkChannelSubject(t, s)
	}
}

func checkChannelSubject(t *testing.T, s string) {
	if channel, err := ParseSubject(s); err == nil && Subject(channel) != s {
		t.Errorf("channel %q has two subjects: %q and %q", channel, s, Subject(channel))
	}
	if CheckChannel(s) != nil {
		return
	}
	subject := Subject(s)
	if strings.Contains("."+subject+".", "..") || HasWildcard(subject) || strings.ContainsFunc(subject, unicode.IsSpace) {
		t.Errorf("channel %q: %q is not a literal NATS subject", s, subject)
	}
	if got, err := ParseSubject(subject); got != s || err != nil {
		t.Errorf("channel %q: got %q, %v back from %q", s, got, err, subject)
	}
}

// allStrings returns every concatenation of 1 to n parts.
func allStrings(n int, parts ...string) []string {
	all := []string{""}
	for start := 0; n > 0; n-- {
		shorter := all[start:]
		start = len(all)
		for _, s := range shorter {
			for _, part := range parts {
				all = append(all, s+part)
			}
		}
	}
	return all[1:]
}
