package httpstream

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/sha1"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"hawser/edge/frame"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

const (
	// commandTimeout limits each HTTP request that carries commands.
	commandTimeout = 10 * time.Second
	// guid is the WebSocket handshake constant from RFC 6455 §1.3.
	guid = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
	// lines is the media type of the streaming response.
	lines = "application/x-ndjson"
)

// Config configures an HTTP streaming connection.
type Config struct {
	// Transport sends the connection's requests. It must not be shared.
	Transport *http.Transport
	// TLS selects https instead of http.
	TLS bool
	// MaxMessageBytes is the client's message size limit. A longer message is truncated to
	// slightly more than the limit, so that the client still rejects it as too large.
	MaxMessageBytes int
}

// stream holds both ends of an in-memory pipe. The client uses one end, and the serve and
// sendCommands goroutines use the other.
type stream struct {
	net.Conn // the client's end of the pipe

	// These fields do not change after Dial returns.
	cfg    Config
	far    net.Conn
	ctx    context.Context
	cancel context.CancelCauseFunc
	work   sync.WaitGroup

	url      string         // URL for command requests; set before sendCommands starts
	secret   []byte         // first line of each command request; empty if the node did not send a secret
	header   http.Header    // headers for every request
	protocol codec.Protocol // the subprotocol that the node has chosen; set before sendCommands starts
}

// Dial returns a connection that is ready for the client's WebSocket handshake. No network
// request is made until the handshake starts. The handshake selects the binary subprotocol if the
// client prefers it and the node can stream it, and otherwise JSON.
func Dial(cfg Config) net.Conn {
	near, far := net.Pipe()
	s := &stream{Conn: near, cfg: cfg, far: far}
	s.ctx, s.cancel = context.WithCancelCause(context.Background())
	s.work.Go(func() {
		err := s.serve()
		if err == nil {
			err = io.EOF
		}
		s.cancel(err)
		far.Close()
	})
	return s
}

// Read implements net.Conn.
func (s *stream) Read(p []byte) (int, error) {
	n, err := s.Conn.Read(p)
	return n, s.explain(err)
}

// Write implements net.Conn.
func (s *stream) Write(p []byte) (int, error) {
	n, err := s.Conn.Write(p)
	return n, s.explain(err)
}

// SetReadDeadline implements net.Conn.
func (s *stream) SetReadDeadline(t time.Time) error { return s.explain(s.Conn.SetReadDeadline(t)) }

// SetWriteDeadline implements net.Conn.
func (s *stream) SetWriteDeadline(t time.Time) error { return s.explain(s.Conn.SetWriteDeadline(t)) }

// explain replaces the error of a closed pipe with the reason why the HTTP stream has ended.
func (s *stream) explain(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrClosedPipe) {
		return cmp.Or(context.Cause(s.ctx), err)
	}
	return err
}

// Close implements net.Conn. It aborts the HTTP stream without sending a close message.
func (s *stream) Close() error {
	err := s.Conn.Close()
	s.cancel(net.ErrClosed)
	s.far.Close()
	s.work.Wait()
	s.cfg.Transport.CloseIdleConnections()
	return err
}

// serve translates the client's handshake into a streaming request, and then forwards the
// server's messages as WebSocket frames.
func (s *stream) serve() error {
	in := bufio.NewReader(s.far)
	handshake, err := http.ReadRequest(in)
	if err != nil {
		return err
	}
	scheme := "http://"
	if s.cfg.TLS {
		scheme = "https://"
	}
	s.url = scheme + handshake.Host + handshake.URL.RequestURI()
	s.header = handshake.Header.Clone()
	for name := range s.header {
		if strings.HasPrefix(name, "Sec-Websocket-") || name == "Upgrade" || name == "Connection" {
			delete(s.header, name)
		}
	}
	s.header.Del("Accept-Encoding") // the stream is not decompressed
	s.header.Set("Accept", lines)
	if strings.HasPrefix(handshake.Header.Get("Sec-WebSocket-Protocol"), codec.Proto.Subprotocol()) {
		s.header.Set("Accept", lines+"; protocol="+codec.Proto.Subprotocol())
	}
	answer, err := s.post(s.ctx, s.url, nil)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK || !strings.HasPrefix(answer.Header.Get("Content-Type"), lines) {
		return answer.Write(s.far) // forward a rejection, or a response from a server other than hawser
	}
	said := bufio.NewReader(answer.Body)
	first, err := s.readLine(said, func() {})
	if err != nil {
		return err
	}
	var opened struct{ Stream, Secret, Protocol string }
	if json.Unmarshal(first, &opened) != nil || opened.Stream == "" || opened.Secret == "" {
		return errors.New("invalid streaming response: the server is not hawser, or a proxy modified the response")
	}
	s.url += querySeparator(s.url) + "stream=" + opened.Stream
	s.secret = []byte("secret=" + opened.Secret + "\n")
	if opened.Protocol == codec.Proto.Subprotocol() {
		s.protocol = codec.Proto
	}
	proof := sha1.Sum([]byte(handshake.Header.Get("Sec-WebSocket-Key") + guid))
	if _, err := fmt.Fprintf(s.far, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: %s\r\nSec-WebSocket-Protocol: %s\r\n\r\n",
		base64.StdEncoding.EncodeToString(proof[:]), s.protocol.Subprotocol()); err != nil {
		return err
	}
	s.work.Go(func() { s.cancel(s.sendCommands(in)) })
	heartbeat := func() { _, _ = s.forwardLine(nil) } // if the client has gone, the next read fails
	for {
		line, err := s.readLine(said, heartbeat)
		if err != nil {
			return err
		}
		if ended, err := s.forwardLine(line); ended || err != nil {
			return err
		}
	}
}

func querySeparator(url string) string {
	if strings.Contains(url, "?") {
		return "&"
	}
	return "?"
}

// readLine reads one line and strips the newline. A line that is too long is truncated. It calls
// onPart whenever it has to wait for the rest of the line.
func (s *stream) readLine(in *bufio.Reader, onPart func()) (line []byte, err error) {
	limit := s.cfg.MaxMessageBytes
	if !s.protocol.Text() {
		limit = base64.StdEncoding.EncodedLen(limit) + len(`""`)
	}
	for {
		if _, err := in.Peek(1); err != nil {
			return nil, err
		}
		buffered, _ := in.Peek(in.Buffered()) // neither this call nor Discard can fail for buffered bytes
		part, rest, complete := bytes.Cut(buffered, []byte("\n"))
		line = append(line, part...)
		_, _ = in.Discard(len(buffered) - len(rest))
		if complete || len(line) > limit {
			return line, nil
		}
		onPart()
	}
}

// forwardLine writes a line from the server to the client as a WebSocket frame. An empty
// line is a heartbeat and becomes a pong frame.
func (s *stream) forwardLine(line []byte) (ended bool, err error) {
	var b []byte
	switch {
	case len(line) == 0:
		b = frame.Append(nil, frame.Pong, nil)
	case bytes.HasPrefix(line, []byte(`{"close":`)):
		var end struct {
			Close struct {
				Code   uint16
				Reason string
			}
		}
		if err := json.Unmarshal(line, &end); err != nil {
			return true, err
		}
		b, ended = frame.AppendClose(nil, cause.Code(end.Close.Code), end.Close.Reason), true
	case s.protocol.Text():
		b = frame.Append(nil, frame.Text, line)
	default:
		var payload []byte
		if err := json.Unmarshal(line, &payload); err != nil { // decodes a string as base64
			if len(line) <= s.cfg.MaxMessageBytes {
				return true, err
			}
			payload = line // it was truncated, and the client rejects it as too large
		}
		b = frame.Append(nil, frame.Binary, payload)
	}
	_, err = s.far.Write(b)
	return ended, err
}

// sendCommands sends each of the client's messages as an HTTP request. To preserve the
// order of the messages, it sends one request at a time, so the client's next write blocks
// until the response arrives.
func (s *stream) sendCommands(in *bufio.Reader) error {
	var message []byte
	for {
		h, payload, err := readFrame(in)
		if err != nil {
			return err
		}
		switch h.Op {
		case frame.Pong:
			continue
		case frame.Ping:
			payload = codec.AppendClient(nil, s.protocol,
				&clientv1.ClientMessage{Body: &clientv1.ClientMessage_Ping{Ping: &clientv1.Ping{}}})
		case frame.Close:
			payload = nil // an empty request closes the stream
		default:
			if message = append(message, payload...); !h.FIN {
				continue
			}
			payload, message = message, nil
		}
		if err := s.postCommands(payload); err != nil {
			return err
		}
	}
}

// readFrame reads and unmasks one frame from the client.
func readFrame(in *bufio.Reader) (h frame.Header, payload []byte, err error) {
	size := 0
	for n := 2; size == 0; n++ {
		b, err := in.Peek(n)
		if err != nil {
			return h, nil, err
		}
		h, size = frame.Next(b)
	}
	whole := make([]byte, size)
	if _, err := io.ReadFull(in, whole); err != nil {
		return h, nil, err
	}
	payload = whole[h.Offset:]
	frame.Mask(payload, h.Key)
	return h, payload, nil
}

func (s *stream) postCommands(commands []byte) error {
	ctx, cancel := context.WithTimeout(s.ctx, commandTimeout)
	defer cancel()
	answer, err := s.post(ctx, s.url, slices.Concat(s.secret, commands))
	if err != nil {
		return err // the server may or may not have received the commands
	}
	defer answer.Body.Close()
	_, _ = io.Copy(io.Discard, io.LimitReader(answer.Body, 4<<10)) // drain the body so that the connection can be reused
	if answer.StatusCode != http.StatusNoContent {
		return fmt.Errorf("server responded to a command with %s", answer.Status)
	}
	return nil
}

func (s *stream) post(ctx context.Context, url string, body []byte) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header = s.header.Clone()
	return s.cfg.Transport.RoundTrip(request)
}
