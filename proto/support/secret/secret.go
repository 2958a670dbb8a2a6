// Package secret defines the type of confidential settings, and recognizes the placeholders that are
// given instead of a secret by mistake.
package secret

import (
	"fmt"
	"log/slog"
	"strconv"
	"strings"

	"hawser/proto/textfile"
)

// Text is a string that prints as [hidden] in logs, errors and formatted output. Use
// Reveal to get its value.
type Text string

// Hidden is printed instead of a secret.
const Hidden = "[hidden]"

// Reveal returns the secret's value.
func (s Text) Reveal() string { return string(s) }

// UnmarshalText stores text unchanged.
func (s *Text) UnmarshalText(text []byte) error {
	*s = Text(text)
	return nil
}

// String returns "[hidden]", or "" if the secret is empty.
func (s Text) String() string {
	if s == "" {
		return ""
	}
	return Hidden
}

// GoString hides the secret from %#v.
func (s Text) GoString() string { return strconv.Quote(s.String()) }

// MarshalText hides the secret from encoders.
func (s Text) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// LogValue hides the secret from slog.
func (s Text) LogValue() slog.Value { return slog.StringValue(s.String()) }

// OrFile returns the secret, or the contents of a file if the path is not empty. It is for the
// secrets inside a list, whose files the loader does not read.
func (s Text) OrFile(path string) (string, error) {
	if path == "" {
		return s.Reveal(), nil
	}
	text, err := textfile.Read(path)
	if text = strings.TrimSpace(text); err == nil && text == "" {
		err = fmt.Errorf("%s is empty", path)
	}
	return text, err
}
