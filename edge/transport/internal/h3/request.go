package h3

import (
	"context"
	"io"
	"log/slog"
	"net/http"

	"github.com/quic-go/quic-go"
)

// early is the body of a request that came before the end of the handshake. It begins with
// that: others could have sent what came earlier.
type early struct {
	io.ReadCloser
	conn *quic.Conn
}

// Read implements io.Reader.
func (e early) Read(b []byte) (int, error) {
	select {
	case <-e.conn.HandshakeComplete():
		return e.ReadCloser.Read(b)
	case <-e.conn.Context().Done():
		return 0, context.Cause(e.conn.Context())
	}
}

// answer leaves out what HTTP/3 does not have, RFC 9114 §4.2.
type answer struct{ http.ResponseWriter }

// WriteHeader implements http.ResponseWriter.
func (a answer) WriteHeader(status int) {
	a.Header().Del("Connection")
	a.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (a answer) Write(b []byte) (int, error) {
	a.Header().Del("Connection")
	return a.ResponseWriter.Write(b)
}

// Unwrap is for http.ResponseController.
func (a answer) Unwrap() http.ResponseWriter { return a.ResponseWriter }

// debugOnly lowers what quic-go says of its clients.
type debugOnly struct{ slog.Handler }

// Enabled implements slog.Handler.
func (d debugOnly) Enabled(ctx context.Context, _ slog.Level) bool {
	return d.Handler.Enabled(ctx, slog.LevelDebug)
}

// Handle implements slog.Handler.
func (d debugOnly) Handle(ctx context.Context, r slog.Record) error {
	r.Level = slog.LevelDebug
	return d.Handler.Handle(ctx, r)
}
