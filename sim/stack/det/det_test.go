package det

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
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

func TestUnavailable(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	if err := Build(t.Context(), "", ".", filepath.Join(t.TempDir(), "x")); !errors.Is(err, ErrUnavailable) {
		t.Errorf("no go command: got %v, want ErrUnavailable", err)
	}
}
