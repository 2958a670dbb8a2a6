package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/lxzan/gws"

	"hawser/proto/cause"
	"hawser/proto/codec"
)

const (
	// refusalTimeout limits the wait for the response body of a rejected handshake.
	refusalTimeout = time.Second
	// maxRefusalBytes limits the size of the response body of a rejected handshake.
	maxRefusalBytes = 4 << 10
)

// HandshakeError describes an HTTP response that rejected the WebSocket handshake. The
// response may come from hawser or from a proxy in front of it. A HandshakeError is always
// wrapped in a DisconnectError.
type HandshakeError struct {
	// Status is the HTTP status code, such as 403.
	Status int
	// Reason is a machine-readable cause, such as "origin". PROTOCOL.md lists the values.
	// Reason is empty if the response did not come from hawser.
	Reason string
	// Message is the server's human-readable description. It may be empty.
	Message string

	hint string // troubleshooting advice
}

// Error returns the status, the reason, the message and any troubleshooting advice.
func (e *HandshakeError) Error() string {
	text := fmt.Sprintf("handshake: server responded with %d %s", e.Status, http.StatusText(e.Status))
	if e.Reason != "" {
		text += ", " + e.Reason
	}
	if e.Message != "" {
		text += ": " + e.Message
	}
	if e.hint != "" {
		text += " (" + e.hint + ")"
	}
	return text
}

// upgrade performs the WebSocket handshake.
func (c *Client) upgrade(ctx context.Context, s *socket, t target) *DisconnectError {
	header := c.cfg.Header.Clone()
	if header == nil {
		header = make(http.Header)
	}
	offer := s.codec.Subprotocol()
	if s.streams && s.codec != codec.JSON { // the stream uses JSON if a proxy changes the Accept header
		offer += ", " + codec.JSON.Subprotocol()
	}
	header.Set("Sec-WebSocket-Protocol", offer)
	ws, response, err := gws.NewClientFromConn(s, &gws.ClientOption{
		Addr:               t.url.String(),
		RequestHeader:      header,
		ReadMaxPayloadSize: c.cfg.MaxMessageBytes,
		// The handshake is limited by ctx, so the gws timeout must not fire first.
		HandshakeTimeout: 2 * min(c.cfg.ConnectTimeout, longest),
	}, handshaking{s.wire})
	if err == nil && response.Header.Get("Sec-WebSocket-Extensions") != "" { // RFC 6455 §4.1
		err = errors.New("the response includes a Sec-WebSocket-Extensions header, but the client did not request an extension")
	}
	if err != nil {
		defer s.closeNow()
		return c.upgradeFailure(ctx, s, t, response, err)
	}
	s.ws, s.wire.opened = ws, true
	if s.streams && s.codec != codec.JSON && ws.SubProtocol() == codec.JSON.Subprotocol() {
		s.codec = codec.JSON
		c.warningLogger().Warn("client uses JSON on the HTTP fallback, which adds quotes to text payloads; " +
			"a proxy has probably changed the Accept header")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.upgraded = true
	return nil
}

// handshaking wraps a connection to prevent the gws library from closing it when the server
// rejects the handshake. The client can then read the reason from the response body.
type handshaking struct{ *wire }

func (h handshaking) Close() error {
	if !h.opened {
		return nil
	}
	return h.wire.Close()
}

// upgradeFailure classifies a failed handshake, mainly by its HTTP status. If the client
// has never connected, a permanent error suggests a wrong URL, so the client stops. After a
// successful connection, such an error usually comes from a proxy whose upstream is down,
// so the client retries.
func (c *Client) upgradeFailure(ctx context.Context, s *socket, t target, response *http.Response, err error) *DisconnectError {
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if response == nil || response.StatusCode == http.StatusSwitchingProtocols {
		d := lostPeer(c.addHint(t, fmt.Errorf("handshake: %w", err)))
		d.blocked = true
		return d
	}
	body := readRefusal(s.wire, response)
	refusal, temporary := refusalOf(response, body)
	if refusal.Reason == "" {
		refusal.hint = usualCauses(t, response.StatusCode, body)
	}
	d := newDisconnectError(statusCause(response.StatusCode), "", refusal)
	// A proxy may reject the request itself, or strip the Upgrade header from it.
	switch response.StatusCode {
	case http.StatusUnauthorized, http.StatusRequestTimeout, http.StatusTooManyRequests:
	default:
		d.blocked = refusal.Reason == "" || refusal.Reason == "not_websocket"
		d.blockedPermanently = response.StatusCode < http.StatusInternalServerError || response.StatusCode == http.StatusNotImplemented
	}
	if d.Advice == cause.Stop && (temporary || refusal.Reason == "" && c.everUpgraded()) {
		d.Advice = cause.Retry
	}
	d.RetryAfter = parseRetryAfter(response.Header.Get("Retry-After"))
	return d
}

// parseRetryAfter parses a Retry-After value, which is a number of seconds or a date (RFC
// 9110 §10.2.3). It returns 0 if the value is invalid.
func parseRetryAfter(value string) time.Duration {
	if seconds, err := strconv.ParseUint(value, 10, 32); err == nil {
		return min(time.Duration(seconds)*time.Second, longest)
	}
	if date, err := http.ParseTime(value); err == nil {
		return min(max(time.Until(date), 0), time.Hour) // limit the delay, because the server's clock may differ from the client's
	}
	return 0
}

// readRefusal returns the part of the response body that arrives within refusalTimeout.
func readRefusal(w *wire, response *http.Response) []byte {
	if err := w.SetReadDeadline(time.Now().Add(refusalTimeout)); err != nil {
		return nil
	}
	body, _ := io.ReadAll(io.LimitReader(response.Body, maxRefusalBytes))
	return body
}

// refusalOf parses a handshake rejection from hawser or another server. The "temporary"
// result is true only if hawser marked the error as temporary.
func refusalOf(response *http.Response, body []byte) (refusal *HandshakeError, temporary bool) {
	refusal = &HandshakeError{Status: response.StatusCode}
	var answer struct {
		Error struct {
			Reason    string `json:"reason"`
			Message   string `json:"message"`
			Temporary bool   `json:"temporary"`
		} `json:"error"`
	}
	if json.Unmarshal(body, &answer) == nil && answer.Error.Reason != "" {
		refusal.Reason, refusal.Message = answer.Error.Reason, answer.Error.Message
		return refusal, answer.Error.Temporary
	}
	kind := response.Header.Get("Content-Type")
	if line, _, _ := strings.Cut(string(body), "\n"); line != "" && (kind == "" || strings.HasPrefix(kind, "text/plain")) {
		const most = 120 // in bytes; enough for one sentence
		refusal.Message = strconv.Quote(line[:min(len(line), most)])
	}
	return refusal, false
}

// usualCauses returns troubleshooting advice for a response that did not come from hawser.
func usualCauses(t target, status int, body []byte) string {
	switch {
	case t.url.Scheme == "ws" && bytes.Contains(body, []byte("HTTPS")): // the error pages of Go, nginx and Apache contain this word
		return "the port requires TLS; use wss:// instead of ws://"
	case status == http.StatusForbidden:
		return "the response did not come from hawser; check whether a proxy or firewall is blocking this client"
	case status >= http.StatusInternalServerError:
		return "the response did not come from hawser; check that the proxy can reach a node"
	}
	return fmt.Sprintf("the response did not come from hawser; check that the path %q has the form /ws/<tenant> and that any proxy forwards the Upgrade header", t.url.Path)
}

// addHint adds the likely cause to an error that occurred before an HTTP response was
// received. It returns the error unchanged if the client has connected before, because the
// URL is then known to be correct.
func (c *Client) addHint(t target, err error) error {
	var record tls.RecordHeaderError
	switch {
	case c.everUpgraded():
		return err
	case errors.As(err, &record):
		return fmt.Errorf("%w (the port does not use TLS; use ws:// instead of wss://, or connect to the TLS port)", err)
	case t.url.Scheme == "ws" && strings.Contains(err.Error(), "malformed HTTP"):
		return fmt.Errorf("%w (the port may require TLS; try wss:// instead of ws://)", err)
	}
	var unknown *tls.CertificateVerificationError
	if errors.As(err, &unknown) {
		return fmt.Errorf("%w (check the root certificates and the server name in Config.TLS)", err)
	}
	return err
}

func (c *Client) everUpgraded() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.upgraded
}

// statusCause maps an HTTP status to a close code with the appropriate reconnect advice.
func statusCause(status int) cause.Code {
	switch {
	case status == http.StatusUnauthorized:
		return cause.BadToken
	case status == http.StatusForbidden:
		return cause.Forbidden
	case status == http.StatusTooManyRequests:
		return cause.RateLimited
	case status == http.StatusServiceUnavailable:
		return cause.Overload
	case status == http.StatusRequestTimeout || status == http.StatusTooEarly:
		return cause.PeerLost
	case status < http.StatusInternalServerError:
		return cause.BadRequest
	default:
		return cause.Internal
	}
}
