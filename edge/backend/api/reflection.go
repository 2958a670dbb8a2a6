package api

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
)

// reflectionPackages lists the versions of gRPC server reflection. Older clients support
// only v1alpha.
var reflectionPackages = []protoreflect.FullName{"grpc.reflection.v1", "grpc.reflection.v1alpha"}

// addReflection registers the gRPC server reflection service. Like the OpenAPI document,
// the service does not require an API key. A reflection stream ends after the server's
// ReadTimeout, and clients open a new stream if necessary.
//
// The grpcreflect library is not used because it omits the imports that it has already sent on a
// stream, and because it ends the stream after an empty request.
func (s *Server) addReflection() {
	for _, version := range reflectionPackages {
		path := "/" + string(version) + ".ServerReflection/ServerReflectionInfo"
		handler := connect.NewBidiStreamHandler(path,
			func(_ context.Context, stream *connect.BidiStream[dynamicpb.Message, dynamicpb.Message]) error {
				return s.serveReflection(version, stream)
			}, standardOptions(version.Append("ServerReflectionRequest")))
		s.routes[path] = route{streaming: true, handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			// Closing the body interrupts Receive, so that an open stream does not delay Close.
			defer context.AfterFunc(s.serving, func() { _ = r.Body.Close() })()
			handler.ServeHTTP(w, r)
		})}
	}
}

func (s *Server) serveReflection(
	version protoreflect.FullName,
	stream *connect.BidiStream[dynamicpb.Message, dynamicpb.Message],
) error {
	for {
		request, err := stream.Receive()
		switch {
		case s.serving.Err() != nil:
			return connect.NewError(connect.CodeUnavailable, errShuttingDown)
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}
		response := newStandardMessage(version.Append("ServerReflectionResponse"))
		response.Set(fieldOf(response, "valid_host"), request.Get(fieldOf(request, "host")))
		response.Set(fieldOf(response, "original_request"), protoreflect.ValueOfMessage(request))
		if err := resolveReflection(request, response); err != nil {
			code := connect.CodeInvalidArgument
			if errors.Is(err, protoregistry.NotFound) {
				code = connect.CodeNotFound
			}
			failure := mutableMessage(response, "error_response")
			failure.Set(fieldOf(failure, "error_code"), protoreflect.ValueOfInt32(int32(code)))
			failure.Set(fieldOf(failure, "error_message"), protoreflect.ValueOfString(err.Error()))
		}
		if err := stream.Send(response); err != nil {
			return err
		}
	}
}

// resolveReflection fills in the ServerReflectionResponse for a ServerReflectionRequest.
func resolveReflection(request, response protoreflect.Message) error {
	query := request.WhichOneof(request.Descriptor().Oneofs().Get(0))
	if query == nil {
		return errors.New("the request is empty")
	}
	switch query.Name() {
	case "list_services":
		listServices(mutableMessage(response, "list_services_response"))
		return nil
	case "file_by_filename":
		file, err := servedFiles().FindFileByPath(request.Get(query).String())
		if err != nil {
			return err
		}
		return addFiles(response, file)
	case "file_containing_extension": // the schemas do not define any extensions
		return protoregistry.NotFound
	}
	symbol, err := servedFiles().FindDescriptorByName(protoreflect.FullName(request.Get(query).String()))
	if err != nil {
		return err
	}
	if query.Name() == "all_extension_numbers_of_type" {
		numbers := mutableMessage(response, "all_extension_numbers_response")
		numbers.Set(fieldOf(numbers, "base_type_name"), request.Get(query))
		return nil
	}
	return addFiles(response, symbol.ParentFile())
}

func listServices(response protoreflect.Message) {
	services := []protoreflect.FullName{appService().FullName(), healthService}
	for _, version := range reflectionPackages {
		services = append(services, version.Append("ServerReflection"))
	}
	list := response.Mutable(fieldOf(response, "service")).List()
	for _, name := range services {
		service := list.AppendMutable().Message()
		service.Set(fieldOf(service, "name"), protoreflect.ValueOfString(string(name)))
	}
}

// addFiles puts file and its imports into a ServerReflectionResponse.
func addFiles(response protoreflect.Message, file protoreflect.FileDescriptor) error {
	files := mutableMessage(response, "file_descriptor_response")
	list := files.Mutable(fieldOf(files, "file_descriptor_proto")).List()
	for _, f := range withImports(file) {
		raw, err := proto.Marshal(protodesc.ToFileDescriptorProto(f))
		if err != nil {
			return fmt.Errorf("encode %s: %w", f.Path(), err)
		}
		list.Append(protoreflect.ValueOfBytes(raw))
	}
	return nil
}

func mutableMessage(m protoreflect.Message, field protoreflect.Name) protoreflect.Message {
	return m.Mutable(fieldOf(m, field)).Message()
}
