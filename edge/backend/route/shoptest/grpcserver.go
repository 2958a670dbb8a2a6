//go:build ignore

// Grpcserver is a test server that implements testdata/shop.proto with grpc-go. Its module
// files are in testdata, because adding grpc-go to hawser's own module would force upgrades
// of shared dependencies.
//
//	grpcserver DESCRIPTORS ADDRESS [reflection] [health]
//
// The server prints its address at startup and exits when its standard input is closed. The
// item field of a request selects the behavior; see the order and prices functions. With
// the health argument, the server reports NOT_SERVING after it reads a line of input.
package main

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/reflection"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	_ "google.golang.org/protobuf/types/known/timestamppb"
)

func main() {
	if err := run(os.Args[1], os.Args[2], os.Args[3:]); err != nil {
		fmt.Fprintln(os.Stderr, "grpcserver:", err)
		os.Exit(1)
	}
}

func run(descriptors, address string, with []string) error {
	file, err := readShop(descriptors)
	if err != nil {
		return err
	}
	s := grpc.NewServer()
	s.RegisterService(shopOf(file), struct{}{})
	if slices.Contains(with, "reflection") {
		reflection.Register(s)
	}
	state := health.NewServer()
	if slices.Contains(with, "health") {
		grpc_health_v1.RegisterHealthServer(s, state)
	}
	ln, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	fmt.Println(ln.Addr())
	go func() {
		for input := bufio.NewScanner(os.Stdin); input.Scan(); {
			state.Shutdown()
		}
		s.Stop()
	}()
	return s.Serve(ln)
}

// readShop returns the descriptor of shop.proto and registers it for reflection.
func readShop(descriptors string) (protoreflect.FileDescriptor, error) {
	text, err := os.ReadFile(descriptors)
	if err != nil {
		return nil, err
	}
	set := new(descriptorpb.FileDescriptorSet)
	if err := proto.Unmarshal(text, set); err != nil {
		return nil, err
	}
	for _, f := range set.File {
		if f.GetPackage() != "shop.v1" {
			continue // the well-known protobuf files are already registered
		}
		file, err := protodesc.NewFile(f, protoregistry.GlobalFiles)
		if err != nil {
			return nil, err
		}
		return file, protoregistry.GlobalFiles.RegisterFile(file)
	}
	return nil, fmt.Errorf("%s has no shop", descriptors)
}

// message is a protobuf message of any type.
type message = dynamicpb.Message

func field(m *message, name protoreflect.Name) protoreflect.FieldDescriptor {
	return m.Descriptor().Fields().ByName(name)
}

func shopOf(file protoreflect.FileDescriptor) *grpc.ServiceDesc {
	service := file.Services().ByName("Shop")
	types := func(name protoreflect.Name) (in, out protoreflect.MessageDescriptor) {
		m := service.Methods().ByName(name)
		return m.Input(), m.Output()
	}
	unary := func(_ any, ctx context.Context, read func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		in, out := types("Order")
		q := dynamicpb.NewMessage(in)
		if err := read(q); err != nil {
			return nil, err
		}
		return order(ctx, q, dynamicpb.NewMessage(out))
	}
	stream := func(_ any, s grpc.ServerStream) error {
		in, out := types("Prices")
		q := dynamicpb.NewMessage(in)
		if err := s.RecvMsg(q); err != nil {
			return err
		}
		return prices(s, q, out)
	}
	return &grpc.ServiceDesc{ServiceName: string(service.FullName()), HandlerType: (*any)(nil), Metadata: file.Path(),
		Methods: []grpc.MethodDesc{{MethodName: "Order", Handler: unary}},
		Streams: []grpc.StreamDesc{{StreamName: "Prices", Handler: stream, ServerStreams: true},
			{StreamName: "Stock", Handler: stream, ClientStreams: true}},
	}
}

func order(ctx context.Context, q, answer *message) (*message, error) {
	item := q.Get(field(q, "item")).String()
	if user, ok := strings.CutPrefix(item, "user:"); ok {
		return answer, grpc.SetHeader(ctx, metadata.Pairs("hw-user", user))
	}
	if user, ok := strings.CutPrefix(item, "trailer:"); ok {
		return answer, grpc.SetTrailer(ctx, metadata.Pairs("hw-user", user))
	}
	switch item {
	case "nothing":
		return nil, status.Error(codes.InvalidArgument, "nothing to order")
	case "secret":
		return nil, status.Error(codes.Unauthenticated, "not for you")
	case "slow":
		<-ctx.Done()
		return nil, ctx.Err()
	case "long":
		answer.Set(field(answer, "text"), protoreflect.ValueOfString(strings.Repeat("x", 2<<20)))
		return answer, nil
	default:
		answer.Set(field(answer, "text"),
			protoreflect.ValueOfString(fmt.Sprintf("%d × %s", q.Get(field(q, "count")).Int(), item)))
		return answer, nil
	case "metadata":
	}
	came, _ := metadata.FromIncomingContext(ctx)
	into := answer.Mutable(field(answer, "metadata")).Map()
	for name, values := range came {
		into.Set(protoreflect.ValueOfString(name).MapKey(), protoreflect.ValueOfString(strings.Join(values, ",")))
	}
	return answer, nil
}

// prices streams the requested number of prices. It then ends the stream, fails or blocks,
// depending on the item.
func prices(s grpc.ServerStream, q *message, kind protoreflect.MessageDescriptor) error {
	if q.Get(field(q, "item")).String() == "endless" {
		defer fmt.Println("ended") // the client canceled the call or disconnected
	}
	padding := make([]byte, q.Get(field(q, "bytes")).Int())
	for i := range q.Get(field(q, "messages")).Int() {
		p := dynamicpb.NewMessage(kind)
		p.Set(field(p, "item"), q.Get(field(q, "item")))
		p.Set(field(p, "cents"), protoreflect.ValueOfInt64(i+1))
		p.Set(field(p, "padding"), protoreflect.ValueOfBytes(padding))
		if err := s.SendMsg(p); err != nil {
			return err
		}
	}
	switch q.Get(field(q, "item")).String() {
	case "failing":
		return status.Error(codes.NotFound, "no more prices")
	case "endless":
		<-s.Context().Done()
	}
	return nil
}
