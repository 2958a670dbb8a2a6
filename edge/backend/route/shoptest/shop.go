package shoptest

import (
	"bufio"
	"embed"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/protoutil"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"hawser/tests/testkit"
)

// Shop is a running grpcserver.
type Shop struct {
	Address string    // host:port of the service
	Input   io.Writer // the server's standard input

	t       *testing.T
	command *exec.Cmd
	pipe    *os.File
	output  *bufio.Reader
}

// Start builds the server and runs it until the test ends. The features are "reflection" and
// "health".
func Start(t *testing.T, address string, features ...string) *Shop {
	t.Helper()
	s := &Shop{t: t, command: exec.Command(build(t), append([]string{Descriptors(t), address}, features...)...)}
	s.command.Stderr = os.Stderr
	var err error
	if s.Input, err = s.command.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	output, err := s.command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := s.command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Kill)
	s.pipe, s.output = output.(*os.File), bufio.NewReader(output)
	s.Address = s.ReadLine()
	return s
}

// ReadLine waits for the server's next line of output and returns it.
func (s *Shop) ReadLine() string {
	s.t.Helper()
	if err := s.pipe.SetReadDeadline(time.Now().Add(testkit.Patience)); err != nil {
		s.t.Fatal(err)
	}
	line, err := s.output.ReadString('\n')
	if err != nil {
		s.t.Fatal(err)
	}
	return strings.TrimSpace(line)
}

// Kill stops the server. It is safe to call more than once.
func (s *Shop) Kill() {
	_ = s.command.Process.Kill()
	_ = s.command.Wait() // the error only reports the kill
}

//go:embed testdata/shop.proto
var sources embed.FS

// Descriptors writes the service's descriptor set to a temporary file and returns its path.
func Descriptors(t *testing.T) string {
	t.Helper()
	open := func(name string) (io.ReadCloser, error) { return sources.Open(path.Join("testdata", name)) }
	compiler := protocompile.Compiler{
		Resolver: protocompile.WithStandardImports(&protocompile.SourceResolver{Accessor: open}),
	}
	files, err := compiler.Compile(t.Context(), "google/protobuf/timestamp.proto", "shop.proto")
	if err != nil {
		t.Fatal(err)
	}
	set := new(descriptorpb.FileDescriptorSet)
	for _, f := range files {
		set.File = append(set.File, protoutil.ProtoFromFileDescriptor(f))
	}
	text, err := proto.Marshal(set)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "shop.binpb")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// build returns the path of the server's executable. Only the first call compiles and links it.
func build(t *testing.T) string {
	t.Helper()
	dir, err := exec.Command("go", "list", "-find", "-f={{.Dir}}", "hawser/edge/backend/route/shoptest").Output()
	if err != nil {
		t.Fatalf("locate grpcserver.go: %v", err)
	}
	server := testkit.Program{
		Dir:     strings.TrimSpace(string(dir)),
		Main:    "grpcserver.go",
		Flags:   []string{"-modfile=testdata/grpcserver.mod"},
		Environ: []string{"CGO_ENABLED=0"}, // same setting with and without -race, so the server is compiled only once
	}
	program := filepath.Join(t.TempDir(), "grpcserver")
	if err := server.Build(program); err != nil {
		t.Fatal(err)
	}
	return program
}
