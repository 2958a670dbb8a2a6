package conditions

import (
	"errors"
	"net/netip"
	"regexp"
)

// permanent marks an error that waiting does not mend.
type permanent struct{ error }

func (p permanent) Unwrap() error { return p.error }

// Permanent marks err as one that waiting does not mend, such as a refused password, so
// that it is logged at once. The text stays as it is.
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

// word is a run that may hold a number, an address or a name with digits.
var word = regexp.MustCompile(`[A-Za-z0-9_.:+-]*[0-9](?:[A-Za-z0-9_.:+-]*[A-Za-z0-9_])?`)

// Cause is the text of err without what changes by itself: two errors with one
// cause need one line.
func Cause(err error) string { return causeOf(err.Error()) }

// port is the number behind a name, as in localhost:4222 and cid:17.
var port = regexp.MustCompile(`:[0-9]+$`)

// causeOf is text without what changes by itself: times, durations, counts and
// ports. Names such as node-2 and IP addresses stay, as they identify the
// subject.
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
