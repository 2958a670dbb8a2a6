package api

import (
	"context"
	"errors"
	"net/http"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

const (
	healthService = "grpc.health.v1.Health"
	// healthInterval is how often a Watch stream checks for a new status.
	healthInterval = 500 * time.Millisecond
)

// The values of grpc.health.v1.HealthCheckResponse.ServingStatus.
const (
	statusServing        protoreflect.EnumNumber = 1
	statusNotServing     protoreflect.EnumNumber = 2
	statusServiceUnknown protoreflect.EnumNumber = 3
)

var errShuttingDown = errors.New("the node is shutting down")

type controllerKey struct{}

// addHealth registers the grpc.health.v1 service. The service does not require an API key,
// because health probes do not send credentials.
//
// The grpchealth library is not used because its JSON responses have nonstandard status names,
// such as SERVING_STATUS_SERVING.
func (s *Server) addHealth() {
	const check, watch = "/" + healthService + "/Check", "/" + healthService + "/Watch"
	options := standardOptions("grpc.health.v1.HealthCheckRequest")
	s.routes[check] = route{handler: connect.NewUnaryHandlerSimple(check, s.checkHealth, options)}
	stream := connect.NewServerStreamHandlerSimple(watch, s.watchHealth, options)
	s.routes[watch] = route{streaming: true, handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx := context.WithValue(r.Context(), controllerKey{}, http.NewResponseController(w))
		stream.ServeHTTP(w, r.WithContext(ctx))
	})}
}

// healthStatus returns the status of the service specified in a HealthCheckRequest.
func (s *Server) healthStatus(request *dynamicpb.Message) protoreflect.EnumNumber {
	switch service := request.Get(fieldOf(request, "service")).String(); {
	case service != "" && service != string(appService().FullName()):
		return statusServiceUnknown
	case s.serving.Err() != nil || s.ready() != nil:
		return statusNotServing
	}
	return statusServing
}

func newHealthResponse(status protoreflect.EnumNumber) *dynamicpb.Message {
	response := newStandardMessage("grpc.health.v1.HealthCheckResponse")
	response.Set(fieldOf(response, "status"), protoreflect.ValueOfEnum(status))
	return response
}

func (s *Server) checkHealth(_ context.Context, request *dynamicpb.Message) (*dynamicpb.Message, error) {
	status := s.healthStatus(request)
	if status == statusServiceUnknown {
		return nil, connect.NewError(connect.CodeNotFound,
			errors.New(`unknown service; the service name must be "" or hawser.app.v1.App`))
	}
	return newHealthResponse(status), nil
}

// watchHealth sends the current health status, followed by an update whenever the status
// changes. It returns when the client disconnects or the server closes.
func (s *Server) watchHealth(
	ctx context.Context,
	request *dynamicpb.Message,
	stream *connect.ServerStream[dynamicpb.Message],
) error {
	control := ctx.Value(controllerKey{}).(*http.ResponseController)
	ticker := time.NewTicker(healthInterval)
	defer ticker.Stop()
	for sent := protoreflect.EnumNumber(0); ; {
		closing := s.serving.Err() != nil
		if status := s.healthStatus(request); status != sent {
			// The stream outlives the server's WriteTimeout, so each message has its own deadline.
			_ = control.SetWriteDeadline(time.Now().Add(shortWriteTimeout)) // always supported on HTTP/2
			if err := stream.Send(newHealthResponse(status)); err != nil {
				return err
			}
			_ = control.SetWriteDeadline(time.Time{})
			sent = status
		}
		if closing {
			return connect.NewError(connect.CodeUnavailable, errShuttingDown)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-s.serving.Done():
		case <-ticker.C:
		}
	}
}
