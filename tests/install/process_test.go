//go:build slow

package install

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// patience is the timeout for each wait. It is long because CI runs other jobs at the same
// time.
const patience = 3 * time.Minute

// required skips the test unless HAWSER_TEST_INSTALL is set and the given programs are
// installed.
func required(t *testing.T, programs ...string) {
	t.Helper()
	if os.Getenv("HAWSER_TEST_INSTALL") == "" {
		t.Skip("builds hawser anew: set HAWSER_TEST_INSTALL=1 to run it")
	}
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			t.Fatal(err)
		}
	}
}

// environ returns this process's environment without the HAWSER_ variables, plus the given
// entries.
func environ(more ...string) []string {
	own := slices.DeleteFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "HAWSER_") })
	return append(own, more...)
}

// run runs a command to completion and returns its output.
func run(t *testing.T, dir string, env []string, words ...string) string {
	t.Helper()
	command := exec.CommandContext(t.Context(), words[0], words[1:]...)
	command.Dir, command.Env = dir, env
	var stderr bytes.Buffer
	command.Stderr = &stderr
	out, err := command.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", strings.Join(words, " "), err, out, stderr.Bytes())
	}
	return string(out)
}

// node is a running hawser process.
type node struct {
	command *exec.Cmd
	ended   chan struct{} // closed when the process exits
	err     error         // exit error; set before the ended channel is closed

	name, edge, admin, nats string // taken from the node's log
}

// start starts a command that writes JSON logs, and waits until the node is serving. The
// node is stopped when the test ends.
func start(t *testing.T, command *exec.Cmd) *node {
	t.Helper()
	out, in := io.Pipe()
	command.Stdout, command.Stderr = in, in
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	n := &node{command: command, ended: make(chan struct{})}
	t.Cleanup(func() { n.stop(t) })
	serving := make(chan struct{})
	log := &logOf{}
	go func() {
		n.err = command.Wait()
		_ = in.Close()
		close(n.ended)
	}()
	go n.readLog(out, log, serving)
	select {
	case <-serving:
	case <-n.ended:
		t.Fatalf("%v ended: %v\n%s", command.Args, n.err, log)
	case <-time.After(patience):
		t.Fatalf("%v does not serve:\n%s", command.Args, log)
	}
	n.await(t, log)
	return n
}

// logOf collects the output of a process.
type logOf struct {
	mu    sync.Mutex
	lines []string // guarded by mu
}

func (l *logOf) add(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, line)
}

func (l *logOf) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.lines, "\n")
}

// readLog reads the node's log. It closes the serving channel once it has found the node's
// addresses.
func (n *node) readLog(r io.Reader, log *logOf, serving chan<- struct{}) {
	for lines := bufio.NewScanner(r); lines.Scan(); {
		log.add(lines.Text())
		var line struct{ Node, Edge, Admin, NATS string }
		if n.edge == "" && json.Unmarshal(lines.Bytes(), &line) == nil && line.Edge != "" && line.Admin != "" {
			n.name, n.edge, n.admin, n.nats = line.Node, line.Edge, line.Admin, line.NATS
			close(serving)
		}
	}
	_, _ = io.Copy(io.Discard, r) // keep reading after an overlong line, so that the process does not block
}

// await waits until the node is ready.
func (n *node) await(t *testing.T, log *logOf) {
	t.Helper()
	for tick, deadline := time.NewTicker(100*time.Millisecond), time.After(patience); ; {
		answer, err := http.Get("http://" + n.admin + "/readyz")
		if err == nil {
			answer.Body.Close()
			if answer.StatusCode == http.StatusOK {
				tick.Stop()
				return
			}
		}
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("not ready: %v\n%s", err, log)
		}
	}
}

// stop drains the node and verifies that it exits successfully.
func (n *node) stop(t *testing.T) {
	t.Helper()
	_ = n.command.Process.Signal(syscall.SIGTERM) // the process may have exited already
	select {
	case <-n.ended:
	case <-time.After(patience):
		_ = n.command.Process.Kill()
		t.Errorf("%v did not end after TERM", n.command.Args)
		return
	}
	if n.err != nil {
		t.Errorf("%v ended with %v", n.command.Args, n.err)
	}
}

// devFlags makes "hawser dev" run one node on free ports, with a log that start can read.
const devFlags = "--nodes=1 --node.log_format=json --edge.listen=127.0.0.1:0 --admin.listen=127.0.0.1:0 " +
	"--nats.listen=127.0.0.1:0 --cluster.listen=127.0.0.1:0 --applications.listen=127.0.0.1:0"

// dev runs "hawser dev" the way that a new user would, but on free ports.
func dev(t *testing.T, hawser string) *node {
	t.Helper()
	command := exec.Command(hawser, strings.Fields("dev "+devFlags)...)
	command.Dir, command.Env = t.TempDir(), environ()
	return start(t, command)
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}
