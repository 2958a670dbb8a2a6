package admission

import (
	"mime"
	"net/http"
	"strings"

	"hawser/proto/codec"
	"hawser/proto/names"
)

// The media types of an event stream.
const (
	TypeEvents = "text/event-stream"    // server-sent events, WHATWG HTML §9.2
	TypeLines  = "application/x-ndjson" // one JSON value per line
)

// StreamQuery is the query parameter that identifies the target event stream of a command
// request.
const StreamQuery = "stream"

// wantsStream reports whether a request is for an event stream. An Upgrade header that does
// not list websocket is ignored (RFC 9110 §7.8). This matters because Java's HttpClient and
// curl --http2 offer an upgrade to h2c.
func wantsStream(r *http.Request) bool {
	name, found := strings.CutPrefix(r.URL.Path, WebSocketPath)
	switch {
	case !found, name == names.Reserved, offersWebSocket(r):
		return false
	case r.Method == http.MethodGet: // Sec-WebSocket-Key indicates a handshake, even if a proxy removed the Upgrade header
		return StreamType(r) != "" || r.URL.Query().Has("channel") && r.Header.Get("Sec-Websocket-Key") == ""
	}
	return r.Method == http.MethodPost || r.Method == http.MethodOptions
}

func offersWebSocket(r *http.Request) bool { return hasToken(r.Header.Values("Upgrade"), "websocket") }

// isCommand reports whether a request sends commands to an open event stream, or is the
// preflight for such a request.
func isCommand(r *http.Request) bool {
	return r.Method != http.MethodGet && wantsStream(r) && r.URL.Query().Get(StreamQuery) != ""
}

// OpensStream reports whether a request asks for a new event stream.
func OpensStream(r *http.Request) bool {
	return wantsStream(r) && r.Method != http.MethodOptions && !isCommand(r)
}

// StreamProtocol returns the subprotocol that r requests for an event stream. It is JSON, unless a
// POST request names the binary subprotocol in a parameter of its Accept header.
func StreamProtocol(r *http.Request) codec.Protocol {
	_, parameters, _ := mime.ParseMediaType(r.Header.Get("Accept")) // has no parameters after an error
	if r.Method == http.MethodPost && parameters["protocol"] == codec.Proto.Subprotocol() {
		return codec.Proto
	}
	return codec.JSON
}

// StreamType returns the event stream media type that r accepts, or "" if it accepts
// neither type.
func StreamType(r *http.Request) string {
	for _, accepted := range []string{TypeEvents, TypeLines} {
		for _, line := range r.Header.Values("Accept") {
			if strings.Contains(strings.ToLower(line), accepted) {
				return accepted
			}
		}
	}
	return ""
}
