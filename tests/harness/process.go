package harness

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"hawser/sim/testbed"
	"hawser/tests/testkit"
)

// OpenConfig is a configuration that allows anonymous clients to use all channels.
const OpenConfig = `
auth: {allow_anonymous: true}
channels: [{pattern: '>', subscribe: allow, publish: allow, publish_to: channel}]
`

// Setup configures a hawser process. The zero value runs a node that accepts clients
// without tokens.
type Setup struct {
	Command string        // subcommand to run; the default is "serve"
	Config  string        // contents of hawser.yml; the default is OpenConfig
	Args    []string      // extra arguments
	Environ []string      // extra environment variables, as NAME=value
	DataDir string        // the node's data directory; the default is a new temporary directory
	Plain   bool          // if true, run the hawser binary built without the race detector
	Kernel  bool          // if this or Plain is true, edge.ebpf keeps its default; otherwise it is off to start faster
	Binary  string        // path of the hawser binary to run; the default is the binary under test
	Errors  []string      // ERROR log messages that the test expects
	name    string        // identifies the node in failure messages
	login   *url.Userinfo // the credentials of the node's NATS port, if it requires any
}

// Process is a running hawser command. It adapts one run of a testbed.Node to a test.
type Process struct {
	// Immutable once the process has started.
	T       *testing.T
	node    *testbed.Node
	process *testbed.Process
	Log     *Log
	file    string // path of hawser.yml
	errors  []string
	login   *url.Userinfo

	// Set by Start.
	Edge, Admin string // host:port of the client endpoint and the admin endpoint
	NATS        string // URL of the node's NATS server; in a default cluster, it includes the credentials

	ExitChecked bool // true if the test has already checked the exit code
}

// Start starts a node and waits until it is ready. The node is stopped when the test ends.
// The test fails if the node exits with a nonzero code or logs an unexpected error.
func Start(t *testing.T, s Setup) *Process {
	t.Helper()
	h := Launch(t, s)
	h.AwaitServing()
	h.awaitReady()
	return h
}

// Launch starts a node without waiting for it to become ready.
func Launch(t *testing.T, s Setup) *Process {
	t.Helper()
	dir := t.TempDir()
	if s.DataDir == "" {
		s.DataDir = filepath.Join(dir, "data")
	}
	if s.Config == "" {
		s.Config = OpenConfig
	}
	present := s.Binary == "" // other versions of hawser may not support all settings
	switch {
	case !present:
	case s.Plain:
		s.Binary = loadBinary(t)
	default:
		s.Binary = HawserBinary(t)
	}
	h := &Process{T: t, Log: new(Log), file: filepath.Join(dir, "hawser.yml"), errors: s.Errors, login: s.login}
	h.Configure(s.Config)
	host := Loopback() // a dedicated address prevents other tests from reaching these ports
	args := []string{cmp.Or(s.Command, "serve"), "--config=" + h.file, "--node.data_dir=" + s.DataDir}
	args = append(args, testbed.AnyPorts(host)...)
	if s.Command == "dev" { // "hawser dev" enables this listener by default, but "hawser serve" does not
		args = append(args, "--applications.listen="+host+":0")
	}
	if present && !s.Plain && !s.Kernel {
		args = append(args, "--edge.ebpf=off")
	}
	h.node = &testbed.Node{
		ID:             cmp.Or(s.name, "hawser"),
		Launch:         launcher(s.Binary, s.Environ),
		Args:           append(args, s.Args...),
		RequestTimeout: testkit.Patience,
		Output:         h.Log,
	}
	uncount := testkit.CountNodes(t, 1)
	failOnError(t, h.node.Start())
	h.process = h.node.Process()
	var counting sync.WaitGroup
	counting.Go(func() {
		<-h.process.Exited()
		uncount()
	})
	t.Cleanup(counting.Wait)
	t.Cleanup(h.finish)
	return h
}

// launcher returns a Launcher for a server that logs to its standard error. The server stays in the test's
// process group, so that Ctrl-C ends it.
func launcher(binary string, environ []string) testbed.Launcher {
	return func(args ...string) (*exec.Cmd, error) {
		command := exec.Command(binary, args...)
		command.Env, command.Stdout = append(cleanEnviron(), environ...), io.Discard
		Tie(command)
		return command, nil
	}
}

// mustFinish fails the test unless a step succeeds within testkit.Patience. It also works during cleanup, when
// the test's context has ended.
func mustFinish(t testing.TB, step func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testkit.Patience)
	defer cancel()
	failOnError(t, step(ctx))
}

func failOnError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Tie arranges for a child process to be killed when the test process exits, so that a test that times
// out does not leave processes behind.
func Tie(command *exec.Cmd) { testbed.Tie(command) }

// Loopback returns a new loopback address for one server. To use one address for a whole test, see testkit.Host.
func Loopback() string { return testbed.Loopback() }

// Run executes a hawser subcommand and waits for it to exit.
func Run(t *testing.T, environ []string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	return RunBinary(t, HawserBinary(t), environ, args...)
}

// RunBinary is like Run, but uses the given binary.
func RunBinary(t *testing.T, binary string, environ []string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	var out, errs bytes.Buffer
	ctx, cancel := context.WithTimeout(t.Context(), DrainTime) // long enough for "hawser node drain --wait"
	defer cancel()
	command := exec.CommandContext(ctx, binary, args...)
	command.Env = append(cleanEnviron(), environ...)
	command.Stdout, command.Stderr = &out, &errs
	Tie(command)
	if err := command.Run(); err != nil && command.ProcessState == nil {
		t.Fatal(err)
	}
	return out.String(), errs.String(), command.ProcessState.ExitCode()
}

// cleanEnviron returns the environment without HAWSER_ variables. It also shortens the race
// detector's one-second delay at exit.
func cleanEnviron() []string {
	return append(testbed.Environ(), "GORACE=atexit_sleep_ms=10")
}

// Configure writes hawser.yml. To reload the file, send SIGHUP to the process.
func (h *Process) Configure(text string) {
	h.T.Helper()
	if err := os.WriteFile(h.file, []byte(text), 0o600); err != nil {
		h.T.Fatal(err)
	}
}

// Pid returns the process ID.
func (h *Process) Pid() int { return h.process.Pid() }

// Gone reports whether the process has exited.
func (h *Process) Gone() bool { return !h.process.Running() }

// AwaitServing waits until the node logs the addresses that it listens on.
func (h *Process) AwaitServing() {
	h.T.Helper()
	mustFinish(h.T, h.node.AwaitAddresses)
	h.Edge, h.Admin, h.NATS = h.node.Edge, h.node.Admin, h.node.NATS
	if h.login != nil {
		address, err := url.Parse(h.NATS)
		failOnError(h.T, err)
		address.User = h.login
		h.NATS = address.String()
	}
}

func (h *Process) awaitReady() {
	h.T.Helper()
	mustFinish(h.T, func(ctx context.Context) error { return h.node.Await(ctx, nil) })
}

// Signal sends a signal to the process. For SIGSTOP, it waits until the process has
// stopped.
func (h *Process) Signal(s os.Signal) {
	h.T.Helper()
	signal(h.T, h.process, s)
}

func signal(t testing.TB, p *testbed.Process, s os.Signal) {
	t.Helper()
	if err := p.Signal(s); err != nil {
		t.Fatalf("signal %v: %v", s, err)
	}
}

// Exit waits for the process to exit and returns its exit code, or -1 if a signal
// terminated it.
func (h *Process) Exit() int {
	h.T.Helper()
	testkit.Eventually(h.T, "hawser exits", h.Gone)
	h.ExitChecked = true
	return h.process.Code()
}

// Stop sends SIGTERM and checks that the process exits with code 0.
func (h *Process) Stop() {
	h.T.Helper()
	h.Signal(syscall.SIGTERM)
	if code := h.Exit(); code != 0 {
		h.T.Errorf("exit code %d after SIGTERM, want 0", code)
	}
}

// AwaitHalt waits for the process to end with a panic that contains the given text. Errors with that text are
// expected too.
func (h *Process) AwaitHalt(text string) {
	h.T.Helper()
	h.Exit()
	isOther := func(line string) bool { return !strings.Contains(line, text) }
	expected := slices.DeleteFunc(h.Log.Complaints(h.errors), isOther)
	if !slices.ContainsFunc(expected, func(line string) bool { return strings.HasPrefix(line, "panic:") }) {
		h.T.Errorf("the process has exited without a panic that contains %q", text)
	}
	h.errors = slices.Concat(h.errors, expected)
}

// Kill kills the process and waits for it to exit.
func (h *Process) Kill() {
	h.T.Helper()
	h.Signal(os.Kill)
	h.Exit()
}

// finish stops the process if it is still running, then checks its exit code and log.
func (h *Process) finish() {
	if !h.Gone() {
		ctx, cancel := context.WithTimeout(context.Background(), testkit.Patience)
		defer cancel()
		if err := h.node.Drain(ctx); errors.Is(err, context.DeadlineExceeded) {
			h.T.Errorf("process is still running %v after SIGTERM", testkit.Patience)
		}
	}
	if code := h.process.Code(); !h.ExitChecked && code != 0 {
		h.T.Errorf("exit code %d, want 0", code)
	}
	for _, complaint := range h.Log.Complaints(h.errors) {
		h.T.Errorf("unexpected log output: %s", complaint)
	}
	if h.T.Failed() {
		h.T.Logf("log of hawser %d:\n%s", h.process.Pid(), h.Log)
	}
}

// Ready reports whether /readyz returns 200.
func (h *Process) Ready() bool { return h.node.CheckReady(context.Background()) == nil }

// Metric returns the value of the series with the given name and labels. It returns 0 for a
// missing series, because a counter with labels appears only after its first increment.
func (h *Process) Metric(name string) float64 {
	h.T.Helper()
	return h.Metrics()[name]
}

// Metrics returns all series from /metrics, keyed by name and labels.
func (h *Process) Metrics() map[string]float64 {
	h.T.Helper()
	var all testbed.Metrics
	testkit.Eventually(h.T, "/metrics responds", func() bool { // a request may time out on a busy machine
		var err error
		all, err = h.node.Metrics(context.Background())
		return err == nil
	})
	return all
}

// ClosedBy returns the name of the metric series that counts connections closed with the
// given cause.
func ClosedBy(name string) string { return `hawser_actors_closed_total{cause="` + name + `"}` }

// CheckAccounts checks that the total number of connections opened equals the number that
// have closed plus the number that are still open.
func (h *Process) CheckAccounts() {
	h.T.Helper()
	var opened, closed, up float64
	isBalanced := func() bool {
		all := testbed.Metrics(h.Metrics())
		opened = all["hawser_actors_opened_total"]
		closed = all.Sum("hawser_actors_closed_total")
		up = all["hawser_actors_connections"]
		return opened == closed+up
	}
	// A scrape does not read the three metrics at the same instant, and clients may still be moving.
	if !testkit.Poll(isBalanced) {
		h.T.Errorf("opened %v connections, want the sum of %v closed and %v connected", opened, closed, up)
	}
}

// Web is an HTTP client with keep-alives disabled, because an idle connection would
// increase the node's goroutine and file descriptor counts.
var Web = &http.Client{Timeout: testkit.Patience, Transport: &http.Transport{DisableKeepAlives: true}}

// Get sends a GET request to url and closes the connection afterward.
func Get(url string) (status int, body string, err error) {
	response, err := Web.Get(url)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	b, err := io.ReadAll(response.Body)
	return response.StatusCode, string(b), err
}

// Log collects the log output of a process.
type Log struct {
	mu   sync.Mutex
	text bytes.Buffer
}

// Write implements io.Writer.
func (j *Log) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(p)
}

// String returns the last 16 KiB of the log.
func (j *Log) String() string {
	const most = 16 << 10 // size limit in bytes
	j.mu.Lock()
	defer j.mu.Unlock()
	text := j.text.String()
	if len(text) > most {
		return "…" + text[len(text)-most:]
	}
	return text
}

func (j *Log) lines() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return strings.Split(j.text.String(), "\n")
}

// Find returns the fields of the last log record with the given message, or nil if there is
// no such record.
func (j *Log) Find(message string) (found map[string]any) {
	for _, line := range j.lines() {
		var fields map[string]any
		if json.Unmarshal([]byte(line), &fields) == nil && fields["msg"] == message {
			found = fields
		}
	}
	return found
}

// Count returns the number of log records with the given message.
func (j *Log) Count(message string) (n int) {
	for _, line := range j.lines() {
		var fields map[string]any
		if json.Unmarshal([]byte(line), &fields) == nil && fields["msg"] == message {
			n++
		}
	}
	return n
}

// Warnings returns the WARN and ERROR records.
func (j *Log) Warnings() []string {
	return slices.DeleteFunc(j.lines(), func(line string) bool {
		var record struct{ Level string }
		_ = json.Unmarshal([]byte(line), &record) // other output has no level
		return record.Level != "WARN" && record.Level != "ERROR"
	})
}

// Complaints returns the log lines that should fail a test: race reports, runtime crashes,
// and ERROR records whose message is not in the allowed list.
func (j *Log) Complaints(allowed []string) (all []string) {
	lines := j.lines()
	for i, line := range lines {
		var fields map[string]any
		isJSON := json.Unmarshal([]byte(line), &fields) == nil
		message, _ := fields["msg"].(string)
		isCrash := strings.HasPrefix(line, "panic:") || strings.HasPrefix(line, "fatal error:")
		switch {
		case slices.Contains(allowed, line):
		case !isJSON && strings.Contains(line, "DATA RACE"):
			// The report may be older than the part that String returns.
			report, _, _ := strings.Cut(strings.Join(lines[i:], "\n"), "\n==================")
			all = append(all, report)
		case isJSON && fields["level"] == "ERROR" && !slices.Contains(allowed, message):
			all = append(all, line)
		case !isJSON && isCrash:
			all = append(all, line)
		}
	}
	return all
}

// WantCleanLog fails the test for each WARN or ERROR record, and for any output that is not a
// JSON log record.
func (h *Process) WantCleanLog(what string) {
	h.T.Helper()
	for _, line := range h.Log.lines() {
		var fields struct{ Level string }
		err := json.Unmarshal([]byte(line), &fields)
		isComplaint := err != nil || fields.Level == "WARN" || fields.Level == "ERROR"
		if line != "" && isComplaint {
			h.T.Errorf("%s: want no warnings or errors in the log, got %s", what, line)
		}
	}
}

// MustRun runs a hawser subcommand and fails the test if it does not succeed.
func MustRun(t *testing.T, args ...string) {
	t.Helper()
	if _, stderr, code := Run(t, nil, args...); code != 0 {
		t.Fatalf("hawser %s: exit %d: %s", strings.Join(args, " "), code, stderr)
	}
}

// RulesConfig is a configuration with one channel rule of each class.
const RulesConfig = `
auth: {allow_anonymous: true, hmac_secret: "` + Secret + `"}
channels:
  - {pattern: 'read.>', subscribe: allow, publish: refuse}
  - {pattern: 'app.>', subscribe: allow, publish: allow, publish_to: app}
  - {pattern: 'chat.>', subscribe: allow, publish: allow, publish_to: channel}
  - {pattern: 'closed', subscribe: refuse, publish: refuse}
`
