package sse

import (
	"net/url"
	"strconv"
	"strings"

	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

// The id of an event has the form of a URL query with the position of each followed channel,
// such as chat=k3x9.41&news=. A channel without a position is listed too, so that the id is
// never empty and a client that reconnects can be told from a new one.

// finalMark and a close code follow the positions in the id of a close event after which the
// client must not reconnect. An EventSource reconnects anyway, and its request is refused.
const finalMark = "&!="

// readPositions returns the positions in the id of an event. It ignores malformed entries.
func readPositions(id string) map[string]*clientv1.Position {
	positions := make(map[string]*clientv1.Position)
	values, _ := url.ParseQuery(id) // returns the valid entries in any case
	for channel := range values {
		incarnation, text, _ := strings.Cut(values.Get(channel), ".")
		if seq, err := strconv.ParseUint(text, 10, 64); err == nil && isIncarnation(incarnation) {
			positions[channel] = &clientv1.Position{Incarnation: incarnation, Seq: seq}
		}
	}
	return positions
}

// isIncarnation reports whether subscribe accepts s. A damaged id must cause a gap, not a refusal.
func isIncarnation(s string) bool {
	return len(s) <= 64 && !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' })
}

// readFinalCause returns the cause in an id that has finalMark.
func readFinalCause(id string) (c cause.Cause, found bool) {
	_, text, _ := strings.Cut(id, finalMark)
	code, err := strconv.ParseUint(text, 10, 16)
	return cause.Of(cause.Code(code)), err == nil
}

// formatID returns the id of an event.
func formatID(channels []followedChannel) string {
	var b []byte
	for i, c := range channels {
		if i > 0 {
			b = append(b, '&')
		}
		b = append(append(b, url.QueryEscape(c.name)...), '=')
		if c.position != nil {
			b = append(append(b, url.QueryEscape(c.position.GetIncarnation())...), '.')
			b = strconv.AppendUint(b, c.position.GetSeq(), 10)
		}
	}
	return string(b)
}
