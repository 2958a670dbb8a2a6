package sse

import (
	"net/url"
	"strconv"
	"strings"

	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

// An event ID is formatted as a URL query that contains the position of each followed
// channel, such as chat=k3x9.41&news=. Channels without a position are included too. The ID
// is therefore never empty, which distinguishes a reconnecting client from a new one.

// finalMark is a marker that indicates that the client must not reconnect. The server
// appends the marker and the close code to the ID of the close event. An EventSource
// reconnects anyway, but the server finds the marker in the last event ID and refuses the
// request.
const finalMark = "&!="

// readPositions returns the positions in an event ID. It ignores malformed entries.
func readPositions(id string) map[string]*clientv1.Position {
	positions := make(map[string]*clientv1.Position)
	values, _ := url.ParseQuery(id) // returns the valid entries even after an error
	for channel := range values {
		incarnation, text, _ := strings.Cut(values.Get(channel), ".")
		if seq, err := strconv.ParseUint(text, 10, 64); err == nil && isIncarnation(incarnation) {
			positions[channel] = &clientv1.Position{Incarnation: incarnation, Seq: seq}
		}
	}
	return positions
}

// isIncarnation reports whether s is a valid value for the incarnation field of a subscribe
// command. The check ensures that a corrupt event ID is reported as a gap instead of
// causing the request to be refused.
func isIncarnation(s string) bool {
	return len(s) <= 64 && !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' })
}

// readFinalCause returns the close cause from an event ID that contains finalMark.
func readFinalCause(id string) (c cause.Cause, found bool) {
	_, text, _ := strings.Cut(id, finalMark)
	code, err := strconv.ParseUint(text, 10, 16)
	return cause.Of(cause.Code(code)), err == nil
}

// formatID returns the event ID for the current positions of channels.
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
