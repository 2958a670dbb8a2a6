//go:build slow

package browser

import (
	"bufio"
	"os"
	"os/exec"
	"strings"
	"testing"

	"hawser/tests/harness"
)

// TestPusherClients runs pusher-js, the tests from its package and Laravel Echo in Chromium. The
// tests from the package spend more than a minute waiting for events that must not arrive.
func TestPusherClients(t *testing.T) {
	edge := startNode(t).addrs.Edge
	page := startPusherBackend(t, edge) + "/pusher_page.html?edge=" + edge + "&suite="
	b := newBrowser(t)
	tabs := map[*Tab]string{b.Open("package", page+"package"): "38 passed", b.Open("cases", page+"cases"): "17 passed"}
	t.Parallel() // the suites are already running, and do not occupy one of the few slots for parallel tests
	for tab, want := range tabs {
		var got string
		b.do(command{Do: "evaluate", Tab: tab.name, Value: "summary"}, &got) // waits for the promise
		if got != want {
			t.Errorf("suite %s: got the output below, want %q\n%s", tab.name, want, got)
		}
	}
}

// startPusherBackend starts the backend of a Pusher application and returns its URL.
func startPusherBackend(t *testing.T, edge string) string {
	t.Helper()
	backend := exec.Command(find(t, "node"), "pusher_backend.js")
	backend.Dir, backend.Env, backend.Stderr = "../protocols/js", append(os.Environ(), "HAWSER_EDGE="+edge), os.Stderr
	if _, err := os.Stat(backend.Dir + "/node_modules/pusher-js"); err != nil {
		missing(t, "pusher-js: run npm ci in tests/protocols/js")
	}
	harness.Tie(backend)
	out, err := backend.StdoutPipe()
	if err == nil {
		err = backend.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = backend.Process.Kill() // fails only if the process has already exited
		_ = backend.Wait()         // reports the signal
	})
	url, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatalf("the backend did not print its URL: %v", err)
	}
	return strings.TrimSpace(url)
}
