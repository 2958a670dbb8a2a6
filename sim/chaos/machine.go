package chaos

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"hawser/edge/node/config"
	"hawser/sim/driver"
	"hawser/sim/testbed"
	"hawser/sim/testbed/proxy"
)

// machine runs one node as a local process and can restart it on the same disk. It
// implements driver.Machine.
type machine struct {
	// Immutable after the first Start.
	w      *world
	id     string
	dir    string // directory that contains hawser.yml, the node's data directory and copies of that directory
	config *config.Config
	log    *testbed.Tail
	route  string // the address behind the proxy of nats.cluster_listen; "" if the routes are not proxied

	// driver.Node serializes access to these fields.
	process *testbed.Process // current or most recent process
	binary  string           // path of the binary to run the next time the node starts
}

func (w *world) newMachine(id string, c *config.Config) *machine {
	return &machine{w: w, id: id, dir: filepath.Join(w.dir, id), config: c, binary: w.binary,
		log: testbed.NewTail(func(line []byte) { w.driver.ReadLog(id, line) })}
}

func (m *machine) diskDir() string { return filepath.Join(m.dir, "disk") }

// powerFault returns the ID of the network rules that isolate the machine during a power
// failure.
func (m *machine) powerFault() string { return "power of " + m.id }

// Start implements driver.Machine.
func (m *machine) Start() (driver.Process, error) {
	m.w.network.Mend(m.powerFault())
	file := filepath.Join(m.dir, "hawser.yml")
	if err := os.WriteFile(file, yamlOf(*m.config), 0o600); err != nil {
		return nil, err
	}
	command := exec.Command(m.binary, testbed.ServeArgs(file, m.route)...)
	command.Env = testbed.Environ()
	p, err := testbed.Start(command, m.log)
	if err != nil {
		return nil, err
	}
	m.process = p
	return &nodeProcess{p, m}, nil
}

// Crash implements driver.Machine.
func (m *machine) Crash(power bool, disk string) error {
	if power {
		m.w.network.Break(m.powerFault(), []string{m.id}, everyEnd, proxy.Toxic{Cut: true})
		m.w.network.Break(m.powerFault(), everyEnd, []string{m.id}, proxy.Toxic{Cut: true})
	}
	m.process.Kill()
	return m.damageDisk(disk)
}

// Pause implements driver.Machine.
func (m *machine) Pause() error { return m.process.Pause() }

// Resume implements driver.Machine.
func (m *machine) Resume() error { return m.process.Signal(syscall.SIGCONT) }

// nodeProcess is a process that runs a node. It implements driver.Process.
type nodeProcess struct {
	*testbed.Process
	m *machine
}

// Result implements driver.Process.
func (p *nodeProcess) Result() (ok bool, text string) {
	if p.Code() == 0 {
		return true, "exit code 0"
	}
	return false, fmt.Sprintf("exit code %d: %s", p.Code(), p.m.log.LastLine())
}

// Ready implements driver.Process.
func (p *nodeProcess) Ready() string {
	answer, err := p.m.w.web.Get("http://" + p.m.config.Admin.Listen + "/readyz")
	if err != nil {
		return err.Error()
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		text := make([]byte, 512)
		n, _ := answer.Body.Read(text)
		return fmt.Sprintf("%d %s", answer.StatusCode, strings.TrimSpace(string(text[:n])))
	}
	return ""
}

// Terminate implements driver.Process. When the node restarts, it runs the binary in
// Programs.Next, as it would after an upgrade.
func (p *nodeProcess) Terminate() {
	p.m.binary = p.m.w.programs.Next
	_ = p.Signal(syscall.SIGTERM) // fails if the process has already exited
}

// Kill implements driver.Process.
func (p *nodeProcess) Kill() error {
	p.Process.Kill()
	return nil
}

// yamlOf returns a configuration file that contains only non-default settings, so that
// other versions of hawser can read it.
func yamlOf(c config.Config) []byte {
	defaults := make(map[string]string)
	for _, k := range config.Keys(config.Default()) {
		defaults[k.Path] = k.Default
	}
	secrets := map[string]config.Secret{"auth.resume_secret": c.Auth.ResumeSecret, "cluster.join_token": c.Cluster.JoinToken}
	var text strings.Builder
	section := ""
	for _, k := range config.Keys(c) {
		value := k.Default
		if value == defaults[k.Path] || strings.HasSuffix(k.Path, "_secret_file") || strings.HasSuffix(k.Path, "_token_file") {
			continue
		}
		name, _ := strings.CutPrefix(k.Path, k.Section()+".")
		if name == k.Path { // the "channels" key is at the top level
			fmt.Fprintf(&text, "%s: %s\n", k.Path, value)
			continue
		}
		if secret, is := secrets[k.Path]; is {
			value = secret.Reveal()
		}
		if k.Section() != section {
			section = k.Section()
			fmt.Fprintf(&text, "%s:\n", section)
		}
		quoted, _ := json.Marshal(value) // cannot fail; a JSON string is valid YAML
		if k.IsList() {
			quoted, _ = json.Marshal(strings.Split(value, ","))
		}
		fmt.Fprintf(&text, "  %s: %s\n", name, quoted)
	}
	return []byte(text.String())
}
