//go:build slow

package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const containersPage = "operate/containers.md"

// TestContainerExamples runs the manual's Docker commands with Podman. The nodes use free ports in
// the host's network, because publishing a port would change the host's firewall.
func TestContainerExamples(t *testing.T) {
	required(t, "git")
	if runtime.GOOS != "linux" {
		t.Skip("the image is for Linux")
	}
	archive := filepath.Join(dist(t), "hawser-image-"+runtime.GOARCH+".tar")
	p, why := newPodman(t, archive, readImage(t, archive))
	if p == nil {
		t.Skip(why)
	}
	dir, docker := unpacked(t), "podman "+strings.Join(p.flags, " ")
	dockerRun := "exec " + docker + " run --pull=never --no-healthcheck " + strings.Join(limits, " ")
	env := environ("PATH=" + dir + ":" + os.Getenv("PATH"))

	command := exec.Command("sh", "-ec", harness.Example(t, containersPage, "docker load",
		releaseCommand(t), "", // dist has run it
		"dist/hawser-image-amd64.tar", archive,
		"docker run", dockerRun,
		"docker", docker,
		" dev", " dev "+devFlags))
	command.Env = env
	start(t, command).stop(t)

	edge, api := freeAddress(t), freeAddress(t)
	run(t, dir, env, "sh", "-ec", harness.Example(t, containersPage, "--restart",
		"docker run",
		dockerRun+" --network=host -e HAWSER_CLUSTER_LISTEN=127.0.0.1:0 -e HAWSER_NATS_LISTEN=127.0.0.1:0",
		"-p 8080:8080 -p 127.0.0.1:8060:8060", "",
		"=:8080", "="+edge,
		"=:8060", "="+api,
		"=:8090", "="+freeAddress(t)))
	var compose struct{ Healthcheck struct{ Test []string } }
	if err := yaml.Unmarshal([]byte(harness.Example(t, containersPage, "healthcheck")), &compose); err != nil {
		t.Fatal(err)
	}
	for _, check := range [][]string{compose.Healthcheck.Test[1:], p.health(), {"hawser", "doctor"}} {
		testkit.Within(t, patience, strings.Join(check, " "), func() bool {
			return p.command(append([]string{"exec", "hawser"}, check...)...).Run() == nil
		})
	}
	deliverOverHTTP(t, dir, edge, api)
}

// TestCopyImage runs the manual's skopeo command with a directory in place of the registry.
func TestCopyImage(t *testing.T) {
	required(t, "git")
	if _, err := exec.LookPath("skopeo"); err != nil || runtime.GOOS != "linux" {
		t.Skip("requires Linux and the program skopeo")
	}
	registry := "oci:" + t.TempDir()
	script := harness.Example(t, containersPage, "skopeo", "docker://registry.example.org", registry) +
		"skopeo inspect --config " + registry + "/hawser:" + strings.TrimPrefix(hosted(t).tag, "v")
	if out := run(t, filepath.Dir(dist(t)), environ(), "sh", "-ec", script); !strings.Contains(out, `"User": "65532`) {
		t.Errorf("the copy lacks the image's configuration:\n%s", out)
	}
}

// releaseCommand returns the manual's command that builds a release.
func releaseCommand(t *testing.T) string {
	t.Helper()
	return strings.TrimSpace(harness.Example(t, "develop/releasing.md", "go run ./deploy/release\n"))
}
