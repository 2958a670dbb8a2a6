package cli

import (
	"context"
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/commandtest"
)

// freePorts returns the arguments that run dev on free ports with a temporary data
// directory.
func freePorts(t *testing.T) []string {
	t.Helper()
	return []string{
		"dev", "--nodes=1", "--edge.listen=127.0.0.1:0", "--admin.listen=127.0.0.1:0", "--nats.listen=127.0.0.1:0",
		"--cluster.listen=127.0.0.1:0", "--node.data_dir=" + t.TempDir(),
	}
}

// banner reads the banner of hawser dev and returns the URL that follows each of the given
// labels.
func banner(t *testing.T, r *commandtest.Running, words ...string) []string {
	t.Helper()
	text := readBanner(t, r)
	var found []string
	for _, word := range words {
		m := regexp.MustCompile(`(?m)^ *` + word + ` +(\S+)`).FindStringSubmatch(text)
		if m == nil {
			t.Fatalf("the banner has no %s:\n%s", word, text)
		}
		found = append(found, m[1])
	}
	return found
}

func readBanner(t *testing.T, r *commandtest.Running) string {
	t.Helper()
	var text strings.Builder
	for !strings.Contains(text.String(), "Ctrl-C") {
		if !r.Stdout.Scan() {
			t.Fatalf("the banner ended early: %s", text.String())
		}
		text.WriteString(r.Stdout.Text() + "\n")
	}
	return text.String()
}

// TestDevServes runs the first command in the README. It verifies that the demo page is
// served, the node becomes ready, and SIGTERM results in exit code 0.
func TestDevServes(t *testing.T) {
	r := hawser.Start(t, nil, freePorts(t))
	urls := banner(t, r, "demo page", "admin", "NATS")
	get(t, urls[0], http.StatusOK)
	get(t, urls[1], http.StatusOK)
	natsSpeaks(t, strings.TrimPrefix(urls[2], "nats://"))
	r.Signals <- syscall.SIGTERM
	if code := r.Wait(); code != command.ExitOK {
		t.Errorf("exit %d, want 0", code)
	}
}

// get polls url until it returns the expected status. A node is not ready until its first
// NATS probe message has arrived.
func get(t *testing.T, url string, want int) {
	t.Helper()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			t.Fatal(err)
		}
		response, err := client.Do(request)
		if err == nil {
			io.Copy(io.Discard, response.Body)
			response.Body.Close()
		}
		if err == nil && response.StatusCode == want {
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatalf("GET %s: %v, %v; want %d", url, response, err, want)
		}
	}
}

func natsSpeaks(t *testing.T, address string) {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	hello := make([]byte, 5)
	if _, err := io.ReadFull(conn, hello); err != nil || string(hello) != "INFO " {
		t.Errorf("NATS says %q, %v", hello, err)
	}
}

// TestTakenPort verifies that the error for a port in use names the key and the address.
func TestTakenPort(t *testing.T) {
	for _, key := range []string{"edge.listen", "admin.listen", "nats.listen", "cluster.listen"} {
		taken, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		address := taken.Addr().String()
		r := hawser.Start(t, nil, append(freePorts(t), "--"+key+"="+address))
		line := r.LogLine(t, "hawser: ")
		if !strings.Contains(line, key) || !strings.Contains(line, address) {
			t.Errorf("got %q, want %s and %s in it", line, key, address)
		}
		if code := r.Wait(); code != command.ExitFailed {
			t.Errorf("%s: exit %d, want 1", key, code)
		}
		taken.Close()
	}
}
