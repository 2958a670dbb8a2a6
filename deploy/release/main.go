// Command release builds the files for installing hawser without a Go toolchain. Run it
// with:
//
//	go run ./deploy/release
//
// It writes these files:
//
//   - hawser-OS-ARCH.tar.gz: the binary, the licenses and the contents of the deploy
//     directory.
//   - hawser-linux-ARCH.deb and .rpm: packages with the same files and the systemd unit.
//   - hawser-image-ARCH.tar: a container image for "docker load" and "podman load".
//   - hawser-image.oci.tar: a multi-architecture image as an OCI layout.
//   - hawser-npm-VERSION.tgz, NAME-VERSION-py3-none-any.whl and hawser-chart-VERSION.tgz:
//     the JavaScript SDK, the Python SDK and the Helm chart.
//   - SHA256SUMS: the checksums, written last.
//
// The output is reproducible for a given commit and Go version. The release version is the
// one in edge/client/js/package.json. The command needs neither
// Docker nor a registry, and it does not publish anything. The command in the
// directory rename sets the public names.
package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

// options holds the values of the command-line flags.
type options struct {
	out       string // output directory
	platforms []platform
	binary    string // path of a prebuilt hawser executable; if empty, one is compiled for each platform
	images    bool
	packages  bool
}

func parse(args []string) (options, error) {
	var o options
	flags := flag.NewFlagSet("release", flag.ContinueOnError)
	flags.StringVar(&o.out, "out", "dist", "output `directory`")
	flags.StringVar(&o.binary, "binary", "", "use this prebuilt binary `file` instead of building one (requires a single platform)")
	flags.BoolVar(&o.images, "images", true, "also build container images")
	flags.BoolVar(&o.packages, "packages", true, "also build the .deb and .rpm packages, the SDKs and the chart")
	list := flags.String("platforms", "linux/amd64,linux/arm64,darwin/amd64,darwin/arm64", "comma-separated list of `OS/ARCH` platforms to build for")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	if flags.NArg() > 0 {
		return o, fmt.Errorf("unexpected argument %q; this command accepts only flags", flags.Arg(0))
	}
	for name := range strings.SplitSeq(*list, ",") {
		system, arch, ok := strings.Cut(name, "/")
		if !ok || system == "" || arch == "" {
			return o, fmt.Errorf("invalid -platforms value %q: must have the form OS/ARCH, such as linux/amd64", name)
		}
		if p := (platform{system, arch}); !slices.Contains(o.platforms, p) {
			o.platforms = append(o.platforms, p)
		}
	}
	if o.binary != "" && len(o.platforms) != 1 {
		return o, errors.New("-binary requires exactly one platform in -platforms")
	}
	return o, nil
}

// run builds the release files and prints the checksum and name of each file.
func run(ctx context.Context, args []string, stdout io.Writer) error {
	o, err := parse(args)
	if err != nil {
		return err
	}
	builds, err := buildAll(ctx, o)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(o.out, 0o755); err != nil {
		return err
	}
	d := &dist{dir: o.out}
	var images []*image
	for _, b := range builds {
		fmt.Fprintf(os.Stderr, "release: %s %s\n", b.platform, b.version)
		files, err := b.files()
		if err != nil {
			return err
		}
		d.write("hawser-"+b.system+"-"+b.arch+".tar.gz", func(w io.Writer) error { return packGzip(w, files, b.time) })
		if o.packages && b == builds[0] {
			d.writePortable(b, files)
		}
		if o.packages && b.system == "linux" {
			if err := d.writePackages(ctx, b, files); err != nil {
				return err
			}
		}
		if !o.images || b.system != "linux" {
			continue
		}
		i, err := newImage(b)
		if err != nil {
			return err
		}
		images = append(images, i)
		d.write("hawser-image-"+b.arch+".tar", i.writeDocker)
	}
	if len(images) > 0 {
		d.write("hawser-image.oci.tar", func(w io.Writer) error { return writeLayout(w, images) })
	}
	sums := d.sums.String()
	d.write("SHA256SUMS", func(w io.Writer) error { _, err := io.WriteString(w, sums); return err })
	if d.err != nil {
		return d.err
	}
	_, err = io.WriteString(stdout, sums)
	return err
}

// dist writes files to the release directory. After an error, it ignores further writes.
type dist struct {
	dir  string
	sums strings.Builder // checksums of the written files, in sha256sum format
	err  error
}

func (d *dist) write(name string, content func(io.Writer) error) {
	if d.err != nil {
		return
	}
	f, err := os.Create(filepath.Join(d.dir, name))
	if err != nil {
		d.err = err
		return
	}
	hash := sha256.New()
	d.err = errors.Join(content(io.MultiWriter(f, hash)), f.Close())
	fmt.Fprintf(&d.sums, "%x  %s\n", hash.Sum(nil), name)
}
