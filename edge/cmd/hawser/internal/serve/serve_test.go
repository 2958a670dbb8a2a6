package serve

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/commandtest"
	"hawser/edge/node"
	"hawser/edge/node/config"
)

// fakeNode records the calls that a service makes to its node.
type fakeNode struct {
	cfg      config.Config
	started  chan struct{}      // closed by the test
	draining chan struct{}      // closed by Run when its context ends
	drained  chan error         // the test sends Run's return value here
	killed   chan struct{}      // closed by Kill
	why      error              // cause of Run's context; set before draining is closed
	reloads  chan config.Config // arguments passed to Reload
}

func newFakeNode() *fakeNode {
	f := &fakeNode{
		started: make(chan struct{}), draining: make(chan struct{}), drained: make(chan error, 1),
		killed: make(chan struct{}), reloads: make(chan config.Config, 1),
	}
	return f
}

func (f *fakeNode) Run(ctx context.Context) error {
	select {
	case <-ctx.Done():
	case err := <-f.drained:
		return err
	}
	f.why = context.Cause(ctx)
	close(f.draining)
	select {
	case err := <-f.drained:
		return err
	case <-f.killed:
		return nil
	}
}

func (f *fakeNode) Kill()                    { close(f.killed) }
func (f *fakeNode) Started() <-chan struct{} { return f.started }
func (f *fakeNode) Addrs() node.Addrs {
	return node.Addrs{Edge: "127.0.0.1:1", Admin: "127.0.0.1:2", NATS: "127.0.0.1:3"}
}

func (f *fakeNode) Reload(c config.Config) error {
	f.reloads <- c
	if c.Node.DrainRate == 13 {
		return errors.New("unlucky")
	}
	return nil
}

// running is a command that is running with fake nodes.
type running struct {
	*commandtest.Running
	node *fakeNode // the first node
}

// start runs a command with a fake node and waits until it has registered for signals.
func start(t *testing.T, environ []string, args ...string) *running {
	t.Helper()
	return startNodes(t, environ, args, newFakeNode())
}

// startNodes is like start, but takes the nodes of a fleet in the order in which they are
// opened.
func startNodes(t *testing.T, environ, args []string, nodes ...*fakeNode) *running {
	t.Helper()
	next := slices.Clone(nodes)
	program := serving(func(c config.Config, _ *slog.Logger) (server, error) {
		n := next[0]
		n.cfg, next = c, next[1:]
		return n, nil
	})
	return &running{program.Start(t, environ, args), nodes[0]}
}

// serving returns a hawser program that creates its nodes with the given opener.
func serving(open opener) commandtest.Program {
	return func(p command.Process) int { return command.Run(p, newServe(p, open), newDev(p, open)) }
}

const anonymous = "--auth.allow_anonymous"

func TestTermDrainsAndExitsZero(t *testing.T) {
	for _, sig := range []os.Signal{syscall.SIGTERM, os.Interrupt} {
		r := start(t, nil, "serve", anonymous)
		r.Signals <- sig
		r.LogLine(t, "shutting down; send a second signal to stop immediately")
		<-r.node.draining
		r.node.drained <- nil
		if code := r.Wait(); code != command.ExitOK {
			t.Errorf("%v: exit %d, want 0", sig, code)
		}
	}
}

// TestInterruptTwice verifies that the duplicate SIGINT that "go tool" sends after Ctrl-C
// does not abort the drain.
func TestInterruptTwice(t *testing.T) {
	r := start(t, nil, "serve", anonymous)
	r.Signals <- os.Interrupt
	r.Signals <- os.Interrupt
	<-r.node.draining
	r.Signals <- syscall.SIGHUP // its log message shows that both interrupts were handled
	r.LogLine(t, "configuration not reloaded")
	r.node.drained <- nil
	if code := r.Wait(); code != command.ExitOK {
		t.Errorf("exit %d, want 0: it was told once", code)
	}
}

func TestSecondSignalKills(t *testing.T) {
	r := start(t, nil, "serve", anonymous)
	r.Signals <- syscall.SIGTERM
	r.LogLine(t, "shutting down; send")
	<-r.node.draining
	r.Signals <- syscall.SIGTERM
	<-r.node.killed
	if code := r.Wait(); code != command.ExitFailed {
		t.Errorf("exit %d, want 1: the drain was cut short", code)
	}
}

func TestFailedNodeExitsOne(t *testing.T) {
	r := start(t, nil, "serve", anonymous)
	r.node.drained <- errors.New("edge.listen 127.0.0.1:1: another process has this port")
	if line := r.LogLine(t, "edge.listen"); line != "hawser: edge.listen 127.0.0.1:1: another process has this port" {
		t.Errorf("got %q", line)
	}
	if code := r.Wait(); code != command.ExitFailed {
		t.Errorf("exit %d, want 1", code)
	}
}

func TestNodeThatCannotOpen(t *testing.T) {
	var errs strings.Builder
	cannot := serving(func(config.Config, *slog.Logger) (server, error) { return nil, errors.New("no") })
	code := cannot(command.Process{Args: []string{"serve", anonymous}, Stdout: io.Discard, Stderr: &errs})
	if code != command.ExitFailed || errs.String() != "hawser: no\n" {
		t.Errorf("exit %d, %q", code, errs.String())
	}
}

func TestHangupReloads(t *testing.T) {
	path := filepath.Join(t.TempDir(), "hawser.yml")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("edge: {max_connections: 6}\n")
	r := start(t, []string{"HAWSER_CONFIG=" + path}, "serve", anonymous)
	if r.node.cfg.Edge.MaxConnections != 6 {
		t.Errorf("started with %+v", r.node.cfg.Edge)
	}
	r.Signals <- syscall.SIGHUP
	r.LogLine(t, "still starting")
	close(r.node.started)

	write("edge: {max_connections: 7}\n")
	r.Signals <- syscall.SIGHUP
	if got := <-r.node.reloads; got.Edge.MaxConnections != 7 || !got.Auth.AllowAnonymous {
		t.Errorf("reloaded %+v", got)
	}
	write("edge: {listn: x}\n")
	r.Signals <- syscall.SIGHUP
	if line := r.LogLine(t, "not reloaded"); !strings.Contains(line, "unknown key") {
		t.Errorf("got %s", line)
	}
	write("node: {drain_rate: 13}\n")
	r.Signals <- syscall.SIGHUP
	<-r.node.reloads
	r.LogLine(t, "unlucky")

	r.Signals <- syscall.SIGTERM
	r.node.drained <- nil
	if code := r.Wait(); code != command.ExitOK {
		t.Errorf("exit %d, want 0", code)
	}
}

func TestHangupSetsTheLogLevel(t *testing.T) {
	path := filepath.Join(t.TempDir(), "hawser.yml")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	r := start(t, nil, "serve", anonymous, "--config", path)
	close(r.node.started)
	if err := os.WriteFile(path, []byte("node: {log_level: error}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	r.Signals <- syscall.SIGHUP
	<-r.node.reloads
	r.Signals <- syscall.SIGTERM // logged at info level, which is now disabled
	r.node.drained <- nil
	if code := r.Wait(); code != command.ExitOK || r.Lines != 0 {
		t.Errorf("exit %d, %d lines logged after the level was error; want 0 and 0", code, r.Lines)
	}
}

func TestTemporaryRefusesOverriddenFlags(t *testing.T) {
	for _, key := range temporaryKeys {
		r := serving(nil).Run("dev", "--temporary", "--"+key+"=127.0.0.1:8080")
		if r.Code != command.ExitUsage || !strings.Contains(r.Stderr, "--"+key+" cannot be combined") {
			t.Errorf("%s: got %+v, want a usage error", key, r)
		}
	}
}

func TestDevSaysWhereToGo(t *testing.T) {
	r := start(t, nil, "dev", "--nodes", "1", "--nats.prefix", "zz")
	close(r.node.started)
	var banner []string
	for len(banner) == 0 || !strings.Contains(banner[len(banner)-1], "Ctrl-C") {
		if !r.Stdout.Scan() {
			t.Fatal("the banner ended early")
		}
		banner = append(banner, r.Stdout.Text())
	}
	text := strings.Join(banner, "\n")
	for _, want := range []string{
		"http://127.0.0.1:1/\n", "ws://127.0.0.1:1/ws/demo", "nats://127.0.0.1:3\n", "http://127.0.0.1:2/readyz",
		"clients do not need a token", "request zz.app.demo.publish", "/dev/tcp/127.0.0.1/3",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the banner has no %q:\n%s", want, text)
		}
	}
	if c := r.node.cfg; !c.Edge.Demo || !c.Auth.AllowAnonymous || c.Channels[0].PublishTo != config.ToChannel {
		t.Errorf("dev runs %+v", c)
	}
	r.Signals <- os.Interrupt
	r.node.drained <- nil
	if code := r.Wait(); code != command.ExitOK {
		t.Errorf("exit %d, want 0", code)
	}
}

func TestBannerShowsOnlyAKeyThatWorks(t *testing.T) {
	configured := config.Dev()
	configured.Applications.Keys = []string{"another key"}
	for want, cfg := range map[string]config.Config{"Bearer dev'": config.Dev(), `Bearer $API_KEY"`: configured} {
		var b strings.Builder
		writeBanner(&b, []member{{cfg, node.Addrs{Edge: "127.0.0.1:1", App: "127.0.0.1:2"}}}, nil)
		if text := b.String(); !strings.Contains(text, want) || strings.Contains(text, "the key is dev") != strings.Contains(want, "dev") {
			t.Errorf("got %s, want %s", text, want)
		}
	}
}

func TestBannerOmitsExamplesWithoutARule(t *testing.T) {
	cfg := config.Dev()
	cfg.Channels = []config.ChannelRule{{Pattern: "room.*"}}
	var b strings.Builder
	writeBanner(&b, []member{{cfg, node.Addrs{Edge: "127.0.0.1:1", App: "127.0.0.1:2"}}}, nil)
	if text := b.String(); strings.Contains(text, devChannel) {
		t.Errorf("got %s, want no example for a channel that has no rule", text)
	}
}

func TestBannerHidesPasswords(t *testing.T) {
	cfg := config.Dev()
	cfg.NATS.URL = "nats://ann:sesame@a:4222, tls://b:4222"
	cfg.Edge.TLSCertFile = "cert.pem"
	var b strings.Builder
	writeBanner(&b, []member{{cfg, node.Addrs{Edge: "127.0.0.1:1"}}}, nil)
	text := b.String()
	if strings.Contains(text, "sesame") || strings.Contains(text, "/dev/tcp") ||
		!strings.Contains(text, "nats://ann:xxxxx@a:4222,tls://b:4222") || !strings.Contains(text, "wss://127.0.0.1:1/ws/demo") {
		t.Errorf("got %s", text)
	}
}

// TestHelpNamesEveryKey verifies that serve and dev have a flag for every configuration
// key.
func TestHelpNamesEveryKey(t *testing.T) {
	for _, command := range []string{"serve", "dev"} {
		help := run(command, "--help")
		for _, k := range config.Keys(config.Default()) {
			if !strings.Contains(help.Stdout, "--"+k.Path+" ") {
				t.Errorf("%s --help has no --%s", command, k.Path)
			}
		}
	}
}

func TestRepeatedListFlags(t *testing.T) {
	r := start(t, nil, "serve", anonymous, "--edge.origins", "https://a.example", "--edge.origins=https://b.example,https://c.example", "--edge.shards", "1", "--edge.shards", "2")
	if c := r.node.cfg; len(c.Edge.Origins) != 3 || c.Edge.Shards != 2 {
		t.Errorf("got %q and %d shards", c.Edge.Origins, c.Edge.Shards)
	}
	r.node.drained <- nil
	r.Wait()
}

// TestHangupReadsTheEnvironmentFile verifies that a reload revokes a token that was removed
// from node.env, even though the token is still in the environment of the process.
func TestHangupReadsTheEnvironmentFile(t *testing.T) {
	line := func(name string) string { return "HAWSER_ADMIN_TOKENS=" + name + ":admin:" + strings.Repeat("0", 64) }
	file := filepath.Join(t.TempDir(), "hawser.yml")
	write := func(path, text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(file, "")
	write(config.EnvFile(file), line("old")+"\nHAWSER_EDGE_ORIGINS=https://a.example\n")
	r := start(t, []string{line("old"), "HAWSER_EDGE_ORIGINS=https://a.example", "HAWSER_NODE_LOG_LEVEL=error"}, "serve", anonymous, "--config", file)
	close(r.node.started)
	write(config.EnvFile(file), line("new"))
	r.Signals <- syscall.SIGHUP
	got := <-r.node.reloads
	if len(got.Admin.Tokens) != 1 || !strings.HasPrefix(got.Admin.Tokens[0], "new:") || len(got.Edge.Origins) != 0 || got.Node.LogLevel != "error" {
		t.Errorf("reloaded tokens %q, origins %q, level %s", got.Admin.Tokens, got.Edge.Origins, got.Node.LogLevel)
	}
	r.node.drained <- nil
	r.Wait()
}

func TestLogEscapesControlCharacters(t *testing.T) {
	for _, format := range []string{"json", "text"} {
		var out strings.Builder
		cfg := config.Default()
		cfg.Node.LogFormat = format
		newLogger(&out, cfg, slog.LevelInfo).Info("connected", "user", "ann\u202e\u009b")
		if got := out.String(); !strings.Contains(got, `"ann\u202e\u009b"`) || !strings.HasSuffix(got, "\n") {
			t.Errorf("%s: got %q, want one line with escapes", format, got)
		}
	}
}
