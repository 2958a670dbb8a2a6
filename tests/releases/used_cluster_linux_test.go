//go:build slow

package releases

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/sim/testbed"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// formedCluster is a cluster that "hawser cluster init" and "hawser cluster join" have set up.
type formedCluster struct {
	t       *testing.T
	began   time.Time
	program string // a link to the installed binary, which the nodes and the operator share
	caFile  string // has signed the certificate of the client port
	tls     *tls.Config
	nodes   []*formedNode
	errors  []string      // ERROR log messages that the test expects
	advice  []api.Finding // from the first checkup, which depends on the machine; nil before that
}

// formedNode has the default ports on its own loopback address.
type formedNode struct {
	id, host, dir string
	command       *exec.Cmd
	log           harness.Log
}

func (n *formedNode) path(name string) string { return filepath.Join(n.dir, name) }
func (n *formedNode) edge() string            { return n.host + ":8080" }

func formCluster(t *testing.T, binary string, size int) *formedCluster {
	t.Helper()
	t.Cleanup(testkit.CountNodes(t, size))
	pki := t.TempDir()
	c := &formedCluster{
		t:       t,
		began:   time.Now(),
		program: filepath.Join(t.TempDir(), "hawser"),
		caFile:  filepath.Join(pki, "ca.crt"),
		errors:  []string{"nats server", "nats error"},
	}
	c.install(binary)
	var hosts []string
	for i := range size {
		n := &formedNode{id: fmt.Sprint("n", i+1), host: harness.Loopback(), dir: t.TempDir()}
		c.nodes, hosts = append(c.nodes, n), append(hosts, n.host)
	}
	t.Cleanup(c.kill)
	c.runWith(nil, "cert", "ca", pki)
	c.runWith(nil, "cert", "node", pki, "public", "--host", strings.Join(hosts, ","))
	c.tls = trusting(t, c.caFile).Transport.(*http.Transport).TLSClientConfig

	// The long heartbeat keeps the SDKs connected if a busy machine prolongs a pause.
	words := []string{
		"init", "--cert", filepath.Join(pki, "public.crt"), "--key", filepath.Join(pki, "public.key"),
		fmt.Sprint("--uses=", size-1), "--set=edge.ping_interval=60s", "--set=edge.pong_timeout=59s",
	}
	for _, n := range c.nodes {
		output := c.runWith(nil,
			slices.Concat([]string{"cluster"}, words, []string{"--dir", n.dir, "--name", n.id, "--address", n.host})...)
		if n == c.nodes[0] {
			_, invitation, _ := strings.Cut(output, "\n  hawser cluster ")
			words = strings.Fields(invitation)[:3] // join URL TOKEN
		}
		c.serve(n)
	}
	c.checkDoctor()
	c.logf("%d nodes have formed a cluster", size)
	return c
}

func (c *formedCluster) logf(format string, args ...any) {
	c.t.Helper()
	c.t.Logf("%v: %s", time.Since(c.began).Round(time.Second), fmt.Sprintf(format, args...))
}

func (c *formedCluster) secret(name string) string {
	return strings.TrimSpace(harness.MustRead(c.t, c.nodes[0].path("secrets/"+name)))
}

func (c *formedCluster) natsURL(n *formedNode) string {
	return "nats://hawser:" + c.secret("nats.secret") + "@" + n.host + ":4222"
}

func (c *formedCluster) install(binary string) {
	_ = os.Remove(c.program) // the link does not exist at first
	must(c.t, os.Symlink(binary, c.program))
}

// serve starts a node and waits until it is ready. Nothing restarts the node if it exits.
func (c *formedCluster) serve(n *formedNode) {
	c.t.Helper()
	n.command = exec.Command(c.program, "serve", "--config", n.path("hawser.yml"))
	n.command.Env, n.command.Stderr = append(testbed.Environ(), "HAWSER_EDGE_EBPF=off"), &n.log
	harness.Tie(n.command)
	must(c.t, n.command.Start())
	testkit.Within(c.t, harness.DrainTime, n.id+" is ready", func() bool { return n.log.Find("ready") != nil })
}

// kill ends the nodes that are running, and checks their logs.
func (c *formedCluster) kill() {
	running := slices.DeleteFunc(slices.Clone(c.nodes), func(n *formedNode) bool {
		return n.command == nil || n.command.Process == nil || n.command.ProcessState != nil
	})
	for _, n := range running {
		_ = n.command.Process.Kill() // the log shows whether the node has already exited
	}
	for _, n := range running {
		_ = n.command.Wait() // the process was killed on purpose
		for _, complaint := range n.log.Complaints(c.errors) {
			c.t.Errorf("%s: unexpected log output: %s", n.id, complaint)
		}
		if c.t.Failed() {
			c.t.Logf("log of %s:\n%s", n.id, &n.log)
		}
	}
}

// environ is the environment of an operator on the first machine.
func (c *formedCluster) environ() []string {
	return []string{"HAWSER_CONFIG=" + c.nodes[0].path("hawser.yml")}
}

// run runs a command of the installed binary, which must succeed.
func (c *formedCluster) run(args ...string) string {
	c.t.Helper()
	return c.runWith(c.environ(), args...)
}

func (c *formedCluster) runWith(environ []string, args ...string) string {
	c.t.Helper()
	stdout, stderr, code := harness.RunBinary(c.t, c.program, environ, args...)
	if code != 0 {
		c.t.Fatalf("hawser %s: exit code %d: %s%s", strings.Join(args, " "), code, stdout, stderr)
	}
	return stdout
}

// upgrade installs a binary and follows operate/upgrade.md for the given nodes, or for all nodes.
func (c *formedCluster) upgrade(binary string, nodes ...*formedNode) {
	c.t.Helper()
	command := []string{"cluster", "restart", "--upgrade"}
	for _, n := range nodes {
		command = append(command, n.id)
	}
	c.install(binary)
	c.run("config", "check", c.nodes[0].path("hawser.yml"))
	c.run(append(command, "--dry-run")...)
	c.run(command...)

	if len(nodes) == 0 {
		nodes = c.nodes
	}
	want, err := os.Stat(binary)
	must(c.t, err)
	for _, n := range nodes {
		got, err := os.Stat(fmt.Sprintf("/proc/%d/exe", n.command.Process.Pid))
		report := n.log.Find("upgraded in place")
		if err != nil || !os.SameFile(got, want) || report["moved"] != 0.0 || report["closed"] != 0.0 {
			c.t.Fatalf("%s must run the installed binary with all of its connections: %v, %v", n.id, report, err)
		}
		c.logf("%s has carried %v connections in a pause of %v", n.id, report["carried"], report["pause"])
	}
}

// checkDoctor waits until "hawser doctor" finds no problem, and gives no advice that the new cluster did not get.
func (c *formedCluster) checkDoctor() {
	c.t.Helper()
	isNew := func(f api.Finding) bool {
		return c.advice != nil && !slices.ContainsFunc(c.advice, func(a api.Finding) bool { return a.Runbook == f.Runbook })
	}
	var checkup api.Checkup
	var stdout, stderr string
	if !testkit.PollFor(harness.DrainTime, func() bool {
		var code int
		stdout, stderr, code = harness.RunBinary(c.t, c.program, c.environ(), "doctor", "-o", "json")
		checkup = api.Checkup{}
		return code == 0 && json.Unmarshal([]byte(stdout), &checkup) == nil && !slices.ContainsFunc(checkup.Advice, isNew)
	}) {
		c.t.Fatalf("hawser doctor asks for an action: %s%s", stdout, stderr)
	}
	if c.advice == nil {
		c.advice = append([]api.Finding{}, checkup.Advice...)
	}
	c.logf("hawser doctor: advice %v, inconclusive %v", checkup.Advice, checkup.Unsure)
}
