package api

import (
	_ "embed"
	"fmt"
	"sync"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// standardDescriptors holds the descriptors of the health and reflection services. To
// recompile the descriptors from the files in grpcschema, run TestStandardDescriptors with
// -rewrite. The services use dynamic messages, because generated types would conflict with
// grpc-go's types in any program that links both this package and grpc-go.
//
//go:embed grpcschema/descriptors.binpb
var standardDescriptors []byte

// maxStandardRequestBytes is the size limit for a health or reflection request, which
// contains only a name.
const maxStandardRequestBytes = 1 << 10

// servedFiles returns the schemas of all services on the API port.
var servedFiles = sync.OnceValue(func() *protoregistry.Files {
	set := new(descriptorpb.FileDescriptorSet)
	if err := proto.Unmarshal(standardDescriptors, set); err != nil {
		panic(fmt.Sprintf("api: invalid embedded descriptors: %v", err))
	}
	for _, file := range withImports(appService().ParentFile()) {
		set.File = append(set.File, protodesc.ToFileDescriptorProto(file))
	}
	files, err := protodesc.NewFiles(set)
	if err != nil {
		panic(fmt.Sprintf("api: invalid embedded descriptors: %v", err))
	}
	return files
})

// withImports returns file, followed by all files that it imports directly or indirectly.
func withImports(file protoreflect.FileDescriptor) []protoreflect.FileDescriptor {
	all, seen := []protoreflect.FileDescriptor{file}, map[string]bool{file.Path(): true}
	for i := 0; i < len(all); i++ {
		imports := all[i].Imports()
		for j := range imports.Len() {
			if next := imports.Get(j).FileDescriptor; !seen[next.Path()] {
				all, seen[next.Path()] = append(all, next), true
			}
		}
	}
	return all
}

// newStandardMessage returns an empty message of a type in servedFiles.
func newStandardMessage(name protoreflect.FullName) *dynamicpb.Message {
	d, err := servedFiles().FindDescriptorByName(name)
	if err != nil {
		panic(fmt.Sprintf("api: cannot find message type %s: %v", name, err))
	}
	return dynamicpb.NewMessage(d.(protoreflect.MessageDescriptor))
}

// standardOptions configures a handler whose requests are dynamic messages of the named type.
func standardOptions(request protoreflect.FullName) connect.HandlerOption {
	return connect.WithHandlerOptions(connect.WithReadMaxBytes(maxStandardRequestBytes),
		connect.WithRequestInitializer(func(_ connect.Spec, m any) error {
			*m.(*dynamicpb.Message) = *newStandardMessage(request)
			return nil
		}))
}

func fieldOf(m protoreflect.Message, name protoreflect.Name) protoreflect.FieldDescriptor {
	return m.Descriptor().Fields().ByName(name)
}
