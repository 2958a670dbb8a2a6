//go:build slow

package browser

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"hawser/tests/harness"
)

// devCluster is a running "hawser dev".
type devCluster struct {
	URL, API, Admin string
	edge            string
	Nodes           []struct{ URL, Admin string }
}

// runUntilCleanup starts hawser and returns its standard output.
func runUntilCleanup(t *testing.T, args ...string) io.Reader {
	t.Helper()
	c := exec.CommandContext(t.Context(), harness.HawserBinary(t), args...)
	c.Cancel = func() error { return c.Process.Signal(os.Interrupt) }
	harness.Tie(c)
	out, err := c.StdoutPipe()
	if err == nil {
		err = c.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Wait() }) // it reports the interrupt
	return out
}

func startDevCluster(t *testing.T) (d devCluster) {
	t.Helper()
	line, _ := bufio.NewReader(runUntilCleanup(t, "dev", "--temporary")).ReadBytes('\n')
	if err := json.Unmarshal(line, &d); err != nil {
		t.Fatalf("hawser dev printed %q: %v", line, err)
	}
	d.edge = strings.Split(d.URL, "/")[2]
	return d
}

// TestQuickStart runs the page and the commands that the README and the quick start use with "hawser dev".
func TestQuickStart(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	d := startDevCluster(t)
	readme := harness.MustRead(t, harness.FromRoot("README.md"))
	guide := harness.MustRead(t, harness.FromRoot("deploy/manual/start/quickstart.md"))
	example := func(pattern string) string {
		text := regexp.MustCompile(pattern).FindString(guide)
		if text == "" || !strings.Contains(readme, text) {
			t.Fatalf("the README and the quick start have no common example that matches %s", pattern)
		}
		return strings.NewReplacer(
			"127.0.0.1:8080", d.edge,
			"http://127.0.0.1:8060", d.API,
			"hawser node", harness.HawserBinary(t)+" node",
		).Replace(text)
	}
	run := func(line string) {
		if out, err := exec.CommandContext(t.Context(), "sh", "-c", line).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", line, err, out)
		}
	}
	page := example(`(?s)<ul id="list">.*?</script>`)
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "<!DOCTYPE html>", page)
	}))
	t.Cleanup(site.Close)
	tab := b.Open("page", site.URL)
	tab.Wait("#list", "hello from my page")
	run(example(`curl http.*`))
	tab.Wait("#list", `{"text":"hello"}`)
	run(example(`hawser node drain.*`) + " --admin " + d.Admin)
	run(example(`curl http.*`))
	tab.Wait("#list:has(br ~ br ~ br)", "")
}

// TestManualScreenshots writes the manual's screenshots of a real cluster. "task pictures" runs it.
func TestManualScreenshots(t *testing.T) {
	dir := os.Getenv("HAWSER_SCREENSHOTS")
	if dir == "" {
		t.Skip("HAWSER_SCREENSHOTS does not name a directory")
	}
	b := newBrowser(t)
	d := startDevCluster(t)
	open := func(name, url string, width, height int) *Tab {
		return b.open(command{Do: "open", Tab: name, URL: url, Scheme: "light", Width: width, Height: height})
	}
	save := func(tab *Tab) {
		tab.evaluate(`scrollTo(0, 0)`, nil)
		tab.CheckProblems(nil)
		b.do(command{Do: "window", Tab: tab.name, Value: filepath.Join(dir, tab.name+".png")}, nil)
	}
	demo, other := open("demo", "http://"+d.edge, 1280, 800), open("other", "http://"+d.edge, 1280, 800)
	for i, tab := range []*Tab{demo, other} {
		tab.Wait(`#board[data-state="active"]`, "")
		tab.Fill("#name", fmt.Sprint("Tab ", i+1))
		tab.say([]string{
			"This message has passed through a three-node cluster.",
			"Reload the page, and it comes back from history.",
		}[i])
		tab.Fill("#board-text", []string{"Drain a node", "Upgrade in place"}[i])
		tab.Click("#board-form button")
	}
	demo.Click("#answer-start")
	demo.Wait("#answer", "would write it.")
	save(demo)

	for _, n := range d.Nodes {
		runUntilCleanup(t, "bench", "echo", "--url", n.URL+"demo", "--admin=", "--nats=", "--conns=500",
			"--rate=200", "--duration=2m")
	}
	console := open("console", d.Admin+"/console/", 1200, 730)
	console.Wait("body", "1,502")
	console.evaluate(`new Promise((done) => setTimeout(done, 45000))`, nil) // the charts need some history
	save(console)
}
