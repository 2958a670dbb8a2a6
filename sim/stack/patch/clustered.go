package patch

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
)

const natsModule = "github.com/nats-io/nats-server/v2"

// natsEdits pass the listeners for clients and routes, the dial of a route, the writes to block files and the committed
// entries of streams to the functions that natsHooks declares. They also make two sizes variable. The same edits apply
// to every version that package embedded accepts.
var natsEdits = []Edit{
	{"server/server.go", `natsListen("tcp", hp)`, `hawserListen(s.getOpts().ServerName, hp)`},
	{"server/route.go", `natsListen("tcp", hp)`, `hawserListen(opts.ServerName, hp)`},
	// A route reaches natsDialTimeout directly in 2.15.3, and through a variable in 2.15.4. Only the arguments are
	// the same in both, so the name of the network carries the name of the server.
	{"server/route.go", `("tcp", address, DEFAULT_ROUTE_DIAL)`,
		`(hawserRouteNetwork+opts.ServerName, address, DEFAULT_ROUTE_DIAL)`},
	{"server/util.go", "func natsDialTimeout(network, address string, timeout time.Duration) (net.Conn, error) {",
		"$\nif server, ok := strings.CutPrefix(network, hawserRouteNetwork); ok {\n" +
			"return hawserDial(server, address, timeout)\n}"},
	{"server/filestore.go", "writeAt(buf []byte, woff int64) (int, error) {",
		"$\nif err := hawserWriteError(mb.mfn); err != nil {\nreturn 0, err\n}"},
	{"server/stream.go", "mset.autoTuneFileStorageBlockSize(fsCfg)",
		"$\nif hawserBlockBytes > 0 {\nfsCfg.BlockSize = hawserBlockBytes\n}"},
	{"server/jetstream_cluster.go", "nb > compactSizeMin || mset.getCLFS() > pclfs",
		"$ || hawserLogBytes > 0 && nb > hawserLogBytes"},
	{"server/jetstream_cluster.go", "if maxApplied, err := js.applyStreamEntries(",
		"hawserBeforeApply(s.Name(), len(ce.Entries))\n$"},
	// If a failed write keeps a Raft group from starting, 2.15.3 leaks the goroutine of the group's log.
	{"server/raft.go", "n, err := s.initRaftNode(accName, cfg, labels)",
		"$\nif fs, ok := cfg.Log.(*fileStore); ok && err != nil {\nfs.stop(false, false)\n}"},
	{"server/util.go", "// natsListen() is the same", natsHooks + "$"},
}

// natsHooks adds methods that apply to all servers of the process. Unlike a function, a method can be found with an
// interface assertion, so its caller also compiles with the original module.
const natsHooks = `const hawserRouteNetwork = "route of "

var (
	hawserListen func(server, address string) (net.Listener, error)
	hawserDial   func(server, address string, timeout time.Duration) (net.Conn, error)

	hawserWriteError                 = func(path string) error { return nil }
	hawserBeforeApply                = func(server string, entries int) {}
	hawserBlockBytes, hawserLogBytes uint64
)

func (*Server) DelayEntries(wait func(server string, entries int)) { hawserBeforeApply = wait }

func (*Server) FailWrites(errorOf func(path string) error) { hawserWriteError = errorOf }

func (*Server) ShrinkStores(blockBytes, logBytes uint64) { hawserBlockBytes, hawserLogBytes = blockBytes, logBytes }

func (*Server) RedirectSockets(listen func(string, string) (net.Listener, error), dial func(string, string, time.Duration) (net.Conn, error)) {
	hawserListen, hawserDial = listen, dial
}

`

// mutexEdits let virtual time advance while a goroutine waits for a mutex. nats.go holds a mutex while it
// connects, which takes time on a node that uses the server of a core node.
var mutexEdits = []Edit{
	{"src/runtime/runtime2.go", "return isIdleInSynctest[w]", "$ || w.isMutexWait()"},
}

// BuildClustered compiles the tests of package clustered to the absolute path out, and leaves other files
// beside it. The program has a nats-server whose sockets can be redirected, and a runtime whose virtual clock does
// not wait for mutexes. The given files, if any, replace further sources, by their absolute paths.
//
// It must be called from a directory of the hawser module. The first build compiles nats-server and
// most other packages. Later builds use the build cache.
func BuildClustered(ctx context.Context, out string, files map[string]string) error {
	t, err := FindToolchain(ctx, "", out+".goroot")
	if err != nil {
		return err
	}
	patched, err := Apply(mutexEdits, t.Root, t.Version)
	if err != nil {
		return err
	}
	maps.Copy(patched, files)
	overlay, err := WriteOverlay(out+".overlay", patched)
	if err != nil {
		return err
	}
	nats, err := t.copyNATS(ctx)
	if err != nil {
		return err
	}
	if err := t.writeModFile(ctx, out, nats); err != nil {
		return err
	}
	_, err = t.Run(ctx, "test", "-c", "-vet=off", "-tags", "slow", "-ldflags=-w", "-modfile", out+".mod",
		"-overlay", overlay, "-o", out, "hawser/sim/stack/clustered")
	return err
}

// module is a part of the output of "go list -m" and "go mod download".
type module struct{ Version, Dir, GoMod string }

// copyNATS returns the directory of the patched nats-server, and creates it if necessary. The path depends only
// on the version and the edits, because it is a part of the build cache's keys.
func (t *Toolchain) copyNATS(ctx context.Context) (string, error) {
	var nats module
	if err := t.query(ctx, &nats, "mod", "download", "-json", natsModule); err != nil {
		return "", err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", natsEdits))
	dir := filepath.Join(cache, "hawser", fmt.Sprintf("nats-server-%s-%x", nats.Version, sum[:6]))
	return dir, copyPatched(dir, nats.Dir, "nats-server "+nats.Version, natsEdits)
}

// copyPatched creates dir as a patched copy of source, unless it exists. The directory appears atomically, so
// concurrent builds can share it.
func copyPatched(dir, source, version string, edits []Edit) error {
	if _, err := os.Stat(dir); err == nil {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return err
	}
	staging, err := os.MkdirTemp(filepath.Dir(dir), "staging-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(staging)
	if err := os.CopyFS(staging, os.DirFS(source)); err != nil {
		return err
	}
	files, err := Apply(edits, staging, version)
	if err != nil {
		return err
	}
	for path, text := range files {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			return err
		}
	}
	if err := os.Rename(staging, dir); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	return nil
}

// writeModFile writes base.mod and base.sum, which are hawser's module files with nats-server replaced.
func (t *Toolchain) writeModFile(ctx context.Context, base, nats string) error {
	var own module
	if err := t.query(ctx, &own, "list", "-m", "-json"); err != nil {
		return err
	}
	mod, err := os.ReadFile(own.GoMod)
	if err != nil {
		return err
	}
	sum, err := os.ReadFile(strings.TrimSuffix(own.GoMod, ".mod") + ".sum")
	if err != nil {
		return err
	}
	mod = fmt.Appendf(mod, "\nreplace %s => %q\n", natsModule, nats)
	return errors.Join(os.WriteFile(base+".mod", mod, 0o644), os.WriteFile(base+".sum", sum, 0o644))
}
