package config

import (
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"hawser/proto/support/bytesize"
)

// Size is a number of bytes, written as 4096, 64KiB or 1MiB.
type Size = bytesize.Size

// Units of Size.
const Byte, KiB, MiB, GiB, TiB, PiB = bytesize.Byte, bytesize.KiB, bytesize.MiB, bytesize.GiB, bytesize.TiB, bytesize.PiB

// Secret is a string that prints as [hidden] in logs, errors and formatted output. Use
// Reveal to get its value.
type Secret string

const hidden = "[hidden]"

// Reveal returns the secret's value.
func (s Secret) Reveal() string { return string(s) }

// UnmarshalText stores text unchanged.
func (s *Secret) UnmarshalText(text []byte) error {
	*s = Secret(text)
	return nil
}

// String returns "[hidden]", or "" if the secret is empty.
func (s Secret) String() string {
	if s == "" {
		return ""
	}
	return hidden
}

// GoString hides the secret from %#v.
func (s Secret) GoString() string { return strconv.Quote(s.String()) }

// MarshalText hides the secret from encoders.
func (s Secret) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// LogValue hides the secret from slog.
func (s Secret) LogValue() slog.Value { return slog.StringValue(s.String()) }

func parseDuration(text string) (time.Duration, error) {
	text = strings.TrimSpace(text)
	d, err := time.ParseDuration(text)
	if err == nil {
		return d, nil
	}
	if number, ok := strings.CutSuffix(text, "d"); ok {
		if days, err := strconv.ParseUint(number, 10, 16); err == nil {
			return 0, fmt.Errorf("days are not supported as a unit; use %dh instead", days*24)
		}
	}
	return 0, errors.New("must be a duration with a unit, such as 250ms, 10s, 2m or 24h")
}
