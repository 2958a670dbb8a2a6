// Command gen generates Go code from the .proto files under proto. It does not need protoc,
// because it parses the files with protocompile and calls the protoc-gen-go generator
// directly.
//
// Run it from the module root:
//
//	go run ./proto/internal/gen
package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/protoutil"
	gengo "google.golang.org/protobuf/cmd/protoc-gen-go/internal_gengo"
	"google.golang.org/protobuf/compiler/protogen"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/pluginpb"
)

// files lists the schema files, relative to proto/.
var files = []string{
	"client/v1/client.proto",
	"cluster/v1/ring.proto",
	"cluster/v1/feed.proto",
	"cluster/v1/users.proto",
	"cluster/v1/observe.proto",
	"cluster/v1/journal.proto",
	"cluster/v1/presence.proto",
	"cluster/v1/inquiry.proto",
	"cluster/v1/tenant.proto",
	"cluster/v1/usage.proto",
	"cluster/v1/region.proto",
	"cluster/v1/broadcast.proto",
	"cluster/v1/region_presence.proto",
	"cluster/v1/home.proto",
	"app/v1/app.proto",
	"app/v1/hooks.proto",
	"xds/v1/xds.proto",
	"otlp/v1/otlp.proto",
	"support/handover/v1/process.proto",
	"support/pause/v1/pause.proto",
	"support/statemap/v1/log.proto",
	"support/carried/v1/carried.proto",
	"support/live/v1/live.proto",
}

func main() {
	if err := run("proto"); err != nil {
		fmt.Fprintln(os.Stderr, "gen:", err)
		os.Exit(1)
	}
}

func run(root string) error {
	compiler := protocompile.Compiler{
		Resolver:       protocompile.WithStandardImports(&protocompile.SourceResolver{ImportPaths: []string{root}}),
		SourceInfoMode: protocompile.SourceInfoStandard, // keep the .proto comments, which become Go doc comments
	}
	parsed, err := compiler.Compile(context.Background(), files...)
	if err != nil {
		return fmt.Errorf("cannot parse the .proto files: %w", err)
	}
	request := &pluginpb.CodeGeneratorRequest{FileToGenerate: files, Parameter: proto.String("paths=source_relative")}
	for _, f := range parsed {
		addFile(request, f)
	}
	plugin, err := protogen.Options{}.New(request)
	if err != nil {
		return fmt.Errorf("cannot initialize the code generator: %w", err)
	}
	for _, f := range plugin.Files {
		if f.Generate {
			gengo.GenerateFile(plugin, f)
		}
	}
	response := plugin.Response()
	if response.Error != nil {
		return fmt.Errorf("cannot generate Go code: %s", response.GetError())
	}
	for _, f := range response.File {
		path := filepath.Join(root, filepath.FromSlash(f.GetName()))
		if err := os.WriteFile(path, []byte(f.GetContent()), 0o644); err != nil {
			return fmt.Errorf("write %s: %w", f.GetName(), err)
		}
	}
	return nil
}

// addFile adds f to the code generator request. It adds the files that f imports first,
// because the generator requires that order.
func addFile(request *pluginpb.CodeGeneratorRequest, f protoreflect.FileDescriptor) {
	isSameFile := func(d *descriptorpb.FileDescriptorProto) bool { return d.GetName() == f.Path() }
	if slices.ContainsFunc(request.ProtoFile, isSameFile) {
		return
	}
	for i := range f.Imports().Len() {
		addFile(request, f.Imports().Get(i).FileDescriptor)
	}
	request.ProtoFile = append(request.ProtoFile, protoutil.ProtoFromFileDescriptor(f))
}
