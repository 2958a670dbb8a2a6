//go:build slow

package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/tests/testkit"
)

// TestFrontFollow verifies that --follow rewrites the file when the ring changes, and
// retries the --run command until it succeeds.
func TestFrontFollow(t *testing.T) {
	f := hawser.Cluster(t, nil)
	dir := t.TempDir()
	out, ran := filepath.Join(dir, "envoy.yaml"), filepath.Join(dir, "ran")
	config := writeFile(t, "hawser.yml", frontConfig)
	notified := make(chan chan<- os.Signal, 1)
	var printed, errs bytes.Buffer
	done := make(chan int, 1)
	go func() { // the test waits for this goroutine below
		done <- Main(command.Process{
			Environ: []string{"HAWSER_ADMIN=" + strings.Join(f.URLs, ",")},
			Stdin:   strings.NewReader(""),
			Stdout:  &printed,
			Stderr:  &errs,
			Notify:  func(c chan<- os.Signal, _ ...os.Signal) { notified <- c },
			Args: []string{"front", "envoy", "--config", config, "--follow", "--out", out,
				"--run", "echo run >>" + ran + "; test $(wc -l <" + ran + ") != 1"},
		})
	}()
	has := func(path, want string) func() bool {
		return func() bool {
			text, err := os.ReadFile(path)
			return err == nil && strings.Contains(string(text), want)
		}
	}
	testkit.Eventually(t, "the file is there", has(out, "load_balancing_weight: 160"))
	testkit.Eventually(t, "the command has run, at its second try", has(ran, "run\nrun\n"))
	if r := f.Run("node", "weight", "n2", "50"); r.Code != command.ExitOK {
		t.Fatalf("%+v", r)
	}
	testkit.Eventually(t, "the file has the new weight", has(out, "load_balancing_weight: 80"))
	testkit.Eventually(t, "the command has run again", has(ran, "run\nrun\nrun\n"))
	(<-notified) <- os.Interrupt
	if code := <-done; code != command.ExitOK || strings.Count(errs.String(), "retrying") != 1 {
		t.Errorf("got %d, %s%s", code, &printed, &errs)
	}
}
