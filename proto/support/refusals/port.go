package refusals

import (
	"net/http"
	"strings"
	"time"
)

// RecordWrongPort logs a client's request that has reached the listener of another setting, such as
// admin.listen, and returns the text for the response. It returns "" if r is not from a client. Call it
// only for requests that match none of the listener's routes.
func (l *Log) RecordWrongPort(now time.Time, r *http.Request, setting string) (text string) {
	if !strings.EqualFold(r.Header.Get("Upgrade"), "websocket") && !strings.HasPrefix(r.URL.Path, "/ws/") {
		return ""
	}
	text = "this is the port of " + setting + "; clients must connect to the port of edge.listen"
	l.Record(now, Refusal{Reason: "wrong_port", Problem: text}, func() []string { return []string{"host", r.Host} })
	return text
}
