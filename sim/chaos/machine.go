package chaos

import (
	"fmt"
	"net/http"
	"strings"
	"syscall"

	"hawser/edge/node/config"
	"hawser/sim/driver"
	"hawser/sim/testbed"
	"hawser/sim/testbed/proxy"
)

// machine adapts a testbed.Node to driver.Machine. driver.Node serializes the calls.
type machine struct {
	w      *world
	node   *testbed.Node
	config *config.Config // determines the node's settings at each start, because the driver may change it
}

func (m *machine) diskDir() string { return m.config.Node.DataDir }

// powerFault returns the ID of the network rules that isolate the machine during a power
// failure.
func (m *machine) powerFault() string { return "power of " + m.node.ID }

// Start implements driver.Machine.
func (m *machine) Start() (_ driver.Process, err error) {
	m.w.network.Mend(m.powerFault())
	if m.node.Settings, err = settingsOf(*m.config); err != nil {
		return nil, err
	}
	if err := m.node.Start(); err != nil {
		return nil, err
	}
	return &nodeProcess{m.node.Process(), m}, nil
}

// Crash implements driver.Machine.
func (m *machine) Crash(power bool, disk string) error {
	if power {
		m.w.network.Break(m.powerFault(), []string{m.node.ID}, everyEnd, proxy.Toxic{Cut: true})
		m.w.network.Break(m.powerFault(), everyEnd, []string{m.node.ID}, proxy.Toxic{Cut: true})
	}
	m.node.Kill()
	return m.damageDisk(disk)
}

// Pause implements driver.Machine.
func (m *machine) Pause() error { return m.node.Process().Pause() }

// Resume implements driver.Machine.
func (m *machine) Resume() error { return m.node.Process().Signal(syscall.SIGCONT) }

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
	return false, fmt.Sprintf("exit code %d: %s", p.Code(), p.m.node.Log.LastLine())
}

// Ready implements driver.Process.
func (p *nodeProcess) Ready() string {
	answer, err := p.m.w.web.Get("http://" + p.m.node.Admin + "/readyz")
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
	p.m.node.Launch = testbed.Program(p.m.w.programs.Next)
	_ = p.Signal(syscall.SIGTERM) // fails if the process has already exited
}

// Kill implements driver.Process.
func (p *nodeProcess) Kill() error {
	p.Process.Kill()
	return nil
}
