//go:build slow

package cli

import (
	"bufio"
	"strings"
	"testing"

	"hawser/edge/client"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/commandtest"
	"hawser/tests/testkit"
)

// testSubState verifies that hawser sub prints the keys of a state channel and then its changes.
func testSubState(t *testing.T, url string) {
	ctx := testkit.Context(t)
	c, err := client.New(client.Config{URL: url})
	if err != nil {
		t.Fatal(err)
	}
	defer closeClient(c)
	if err := c.Connect(ctx); err != nil {
		t.Fatal(err)
	}
	update := func(ops ...client.Operation) {
		if _, err := c.Update(ctx, "state:board", ops...); err != nil {
			t.Fatal(err)
		}
	}
	update(client.Set("a\x1b", []byte(`{"x":1}`)), client.Append("text", "Hel"))
	out, stdout := commandtest.Pipe(t)
	_, stderr := commandtest.Pipe(t)
	exit := make(chan int, 1)
	go func() { // the test waits for this goroutine below
		defer stdout.Close()
		exit <- Main(command.Process{
			Args:   []string{"sub", "demo", "state:board", "--count=2", "--url=" + url},
			Stdin:  strings.NewReader(""),
			Stdout: stdout,
			Stderr: stderr,
		})
	}()
	lines := bufio.NewScanner(out)
	expect := func(all ...string) {
		for _, want := range all {
			if !lines.Scan() || lines.Text() != want {
				t.Errorf("got %q, want %q", lines.Text(), want)
			}
		}
	}
	expect("set\ta\\u001b\t{\"x\":1}", "set\ttext\t\"Hel\"\tstreaming")
	update(client.Delete("a\x1b"), client.Append("text", "lo\n"), client.End("text"))
	expect("delete\ta\\u001b", "append\ttext\t\"lo\\n\"", "end\ttext\tdone")
	if code := <-exit; code != command.ExitOK {
		t.Errorf("exit %d, want 0 after two changes", code)
	}
}
