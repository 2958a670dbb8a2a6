package route

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// maxResponseBytes is the maximum size of a message from a service. It equals the default
// payload limit of NATS.
const maxResponseBytes = 1 << 20

// raw is a message that is already encoded.
type raw struct{ bytes []byte }

// rawCodec passes raw messages through unchanged, and encodes all other messages as
// protobuf.
type rawCodec struct{}

// Name implements connect.Codec. The name is "proto" because raw messages contain protobuf.
func (rawCodec) Name() string { return "proto" }

// Marshal implements connect.Codec.
func (rawCodec) Marshal(message any) ([]byte, error) {
	if r, ok := message.(*raw); ok {
		return r.bytes, nil
	}
	return proto.Marshal(message.(proto.Message))
}

// Unmarshal implements connect.Codec. It copies data, because package connect reuses the
// buffer.
func (rawCodec) Unmarshal(data []byte, message any) error {
	if r, ok := message.(*raw); ok {
		r.bytes = append([]byte(nil), data...)
		return nil
	}
	return proto.Unmarshal(data, message.(proto.Message)) // the details of a gRPC status
}

type client = connect.Client[raw, raw]

func newClient(httpClient connect.HTTPClient, url string, maxBytes int) *client {
	return connect.NewClient[raw, raw](httpClient, url, connect.WithGRPC(), connect.WithCodec(rawCodec{}), connect.WithReadMaxBytes(maxBytes))
}

// bearer is the token that authenticates the node to a backend. It is empty if the route
// does not specify a token.
type bearer string

func (b bearer) setHeader(h http.Header) {
	if b != "" {
		h.Set("Authorization", "Bearer "+string(b))
	}
}

// statusServing is the SERVING value of grpc.health.v1.HealthCheckResponse.ServingStatus,
// and statusField is the number of the status field in that response.
const (
	statusServing = 1
	statusField   = 1
)

// checkHealth runs a gRPC health check against one server. A server that does not implement
// grpc.health.v1 is considered healthy as long as it responds. The same applies to a server
// that denies the node access to the health service.
func checkHealth(ctx context.Context, health *client, token bearer) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	request := connect.NewRequest(new(raw))
	token.setHeader(request.Header())
	response, err := health.CallUnary(ctx, request)
	if err != nil {
		if code := connect.CodeOf(err); code == connect.CodeUnimplemented || connect.IsWireError(err) && code != connect.CodeUnavailable && code != connect.CodeDeadlineExceeded {
			return nil
		}
		return err
	}
	number, _, n := protowire.ConsumeTag(response.Msg.bytes)
	if n < 0 || number != statusField {
		return errors.New("the health check returned the status UNKNOWN")
	}
	if status, n := protowire.ConsumeVarint(response.Msg.bytes[n:]); n < 0 || status != statusServing {
		return errors.New("the health check returned a status other than SERVING")
	}
	return nil
}

// reflections lists the service names of gRPC reflection. Older servers support only
// v1alpha. Both versions use the same messages. The messages are encoded by hand here,
// because the module that provides their generated types is larger than all other gRPC code
// in this program.
var reflections = []string{"grpc.reflection.v1.ServerReflection", "grpc.reflection.v1alpha.ServerReflection"}

// Field numbers of ServerReflectionRequest, ServerReflectionResponse and their nested
// messages, followed by the limits on a schema.
const (
	fieldFileByName    = 3 // string file_by_filename
	fieldFileBySymbol  = 4 // string file_containing_symbol
	fieldFileResponse  = 4 // FileDescriptorResponse file_descriptor_response
	fieldErrorResponse = 7 // ErrorResponse error_response
	fieldFileProto     = 1 // repeated bytes file_descriptor_proto
	fieldErrorMessage  = 2 // string error_message
	maxReflectionBytes = 4 << 20
	maxFiles           = 1000
)

// loadByReflection loads the schema of a service using gRPC reflection. The error is a
// schemaError unless a retry might succeed.
func loadByReflection(ctx context.Context, httpClient connect.HTTPClient, origin string, token bearer, service protoreflect.FullName) (s *schema, err error) {
	for _, name := range reflections {
		s, err = fetchSchema(ctx, newClient(httpClient, origin+"/"+name+"/ServerReflectionInfo", maxReflectionBytes), token, service)
		if connect.CodeOf(err) != connect.CodeUnimplemented {
			break
		}
	}
	status, isStatus := errors.AsType[*connect.Error](err)
	switch {
	case err == nil:
		return s, nil
	case !isStatus: // a response arrived but is unusable
	case status.Code() == connect.CodeUnimplemented:
		err = errors.New("the server does not support reflection")
	case connect.IsWireError(err) && !isTemporary(status.Code()) && status.Code() != connect.CodeCanceled:
		err = fmt.Errorf("the server responded with %s: %.200q", status.Code(), status.Message())
	case !connect.IsWireError(err) && status.Code() == connect.CodeResourceExhausted: // the response exceeded maxReflectionBytes
	default:
		return nil, err
	}
	return nil, schemaError{fmt.Errorf("cannot load the schema by gRPC reflection (%v); check the service name and the server, or set descriptor_file in the route", err)}
}

func fetchSchema(ctx context.Context, c *client, token bearer, service protoreflect.FullName) (*schema, error) {
	ctx, cancel := context.WithCancel(ctx)
	stream := c.CallBidiStream(ctx)
	token.setHeader(stream.RequestHeader())
	// net/http does not notice that ctx is canceled while it is waiting for more of the
	// request body.
	context.AfterFunc(ctx, func() { _ = stream.CloseRequest() })
	defer func() {
		cancel()
		_ = stream.CloseResponse() // the result is already known
	}()
	files := make(map[string]*descriptorpb.FileDescriptorProto)
	if err := requestFiles(stream, fieldFileBySymbol, string(service), files); err != nil {
		return nil, err
	}
	// Most servers send a file together with its imports, but some servers require a
	// separate request for each import.
	for missing := missingImports(files); len(missing) > 0; missing = missingImports(files) {
		for _, path := range missing {
			if len(files) >= maxFiles {
				return nil, fmt.Errorf("the schema contains more than %d files", maxFiles)
			}
			if err := requestFiles(stream, fieldFileByName, path, files); err != nil {
				return nil, fmt.Errorf("%s: %w", path, err)
			}
			if files[path] == nil {
				return nil, fmt.Errorf("%s: the server did not return the requested file", path)
			}
		}
	}
	all := make([]*descriptorpb.FileDescriptorProto, 0, len(files))
	for _, f := range files {
		all = append(all, f)
	}
	s, err := newSchema(all)
	if err == nil {
		_, err = s.service(service)
	}
	return s, err
}

// missingImports returns the paths of the imported files that are missing from the map.
func missingImports(files map[string]*descriptorpb.FileDescriptorProto) (paths []string) {
	for _, f := range files {
		for _, path := range f.Dependency {
			if files[path] == nil {
				paths = append(paths, path)
			}
		}
	}
	return paths
}

// requestFiles sends one reflection request and adds the returned files to the given map.
func requestFiles(stream *connect.BidiStreamForClient[raw, raw], field protowire.Number, value string, files map[string]*descriptorpb.FileDescriptorProto) error {
	request := protowire.AppendString(protowire.AppendTag(nil, field, protowire.BytesType), value)
	if err := stream.Send(&raw{request}); err != nil && !errors.Is(err, io.EOF) { // after io.EOF, Receive returns the actual error
		return err
	}
	response, err := stream.Receive()
	if err != nil {
		return err
	}
	return eachField(response.bytes, func(number protowire.Number, response []byte) error {
		switch number {
		case fieldErrorResponse:
			return eachField(response, func(number protowire.Number, text []byte) error {
				if number == fieldErrorMessage {
					return fmt.Errorf("the server responded with %.200q", text)
				}
				return nil
			})
		case fieldFileResponse:
			return eachField(response, func(number protowire.Number, file []byte) error {
				if number != fieldFileProto {
					return nil
				}
				f := new(descriptorpb.FileDescriptorProto)
				if err := proto.Unmarshal(file, f); err != nil {
					return errors.New("the server sent an invalid descriptor")
				}
				files[f.GetName()] = f
				return nil
			})
		}
		return nil
	})
}

// eachField calls f for each length-delimited field of a protobuf message.
func eachField(message []byte, f func(protowire.Number, []byte) error) error {
	for len(message) > 0 {
		number, kind, n := protowire.ConsumeTag(message)
		if n < 0 {
			return protowire.ParseError(n)
		}
		message = message[n:]
		if n = protowire.ConsumeFieldValue(number, kind, message); n < 0 {
			return protowire.ParseError(n)
		}
		if kind == protowire.BytesType {
			value, _ := protowire.ConsumeBytes(message)
			if err := f(number, value); err != nil {
				return err
			}
		}
		message = message[n:]
	}
	return nil
}
