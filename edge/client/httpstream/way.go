package httpstream

import (
	"bufio"
	"net"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	"hawser/edge/frame"
)

const (
	// The client tries HTTP streaming after maxFailed consecutive WebSockets have failed.
	maxFailed = 2
	// After losing an HTTP stream, the client makes streamTries streaming attempts before each
	// WebSocket attempt. These attempts take about 25 seconds, so the client does not try
	// a blocked WebSocket during a short outage.
	streamTries = 7
	// FirstLook is how long the client uses HTTP streaming before it checks whether
	// WebSockets work again. Each later interval is longer, up to one hour.
	FirstLook = 10 * time.Second
	lastLook  = time.Hour
)

// Way chooses between WebSocket and HTTP streaming. It is not safe for concurrent use.
type Way struct {
	failed  int           // consecutive WebSockets on which the node did not respond
	broken  float64       // the sum of the doubts since the last WebSocket without a doubt
	checked bool          // a health check has passed since WebSockets began to fail
	streams bool          // the next connection uses HTTP streaming
	look    time.Duration // the interval before the next check; 0 stands for FirstLook
	lookAt  time.Time     // when the next check is due; zero if none is planned

	streamed bool // the last connection was a stream, and the node has not responded on a WebSocket since
	missed   int  // failed attempts since that connection
}

// Streams reports whether the next connection should use HTTP streaming.
func (w *Way) Streams() bool { return w.streams }

// HasStreamed reports whether the last connection was a stream, and no WebSocket has worked since.
func (w *Way) HasStreamed() bool { return w.streamed }

// Overloaded records that the failures of the WebSockets may be due to an overloaded or absent server.
func (w *Way) Overloaded() { w.failed, w.broken, w.checked, w.streams = 0, 0, false, false }

// Admitted records that the server has capacity for new clients, and reports whether the client may
// switch to HTTP streaming. The server may have just recovered from an overload, so one more
// WebSocket must fail after the first such check.
func (w *Way) Admitted() bool {
	if w.checked {
		return true
	}
	w.failed, w.checked, w.streams = maxFailed-1, true, false
	return false
}

// Blocked records that the node did not respond on a WebSocket, even though it was reachable.
// It reports whether the client should try HTTP streaming. Pass true if the response shows
// that WebSockets are permanently blocked.
func (w *Way) Blocked(sure bool) bool {
	if w.failed++; w.failed < maxFailed && !sure {
		return false
	}
	w.failed = 0
	return true
}

// Answered records that the node has responded on a WebSocket.
func (w *Way) Answered() {
	w.failed, w.streamed, w.lookAt = 0, false, time.Time{}
	w.checked = w.checked && w.Doubts() // such a WebSocket has yet to prove itself
}

// Streamed records a successful connection over HTTP streaming.
func (w *Way) Streamed() { w.streams, w.streamed, w.missed = true, true, 0 }

// Missed records a failed connection attempt. Pass true if the attempt used HTTP streaming.
func (w *Way) Missed(streams bool) {
	if w.streamed {
		w.missed++
		w.streams = w.missed%(streamTries+1) < streamTries
	} else if streams {
		w.streams, w.checked = false, false
	}
}

// Rejected records that a stream was rejected permanently, so that the next attempt uses a WebSocket.
func (w *Way) Rejected() { w.streams, w.streamed = false, false }

// Stream sets whether the next connection uses HTTP streaming.
func (w *Way) Stream(streams bool) { w.streams = streams }

// Ended records the end of a WebSocket that the node had accepted. The doubt, from 0 to 1, says
// how much that end suggests that a proxy spoils frames.
func (w *Way) Ended(doubt float64) {
	if doubt == 0 {
		w.broken, w.look, w.checked = 0, 0, false
		return
	}
	w.broken += doubt
	w.streams = w.Doubts()
}

// Doubts reports whether accepted WebSockets have kept failing, so that a new one should be
// tested at once.
func (w *Way) Doubts() bool { return w.broken >= maxFailed }

// NextLook returns the current interval between WebSocket health checks.
func (w *Way) NextLook() time.Duration { return max(w.look, FirstLook) }

// PlanLook schedules the next health check and returns the time until it is due. It never
// reschedules a pending check, because short-lived streams could then postpone it forever.
func (w *Way) PlanLook(now time.Time) time.Duration {
	if w.lookAt.IsZero() {
		w.lookAt = now.Add(w.NextLook())
	}
	return max(w.lookAt.Sub(now), 0)
}

// Looked records the result of such a check. The interval grows faster after a check that has
// passed, because a return to WebSockets that fails delays commands.
func (w *Way) Looked(passed bool) {
	factor := time.Duration(2)
	if passed {
		factor = 10
	}
	w.look, w.lookAt = min(factor*w.NextLook(), lastLook), time.Time{}
}

// healthPath returns the path of the health endpoint, normally /ws/health. If a load
// balancer rewrites the tenant's path, the endpoint is assumed to be a sibling of that
// path.
func healthPath(tenant string) string {
	if strings.HasPrefix(tenant, "/ws/") {
		return "/ws/health"
	}
	return path.Join(path.Dir("/"+tenant), "health")
}

// Passes reports whether a WebSocket carries a message on conn, which must be connected to
// the tenant's server. It uses the health endpoint, so no token is needed. Passes closes
// conn.
func Passes(conn net.Conn, tenant url.URL, header http.Header, timeout time.Duration) bool {
	upgrade := map[string]string{"Upgrade": "websocket", "Connection": "Upgrade", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "AQIDBAUGBwgJCgsMDQ4PEA=="}
	return requestHealth(conn, tenant, "", header, upgrade, timeout) == http.StatusSwitchingProtocols
}

// Healthy reports whether the health endpoint of the tenant's server responds with status 200 to a
// plain HTTP request over conn. Use it instead of Passes if WebSockets are blocked. It closes conn.
func Healthy(conn net.Conn, tenant url.URL, header http.Header, timeout time.Duration) bool {
	return requestHealth(conn, tenant, "", header, nil, timeout) == http.StatusOK
}

// Admission sends a plain health check over conn that also fails while the node is turning new
// clients away. It returns the status, or 0 if there is no response. It closes conn.
func Admission(conn net.Conn, tenant url.URL, header http.Header, timeout time.Duration) int {
	return requestHealth(conn, tenant, "?admission", header, nil, timeout)
}

// requestHealth returns the status of a request to the health endpoint, or 0 if there is no
// response or if no message follows status 101. It closes conn.
func requestHealth(conn net.Conn, tenant url.URL, query string, header http.Header, extra map[string]string, timeout time.Duration) int {
	defer conn.Close()
	if conn.SetDeadline(time.Now().Add(timeout)) != nil {
		return 0
	}
	request, err := http.NewRequest(http.MethodGet, "http://"+tenant.Host+healthPath(tenant.EscapedPath())+query, nil)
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
		if answer.StatusCode == http.StatusSwitchingProtocols && !startsWithText(in) {
			return 0
		}
		if answer.StatusCode >= http.StatusOK || answer.StatusCode == http.StatusSwitchingProtocols {
			return answer.StatusCode
		}
	}
}

// startsWithText reports whether the first frame from in is a text frame.
func startsWithText(in *bufio.Reader) bool {
	const opcodeBits = 0x0f // RFC 6455 §5.2
	first, err := in.ReadByte()
	return err == nil && frame.Opcode(first&opcodeBits) == frame.Text
}
