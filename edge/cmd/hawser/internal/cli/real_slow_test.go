//go:build slow

package cli

import (
	"context"
	"net/http"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"hawser/edge/cmd/hawser/internal/command"
)

// TestOfflineRaft inspects the Raft log of a stopped node and then recovers the node as the
// only voter.
func TestOfflineRaft(t *testing.T) {
	args := freePorts(t)
	_, dir, _ := strings.Cut(args[len(args)-1], "=")
	for range 2 { // the second run starts from the recovered state
		r := hawser.Start(t, nil, args)
		admin := strings.TrimSuffix(banner(t, r, "admin")[0], "/readyz")
		get(t, admin+"/readyz", http.StatusOK)
		busy := run("raft", "inspect", dir)
		if busy.Code != command.ExitFailed || !strings.Contains(busy.Stderr, "stop the node first") {
			t.Errorf("inspect of a node that runs: %+v", busy)
		}
		awaitNodes(t, admin)
		r.Signals <- syscall.SIGTERM
		if code := r.Wait(); code != command.ExitOK {
			t.Errorf("exit %d, want 0", code)
		}
		for _, step := range []struct{ args, want string }{
			{"raft inspect " + dir, "MEMBER"},
			{"raft inspect " + dir + "/raft -o json", `"voter": true`},
			{"raft recover --yes " + dir + "/raft", "recovered: start this node"},
			{"raft inspect " + dir, "SNAPSHOT"},
		} {
			r := run(strings.Fields(step.args)...)
			if r.Code != command.ExitOK || !strings.Contains(r.Stdout, step.want) {
				t.Errorf("%s: want %q: %+v", step.args, step.want, r)
			}
		}
	}
}

// awaitNodes waits until hawser node ls shows the node in the ring.
func awaitNodes(t *testing.T, admin string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	for {
		r := run("node", "ls", "--admin", admin)
		if strings.Contains(r.Stdout, " active ") {
			return
		}
		if ctx.Err() != nil {
			t.Fatalf("the node is not in the ring: %+v", r)
		}
	}
}

// TestBannerPublishesWithBash runs the banner's request to the embedded NATS server.
func TestBannerPublishesWithBash(t *testing.T) {
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("bash is not installed")
	}
	r := hawser.Start(t, nil, freePorts(t))
	script := regexp.MustCompile(`exec 3<>.*`).FindString(readBanner(t, r))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if out, err := exec.CommandContext(ctx, "bash", "-c", script).CombinedOutput(); !strings.Contains(string(out), `"position"`) {
		t.Errorf("%s: got %q, %v, want the publication's position", script, out, err)
	}
	r.Signals <- syscall.SIGTERM
	if code := r.Wait(); code != command.ExitOK {
		t.Errorf("exit %d, want 0", code)
	}
}
