//go:build slow

package operate

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestFirstCluster runs the steps of the manual's page "Set up a cluster". Directories take the
// place of the machines. Package machines tests the first step, which installs the package.
func TestFirstCluster(t *testing.T) {
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("curl is not installed")
	}
	page := harness.MustRead(t, harness.FromRoot("deploy/manual/operate/cluster.md"))
	steps := regexp.MustCompile("(?s)\n## \\d\\. .*?```sh\n(.*?)```").FindAllStringSubmatch(page, -1)
	if len(steps) != 5 {
		t.Fatalf("the page has %d steps, want 5", len(steps))
	}
	start, join, check, send := steps[1][1], steps[2][1], steps[3][1], steps[4][1]

	n1, n2, n3 := newSetupMachine(t, "n1"), newSetupMachine(t, "n2"), newSetupMachine(t, "n3")
	workDir := t.TempDir()
	mustRun := func(m *setupMachine, script string) string {
		t.Helper()
		output, err := m.runManualStep(workDir, script)
		if err != nil {
			t.Fatalf("%s: %v:\n%s", script, err, output)
		}
		return output
	}
	mustRun(n1, "hawser cert ca .; hawser cert node . public --host "+n3.address)

	remoteAPI := regexp.MustCompile("`(--set applications.listen=)(.*?)`").FindStringSubmatch(page)
	other := newSetupMachine(t, "other")
	mustRun(other, strings.TrimSpace(start)+" "+remoteAPI[1]+other.address+remoteAPI[2])

	in := parseJoinLine(t, mustRun(n1, start))
	n1.serve()
	for _, m := range []*setupMachine{n2, n3} {
		mustRun(m, strings.Replace(join, "https://10.0.0.1:8090 hwj_...", in.URL+" "+in.Token.String(), 1))
		m.serve()
	}

	var report string
	healthy := testkit.PollFor(harness.DrainTime, func() bool {
		var err error
		report, err = n2.runManualStep(workDir, check)
		return err == nil
	})
	if !healthy {
		t.Fatalf("the cluster has problems:\n%s", report)
	}
	if output := mustRun(n3, send); !strings.Contains(output, `{"text":"hello"}`) {
		t.Errorf("the subscriber did not print the message:\n%s", output)
	}
	change := "sed s/app.example/new.example/ /etc/hawser/hawser.yml > /etc/hawser/next.yml; " +
		"mv /etc/hawser/next.yml /etc/hawser/hawser.yml; export HAWSER_CONFIG=/etc/hawser/hawser.yml; " +
		"hawser config apply /etc/hawser/hawser.yml > /dev/null; hawser config show"
	if output := mustRun(n2, change); !strings.Contains(output, "https://new.example.org") {
		t.Errorf("editing the origin in hawser.yml had no effect:\n%s", output)
	}
}

// runManualStep runs shell commands from the manual with this machine's directory and address. The
// commands trust the file ca.crt in workDir as they would a public certificate authority.
func (m *setupMachine) runManualStep(workDir, script string) (string, error) {
	flags := fmt.Sprintf(" --dir %s --name %s --address %s", m.dir, m.name, m.address)
	script = strings.NewReplacer(
		"sudo ", "",
		"/etc/hawser", m.dir,
		"cluster init", "cluster init"+flags,
		"cluster join", "cluster join"+flags,
		"hawser doctor", "HAWSER_CONFIG="+m.path("hawser.yml")+" hawser doctor",
		"127.0.0.1:", m.address+":",
		"ws.example.org", m.address,
	).Replace(script)

	binary := harness.HawserBinary(m.t)
	ctx, cancel := context.WithTimeout(m.t.Context(), harness.DrainTime)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-ec", "hawser() { \"$BINARY\" \"$@\"; }\n"+script)
	cmd.Dir = workDir
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"),
		"BINARY=" + binary,
		"SSL_CERT_FILE=" + filepath.Join(workDir, "ca.crt"),
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	output, err := cmd.CombinedOutput()
	return string(output), err
}
