//go:build slow

package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// engine runs the container image. The image's data persists between runs.
type engine interface {
	// run returns the image's default command, set up to run with the given host name.
	run(host string, env []string) *exec.Cmd
	// exec returns an additional command to run in the running container.
	exec(env []string, words ...string) *exec.Cmd
	// health returns the image's health check command.
	health() []string
	// String describes how the engine runs the image.
	String() string
}

// newEngine returns a podman engine if podman can run containers here, and a chroot engine
// otherwise.
func newEngine(t *testing.T, archive string) engine {
	t.Helper()
	i := readImage(t, archive)
	p, why := newPodman(t, archive, i)
	if p != nil {
		return p
	}
	if os.Getuid() != 0 {
		t.Skipf("podman cannot run a container, and only root may change the root directory: %s", why)
	}
	t.Logf("podman cannot run a container: %s", why)
	return newChroot(t, archive, i)
}

// podman runs the image as a container, using private storage for images and volumes.
type podman struct {
	image *image
	flags []string // global podman flags
	name  string   // image name
}

// limits replaces podman's default ulimits, which podman may not be allowed to set inside
// another container.
var limits = []string{"--ulimit=nofile=1024:1024", "--ulimit=nproc=1024:1024"}

// newPodman returns nil and the reason when podman cannot run the image here.
func newPodman(t *testing.T, archive string, i *image) (p *podman, why string) {
	t.Helper()
	if _, err := exec.LookPath("podman"); err != nil {
		return nil, err.Error()
	}
	// Use a short path, because podman creates Unix sockets under it.
	dir, err := os.MkdirTemp("", "podman-")
	if err != nil {
		t.Fatal(err)
	}
	p = &podman{
		image: i,
		flags: []string{
			"--root=" + dir + "/root", "--runroot=" + dir + "/run", "--storage-driver=vfs", "--cgroup-manager=cgroupfs",
			"--events-backend=none",
		},
	}
	t.Cleanup(func() {
		for _, words := range []string{"rm --all --force --time 0", "volume rm --all --force", "rmi --all --force"} {
			if out, err := p.command(strings.Fields(words)...).CombinedOutput(); err != nil {
				t.Logf("podman %s: %v\n%s", words, err, out)
			}
		}
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	out, err := p.command("load", "--quiet", "--input", archive).Output()
	if err != nil {
		return nil, "podman load: " + reason(err)
	}
	_, p.name, _ = strings.Cut(strings.TrimSpace(string(out)), ": ")
	flags := p.flags
	for _, runtime := range []string{"", "runc", "crun"} { // not every runtime supports every cgroup version
		p.flags = flags
		if runtime != "" {
			p.flags = append(flags[:len(flags):len(flags)], "--runtime="+runtime)
		}
		words := append(append([]string{"run", "--rm", "--network=host", "--no-healthcheck"}, limits...),
			p.name, "version")
		if _, err = p.command(words...).Output(); err == nil {
			return p, ""
		}
		why += strings.TrimSpace("podman run "+runtime) + ": " + reason(err) + "; "
	}
	return nil, why
}

// reason returns a failed command's error output as a single line.
func reason(err error) string {
	if exit, ok := err.(*exec.ExitError); ok && len(exit.Stderr) > 0 {
		return strings.ReplaceAll(strings.TrimSpace(string(exit.Stderr)), "\n", ", ")
	}
	return err.Error()
}

func (p *podman) command(words ...string) *exec.Cmd {
	c := exec.Command("podman", append(p.flags[:len(p.flags):len(p.flags)], words...)...)
	c.Env = environ()
	c.WaitDelay = time.Minute // leftover child processes may keep the output open
	return c
}

const containerName = "hawser-install"

func (p *podman) run(host string, env []string) *exec.Cmd {
	// Podman needs systemd to run health checks, so the test runs the check itself.
	words := append([]string{
		"run", "--rm", "--name=" + containerName, "--hostname=" + host, "--network=host", "--no-healthcheck",
		"--volume=hawser:/data",
	}, limits...)
	for _, entry := range env {
		words = append(words, "--env="+entry)
	}
	return p.command(append(words, p.name)...)
}

func (p *podman) exec(_ []string, words ...string) *exec.Cmd {
	return p.command(append([]string{"exec", containerName}, words...)...)
}

func (p *podman) health() []string { return p.image.Config.Healthcheck.Test[1:] }
func (p *podman) String() string   { return strings.Join(append([]string{"by podman"}, p.flags...), " ") }

// chroot runs the image's command with the image's layer as the root directory.
type chroot struct {
	image *image
	dir   string
}

func newChroot(t *testing.T, archive string, i *image) *chroot {
	t.Helper()
	c := &chroot{image: i, dir: t.TempDir()}
	layer := filepath.Join(t.TempDir(), "layer.tar.gz")
	write(t, layer, string(entry(t, archive, i.layer)))
	run(t, c.dir, environ(), "tar", "--extract", "--gzip", "--same-owner", "--same-permissions", "--file", layer)
	for dir := c.dir; dir != os.TempDir() && dir != "/"; dir = filepath.Dir(dir) {
		if err := os.Chmod(dir, 0o755); err != nil { // the image's user needs access
			t.Fatal(err)
		}
	}
	return c
}

func (c *chroot) run(host string, env []string) *exec.Cmd {
	words := append([]string{"--uts", "sh", "-euc", `hostname "$1"; shift; exec "$@"`, "sh", host},
		c.inside(append(c.image.Config.Entrypoint, c.image.Config.Cmd...))...)
	return c.command(env, "unshare", words...)
}

func (c *chroot) exec(env []string, words ...string) *exec.Cmd {
	inside := c.inside(words)
	return c.command(env, inside[0], inside[1:]...)
}

func (c *chroot) inside(words []string) []string {
	return append([]string{"chroot", "--userspec=" + c.image.Config.User, c.dir}, words...)
}

func (c *chroot) command(env []string, name string, words ...string) *exec.Cmd {
	command := exec.Command(name, words...)
	command.Env = environ(append(env, "HAWSER_NODE_DATA_DIR=/data/hawser-data")...) // chroot(1) starts in /
	return command
}

func (c *chroot) health() []string { return c.image.Config.Healthcheck.Test[1:] }
func (c *chroot) String() string   { return "with its layer as the root directory, in " + c.dir }
