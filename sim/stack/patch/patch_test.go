package patch

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// writeSource returns a directory with the file a.go.
func writeSource(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "a.go"), []byte("one two two three\n"), 0o444); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestApplyRefuses(t *testing.T) {
	root := writeSource(t)
	for _, c := range []struct {
		name string
		edit Edit
		want string // expected error; empty for success
	}{
		{"once", Edit{File: "a.go", Find: "three", Put: "$ four"}, ""},
		{"missing", Edit{File: "a.go", Find: "four"}, `a.go of go1.99 contains "four" 0 times`},
		{"doubled", Edit{File: "a.go", Find: "two"}, `a.go of go1.99 contains "two" 2 times`},
		{"no file", Edit{File: "b.go", Find: "one"}, "cannot read the sources of go1.99"},
	} {
		t.Run(c.name, func(t *testing.T) {
			files, err := Apply([]Edit{c.edit}, root, "go1.99")
			if c.want == "" {
				got, want := files[filepath.Join(root, "a.go")], "one two two three four\n"
				if err != nil || got != want {
					t.Errorf("got %q, %v, want %q", got, err, want)
				}
				return
			}
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want an error with %q", err, c.want)
			}
		})
	}
}

// A failed patch must leave no copy behind, because the next build would use it.
func TestCopyPatched(t *testing.T) {
	source, cache := writeSource(t), t.TempDir()
	dir := filepath.Join(cache, "copy")
	if err := copyPatched(dir, source, "v1", []Edit{{File: "a.go", Find: "four"}}); err == nil {
		t.Error("an edit that does not match was accepted")
	}
	if left, err := os.ReadDir(cache); err != nil || len(left) > 0 {
		t.Errorf("after a failed patch: got %v, %v, want an empty cache", left, err)
	}
	if err := copyPatched(dir, source, "v1", []Edit{{File: "a.go", Find: "one", Put: "zero"}}); err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]string{source: "one two two three\n", dir: "zero two two three\n"} {
		if got, err := os.ReadFile(filepath.Join(dir, "a.go")); err != nil || string(got) != want {
			t.Errorf("%s: got %q, %v, want %q", dir, got, err, want)
		}
	}
}
