package balancer

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

const (
	// maxWatchers is the maximum number of concurrent Watch streams.
	maxWatchers = 1024
	// watchInterval is how often a Watch stream checks for a status change.
	watchInterval = 500 * time.Millisecond
)

// Each grpc.health.v1 message has a single field, so the wrapperspb types have the same
// wire format. Using them avoids a dependency on the large grpc-go module.
type (
	healthRequest  = wrapperspb.StringValue // stands in for HealthCheckRequest and its service field
	healthResponse = wrapperspb.UInt32Value // stands in for HealthCheckResponse and its status field
)

// The values of HealthCheckResponse.ServingStatus.
const (
	serving        = 1
	notServing     = 2
	serviceUnknown = 3
)

// addHealth registers the grpc.health.v1 service. The empty service name refers to the
// whole node, and other names refer to its components.
func (s *Server) addHealth(mux *http.ServeMux) {
	const path = "/grpc.health.v1.Health/"
	limit := connect.WithReadMaxBytes(1 << 10)
	mux.Handle("POST "+path+"Check", onlyGRPC(connect.NewUnaryHandler(path+"Check", s.check, limit)))
	mux.Handle("POST "+path+"Watch", onlyGRPC(connect.NewServerStreamHandler(path+"Watch", s.watch, limit)))
}

// servingStatus returns the status of a service. A draining or saturated node is
// NOT_SERVING, because the protocol has no more specific status.
func (s *Server) servingStatus(service string) uint32 {
	works := false
	if service == "" {
		works = s.node.Status().State() == Ready
	} else {
		known, err := s.node.Part(service)
		if !known {
			return serviceUnknown
		}
		works = err == nil
	}
	if works {
		return serving
	}
	return notServing
}

func (s *Server) check(_ context.Context, q *connect.Request[healthRequest]) (*connect.Response[healthResponse], error) {
	now := s.servingStatus(q.Msg.GetValue())
	if now == serviceUnknown {
		return nil, connect.NewError(connect.CodeNotFound, errors.New("unknown node component"))
	}
	return connect.NewResponse(wrapperspb.UInt32(now)), nil
}

// watch sends the current status and every change to it until the client disconnects.
func (s *Server) watch(ctx context.Context, q *connect.Request[healthRequest], out *connect.ServerStream[healthResponse]) error {
	defer s.watchers.Add(-1)
	if s.watchers.Add(1) > maxWatchers {
		return connect.NewError(connect.CodeResourceExhausted, errors.New("too many Watch streams; use Check instead"))
	}
	ticker := time.NewTicker(watchInterval)
	defer ticker.Stop()
	for last := uint32(0); ; {
		if now := s.servingStatus(q.Msg.GetValue()); now != last {
			if err := out.Send(wrapperspb.UInt32(now)); err != nil {
				return err
			}
			last = now
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker.C:
		}
	}
}

// onlyGRPC rejects requests in any protocol other than gRPC. Package connect also supports
// other protocols, but their JSON encoding would follow wrapperspb instead of the real
// health messages.
func onlyGRPC(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor < 2 || !strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
			http.Error(w, "this endpoint requires gRPC over HTTP/2", http.StatusUnsupportedMediaType)
			return
		}
		_ = http.NewResponseController(w).SetWriteDeadline(time.Time{})
		h.ServeHTTP(streamWriter{w}, r)
	})
}

// streamWriter is an http.ResponseWriter for long-lived responses. It applies writeTimeout
// to each write, which disconnects a client that stops reading.
type streamWriter struct{ http.ResponseWriter }

// Unwrap supports http.ResponseController.
func (s streamWriter) Unwrap() http.ResponseWriter { return s.ResponseWriter }

func (s streamWriter) Write(p []byte) (n int, err error) {
	defer s.limitWriteTime()()
	return s.ResponseWriter.Write(p)
}

// Flush implements http.Flusher.
func (s streamWriter) Flush() {
	defer s.limitWriteTime()()
	_ = http.NewResponseController(s.ResponseWriter).Flush() // any error is reported by the next Write
}

func (s streamWriter) limitWriteTime() (end func()) {
	c := http.NewResponseController(s.ResponseWriter)
	_ = c.SetWriteDeadline(time.Now().Add(writeTimeout)) // always supported with HTTP/2
	return func() { _ = c.SetWriteDeadline(time.Time{}) }
}
