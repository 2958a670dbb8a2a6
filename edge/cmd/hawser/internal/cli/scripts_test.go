package cli

import (
	"crypto/sha256"
	"encoding/hex"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"hawser/cluster/admin"
	"hawser/cluster/admin/access"
	"hawser/edge/cmd/hawser/internal/commandtest"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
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

// do applies a script directive to the fake cluster.
func do(f *commandtest.Cluster, order string) {
	words := append(strings.Fields(order), "")
	switch words[0] {
	case "leader": // argument: node ID, or none for no leader
		f.SetLeader(words[1])
	case "trouble": // arguments: node ID, runbook section, description
		f.SetTroubles(words[1], &clusterv1.Trouble{Runbook: words[2], What: strings.TrimSpace(strings.Join(words[3:], " "))})
	case "tick": // simulates one second of session moves
		f.Tick()
	default:
		panic("script: " + order)
	}
}

// masks match the parts of the output that vary between runs.
var masks = []struct {
	pattern *regexp.Regexp
	with    string
}{
	{regexp.MustCompile(`\d{4}-\d\d-\d\dT[0-9:.]+Z`), "TIME"},
	{regexp.MustCompile(`127\.0\.0\.1:\d+`), "HOST:PORT"},
	{regexp.MustCompile(`hwj_j[0-9a-f]+_[\w-]{43}`), "hwj_ID_SECRET"},
	{regexp.MustCompile(`hwa_[\w-]{43}`), "hwa_SECRET"},
	{regexp.MustCompile(`\b[0-9a-f]{64}\b`), "SHA256"},
	{regexp.MustCompile(`\b([djr])[0-9a-f]{8,12}\b`), "${1}ID"},
}

func mask(text string) string {
	for _, m := range masks {
		text = m.pattern.ReplaceAllString(text, m.with)
	}
	return text
}

// TestAdminScripts is like TestScripts, but runs testdata/admin/*.txt against a cluster
// with the nodes n1, n2 and n3. Directives such as "% leader n2" and "% tick" change the
// cluster between commands.
func TestAdminScripts(t *testing.T) {
	testkit.SkipIfShort(t)
	eachScript(t, "testdata/admin/*.txt", func(t *testing.T, name string) replayer {
		f := hawser.Cluster(t, func(c *admin.Config) {
			if name == "access" {
				sum := sha256.Sum256([]byte("secret-of-ann"))
				c.Tokens = []access.Token{{Name: "ann", Role: access.Viewer, SHA256: hex.EncodeToString(sum[:])}}
			}
		})
		return replayer{run: f.Run, do: func(order string) { do(f, order) }, mask: mask}
	})
}
