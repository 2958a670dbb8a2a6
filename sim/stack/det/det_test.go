package det

import (
	"errors"
	"flag"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"hawser/tests/testkit"
)

func TestApplyRefuses(t *testing.T) {
	const text = "one two two three\n"
	read := func(name string) ([]byte, error) {
		if name != "a.go" {
			return nil, fs.ErrNotExist
		}
		return []byte(text), nil
	}
	for _, c := range []struct {
		name string
		edit edit
		want string // expected error; empty for success
	}{
		{"once", edit{file: "a.go", find: "three", put: "$ four"}, ""},
		{"missing", edit{file: "a.go", find: "four"}, `a.go of go1.99 contains "four" 0 times`},
		{"doubled", edit{file: "a.go", find: "two"}, `a.go of go1.99 contains "two" 2 times`},
		{"no file", edit{file: "b.go", find: "one"}, "go1.99: file does not exist"},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := apply([]edit{c.edit}, "go1.99", read)
			if c.want == "" {
				if want := "one two two three four\n"; err != nil || got["a.go"] != want {
					t.Errorf("got %q, %v, want %q", got["a.go"], err, want)
				}
				return
			}
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want an error with %q", err, c.want)
			}
		})
	}
}

// TestToolchain fails if the edits do not apply to the current Go version.
func TestToolchain(t *testing.T) {
	testkit.SkipIfShort(t)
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

var replay = flag.Bool("replay", false, "build a program for exact replay, which compiles the standard library: 20 s of CPU")

func TestReplay(t *testing.T) {
	testkit.SkipIfShort(t)
	if !*replay {
		t.Skip("go test ./sim/stack/det -replay does it")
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

func TestUnavailable(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	if err := Build(t.Context(), "", ".", filepath.Join(t.TempDir(), "x")); !errors.Is(err, ErrUnavailable) {
		t.Errorf("no go command: got %v, want ErrUnavailable", err)
	}
}

func TestNoModule(t *testing.T) {
	testkit.SkipIfShort(t)
	if _, err := exec.LookPath("go"); err != nil {
		t.Skip(err)
	}
	t.Setenv("GOWORK", "off")
	if err := Build(t.Context(), os.TempDir(), ".", filepath.Join(t.TempDir(), "x")); !errors.Is(err, ErrUnavailable) {
		t.Errorf("outside of a module: got %v, want ErrUnavailable", err)
	}
}
