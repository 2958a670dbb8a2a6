//go:build slow

package manual

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"hawser/edge/client"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

var _ = account("operate/backup.md", runBy("TestRevertDiskImage", "hawser.unsynced"))

const revertConfig = `
auth: {allow_anonymous: true}
channels:
  - {pattern: chat, subscribe: allow, publish: allow, publish_to: channel, class: history}
  - {pattern: board, subscribe: allow, publish: allow, class: state}
`

// TestRevertDiskImage reverts the disk of a single node, which then reuses the sequence numbers of saved positions.
// The step on the page must turn these positions into a gap, even if the node has already started without it.
func TestRevertDiskImage(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"nats-cluster", "nats-standalone"} {
		for when, isLate := range map[string]bool{"before the start": false, "after a start": true} {
			t.Run(store+"/"+when, func(t *testing.T) {
				t.Parallel()
				testRevert(t, store, isLate)
			})
		}
	}
}

func testRevert(t *testing.T, store string, isLate bool) {
	setup := harness.Setup{Config: revertConfig, DataDir: filepath.Join(t.TempDir(), "data")}
	if store == "nats-cluster" {
		setup.Args = []string{"--nats.cluster_listen=" + harness.FreeAddresses(t, 1)[0]}
	}
	// run starts the node, publishes a word and sets it as a key, and stops the node.
	run := func(word string) (chat, board client.Position) {
		t.Helper()
		h := harness.Start(t, setup)
		defer h.Stop()
		return writeWord(t, h, word)
	}
	run("kept")
	revert := takeDiskImage(t, setup.DataDir, store)
	chat, board := run("undone")
	revert()
	if isLate {
		if at, _ := run("early"); at != chat {
			t.Fatalf("got the position %+v, want %+v again, because a node cannot recognize a reverted image", at, chat)
		}
	}

	step := harness.Example(t, "operate/backup.md", "hawser.unsynced",
		"sudo ", "", "/var/lib/hawser", `"$DATA"`, "nats-cluster", store)
	command := exec.CommandContext(t.Context(), "sh", "-c", step)
	command.Env = append(os.Environ(), "DATA="+setup.DataDir)
	if output, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", step, err, output)
	}

	h := harness.Start(t, setup)
	writeWord(t, h, "new")
	c, r := harness.ResumeRaw(t, h, "chat", chat)
	c.Conn.Close()
	if r.Subscribed.Recovered {
		t.Errorf("history: got %s, want a gap", r.Text)
	}
	c, r = harness.ResumeRaw(t, h, "board", board)
	defer c.Conn.Close()
	state := c.Next().Text
	has := func(key string) bool { return strings.Contains(state, `"`+key+`"`) }
	if r.Subscribed.Recovered || !has("kept") || !has("new") || has("early") != isLate || has("undone") {
		t.Errorf("state: got %s and %s, want a gap and the server's keys", r.Text, state)
	}
}

// writeWord publishes a word and sets it as a key. It returns the positions of both writes.
func writeWord(t *testing.T, h *harness.Process, word string) (chat, board client.Position) {
	t.Helper()
	ctx, c := testkit.Context(t), harness.DialSDK(t, h, client.Config{})
	defer c.Close(ctx)
	chat, publishErr := c.PublishWith(ctx, "chat", []byte(`"`+word+`"`), client.PublishOptions{})
	board, updateErr := c.Update(ctx, "board", client.Set(word, []byte("1")))
	if err := errors.Join(publishErr, updateErr); err != nil {
		t.Fatal(err)
	}
	return chat, board
}

// takeDiskImage saves the data directory of a stopped node. A disk image preserves inodes, and the node examines only
// that of hawser.counts. A hard link preserves its contents too, because the node replaces that file with each change.
func takeDiskImage(t *testing.T, dir, store string) (revert func()) {
	t.Helper()
	image, counts := dir+".image", filepath.Join(store, "hawser.counts")
	err := errors.Join(
		exec.CommandContext(t.Context(), "cp", "-pR", dir, image).Run(),
		os.Remove(filepath.Join(image, counts)),
		os.Link(filepath.Join(dir, counts), filepath.Join(image, counts)))
	if err != nil {
		t.Fatal(err)
	}
	return func() {
		t.Helper()
		if err := errors.Join(os.RemoveAll(dir), os.Rename(image, dir)); err != nil {
			t.Fatal(err)
		}
	}
}
