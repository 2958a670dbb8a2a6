package httpstream

import (
	"bufio"
	"net"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"
)

const (
	// The client tries HTTP streaming after maxFailed consecutive failed handshakes.
	maxFailed = 2
	// FirstLook is how long the client uses HTTP streaming before it checks whether
	// WebSockets work again. Each later interval is ten times as long as the previous one,
	// up to one hour.
	FirstLook = 10 * time.Second
	lastLook  = time.Hour
)

// Way chooses between WebSocket and HTTP streaming. It is not safe for concurrent use.
type Way struct {
	failed  int  // consecutive failed WebSocket handshakes
	streams bool // the current or most recent connection uses HTTP streaming
}

// Streams reports whether the next connection should use HTTP streaming.
func (w *Way) Streams() bool { return w.streams }

// Blocked records that a WebSocket handshake failed even though the server was reachable.
// It reports whether the client should try HTTP streaming. Pass true if the response shows
// that WebSockets are permanently blocked.
func (w *Way) Blocked(sure bool) bool {
	if w.failed++; w.failed < maxFailed && !sure {
		return false
	}
	w.failed = 0
	return true
}

// Opened records a successful WebSocket handshake.
func (w *Way) Opened() { w.failed, w.streams = 0, false }

// Stream records whether an HTTP streaming attempt succeeded.
func (w *Way) Stream(works bool) { w.streams = works }

// NextLook returns how long to wait before checking again whether WebSockets work, given
// the previous interval d.
func NextLook(d time.Duration) time.Duration { return min(10*d, lastLook) }

// healthPath returns the path of the health endpoint, normally /ws/health. If a load
// balancer rewrites the tenant's path, the endpoint is assumed to be a sibling of that
// path.
func healthPath(tenant string) string {
	if strings.HasPrefix(tenant, "/ws/") {
		return "/ws/health"
	}
	return path.Join(path.Dir("/"+tenant), "health")
}

// Passes reports whether a WebSocket handshake succeeds on conn, which must be connected to
// the tenant's server. It uses the health endpoint, so no token is needed. Passes closes
// conn.
func Passes(conn net.Conn, tenant url.URL, header http.Header, timeout time.Duration) bool {
	upgrade := map[string]string{"Upgrade": "websocket", "Connection": "Upgrade", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "AQIDBAUGBwgJCgsMDQ4PEA=="}
	return requestHealth(conn, tenant, header, upgrade, timeout) == http.StatusSwitchingProtocols
}

// Healthy reports whether the health endpoint of the tenant's server responds with status 200 to a
// plain HTTP request over conn. Use it instead of Passes if WebSockets are blocked. It closes conn.
func Healthy(conn net.Conn, tenant url.URL, header http.Header, timeout time.Duration) bool {
	return requestHealth(conn, tenant, header, nil, timeout) == http.StatusOK
}

// requestHealth returns the status of a request to the health endpoint, or 0 if there is no
// response. It closes conn.
func requestHealth(conn net.Conn, tenant url.URL, header http.Header, extra map[string]string, timeout time.Duration) int {
	defer conn.Close()
	if conn.SetDeadline(time.Now().Add(timeout)) != nil {
		return 0
	}
	request, err := http.NewRequest(http.MethodGet, "http://"+tenant.Host+healthPath(tenant.EscapedPath()), nil)
	if err != nil {
		return 0
	}
	if request.Header = header.Clone(); request.Header == nil {
		request.Header = make(http.Header)
	}
	for name, value := range extra {
		request.Header.Set(name, value)
	}
	if request.Write(conn) != nil {
		return 0
	}
	for in := bufio.NewReader(conn); ; { // the deadline stops this loop if interim responses never end
		answer, err := http.ReadResponse(in, request)
		if err != nil {
			return 0
		}
		if answer.StatusCode >= http.StatusOK || answer.StatusCode == http.StatusSwitchingProtocols {
			return answer.StatusCode
		}
	}
}
