package wsclient

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"hawser/proto/cause"
)

// Config describes a Socket.
type Config struct {
	Subprotocols []string
	Header       http.Header
	TLS          *tls.Config
	// Timeout limits the handshake and the wait for each message. It must be positive.
	Timeout time.Duration
	// Compression offers permessage-deflate. The client's own messages stay uncompressed.
	Compression bool
	// MaxFrameBytes is the size above which the client fragments a message. The default is 4 KiB.
	MaxFrameBytes int
	// Dial, if set, opens the underlying connection.
	Dial func(network, address string) (net.Conn, error)
	// Split, if set, divides a WebSocket message into the protocol messages that Next returns.
	Split func(message string) []string
}

// Socket is a WebSocket of any protocol. One goroutine may read while another one writes.
type Socket struct {
	*websocket.Conn
	config  Config
	waiting []string // the rest of the last WebSocket message
}

// RefusedError is the HTTP response to a handshake that has failed.
type RefusedError struct {
	Status     int
	RetryAfter string
	Body       string
}

func (e *RefusedError) Error() string {
	return fmt.Sprintf("status %d, Retry-After %s: %s", e.Status, e.RetryAfter, e.Body)
}

// Dial opens a Socket, which the caller must close. If the server rejects the handshake, the error
// is a *RefusedError.
func Dial(url string, cfg Config) (*Socket, error) {
	dialer := websocket.Dialer{
		Subprotocols:      cfg.Subprotocols,
		TLSClientConfig:   cfg.TLS,
		HandshakeTimeout:  cfg.Timeout,
		EnableCompression: cfg.Compression,
		WriteBufferSize:   cfg.MaxFrameBytes,
		NetDial:           cfg.Dial,
	}
	conn, response, err := dialer.Dial(url, cfg.Header)
	if response == nil {
		return nil, err
	}
	defer response.Body.Close()
	if err != nil {
		body, _ := io.ReadAll(response.Body) // the library has already buffered the body
		return nil, &RefusedError{response.StatusCode, response.Header.Get("Retry-After"), string(body)}
	}
	conn.EnableWriteCompression(false)
	return &Socket{Conn: conn, config: cfg}, nil
}

// Send writes one text message.
func (s *Socket) Send(format string, args ...any) error {
	return s.WriteMessage(websocket.TextMessage, fmt.Appendf(nil, format, args...))
}

// SendBinary writes one binary message.
func (s *Socket) SendBinary(data []byte) error { return s.WriteMessage(websocket.BinaryMessage, data) }

// Next returns the next message.
func (s *Socket) Next() (string, error) {
	for len(s.waiting) == 0 {
		_ = s.SetReadDeadline(time.Now().Add(s.config.Timeout)) // if this call fails, the read also fails
		_, data, err := s.ReadMessage()
		if err != nil || s.config.Split == nil {
			return string(data), err
		}
		s.waiting = s.config.Split(string(data))
	}
	message := s.waiting[0]
	s.waiting = s.waiting[1:]
	return message, nil
}

// NextText is like Next, but returns an error as the text that Describe gives it.
func (s *Socket) NextText() string {
	message, err := s.Next()
	if err != nil {
		return Describe(err)
	}
	return message
}

// Ask sends a text message and calls NextText.
func (s *Socket) Ask(format string, args ...any) string {
	_ = s.Send(format, args...) // if the server has closed the connection, the next message says why
	return s.NextText()
}

// Expect returns the next message for which skip is false. That message must match a pattern, in which "…"
// stands for any text. Only a pattern of the form "close CODE REASON" matches a close frame.
func (s *Socket) Expect(pattern string, skip func(message string) bool) (string, error) {
	got, err := s.Next()
	deadline := time.Now().Add(s.config.Timeout)
	for err == nil && skip(got) {
		if time.Now().After(deadline) {
			return "", fmt.Errorf("got only messages like %s; want %s", got, pattern)
		}
		got, err = s.Next()
	}
	if CloseCode(err) != 0 && strings.HasPrefix(pattern, "close ") {
		got = Describe(err)
	} else if err != nil {
		return "", fmt.Errorf("%w; want %s", err, pattern)
	}
	expression := "^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), "…", ".*") + "$"
	if !regexp.MustCompile(expression).MatchString(got) {
		return "", fmt.Errorf("got  %s\nwant %s", got, pattern)
	}
	return got, nil
}

// Listen starts a goroutine that passes each WebSocket message to onMessage, and finally the error that has
// ended the connection to onEnd. The stop function closes the Socket and waits for the goroutine.
func (s *Socket) Listen(onMessage func(string), onEnd func(error)) (stop func()) {
	var reading sync.WaitGroup
	reading.Go(func() {
		for {
			_, data, err := s.ReadMessage()
			if err != nil {
				onEnd(err)
				return
			}
			onMessage(string(data))
		}
	})
	return func() {
		s.Close()
		reading.Wait()
	}
}

// CloseCode returns the close code that a read error reports, or 0 for any other error.
func CloseCode(err error) cause.Code {
	if closed, ok := errors.AsType[*websocket.CloseError](err); ok {
		return cause.Code(closed.Code)
	}
	return 0
}

// Describe returns "close CODE REASON" for an error that has a close code, and the text of any other error.
func Describe(err error) string {
	if closed, ok := errors.AsType[*websocket.CloseError](err); ok {
		return fmt.Sprintf("close %d %s", closed.Code, closed.Text)
	}
	return err.Error()
}

// Header returns an HTTP header from pairs of names and values.
func Header(pairs ...string) http.Header {
	header := http.Header{}
	for pair := range slices.Chunk(pairs, 2) {
		header.Set(pair[0], pair[1])
	}
	return header
}

// SplitLines divides a batch of the Centrifugo protocol, which has one message on each line.
func SplitLines(message string) []string { return strings.Split(strings.Trim(message, "\n"), "\n") }

// SplitArray divides a batch of hawser's protocol, which is a JSON array. It leaves any other message whole.
func SplitArray(message string) (parts []string) {
	var batch []json.RawMessage
	if !strings.HasPrefix(message, "[") || json.Unmarshal([]byte(message), &batch) != nil {
		return []string{message}
	}
	for _, part := range batch {
		parts = append(parts, string(part))
	}
	return parts
}
