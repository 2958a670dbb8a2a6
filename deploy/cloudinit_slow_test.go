//go:build slow

package deploy

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

// TestUserDataFindsItsFiles verifies that the cloud-init script is valid shell code and that
// every file it installs is in the archive.
func TestUserDataFindsItsFiles(t *testing.T) {
	u := loadUserData(t)
	script := u.Runcmd[0][2]
	installed := 0
	for _, m := range regexp.MustCompile(`\$share/(\S+)`).FindAllStringSubmatch(script, -1) {
		installed++
		file, ours := strings.CutPrefix(m[1], "deploy/")
		if !ours {
			if file != "hawser" {
				t.Errorf("%s is not in the archive", file)
			}
			continue
		}
		if _, err := os.Stat(file); err != nil {
			t.Error(err)
		}
	}
	if installed != 5 {
		t.Errorf("%d files are installed, want 5", installed)
	}
	for _, target := range []string{
		"/usr/local/bin/hawser",
		"/etc/hawser/hawser.yml",
		"/etc/systemd/system/hawser.service",
	} {
		if !strings.Contains(script, target) {
			t.Errorf("nobody installs %s, which the unit wants", target)
		}
	}
	check := exec.CommandContext(t.Context(), "sh", "-n")
	check.Stdin = strings.NewReader(script)
	if out, err := check.CombinedOutput(); err != nil {
		t.Errorf("sh -n: %v\n%s", err, out)
	}
}

// TestPack verifies that pack.sh builds an archive with the expected files. The test binary
// stands in for the hawser binary.
func TestPack(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("this test is the binary, and the archive is for Linux")
	}
	dir := t.TempDir()
	pack := exec.CommandContext(t.Context(), "./pack.sh", runtime.GOARCH)
	pack.Env = append(os.Environ(), "OUT="+dir, "BINARY="+os.Args[0])
	if out, err := pack.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != 2 {
		t.Errorf("got %v, %v, want only the archive and its checksum", files, err)
	}
	names := archived(t, filepath.Join(dir, "hawser-linux-"+runtime.GOARCH+".tar.gz"))
	for _, want := range []string{
		"hawser", "deploy/hawser-cluster.yml", "deploy/RUNBOOK.md", "deploy/systemd/hawser.service", "LICENSE",
		"LICENSES-THIRD-PARTY.txt", "README.md",
	} {
		if !names[want] {
			t.Errorf("no %s in the archive: %v", want, names)
		}
	}
	if names["deploy/doc.go"] {
		t.Error("the archive has Go files")
	}
}

func archived(t *testing.T, file string) map[string]bool {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]bool{}
	for r := tar.NewReader(z); ; {
		entry, err := r.Next()
		if errors.Is(err, io.EOF) {
			return names
		}
		if err != nil {
			t.Fatal(err)
		}
		names[path.Clean(entry.Name)] = true
	}
}
