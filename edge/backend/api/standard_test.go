package api

import (
	"bytes"
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"hawser/tests/testkit"
)

func TestStandardDescriptors(t *testing.T) {
	health, err := os.ReadFile("grpcschema/health.proto")
	reflection, err2 := os.ReadFile("grpcschema/reflection.proto")
	if err := errors.Join(err, err2); err != nil {
		t.Fatal(err)
	}
	paths := []string{
		"grpc/health/v1/health.proto",
		"grpc/reflection/v1/reflection.proto",
		"grpc/reflection/v1alpha/reflection.proto",
	}
	compiler := protocompile.Compiler{
		Resolver: &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(map[string]string{
			paths[0]: string(health),
			paths[1]: string(reflection),
			paths[2]: strings.Replace(string(reflection), "reflection.v1;", "reflection.v1alpha;", 1),
		})},
	}
	files, err := compiler.Compile(t.Context(), paths...)
	if err != nil {
		t.Fatal(err)
	}
	set := new(descriptorpb.FileDescriptorSet)
	for _, file := range files {
		set.File = append(set.File, protodesc.ToFileDescriptorProto(file))
	}
	want, err := proto.MarshalOptions{Deterministic: true}.Marshal(set)
	if err == nil && *rewrite {
		err = os.WriteFile("grpcschema/descriptors.binpb", want, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	if !*rewrite && !bytes.Equal(standardDescriptors, want) {
		t.Error("grpcschema/descriptors.binpb is stale: run this test with -rewrite")
	}
}

func TestReflection(t *testing.T) {
	s, url := serveKeys(t, Config{}, &cluster{})
	web := newHTTP2Client(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for _, version := range reflectionPackages {
		stream := connect.NewClient[dynamicpb.Message, dynamicpb.Message](web,
			url+"/"+string(version)+".ServerReflection/ServerReflectionInfo", connect.WithGRPC(),
			connect.WithResponseInitializer(func(_ connect.Spec, m any) error {
				*m.(*dynamicpb.Message) = *newStandardMessage(version.Append("ServerReflectionResponse"))
				return nil
			})).CallBidiStream(ctx)
		defer func() { _, _ = stream.CloseRequest(), stream.CloseResponse() }()
		ask := func(query string, member protoreflect.Name) protoreflect.Message {
			t.Helper()
			request := newStandardMessage(version.Append("ServerReflectionRequest"))
			if err := errors.Join(protojson.Unmarshal([]byte(query), request), stream.Send(request)); err != nil {
				t.Fatal(err)
			}
			response, err := stream.Receive()
			if err != nil || !response.Has(fieldOf(response, member)) {
				t.Fatalf("%s: got %v, %v, want %s", query, response, err, member)
			}
			return response.Get(fieldOf(response, member)).Message()
		}
		listed := ask(`{"list_services":""}`, "list_services_response")
		services := listed.Get(fieldOf(listed, "service")).List()
		if services.Len() != 4 {
			t.Fatalf("got %d services, want App, Health and both versions of reflection", services.Len())
		}
		symbols := []string{"hawser.app.v1.App.Publish", "hawser.client.v1.Position"}
		for i := range services.Len() {
			service := services.Get(i).Message()
			symbols = append(symbols, service.Get(fieldOf(service, "name")).String())
		}
		for _, symbol := range symbols {
			found := ask(`{"file_containing_symbol":"`+symbol+`"}`, "file_descriptor_response")
			set := new(descriptorpb.FileDescriptorSet)
			raw := found.Get(fieldOf(found, "file_descriptor_proto")).List()
			for i := range raw.Len() {
				set.File = append(set.File, new(descriptorpb.FileDescriptorProto))
				if err := proto.Unmarshal(raw.Get(i).Bytes(), set.File[i]); err != nil {
					t.Fatal(err)
				}
			}
			files, err := protodesc.NewFiles(set) // fails if an import is missing
			if err == nil {
				_, err = files.FindDescriptorByName(protoreflect.FullName(symbol))
			}
			if err != nil {
				t.Errorf("%s: %v", symbol, err)
			}
		}
		ask(`{"file_by_filename":"client/v1/client.proto"}`, "file_descriptor_response")
		ask(`{"all_extension_numbers_of_type":"hawser.app.v1.PublishRequest"}`, "all_extension_numbers_response")
		failure := ask(`{"file_containing_symbol":"hawser.cluster.v1.Ring"}`, "error_response")
		if failure.Get(fieldOf(failure, "error_code")).Int() != int64(connect.CodeNotFound) {
			t.Errorf("a symbol of another service: got %v, want NOT_FOUND", failure)
		}
	}
	if err := s.Close(testkit.Context(t)); err != nil {
		t.Errorf("Close with open reflection streams: %v", err)
	}
}
