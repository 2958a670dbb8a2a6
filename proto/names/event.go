package names

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// MaxEventBytes is the maximum length of a publication's event name.
const MaxEventBytes = 200

// CheckEvent returns an error if name cannot be used as the event name of a publication.
// The empty name is valid and means that the publication has no event name. A valid name
// passes unchanged through a NATS header and through a field of an event stream, which both
// end at a line break and strip surrounding white space.
func CheckEvent(name string) error {
	switch {
	case len(name) > MaxEventBytes:
		return fmt.Errorf("invalid event name: it is %d bytes long; the limit is %d bytes", len(name), MaxEventBytes)
	case !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl):
		return fmt.Errorf("invalid event name %q: must be UTF-8 without control characters", Clip(name))
	case strings.TrimSpace(name) != name:
		return fmt.Errorf("invalid event name %q: must not start or end with white space", Clip(name))
	}
	return nil
}
