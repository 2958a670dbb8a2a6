//go:build slow

package install

import (
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// project is a Compose file in the canonical form that docker-compose prints.
type project struct {
	Name             string
	Services         map[string]service
	Configs, Secrets map[string]struct{ File string }
}

// service lists every key that the tests apply or can ignore; see readProject.
type service struct {
	Image                     string
	Command, Entrypoint       []string
	Environment               map[string]string
	Configs, Secrets, Volumes []mount
	Ports                     []struct{ Target int }
}

type mount struct{ Source, Target string }

// readProject copies a Compose file into a new directory, and has docker-compose validate it.
func readProject(t *testing.T, name string) (dir string, p project) {
	t.Helper()
	if _, err := exec.LookPath("docker-compose"); err != nil {
		t.Skip("requires the program docker-compose")
	}
	dir = filepath.Join(t.TempDir(), name)
	write(t, filepath.Join(dir, "compose.yml"), harness.MustRead(t, harness.FromRoot("deploy/compose/"+name+"/compose.yml")))
	text := []byte(run(t, dir, environ(), "docker-compose", "config", "--format=json"))
	var keys struct{ Services map[string]map[string]any }
	for _, into := range []any{&p, &keys} {
		if err := json.Unmarshal(text, into); err != nil {
			t.Fatal(err)
		}
	}
	const known = "image command entrypoint environment configs secrets volumes ports networks restart stop_grace_period"
	for name, values := range keys.Services {
		for key := range values {
			if !slices.Contains(strings.Fields(known), key) {
				t.Errorf("service %s has the key %s, which these tests do not apply", name, key)
			}
		}
	}
	return dir, p
}

// TestComposeFiles validates the files, and verifies that they publish only the ports of clients and of the API.
func TestComposeFiles(t *testing.T) {
	for name, nodes := range map[string]int{"single": 1, "cluster": 3} {
		_, p := readProject(t, name)
		if len(p.Services) != nodes {
			t.Errorf("%s has %d services, want %d", name, len(p.Services), nodes)
		}
		for id, s := range p.Services {
			var got []string
			for _, port := range s.Ports {
				got = append(got, fmt.Sprint(":", port.Target))
			}
			want := []string{s.Environment["HAWSER_EDGE_LISTEN"], s.Environment["HAWSER_APPLICATIONS_LISTEN"]}
			if !slices.Equal(got, want) {
				t.Errorf("%s publishes %q, want %q", id, got, want)
			}
		}
	}
}

// composition runs the services of a project with Podman. Like TestContainerExamples, it uses the host's
// network. Each service gets a loopback address, and a free port in place of each port in its variables.
type composition struct {
	project
	t      *testing.T
	engine *podman
	hosts  map[string]string // loopback addresses by service
	ports  *strings.Replacer
}

func newComposition(t *testing.T, engine *podman, p project) *composition {
	t.Helper()
	c := &composition{project: p, t: t, engine: engine, hosts: map[string]string{}}
	for name := range p.Services {
		c.hosts[name] = harness.Loopback()
	}
	var pairs []string
	for _, port := range []string{":8080", ":8060", ":8090", ":8070", ":6222", ":4222"} {
		_, free, _ := net.SplitHostPort(freeAddress(t))
		pairs = append(pairs, port, ":"+free)
	}
	c.ports = strings.NewReplacer(pairs...)
	return c
}

func (c *composition) address(name, port string) string { return c.hosts[name] + c.ports.Replace(port) }

// up replaces all containers, and waits until their health checks pass.
func (c *composition) up() {
	c.t.Helper()
	c.podman("rm", "--all", "--force", "--time=0")
	for name, s := range c.Services {
		c.podman(c.runCommand(name, s)...)
	}
	for name := range c.Services {
		c.await(name, c.engine.health()...)
	}
}

func (c *composition) runCommand(name string, s service) []string {
	words := append([]string{"run", "--detach", "--pull=never", "--no-healthcheck", "--network=host", "--name=" + name}, limits...)
	for other, host := range c.hosts {
		words = append(words, "--add-host="+other+":"+host)
	}
	// The listeners that the file leaves on the container's loopback need addresses of their own too.
	variables := map[string]string{
		"HAWSER_NATS_LISTEN":    ":4222",
		"HAWSER_CLUSTER_LISTEN": ":8070",
		"HAWSER_ADMIN_LISTEN":   ":8090",
		"HAWSER_ADMIN":          "http://" + c.hosts[name] + ":8090",
	}
	maps.Copy(variables, s.Environment)
	for key, value := range variables {
		if strings.HasPrefix(value, ":") {
			value = c.hosts[name] + value
		}
		words = append(words, "--env="+key+"="+c.ports.Replace(value))
	}
	for _, m := range s.Volumes {
		words = append(words, "--volume="+c.Name+"_"+m.Source+":"+m.Target)
	}
	for _, m := range s.Configs {
		words = append(words, "--volume="+c.Configs[m.Source].File+":"+m.Target+":ro")
	}
	for _, m := range s.Secrets {
		if !path.IsAbs(m.Target) {
			m.Target = "/run/secrets/" + m.Source
		}
		words = append(words, "--volume="+c.Secrets[m.Source].File+":"+m.Target+":ro")
	}
	if len(s.Entrypoint) > 0 {
		c.t.Fatalf("service %s has an entry point, which these tests do not apply", name)
	}
	return slices.Concat(words, []string{s.Image}, s.Command)
}

func (c *composition) podman(words ...string) string {
	c.t.Helper()
	return run(c.t, ".", environ(), slices.Concat([]string{"podman"}, c.engine.flags, words)...)
}

// await repeats a command in a container until it succeeds.
func (c *composition) await(name string, words ...string) {
	c.t.Helper()
	var out []byte
	defer func() {
		if c.t.Failed() {
			log, _ := c.engine.command("logs", name).CombinedOutput() // the log is only a help
			c.t.Logf("%s\nlog of %s:\n%s", out, name, log)
		}
	}()
	testkit.Within(c.t, patience, name+": "+strings.Join(words, " "), func() bool {
		var err error
		out, err = c.engine.command(append([]string{"exec", name}, words...)...).CombinedOutput()
		return err == nil
	})
}

// TestCompose runs the manual's commands for each Compose file, with the file's variables and mounts. A
// message must reach a client on another node, also after the containers have been replaced.
func TestCompose(t *testing.T) {
	required(t, "git", "curl")
	if runtime.GOOS != "linux" {
		t.Skip("the image is for Linux")
	}
	for _, test := range []struct{ name, marker, first, last string }{
		{"single", "hawser doctor", "hawser", "hawser"},
		{"cluster", "cert ca", "hawser-1", "hawser-3"},
	} {
		t.Run(test.name, func(t *testing.T) {
			dir, p := readProject(t, test.name)
			archive := filepath.Join(dist(t), "hawser-image-"+runtime.GOARCH+".tar")
			engine, why := newPodman(t, archive, readImage(t, archive))
			if engine == nil {
				t.Skip(why)
			}
			c, docker := newComposition(t, engine, p), "podman "+strings.Join(engine.flags, " ")
			function := harness.Example(t, containersPage, "hawser()",
				"docker run", docker+" run --pull=never --no-healthcheck --network=none "+strings.Join(limits, " "),
				`"$(id -u):$(id -g)"`, "0") // the manual's form for rootless Podman is also right for root
			before, after, _ := strings.Cut(harness.Example(t, containersPage, test.marker), "docker compose up -d --wait\n")
			run(t, dir, environ(), "sh", "-ec", function+before)
			after = harness.Substitute(t, after, "docker compose exec", docker+" exec")
			after = strings.ReplaceAll(after, "curl http://127.0.0.1:8060", "curl --fail http://"+c.address(test.first, ":8060"))
			for range 2 {
				c.up()
				c.await(test.last, "hawser", "doctor")
				run(t, dir, environ(), "sh", "-ec", after)
				deliverOverHTTP(t, filepath.Join(dir, "config"), c.address(test.last, ":8080"), c.address(test.first, ":8060"))
			}
			if len(p.Services) > 1 {
				c.upgrade(dir)
				deliverOverHTTP(t, filepath.Join(dir, "config"), c.address(test.last, ":8080"),
					c.address(test.first, ":8060"))
			}
			c.checkCredentials(test.first)
			log, err := engine.command("logs", test.first).CombinedOutput()
			if err != nil || strings.Contains(string(log), "readable by all users") {
				t.Errorf("got %v and this log, want no warning about the mounted secrets:\n%s", err, log)
			}
		})
	}
}

// upgrade runs the manual's loop, in which Podman replaces the containers. The other nodes must be ready
// whenever one stops.
func (c *composition) upgrade(dir string) {
	c.t.Helper()
	podman, health := "podman "+strings.Join(c.engine.flags, " "), strings.Join(c.engine.health(), " ")
	script := "replace() {\n"
	for name, s := range c.Services {
		out, err := c.engine.command("exec", name, "hawser", "cluster", "restart").CombinedOutput()
		if err == nil || !strings.Contains(string(out), "runs in the container of "+name) {
			c.t.Errorf("hawser cluster restart in %s: got %v and %q, want a refusal", name, err, out)
		}
		script += fmt.Sprintf("%s exec %s %s || exit 1\n", podman, name, health)
		defer func(before string) {
			if c.podman("inspect", "--format={{.Id}}", name) == before {
				c.t.Errorf("the container %s was not replaced", name)
			}
		}(c.podman("inspect", "--format={{.Id}}", name))
		write(c.t, filepath.Join(dir, "run-"+name), podman+" '"+strings.Join(c.runCommand(name, s), "' '")+"'\n")
	}
	script += fmt.Sprintf("%[1]s stop --time=75 $1 && %[1]s rm $1 && sh run-$1 || exit 1\n"+
		"until %[1]s exec $1 %[2]s; do sleep 1; done\n}\n", podman, health)
	run(c.t, dir, environ(), "sh", "-ec", script+harness.Example(c.t, containersPage, "--force-recreate",
		"docker compose exec -T", podman+" exec", "docker compose up -d --wait --force-recreate", "replace",
		"sleep 35", "sleep 1"))
	c.await("hawser-1", "hawser", "rebalance", "apply")
}

// checkCredentials verifies that the API, and the admin API if other containers can reach it, refuse anonymous requests.
func (c *composition) checkCredentials(name string) {
	c.t.Helper()
	requests := [][]string{{"-d", "{}", "http://" + c.address(name, ":8060") + "/v1/publish"}}
	if c.Services[name].Environment["HAWSER_ADMIN_LISTEN"] != "" {
		requests = append(requests, []string{"--cacert", c.Secrets["ca.crt"].File, "https://" + c.address(name, ":8090") + "/v1/nodes"})
	}
	for _, request := range requests {
		words := []string{"curl", "--silent", "--output", "/dev/null", "--write-out", "%{http_code}"}
		if got := run(c.t, ".", environ(), append(words, request...)...); got != fmt.Sprint(http.StatusUnauthorized) {
			c.t.Errorf("%s without a credential: got status %s, want 401", request[len(request)-1], got)
		}
	}
}
