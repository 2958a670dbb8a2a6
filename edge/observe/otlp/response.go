package otlp

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	otlpv1 "hawser/proto/otlp/v1"
)

// maxThrottle caps the delay that a collector can request, so that an incorrect header
// cannot suspend exports until the next restart.
const maxThrottle = time.Hour

// readResponse interprets an OTLP/HTTP response. According to the specification, statuses
// 429, 502, 503 and 504 are retryable and all other errors are permanent. The specification
// defines only 200 as success, but OpenTelemetry's exporters accept any 2xx status, and
// backends rely on that.
func readResponse(response *http.Response, body []byte) (*otlpv1.ExportResponse, error) {
	kind, _, _ := mime.ParseMediaType(response.Header.Get("Content-Type"))
	if response.StatusCode/100 == 2 {
		return readSuccess(kind, body)
	}
	f := &failure{error: fmt.Errorf("the collector responded with %s", response.Status), final: true}
	var status otlpv1.Status
	if isProtobuf(kind) && proto.Unmarshal(body, &status) == nil && status.Message != "" {
		f.error = fmt.Errorf("%w: %q", f.error, status.Message)
	}
	switch response.StatusCode {
	case http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		f.final, f.after = false, parseRetryAfter(response.Header)
	}
	return nil, f
}

func isProtobuf(kind string) bool {
	return kind == "application/x-protobuf" || kind == "application/protobuf"
}

// readSuccess reads the body of a 2xx response. Some telemetry backends respond with JSON
// or plain text even if the request used protobuf. An HTML response indicates that the
// endpoint is misconfigured.
func readSuccess(kind string, body []byte) (*otlpv1.ExportResponse, error) {
	response := new(otlpv1.ExportResponse)
	switch {
	case len(body) == 0:
	case kind == "text/html" && body[0] != '{':
		return nil, &failure{error: errors.New("the endpoint responded with a web page and does not appear to be an OTLP collector"), final: true}
	case isProtobuf(kind) && proto.Unmarshal(body, response) == nil:
	default:
		response = &otlpv1.ExportResponse{PartialSuccess: parsePartialSuccess(body)}
	}
	return response, nil
}

// parsePartialSuccess returns the partialSuccess field of an OTLP/JSON response, or nil if
// it is absent.
func parsePartialSuccess(body []byte) *otlpv1.PartialSuccess {
	var response struct {
		PartialSuccess *struct {
			RejectedSpans, RejectedDataPoints json.Number // JSON encodes 64-bit integers as numbers or strings
			ErrorMessage                      string
		}
	}
	if json.Unmarshal(body, &response) != nil || response.PartialSuccess == nil {
		return nil
	}
	part := response.PartialSuccess
	rejected, _ := cmp.Or(part.RejectedSpans, part.RejectedDataPoints).Int64() // a missing count is treated as 0
	return &otlpv1.PartialSuccess{Rejected: rejected, ErrorMessage: part.ErrorMessage}
}

// parseRetryAfter parses the Retry-After header, which contains a number of seconds or a
// date (RFC 9110 §10.2.3). A date is interpreted relative to the response's Date header, if
// present.
func parseRetryAfter(h http.Header) time.Duration {
	value := h.Get("Retry-After")
	if seconds, err := strconv.ParseInt(value, 10, 64); err == nil {
		return clampThrottle(seconds, 0)
	}
	at, err := http.ParseTime(value)
	if err != nil {
		return 0
	}
	now, err := http.ParseTime(h.Get("Date"))
	if err != nil {
		now = time.Now()
	}
	return min(max(at.Sub(now), 0), maxThrottle)
}

// clampThrottle converts a delay requested by the collector to a Duration. To prevent
// overflow, it first limits the number of seconds to maxThrottle.
func clampThrottle(seconds int64, nanos int32) time.Duration {
	seconds = min(max(seconds, 0), int64(maxThrottle/time.Second))
	return time.Duration(seconds)*time.Second + time.Duration(max(nanos, 0))
}

// retryableCodes lists the gRPC codes that are retryable according to the specification.
// RESOURCE_EXHAUSTED is retryable only if the error includes a RetryInfo.
var retryableCodes = map[connect.Code]bool{
	connect.CodeCanceled: true, connect.CodeDeadlineExceeded: true, connect.CodeAborted: true,
	connect.CodeOutOfRange: true, connect.CodeUnavailable: true, connect.CodeDataLoss: true,
}

// grpcFailure interprets the error of an OTLP/gRPC call. An error that the collector did not
// send, such as a broken connection, is retryable.
func grpcFailure(err error) *failure {
	var status *connect.Error
	if !errors.As(err, &status) || !connect.IsWireError(err) {
		return &failure{error: err}
	}
	f := &failure{error: err, final: !retryableCodes[status.Code()]}
	if f.final && status.Code() != connect.CodeResourceExhausted {
		return f
	}
	for _, detail := range status.Details() {
		var info otlpv1.RetryInfo
		if detail.Type() == "google.rpc.RetryInfo" && proto.Unmarshal(detail.Bytes(), &info) == nil {
			f.final, f.after = false, clampThrottle(info.GetRetryDelay().GetSeconds(), info.GetRetryDelay().GetNanos())
		}
	}
	return f
}
