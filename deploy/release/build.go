package main

import (
	"bytes"
	"context"
	"debug/buildinfo"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"strings"
	"time"

	"hawser/edge/client/js"
)

// modulePath is the module path in go.mod.
const modulePath = "hawser"

type platform struct{ system, arch string } // GOOS and GOARCH values

func (p platform) String() string { return p.system + "/" + p.arch }

// variant returns the CPU variant to declare in container images. It matches Go's default
// for the architecture.
func (p platform) variant() string {
	if p.arch == "arm64" {
		return "v8"
	}
	return ""
}

// build holds the hawser binary for one platform and its metadata.
type build struct {
	platform
	binary   []byte
	info     *debug.BuildInfo
	version  string    // such as 0.4.0
	revision string    // commit hash, or "" if unknown
	time     time.Time // commit time, used as the timestamp of archived files
	root     string    // repository root
	licences []file    // licenses of hawser and its dependencies
}

// buildAll builds the binaries for all platforms without writing to the work tree. A new
// file in the work tree would cause later builds to be marked as dirty.
func buildAll(ctx context.Context, o options) ([]*build, error) {
	root, err := moduleRoot(ctx)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "hawser-release-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	var all []*build
	for _, p := range o.platforms {
		path := o.binary
		if path == "" {
			path = filepath.Join(dir, p.system+"-"+p.arch)
			if err := compile(ctx, root, p, path); err != nil {
				return nil, err
			}
		}
		b, err := newBuild(root, p, path)
		if err != nil {
			return nil, err
		}
		all = append(all, b)
	}
	return all, all[0].checkVersion()
}

func moduleRoot(ctx context.Context) (string, error) {
	out, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Path}} {{.Dir}}").Output()
	root, ours := strings.CutPrefix(strings.TrimSpace(string(out)), modulePath+" ")
	if err != nil || !ours {
		return "", fmt.Errorf("this command must be run in the hawser repository (go list -m printed %q)",
			bytes.TrimSpace(out))
	}
	return root, nil
}

// cpuProfile guides the compiler's optimizations; see profile.sh. It is not a default.pgo beside the main
// package, because every development build would then compile all dependencies a second time.
const cpuProfile = "deploy/release/cpu.pgo"

// compile builds a reproducible binary. It disables cgo, so the binary does not depend on
// shared libraries. The explicit flags override GOFLAGS.
func compile(ctx context.Context, root string, p platform, path string) error {
	c := exec.CommandContext(ctx, "go", "build", "-trimpath", "-buildvcs=auto", "-ldflags=-s", "-pgo="+cpuProfile,
		"-o", path, "./edge/cmd/hawser")
	c.Dir = root
	c.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+p.system, "GOARCH="+p.arch, "GOAMD64=v1",
		"GOARM64=v8.0", "GOEXPERIMENT=")
	c.Stderr = os.Stderr
	if err := c.Run(); err != nil {
		return fmt.Errorf("%v for %s: %w", c.Args, p, err)
	}
	return nil
}

func newBuild(root string, p platform, path string) (*build, error) {
	binary, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	info, err := buildinfo.Read(bytes.NewReader(binary))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	b := &build{platform: p, binary: binary, info: info, version: js.Version(), root: root}
	built := platform{}
	for _, s := range info.Settings {
		switch s.Key {
		case "GOOS":
			built.system = s.Value
		case "GOARCH":
			built.arch = s.Value
		case "vcs.revision":
			b.revision = s.Value
		case "vcs.time":
			if b.time, err = time.Parse(time.RFC3339, s.Value); err != nil {
				return nil, fmt.Errorf("%s: vcs.time: %w", path, err)
			}
		}
	}
	if built != p {
		return nil, fmt.Errorf("%s was built for %s, but -platforms specifies %s", path, built, p)
	}
	if b.time.IsZero() {
		b.time = time.Unix(0, 0)
	}
	b.time = b.time.UTC()
	b.licences, err = b.findLicences()
	return b, err
}

var tagged = regexp.MustCompile(`^v[0-9]+\.[0-9]+\.[0-9]+$`)

// checkVersion returns an error if the commit has the tag of another release.
func (b *build) checkVersion() error {
	if tag := b.info.Main.Version; tagged.MatchString(tag) && tag != "v"+b.version {
		return fmt.Errorf(
			"the release tag is %s, but edge/client/js/package.json specifies version %s; the versions must match",
			tag, b.version)
	}
	return nil
}

// files returns the contents of the release archive. The paths in the archive must match
// those used in deploy/cloud-init/user-data.yml.
func (b *build) files() ([]file, error) {
	all := append([]file{{name: "hawser", mode: 0o755, body: b.binary}}, b.licences...)
	documents := []string{
		"README.md", "CHANGELOG.md", ".github/SECURITY.md", "proto/PROTOCOL.md",
		"edge/client/js/README.md", "edge/client/python/README.md",
	}
	for _, name := range documents {
		f, err := b.file(name)
		if err != nil {
			return nil, err
		}
		all = append(all, f)
	}
	err := fs.WalkDir(os.DirFS(b.root), "deploy", func(name string, entry fs.DirEntry, err error) error {
		if strings.HasPrefix(name, "deploy/compose/") && entry.IsDir() && entry.Name() == "config" {
			return fs.SkipDir // has the keys of someone who has run a Compose file in the checkout
		}
		if err != nil || !entry.Type().IsRegular() || strings.HasSuffix(name, ".go") ||
			strings.HasPrefix(entry.Name(), ".") {
			return err
		}
		f, err := b.file(name)
		all = append(all, f)
		return err
	})
	if err != nil {
		return nil, err
	}
	return b.resolveLinks(all)
}

// file reads a file from the repository. It normalizes the file mode, so that the result
// does not depend on the umask that was in effect at checkout.
func (b *build) file(name string) (file, error) {
	path := filepath.Join(b.root, filepath.FromSlash(name))
	info, err := os.Stat(path)
	if err != nil {
		return file{}, err
	}
	f := file{name: name, mode: 0o644}
	if info.Mode()&0o100 != 0 {
		f.mode = 0o755
	}
	f.body, err = os.ReadFile(path)
	return f, err
}
