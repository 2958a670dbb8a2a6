package cli

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hawser/edge/cmd/hawser/internal/commandtest"
)

var rewrite = flag.Bool("rewrite", false, "regenerate the scripts in testdata and the command reference")

// TestScripts runs the scripts in testdata/*.txt. Each line of the form "$ hawser …" is a
// command, and the following lines are its expected output. Lines of standard error start
// with "! ". A nonzero exit code appears as a final "[exit N]" line. Use -rewrite to update
// the scripts, and review the diff.
func TestScripts(t *testing.T) {
	eachScript(t, "testdata/*.txt", func(*testing.T, string) replayer { return replayer{run: run} })
}

// eachScript replays every script that matches the pattern, using a separate replayer for
// each.
func eachScript(t *testing.T, pattern string, player func(t *testing.T, name string) replayer) {
	scripts, err := filepath.Glob(pattern)
	if err != nil || len(scripts) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	files, err := filepath.Abs("testdata")
	if err != nil {
		t.Fatal(err)
	}
	for _, script := range scripts {
		name := strings.TrimSuffix(filepath.Base(script), ".txt")
		t.Run(name, func(t *testing.T) {
			path, err := filepath.Abs(script)
			if err != nil {
				t.Fatal(err)
			}
			want, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			t.Chdir(filepath.Join(files, "files")) // scripts use relative file names
			got := player(t, name).replay(string(want))
			if *rewrite {
				if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			if got != string(want) {
				t.Errorf("%s: the commands printed:\n%s", script, got)
			}
		})
	}
}

// replayer executes a script.
type replayer struct {
	run  func(words ...string) commandtest.Result
	do   func(line string)        // executes the lines that start with "% "
	mask func(text string) string // hides output that varies between runs; may be nil
}

// replay returns the script with its commands and comments unchanged and its expected
// output replaced by the actual output.
func (r replayer) replay(script string) string {
	var b strings.Builder
	attached := false // the previous line belongs to the next command
	for line := range strings.Lines(script) {
		line = strings.TrimSuffix(line, "\n")
		switch {
		case strings.HasPrefix(line, "#"), strings.HasPrefix(line, "% "):
			if !attached {
				b.WriteString("\n")
			}
			b.WriteString(line + "\n")
			if order, ok := strings.CutPrefix(line, "% "); ok {
				r.do(order)
			}
			attached = true
		case strings.HasPrefix(line, "$ "):
			if !attached {
				b.WriteString("\n")
			}
			attached = false
			b.WriteString(line + "\n")
			words := strings.Fields(strings.TrimPrefix(line, "$ "))
			text := transcript(r.run(drop(words, "hawser")...))
			if r.mask != nil {
				text = r.mask(text)
			}
			b.WriteString(text)
		}
	}
	return strings.TrimPrefix(b.String(), "\n")
}

func transcript(r commandtest.Result) string {
	var b strings.Builder
	b.WriteString(r.Stdout)
	for line := range strings.Lines(r.Stderr) {
		b.WriteString("! " + line)
	}
	if r.Code != 0 {
		fmt.Fprintf(&b, "[exit %d]\n", r.Code)
	}
	return b.String()
}

// drop removes the first word that equals the given name.
func drop(words []string, name string) []string {
	for i, w := range words {
		if w == name {
			return append(words[:i:i], words[i+1:]...)
		}
	}
	return words
}
