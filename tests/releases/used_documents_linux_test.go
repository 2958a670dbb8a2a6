//go:build slow

package releases

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const sdkDir = "edge/client/js"

// requireYjs skips the test if Node.js or Yjs is missing. In CI, it fails the test instead.
func requireYjs(t *testing.T) {
	t.Helper()
	_, err := exec.LookPath("node")
	if err == nil {
		_, err = os.Stat(harness.FromRoot(sdkDir + "/node_modules/yjs"))
	}
	stop := t.Skipf
	if os.Getenv("HAWSER_REQUIRE_CLIENTS") != "" {
		stop = t.Fatalf
	}
	if err != nil {
		stop("install Node.js and run npm ci in %s: %v", sdkDir, err)
	}
}

// editors runs testdata/editors.mjs, which edits Yjs documents with the SDKs of both versions.
type editors struct {
	*shop
	input   io.Writer
	reports *json.Decoder
	log     harness.Log
}

// editorsReport has one entry for each editor in each list.
type editorsReport struct {
	Problems []string
	Saved    []int    // the last number whose edit the provider has reported as saved
	Seen     []string // the editor's text as the other editor sees it
	Stored   []string // the editor's text as a new reader loads it
	Shape    map[string]int
}

func startEditors(s *shop, releaseTree string) *editors {
	t, c, dir := s.t, s.cluster, s.t.TempDir()
	// The SDKs are copied, so that they use the same Yjs.
	trees := map[string]string{"release": releaseTree, "present": harness.FromRoot(".")}
	for name, tree := range trees {
		must(t, os.CopyFS(filepath.Join(dir, name), os.DirFS(filepath.Join(tree, sdkDir, "dist"))))
	}
	modules, err := filepath.Abs(harness.FromRoot(sdkDir + "/node_modules"))
	must(t, err)
	must(t, os.Symlink(modules, filepath.Join(dir, "node_modules")))
	must(t, os.WriteFile(filepath.Join(dir, "package.json"), []byte(`{"type":"module"}`), 0o600))
	must(t, os.WriteFile(filepath.Join(dir, "editors.mjs"), []byte(harness.MustRead(t, "testdata/editors.mjs")), 0o600))

	e := &editors{shop: s}
	command := exec.CommandContext(t.Context(), "node", "editors.mjs",
		s.token(s.secret, "demo", "editor"), c.caFile, c.nodes[1].edge(), c.nodes[4].edge())
	command.Dir, command.Stderr = dir, &e.log
	harness.Tie(command)
	e.input, err = command.StdinPipe()
	must(t, err)
	output, err := command.StdoutPipe()
	must(t, err)
	e.reports = json.NewDecoder(output)
	must(t, command.Start())
	t.Cleanup(func() { _ = command.Wait() }) // the process is killed when the test ends

	e.saved()
	wantSoon(t, "the board is in version 2 of the update format", `"y2:`, func() string {
		return s.call(s.node(0), s.key.key, "state", `{"tenant":"demo","channel":"state:board"}`)
	})
	return e
}

func (e *editors) ask(words ...string) (r editorsReport) {
	e.t.Helper()
	_, _ = fmt.Fprintln(e.input, strings.Join(words, " ")) // if the process has exited, decoding fails
	if err := e.reports.Decode(&r); err != nil || len(r.Problems) > 0 {
		e.t.Fatalf("editors.mjs: %v %q\n%s", err, r.Problems, &e.log)
	}
	return r
}

func (e *editors) saved() []int { return e.ask("report").Saved }
func (e *editors) stopTyping()  { e.ask("stop") }

// awaitProgress waits until each editor has saved a new edit.
func (e *editors) awaitProgress() []int {
	e.t.Helper()
	before, now := e.saved(), []int(nil)
	testkit.Eventually(e.t, "the editors save new edits", func() bool {
		now = e.saved()
		return now[0] > before[0] && now[1] > before[1]
	})
	return now
}

// check verifies that the editors and a new reader of c have the texts up to the given numbers, and the board.
func (e *editors) check(c *formedCluster, saved []int) {
	e.t.Helper()
	r := e.ask("read", c.caFile, c.nodes[2].edge())
	for i, last := range saved {
		var want strings.Builder
		for n := range last {
			fmt.Fprint(&want, n+1, " ")
		}
		if !strings.HasPrefix(r.Stored[i], want.String()) {
			e.t.Errorf("the stored text of editor %d is %q, want the numbers up to %d", i, r.Stored[i], last)
		}
		wantSoon(e.t, "the text that the other editor sees", want.String(), func() string {
			return e.ask("report").Seen[i]
		})
	}
	if r.Shape["x"] != 1999 || r.Shape["edits"] < saved[1] {
		e.t.Errorf("the stored shape is %v, want x=1999 and at least %d edits", r.Shape, saved[1])
	}
}
