package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// nfpm is the program that builds the packages. It is not a dependency of the module, because
// it would add its many dependencies to those of every program that imports hawser.
const nfpm = "github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.46.3"

// packageFormats lists the file name extensions of the Linux packages, which are also nfpm's
// names for the formats.
var packageFormats = []string{"deb", "rpm"}

// unitFile is the systemd unit, which is written for an installation in /usr/local.
const unitFile = "deploy/systemd/hawser.service"

// writePackages builds the Linux packages from the files of the release archive.
func (d *dist) writePackages(ctx context.Context, b *build, files []file) error {
	dir, err := os.MkdirTemp("", "hawser-package-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := stage(dir, files, b.time); err != nil {
		return err
	}
	for _, format := range packageFormats {
		name := fmt.Sprintf("hawser-linux-%s.%s", b.arch, format)
		c := exec.CommandContext(ctx, "go", "run", nfpm, "package", "--config=deploy/packages/nfpm.yml", "--packager="+format, "--target="+name)
		c.Dir = dir
		c.Env = append(os.Environ(), "CGO_ENABLED=0", "PACKAGE_ARCH="+b.arch, "PACKAGE_VERSION="+b.version,
			fmt.Sprint("SOURCE_DATE_EPOCH=", b.time.Unix()))
		if out, err := c.CombinedOutput(); err != nil {
			return fmt.Errorf("cannot build %s: %w\n%s", name, err, out)
		}
		body, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return err
		}
		d.write(name, func(w io.Writer) error { _, err := w.Write(body); return err })
	}
	return nil
}

// stage writes the files to dir, with modes and times that are the same for every build.
func stage(dir string, files []file, modified time.Time) error {
	for _, f := range files {
		if f.name == unitFile {
			f.body = packagedUnit(f.body)
		}
		path := filepath.Join(dir, filepath.FromSlash(f.name))
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(path, f.body, 0o600); err != nil {
			return err
		}
		for mode := os.FileMode(f.mode); path != dir; path, mode = filepath.Dir(path), 0o755 {
			if err := errors.Join(os.Chmod(path, mode), os.Chtimes(path, modified, modified)); err != nil {
				return err
			}
		}
	}
	return nil
}

// packagedUnit adapts the paths in the systemd unit to those of the packages.
func packagedUnit(unit []byte) []byte {
	return bytes.ReplaceAll(unit, []byte("/usr/local/"), []byte("/usr/"))
}
