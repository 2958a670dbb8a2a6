package admission

import (
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	// maxLoggedOrigins is how many refused origins are logged in loggedOriginsFor: any
	// client chooses the text, and must not be able to fill the log.
	maxLoggedOrigins = 20
	loggedOriginsFor = time.Hour
	// maxLoggedBytes is how much of such a text is logged.
	maxLoggedBytes = 200
)

// originLog logs refused pages, each origin once: a browser hides the answer from the
// page's developer.
type originLog struct {
	log *slog.Logger // immutable

	mu    sync.Mutex
	pages *pages              // guarded by mu; that seen is for: a new setting begins anew
	since time.Time           // guarded by mu; of the first in seen
	seen  map[string]struct{} // guarded by mu; at most maxLoggedOrigins+1
}

// refused logs a page that p did not allow. Without a header it asked its own
// host.
func (l *originLog) refused(p *pages, header, host string, now time.Time) {
	if header == "" {
		header = "http://" + host
	}
	page := printable(header)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pages != p || now.Sub(l.since) >= loggedOriginsFor {
		l.pages, l.since, l.seen = p, now, make(map[string]struct{})
	}
	if _, known := l.seen[page]; known || len(l.seen) > maxLoggedOrigins {
		return
	}
	l.seen[page] = struct{}{}
	if len(l.seen) > maxLoggedOrigins {
		l.log.Warn("refused pages of more origins: they are not logged for a while", "logged", maxLoggedOrigins, "for", loggedOriginsFor)
		return
	}
	if header == "null" {
		l.log.Warn("refused a page with the origin null, which is a local file or a sandboxed frame: serve the page over HTTP, for example with python3 -m http.server, and list that origin in edge.origins", "host", printable(host), "allowed", p.String())
		return
	}
	l.log.Warn("refused a page: to let it connect, add its origin to edge.origins", "origin", page, "host", printable(host), "allowed", p.String())
}

// String is what is allowed, for people.
func (p *pages) String() string {
	switch {
	case len(p.rules) > 0:
		return strings.Join(p.texts, ", ")
	case p.open:
		return "pages of the same host, under a name of this machine"
	}
	return "pages of the same host"
}

// printable makes a client's text safe for a log or a terminal: quoted where it has
// anything but visible ASCII, and short.
func printable(s string) string {
	s = s[:min(len(s), maxLoggedBytes)]
	if strings.IndexFunc(s, func(r rune) bool { return r <= ' ' || r > '~' || r == '"' }) < 0 {
		return s
	}
	return strconv.QuoteToASCII(s)
}
