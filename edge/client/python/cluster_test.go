//go:build slow

package python

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// patient is a configuration that gives clients on a busy machine enough time to move.
const patient = `
node: {drain_timeout: 60s}
cluster: {move_within: 30s}
`

// TestCluster drains and kills nodes in a three-node cluster. It verifies that the Python
// SDK's clients receive each publication exactly once and in order, and that their copies of a
// state channel end up equal to what was written.
func TestCluster(t *testing.T) {
	t.Parallel()
	const clients, channels = 60, 3
	python := find(t)
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  3,
		Config: patient + config,
		Errors: harness.EvictionErrors,
	})
	args := []string{"-m", "tests.listeners", strconv.Itoa(clients), strconv.Itoa(channels)}
	for _, n := range c.Nodes {
		args = append(args, "ws://"+n.Edge+"/ws/demo")
	}
	var names []string
	for i := range channels {
		names = append(names, fmt.Sprintf("c%d", i))
	}
	p := harness.StartPublisher(t, c.NATSURL(), names, 200*time.Millisecond)
	l := startListeners(t, python, args...)
	l.ask("news")

	c.Restart(c.Nodes[0])
	c.AwaitRing()
	l.ask("news")
	c.Crash(c.Nodes[1])
	l.ask("news")
	c.Start(c.Nodes[1])
	c.AwaitRing()
	l.ask("news")

	p.Stop()
	end := "end"
	for i := range channels {
		end += fmt.Sprint(" ", p.LastFor(&harness.Listener{Number: i}))
	}
	var saw struct {
		Losses, Moves int
		Wrong         []string
	}
	if answer := l.ask(end); json.Unmarshal(answer, &saw) != nil {
		t.Fatalf("got %s, want what the clients saw", answer)
	}
	t.Logf("%d publications to %d clients, %d moves to another node, %d connections lost",
		p.Published(), clients, saw.Moves, saw.Losses)
	if saw.Moves == 0 || saw.Losses == 0 || len(saw.Wrong) > 0 {
		t.Errorf("got %+v: want the drain to be a move, the crash a loss, and nothing wrong", saw)
	}
}

// listeners is a running tests/listeners.py process.
type listeners struct {
	t   *testing.T
	in  io.Writer
	out *bufio.Reader
	log *harness.Log
	end func() error
}

func startListeners(t *testing.T, python string, args ...string) *listeners {
	t.Helper()
	l := &listeners{t: t, log: new(harness.Log)}
	command := exec.Command(python, args...)
	command.Dir, command.Env, command.Stderr = room, os.Environ(), l.log
	in, err := command.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	l.in, l.out = in, bufio.NewReader(out)
	harness.Tie(command)
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	l.end = command.Process.Kill
	t.Cleanup(func() {
		_ = l.end() // the process has already exited, or the test has failed
		_ = command.Wait()
		if t.Failed() {
			t.Logf("log of the clients:\n%s", l.log)
		}
	})
	return l
}

// ask sends a line to the process and returns the response.
func (l *listeners) ask(line string) []byte {
	l.t.Helper()
	stuck := time.AfterFunc(4*testkit.Patience, func() { _ = l.end() })
	defer stuck.Stop()
	if _, err := fmt.Fprintln(l.in, line); err != nil {
		l.t.Fatalf("%v:\n%s", err, l.log)
	}
	answer, err := l.out.ReadBytes('\n')
	if err != nil {
		l.t.Fatalf("%s: %v:\n%s", line, err, l.log)
	}
	return answer
}
