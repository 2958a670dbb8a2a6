package conditions

import (
	"errors"
	"net/netip"
	"regexp"
)

// permanent wraps an error that will not clear on its own.
type permanent struct{ error }

func (p permanent) Unwrap() error { return p.error }

// Permanent marks err as an error that will not clear on its own, such as a rejected
// password. Such an error is logged without a grace period. Its text is unchanged.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return permanent{err}
}

func isPermanent(err error) bool {
	var p permanent
	return errors.As(err, &p)
}

// word matches any token that contains a digit. Examples are numbers, addresses and names
// such as node-2.
var word = regexp.MustCompile(`[A-Za-z0-9_.:+-]*[0-9](?:[A-Za-z0-9_.:+-]*[A-Za-z0-9_])?`)

// Cause returns the text of err without its variable parts, such as times and counts.
// Errors with the same resulting text are logged only once.
func Cause(err error) string { return causeOf(err.Error()) }

// port matches the numeric suffix of a name, as in localhost:4222 or cid:17.
var port = regexp.MustCompile(`:[0-9]+$`)

// causeOf removes times, durations, counts and ports from text. It keeps IP addresses and
// node names (for example, node-2), because they identify the affected component.
func causeOf(text string) string {
	return word.ReplaceAllStringFunc(text, func(w string) string {
		if w[0] < '0' || w[0] > '9' {
			return port.ReplaceAllString(w, "")
		}
		if at, err := netip.ParseAddrPort(w); err == nil {
			return at.Addr().String()
		}
		if ip, err := netip.ParseAddr(w); err == nil {
			return ip.String()
		}
		return "#"
	})
}
