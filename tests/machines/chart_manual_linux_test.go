//go:build slow

package machines

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"hawser/tests/harness"
)

// example returns a code block of kubernetes.md with the names of the release "demo".
func (c chart) example(t *testing.T, marker string, pairs ...string) string {
	t.Helper()
	dir, err := filepath.Abs(c.dir)
	must(t, err)
	text := harness.Example(t, "operate/kubernetes.md", marker, pairs...)
	text = regexp.MustCompile(`(statefulset |exec |pod[ /]|data-)hawser`).ReplaceAllString(text, "${1}demo-hawser")
	return strings.ReplaceAll(text, "hawser deploy/helm/hawser", "demo "+dir)
}

// runScript runs helm and kubectl commands while the kubelet works, and returns their output.
func (c chart) runScript(t *testing.T, script string) string {
	t.Helper()
	command := exec.Command("bash", "-eo", "pipefail", "-c", script)
	command.Dir, command.Env = c.kubernetes.dir, append(c.helm().Env, "PATH="+os.Getenv("PATH"))
	p := background(t, command)
	c.await(t, script, func() bool { return !p.running() })
	if !p.ProcessState.Success() {
		t.Fatalf("%s: %v", script, p.ProcessState)
	}
	return p.output.String()
}

// saveValues is the command that writes the release's current values to the file that the manual uses.
const saveValues = "helm get values demo -o yaml >values.yaml\n"

// existingSecret creates the Secret without a release, as for Argo CD.
func (c chart) existingSecret(t *testing.T) {
	out := c.runScript(t, "kubectl create namespace argo\n"+c.example(t, "helm template", "NAMESPACE", "argo")+
		"kubectl describe secret demo-hawser --namespace argo")
	for key := range c.secret(t, "demo-hawser") {
		if !strings.Contains(out, key+":") {
			t.Errorf("the Secret has no key %s:\n%s", key, out)
		}
	}
}
