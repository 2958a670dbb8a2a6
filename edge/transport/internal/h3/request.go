package h3

import (
	"context"
	"io"
	"log/slog"
	"net/http"

	"github.com/quic-go/quic-go"
)

// earlyBody wraps the body of a request that arrived as TLS early data. Reads block until
// the TLS handshake completes, which proves that the request was not replayed.
type earlyBody struct {
	io.ReadCloser
	conn *quic.Conn
}

// Read implements io.Reader.
func (e earlyBody) Read(b []byte) (int, error) {
	select {
	case <-e.conn.HandshakeComplete():
		return e.ReadCloser.Read(b)
	case <-e.conn.Context().Done():
		return 0, context.Cause(e.conn.Context())
	}
}

// responseWriter removes the Connection header, which HTTP/3 forbids (RFC 9114 §4.2).
type responseWriter struct{ http.ResponseWriter }

// WriteHeader implements http.ResponseWriter.
func (a responseWriter) WriteHeader(status int) {
	a.Header().Del("Connection")
	a.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (a responseWriter) Write(b []byte) (int, error) {
	a.Header().Del("Connection")
	return a.ResponseWriter.Write(b)
}

// Unwrap supports http.ResponseController.
func (a responseWriter) Unwrap() http.ResponseWriter { return a.ResponseWriter }

// debugOnly is a slog.Handler that demotes all quic-go log records to debug level.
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
