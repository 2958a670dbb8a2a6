//go:build slow

package patch

import (
	"archive/zip"
	"encoding/json"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// reviewRecords matches one file for each version of nats-server that hawser accepts.
const reviewRecords = "../../../cluster/fabric/embedded/private/testdata/*.txt"

// TestEditsApplyToEveryVersion does not compile the result, because a version may need a newer Go.
func TestEditsApplyToEveryVersion(t *testing.T) {
	records, err := filepath.Glob(reviewRecords)
	if err != nil || len(records) == 0 {
		t.Fatalf("got the records %q, %v, want at least one", records, err)
	}
	for _, record := range records {
		version := "v" + strings.TrimSuffix(filepath.Base(record), ".txt")
		t.Run(version, func(t *testing.T) {
			files, err := Apply(natsEdits, extractEditedFiles(t, version), "nats-server "+version)
			if err != nil {
				t.Fatal(err)
			}
			for path, text := range files {
				if _, err := parser.ParseFile(token.NewFileSet(), path, text, parser.SkipObjectResolution); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

// extractEditedFiles returns a directory with the original files that natsEdits change.
func extractEditedFiles(t *testing.T, version string) string {
	t.Helper()
	archive, err := zip.OpenReader(downloadNATS(t, version))
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	dir := t.TempDir()
	for _, e := range natsEdits {
		text, err := fs.ReadFile(archive, natsModule+"@"+version+"/"+e.File)
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, filepath.FromSlash(e.File))
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, text, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// downloadNATS returns the path of a version's archive, and skips the test if it is unavailable. If the version
// needs a newer Go, the go command fails and names no directory, but it still verifies and names the archive.
func downloadNATS(t *testing.T, version string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", "mod", "download", "-json", natsModule+"@"+version)
	cmd.Dir = t.TempDir() // outside the module, so that go.sum does not change
	cmd.Env = append(os.Environ(), "GOTOOLCHAIN=local", "GOWORK=off")
	out, err := cmd.Output()
	var result struct{ Zip, Error string }
	if json.Unmarshal(out, &result) != nil || result.Zip == "" {
		if os.Getenv("CI") == "true" { // a skip would hide a wrong version number
			t.Fatalf("cannot download nats-server %s: %v: %s", version, err, result.Error)
		}
		t.Skipf("cannot download nats-server %s: %v: %s", version, err, result.Error)
	}
	return result.Zip
}
