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

// maxAnswer is the longest message of a service, as long as NATS takes.
const maxAnswer = 1 << 20

// raw is a message that is encoded already.
type raw struct{ bytes []byte }

// rawCodec sends and reads raw as it is, and other messages as protobuf.
type rawCodec struct{}

// Name implements connect.Codec: what is sent is protobuf.
func (rawCodec) Name() string { return "proto" }

// Marshal implements connect.Codec.
func (rawCodec) Marshal(message any) ([]byte, error) {
	if r, ok := message.(*raw); ok {
		return r.bytes, nil
	}
	return proto.Marshal(message.(proto.Message))
}

// Unmarshal implements connect.Codec. data is reused.
func (rawCodec) Unmarshal(data []byte, message any) error {
	if r, ok := message.(*raw); ok {
		r.bytes = append([]byte(nil), data...)
		return nil
	}
	return proto.Unmarshal(data, message.(proto.Message)) // details of a status
}

type client = connect.Client[raw, raw]

func newClient(web connect.HTTPClient, url string, most int) *client {
	return connect.NewClient[raw, raw](web, url, connect.WithGRPC(), connect.WithCodec(rawCodec{}), connect.WithReadMaxBytes(most))
}

// bearer is the token that a backend knows nodes by; empty: none.
type bearer string

func (b bearer) set(h http.Header) {
	if b != "" {
		h.Set("Authorization", "Bearer "+string(b))
	}
}

// The values of grpc.health.v1.HealthCheckResponse.ServingStatus that are no fault.
const (
	statusServing = 1
	statusField   = 1
)

// checkHealth asks a host how it is. One that does not have grpc.health.v1, or not for
// nodes, is well when it answers.
func checkHealth(ctx context.Context, health *client, token bearer) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	question := connect.NewRequest(new(raw))
	token.set(question.Header())
	answer, err := health.CallUnary(ctx, question)
	if err != nil {
		if code := connect.CodeOf(err); code == connect.CodeUnimplemented || connect.IsWireError(err) && code != connect.CodeUnavailable && code != connect.CodeDeadlineExceeded {
			return nil
		}
		return err
	}
	number, _, n := protowire.ConsumeTag(answer.Msg.bytes)
	if n < 0 || number != statusField {
		return errors.New("it says that its health is unknown")
	}
	if status, n := protowire.ConsumeVarint(answer.Msg.bytes[n:]); n < 0 || status != statusServing {
		return errors.New("it says that it does not serve")
	}
	return nil
}

// reflections are the names of gRPC reflection. Older servers have the second only. Both
// speak of the same messages, whose types are in a module that is larger than the rest of
// this program's gRPC.
var reflections = []string{"grpc.reflection.v1.ServerReflection", "grpc.reflection.v1alpha.ServerReflection"}

// The fields of ServerReflectionRequest, ServerReflectionResponse and what is in it.
const (
	askFile       = 3 // string file_by_filename
	askSymbol     = 4 // string file_containing_symbol
	answerFiles   = 4 // FileDescriptorResponse file_descriptor_response
	answerError   = 7 // ErrorResponse error_response
	fileProto     = 1 // repeated bytes file_descriptor_proto
	errorText     = 2 // string error_message
	maxReflection = 4 << 20
	maxFiles      = 1000
)

// reflect loads the schema of a service by gRPC reflection. The error is a schemaError
// unless a retry may succeed.
func reflect(ctx context.Context, web connect.HTTPClient, origin string, token bearer, service protoreflect.FullName) (s *schema, err error) {
	for _, name := range reflections {
		s, err = reflectBy(ctx, newClient(web, origin+"/"+name+"/ServerReflectionInfo", maxReflection), token, service)
		if connect.CodeOf(err) != connect.CodeUnimplemented {
			break
		}
	}
	status, isStatus := errors.AsType[*connect.Error](err)
	switch {
	case err == nil:
		return s, nil
	case !isStatus: // the response arrived, and cannot be used
	case status.Code() == connect.CodeUnimplemented:
		err = errors.New("the server has no reflection service")
	case connect.IsWireError(err) && !isTemporary(status.Code()) && status.Code() != connect.CodeCanceled:
		err = fmt.Errorf("the server responded with %s: %.200q", status.Code(), status.Message())
	case !connect.IsWireError(err) && status.Code() == connect.CodeResourceExhausted: // over maxReflection
	default:
		return nil, err
	}
	return nil, schemaError{fmt.Errorf("gRPC reflection gave no usable schema (%v): set descriptor_file in the route, or correct the service name or the server", err)}
}

func reflectBy(ctx context.Context, c *client, token bearer, service protoreflect.FullName) (*schema, error) {
	ctx, cancel := context.WithCancel(ctx)
	stream := c.CallBidiStream(ctx)
	token.set(stream.RequestHeader())
	// net/http does not notice the end of ctx while it waits for more of the request.
	context.AfterFunc(ctx, func() { _ = stream.CloseRequest() })
	defer func() {
		cancel()
		_ = stream.CloseResponse() // the result is known by now
	}()
	files := make(map[string]*descriptorpb.FileDescriptorProto)
	if err := askReflection(stream, askSymbol, string(service), files); err != nil {
		return nil, err
	}
	// Most send what a file imports with it, others wait to be asked.
	for missing := lacking(files); len(missing) > 0; missing = lacking(files) {
		for _, path := range missing {
			if len(files) >= maxFiles {
				return nil, fmt.Errorf("its schema has over %d files", maxFiles)
			}
			if err := askReflection(stream, askFile, path, files); err != nil {
				return nil, fmt.Errorf("%s: %w", path, err)
			}
			if files[path] == nil {
				return nil, fmt.Errorf("%s: it answers with other files", path)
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

// lacking are the imports of files that are not among them.
func lacking(files map[string]*descriptorpb.FileDescriptorProto) (paths []string) {
	for _, f := range files {
		for _, path := range f.Dependency {
			if files[path] == nil {
				paths = append(paths, path)
			}
		}
	}
	return paths
}

// askReflection adds the files of one answer.
func askReflection(stream *connect.BidiStreamForClient[raw, raw], field protowire.Number, value string, files map[string]*descriptorpb.FileDescriptorProto) error {
	question := protowire.AppendString(protowire.AppendTag(nil, field, protowire.BytesType), value)
	if err := stream.Send(&raw{question}); err != nil && !errors.Is(err, io.EOF) { // at EOF, Receive knows why
		return err
	}
	answer, err := stream.Receive()
	if err != nil {
		return err
	}
	return eachField(answer.bytes, func(number protowire.Number, response []byte) error {
		switch number {
		case answerError:
			return eachField(response, func(number protowire.Number, text []byte) error {
				if number == errorText {
					return fmt.Errorf("the server responded with %.200q", text)
				}
				return nil
			})
		case answerFiles:
			return eachField(response, func(number protowire.Number, file []byte) error {
				if number != fileProto {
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

// eachField calls f with the fields of a message that have a length.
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
