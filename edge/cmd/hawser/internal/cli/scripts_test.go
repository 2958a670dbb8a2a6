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

// TestScripts runs testdata/*.txt: each line "$ hawser …" is a command, what
// follows is what it must print, "! " in front of standard error, and a last
// "[exit N]" when it is not 0. Rewrite with -rewrite and read the diff.
func TestScripts(t *testing.T) {
	eachScript(t, "testdata/*.txt", func(*testing.T, string) replayer { return replayer{run: run} })
}

// eachScript replays the scripts of a pattern, each by a replayer of its own.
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
			t.Chdir(filepath.Join(files, "files")) // scripts name their files without a directory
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

// replayer carries out a script.
type replayer struct {
	run  func(words ...string) commandtest.Result
	do   func(line string)        // carries out the lines that begin with "% "
	mask func(text string) string // hides what differs from run to run; nil: nothing does
}

// replay keeps the commands and comments of a script and fills in what the
// commands print now.
func (r replayer) replay(script string) string {
	var b strings.Builder
	attached := false // the line above belongs to the next command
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

// drop removes the first word that is name.
func drop(words []string, name string) []string {
	for i, w := range words {
		if w == name {
			return append(words[:i:i], words[i+1:]...)
		}
	}
	return words
}

// do is what a script may have happen.
func do(f *commandtest.Cluster, order string) {
	words := append(strings.Fields(order), "")
	switch words[0] {
	case "leader": // ID, or nobody
		f.SetLeader(words[1])
	case "trouble": // ID, section of the RUNBOOK, what
		f.SetTroubles(words[1], &clusterv1.Trouble{Runbook: words[2], What: strings.TrimSpace(strings.Join(words[3:], " "))})
	case "tick": // a second of moving sessions
		f.Tick()
	default:
		panic("script: " + order)
	}
}

// What differs from run to run in what commands print.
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

// TestAdminScripts runs testdata/admin/*.txt, as TestScripts does, against a
// cluster of n1, n2 and n3. "% leader n2" and "% tick" happen in between.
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
