//go:build slow

package det

import (
	"errors"
	"flag"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// TestToolchain fails if the edits do not apply to the current Go version.
func TestToolchain(t *testing.T) {
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Skipf("no go command: %v", err)
	}
	goroot, dir := strings.TrimSpace(string(root)), t.TempDir()
	if _, err := os.Stat(filepath.Join(goroot, "src", "runtime")); err != nil {
		t.Skip(err)
	}
	if _, err := Overlay(goroot, runtime.Version(), dir); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil || len(files) < 2 {
		t.Fatalf("got %q, %v, want changed files", files, err)
	}
	for _, file := range files {
		if _, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution); err != nil {
			t.Error(err)
		}
	}
}

var replay = flag.Bool("replay", false,
	"build a program for exact replay, which compiles the standard library: 20 s of CPU")

func TestReplay(t *testing.T) {
	if !*replay {
		t.Skip("go test -tags slow ./sim/stack/det -replay does it")
	}
	out := filepath.Join(t.TempDir(), "soup")
	if err := Build(t.Context(), "", "./testdata/soup", out); err != nil {
		t.Fatal(err)
	}
	run := func(seed string) string {
		said, err := exec.Command(out, seed).Output()
		if err != nil || !strings.HasPrefix(string(said), "exact true") {
			t.Fatalf("seed %s: got %q, %v, want an exact run", seed, said, err)
		}
		return string(said)
	}
	first := run("1")
	for range 4 {
		if again := run("1"); again != first {
			t.Errorf("the same seed: got %s after %s", again, first)
		}
	}
	if other := run("2"); other == first {
		t.Errorf("another seed: got the same, %s", other)
	}
}

func TestNoModule(t *testing.T) {
	if _, err := exec.LookPath("go"); err != nil {
		t.Skip(err)
	}
	t.Setenv("GOWORK", "off")
	if err := Build(t.Context(), os.TempDir(), ".", filepath.Join(t.TempDir(), "x")); !errors.Is(err, ErrUnavailable) {
		t.Errorf("outside of a module: got %v, want ErrUnavailable", err)
	}
}
