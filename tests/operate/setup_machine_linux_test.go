//go:build slow

package operate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"hawser/cluster/admin/api"
	"hawser/cluster/authority"
	"hawser/edge/node/setup"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// setupMachine is a directory and a loopback address on which "hawser cluster init" or "hawser
// cluster join" sets up a node. It implements setup.Service, so it can take the place of systemd.
type setupMachine struct {
	t                  *testing.T
	name, dir, address string

	// Set by Start.
	process *os.Process
	exited  chan struct{} // closed when the process has exited
	logFile string
}

func newSetupMachine(t *testing.T, name string) *setupMachine {
	base := t.TempDir()
	m := &setupMachine{
		t:       t,
		name:    name,
		dir:     filepath.Join(base, "node"),
		address: harness.Loopback(),
		logFile: filepath.Join(base, "log"),
	}
	t.Cleanup(func() {
		m.kill()
		if t.Failed() && m.process != nil {
			t.Logf("log of %s:\n%s", name, m.log())
		}
	})
	return m
}

func (m *setupMachine) path(name string) string { return filepath.Join(m.dir, name) }
func (m *setupMachine) url() string             { return "https://" + m.address + ":8090" }
func (m *setupMachine) tlsDir() authority.Dir   { return authority.Dir(m.path("data/tls")) }

func (m *setupMachine) log() string {
	text, _ := os.ReadFile(m.logFile) // there is no log before the first start
	return string(text)
}

func (m *setupMachine) read(name string) string {
	m.t.Helper()
	text, err := os.ReadFile(m.path(name))
	if err != nil {
		m.t.Fatal(err)
	}
	return strings.TrimSpace(string(text))
}

// Start implements setup.Service.
func (m *setupMachine) Start(ctx context.Context) error {
	if err := m.Stop(ctx); err != nil {
		return err
	}
	log, err := os.OpenFile(m.logFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(harness.HawserBinary(m.t), "serve", "--config", m.path("hawser.yml"))
	cmd.Env, cmd.Stderr, cmd.Dir = []string{"HAWSER_EDGE_EBPF=off"}, log, m.dir
	harness.Tie(cmd)
	if err := cmd.Start(); err != nil {
		return err
	}
	exited := make(chan struct{})
	m.process, m.exited = cmd.Process, exited
	go func() {
		defer close(exited)
		_ = cmd.Wait()
	}()
	return nil
}

// Check implements setup.Service.
func (m *setupMachine) Check(context.Context) error {
	select {
	case <-m.exited:
		return errors.New("the node has exited")
	default:
		return nil
	}
}

// Stop implements setup.Service.
func (m *setupMachine) Stop(context.Context) error {
	m.signalAndWait(syscall.SIGTERM)
	return nil
}

func (m *setupMachine) kill() { m.signalAndWait(syscall.SIGKILL) }

func (m *setupMachine) signalAndWait(s syscall.Signal) {
	if m.process != nil {
		_ = m.process.Signal(s) // the process may have exited
		<-m.exited
	}
}

// serve starts the node and waits until it is ready.
func (m *setupMachine) serve() {
	m.t.Helper()
	if err := m.Start(m.t.Context()); err != nil {
		m.t.Fatal(err)
	}
	testkit.Eventually(m.t, m.name+" is ready", func() bool { return strings.Contains(m.get("/readyz"), `"ok"`) })
}

// get returns a page of the admin port, or "" if the request fails.
func (m *setupMachine) get(path string) string {
	url, transport := "http://"+m.address+":8090", &http.Transport{DisableKeepAlives: true}
	if local, err := setup.FindLocal(m.path("hawser.yml")); err == nil {
		url, transport.TLSClientConfig = local.AdminURL, local.Pin.ClientConfig()
	}
	response, err := (&http.Client{Transport: transport, Timeout: testkit.Patience}).Get(url + path)
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return string(text)
}

// callAPI sends a request to the application API, and repeats it until it succeeds.
func (m *setupMachine) callAPI(key, method, body string) (reply string) {
	m.t.Helper()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	succeeded := testkit.Poll(func() bool {
		request, _ := http.NewRequest(http.MethodPost, "http://"+m.address+":8060/v1/"+method, strings.NewReader(body))
		request.Header.Set("Authorization", "Bearer "+key)
		response, err := client.Do(request)
		if err != nil {
			reply = err.Error()
			return false
		}
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body)
		reply = string(text)
		return response.StatusCode == http.StatusOK
	})
	if !succeeded {
		m.t.Fatalf("%s on %s: %s", method, m.name, reply)
	}
	return reply
}

// setUp runs "hawser cluster init" or "hawser cluster join". Later flags override the machine's own.
func (m *setupMachine) setUp(t *testing.T, command string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	return harness.Run(t, nil,
		append([]string{"cluster", command, "--dir", m.dir, "--name", m.name, "--address", m.address}, args...)...)
}

// run runs a command as root would on this machine, without flags for the address or credentials.
func (m *setupMachine) run(args ...string) string {
	m.t.Helper()
	stdout, stderr, code := harness.Run(m.t, []string{"HAWSER_CONFIG=" + m.path("hawser.yml")}, args...)
	if code != 0 {
		m.t.Fatalf("hawser %s: exit code %d: %s", strings.Join(args, " "), code, stderr)
	}
	return stdout
}

// options describes the machine for calls to package setup, with the test as its service manager.
func (m *setupMachine) options() *setup.Machine {
	return &setup.Machine{
		ConfigDir: m.dir,
		DataDir:   m.path("data"),
		Name:      m.name,
		Address:   m.address,
		Service:   m,
		Timeout:   setup.DefaultTimeout,
		Progress:  io.Discard,
	}
}

// describeCluster returns the names of the nodes and the uses that are left of each join token.
func (m *setupMachine) describeCluster() string {
	m.t.Helper()
	var nodes api.Nodes
	var tokens api.Tokens
	err := errors.Join(json.Unmarshal([]byte(m.run("node", "ls", "-o", "json")), &nodes),
		json.Unmarshal([]byte(m.run("token", "ls", "-o", "json")), &tokens))
	if err != nil {
		m.t.Fatal(err)
	}
	var words []string
	for _, n := range nodes.Nodes {
		words = append(words, n.ID)
	}
	for _, token := range tokens.Tokens {
		words = append(words, fmt.Sprint("uses=", token.UsesLeft))
	}
	return strings.Join(words, " ")
}

func (m *setupMachine) wantNoFiles(t *testing.T) {
	t.Helper()
	if entries, err := os.ReadDir(m.dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%s was left behind with %v", m.dir, entries)
	}
}

// parseJoinLine returns the arguments of the join command in a command's output.
func parseJoinLine(t *testing.T, output string) setup.Invitation {
	t.Helper()
	_, rest, _ := strings.Cut(output, "\n  hawser cluster join ")
	words := strings.Fields(rest)
	if len(words) < 2 {
		t.Fatalf("no join command in %q", output)
	}
	token, err := authority.ParseToken(words[1])
	if err != nil {
		t.Fatal(err)
	}
	return setup.Invitation{URL: words[0], Token: token}
}
