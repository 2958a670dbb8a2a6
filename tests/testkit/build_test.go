//go:build slow

package testkit

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestBuildIsNeverStale(t *testing.T) {
	dir := t.TempDir()
	for _, want := range []string{"first", "other", "first"} {
		source := `package main; func main() { print("` + want + `") }`
		if err := os.WriteFile(filepath.Join(dir, "main.go"), []byte(source), 0o600); err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(t.TempDir(), "program")
		if err := (Program{Dir: dir, Main: "main.go"}).Build(path); err != nil {
			t.Fatal(err)
		}
		if got, err := exec.Command(path).CombinedOutput(); string(got) != want || err != nil {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}
