//go:build slow

package manual

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// An operatorStep runs one example and checks its outcome. Its scripts can use testdata/operate.sh.
type operatorStep struct {
	// Select the example, which the step saves in the file "example"; page is relative to operate/.
	page, marker string
	file         string   // a file of the repository to use instead of an example
	swap         []string // pairs of a text in the example and its replacement
	node         int      // the machine; the default is 1
	needs        string   // a program without which the step is skipped

	merge bool   // merges the example into the machine's hawser.yml
	run   string // runs once; without merge, the default is ". example"
	check string // is repeated until it succeeds and the output matches
	want  string // a regular expression for the output of run and check, in which a dot matches a newline
	shows string // selects sample output on the page, which must match apart from numbers and spacing
}

func (s operatorStep) path() string { return filepath.Join("operate", s.page+".md") }

// accountSteps states that a test runs the examples of the given steps.
func accountSteps(test string, steps []operatorStep) bool {
	for _, s := range steps {
		for _, marker := range []string{s.marker, s.shows} {
			if marker != "" {
				account(s.path(), runBy(test, marker))
			}
		}
	}
	return true
}

// stepTimeout only ends a step that hangs or keeps failing.
const stepTimeout = 5 * time.Minute

// An operatorSite is an operator's home directory and machines. Each machine is a subdirectory and
// a loopback address.
type operatorSite struct {
	dir     string
	environ []string
	group   int               // the process group of all commands
	hosts   map[string]string // the loopback address for each address in the manual
	swap    []string          // further pairs of a text and its replacement
}

func newOperatorSite(t *testing.T, nodes int) *operatorSite {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("the examples need several loopback addresses")
	}
	if testkit.RaceEnabled {
		t.Skip("other packages run these commands with the race detector")
	}
	skipWithoutPrograms(t, "bash curl")
	binary := harness.HawserBinary(t)
	repository, err := filepath.Abs(harness.FromRoot("."))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(testkit.CountNodes(t, nodes))
	s := &operatorSite{dir: t.TempDir(), hosts: map[string]string{}}
	proxy := "http://" + testkit.RefusingAddress(t) // keeps a new example from reaching another host
	s.environ = []string{"HOME=" + s.dir, "TMPDIR=" + s.dir, "PATH=" + s.dir + "/usr/local/bin:" + os.Getenv("PATH"),
		"HTTP_PROXY=" + proxy, "HTTPS_PROXY=" + proxy, "BINARY=" + binary, "REPOSITORY=" + repository}
	s.write(t, ".curlrc", `noproxy = "*"`)

	// The leader kills its group when its input is closed, which also happens if the test crashes.
	leader := exec.Command("bash", "-c", "read -r; kill -KILL 0")
	leader.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	input, err := leader.StdinPipe()
	if err == nil {
		err = leader.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	s.group = leader.Process.Pid
	t.Cleanup(func() {
		input.Close()
		_ = leader.Wait() // it has killed itself
		if logs, _ := filepath.Glob(s.dir + "/*.log"); t.Failed() {
			for _, log := range logs {
				text := harness.MustRead(t, log)
				t.Logf("%s:\n%s", filepath.Base(log), text[max(0, len(text)-4000):])
			}
		}
		testkit.Within(t, stepTimeout, "the killed processes write no more files", func() bool {
			return os.RemoveAll(s.dir) == nil
		})
	})
	s.runStep(t, operatorStep{run: `ln -s "$BINARY" hawser-new; install -D hawser-new /usr/local/bin/hawser`})
	return s
}

func skipWithoutPrograms(t *testing.T, programs string) {
	t.Helper()
	for program := range strings.FieldsSeq(programs) {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
}

func (s *operatorSite) write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

var (
	localListener  = regexp.MustCompile(`([ "])(?:0\.0\.0\.0|127\.0\.0\.1)?(:\d{3,4})\b`)
	exampleAddress = regexp.MustCompile(`\b10\.0\.\d\.\d+(:\d+)?`)
)

// relocate replaces the paths, addresses and ports of the manual with those of a machine.
func (s *operatorSite) relocate(node int, text string) string {
	name := fmt.Sprint("node-", node)
	text = strings.NewReplacer(append(s.swap,
		"sudo ", "",
		"NODE_NAME", name,
		"NODE_HOST", fmt.Sprint("10.0.0.", node),
		"/etc/", s.dir+"/"+name+"/etc/",
		"/var/", s.dir+"/"+name+"/var/",
		"/usr/local/", s.dir+"/usr/local/",
	)...).Replace(localListener.ReplaceAllString(text, "${1}NODE_HOST$2"))
	return exampleAddress.ReplaceAllStringFunc(text, func(address string) string {
		host, port, _ := strings.Cut(address, ":")
		if s.hosts[host] == "" {
			s.hosts[host] = harness.Loopback()
		}
		if number, err := strconv.Atoi(port); err == nil {
			// Neither a default port nor one that package freeport picks.
			return fmt.Sprint(s.hosts[host], ":", number+1111)
		}
		return s.hosts[host]
	})
}

// follow runs steps until one fails, because each step needs the earlier ones.
func (s *operatorSite) follow(t *testing.T, steps []operatorStep) {
	for _, step := range steps {
		if !t.Run(filepath.Base(cmp.Or(step.page, "prepare")), func(t *testing.T) { s.runStep(t, step) }) {
			t.FailNow()
		}
	}
}

func (s *operatorSite) runStep(t *testing.T, step operatorStep) {
	skipWithoutPrograms(t, step.needs)
	node := cmp.Or(step.node, 1)
	example := s.relocate(node, step.readExample(t))
	s.write(t, "example", example)
	if step.merge {
		s.mergeSettings(t, node, example)
	} else if step.run == "" {
		step.run = ". example"
	}
	want := regexp.MustCompile("(?s)" + s.relocate(node, step.want))
	if step.shows != "" {
		want = sampleOutputPattern(block(t, step.path(), step.shows))
	}

	output, err := s.runScript(t, node, step.run)
	var checked string
	if err == nil && step.check != "" {
		testkit.PollFor(stepTimeout, func() bool {
			checked, err = s.runScript(t, node, step.check)
			return err == nil && want.MatchString(output+checked)
		})
	}
	if err != nil || !want.MatchString(output+checked) {
		t.Fatalf("example %q: got the error %v and this output, want a match for %q:\n%s%s",
			step.marker, err, want, output, checked)
	}
}

func (s operatorStep) readExample(t *testing.T) (text string) {
	if s.marker != "" {
		text = block(t, s.path(), s.marker)
	} else if s.file != "" {
		text = harness.MustRead(t, harness.FromRoot(s.file))
	}
	return harness.Substitute(t, text, s.swap...)
}

// sampleOutputPattern matches a sample with any numbers and spacing. It omits a line with a prompt.
func sampleOutputPattern(sample string) *regexp.Regexp {
	sample = regexp.MustCompile(`^\$ .*`).ReplaceAllString(sample, "")
	pattern := strings.Join(strings.Fields(regexp.QuoteMeta(sample)), `\s+`)
	return regexp.MustCompile(regexp.MustCompile(`\d+(\\\.\d+)?`).ReplaceAllString(pattern, `[\d.]+`))
}

// runScript collects the output in a file, because background processes would keep a pipe open.
func (s *operatorSite) runScript(t *testing.T, node int, script string) (string, error) {
	output, err := os.Create(filepath.Join(s.dir, "output"))
	if err != nil {
		return "", err
	}
	defer output.Close()
	ctx, cancel := context.WithTimeout(t.Context(), stepTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "+O", "sourcepath",
		"-c", s.relocate(node, harness.MustRead(t, "testdata/operate.sh")+script))
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = s.dir, append(s.environ, fmt.Sprint("n=", node)), output, output
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: s.group}
	err = cmd.Run()
	return harness.MustRead(t, output.Name()), err
}

// mergeSettings adds keys to the sections of a machine's hawser.yml, and rules to its channels.
func (s *operatorSite) mergeSettings(t *testing.T, node int, example string) {
	name := fmt.Sprintf("node-%d/etc/hawser/hawser.yml", node)
	merged := map[string]any{}
	for _, text := range []string{harness.MustRead(t, filepath.Join(s.dir, name)), example} {
		var sections map[string]any
		if err := yaml.Unmarshal([]byte(text), &sections); err != nil {
			t.Fatal(err)
		}
		for key, section := range sections {
			switch old := merged[key].(type) {
			case map[string]any:
				maps.Copy(old, section.(map[string]any))
			case []any:
				merged[key] = append(section.([]any), old...)
			default:
				merged[key] = section
			}
		}
	}
	text, err := yaml.Marshal(merged)
	if err != nil {
		t.Fatal(err)
	}
	s.write(t, name, string(text))
}
