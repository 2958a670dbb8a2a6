//go:build slow

package load

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/proto/cause"
	"hawser/sim/stack/patch"
	"hawser/tests/harness"
)

// unobserved lists the source edits that remove a node's built-in instrumentation, which
// the configuration cannot disable. Tracing is disabled through the configuration.
var unobserved = []struct{ file, old, new string }{
	{"actors/conn.go", "func (c *Conn) recordStateChange(before session.State) {", "$ return"}, // state metrics
	// Causes reported by the kernel.
	{"edge/transport/tcp/end_linux.go", "func readKernelState(fd int) (s kernelState) {", "$ return"},
	{"edge/node/journaling/losses.go", "	w.Run(ctx)\n", "	_ = w\n"}, // grouping of similar connection losses
	{"edge/node/monitors/process.go", ", p.goroutines.Run", ""},
}

// writeUnobserved writes the edited files, and returns the path of their overlay for go build.
func writeUnobserved(t *testing.T) string {
	t.Helper()
	edited := map[string]string{}
	for _, e := range unobserved {
		name, _ := filepath.Abs(harness.FromRoot(e.file)) // the next call reports any error
		text, err := os.ReadFile(name)
		if err != nil || strings.Count(string(text), e.old) != 1 {
			t.Fatalf("%s: %v, want %q in it once", e.file, err, e.old)
		}
		edited[name] = strings.Replace(string(text), e.old, strings.Replace(e.new, "$", e.old, 1), 1)
	}
	overlay, err := patch.WriteOverlay(t.TempDir(), edited)
	if err != nil {
		t.Fatal(err)
	}
	return overlay
}

// TestUnobservedEditsApply detects an outdated edit without the long measurement.
func TestUnobservedEditsApply(t *testing.T) {
	t.Parallel()
	writeUnobserved(t)
}

// buildUnobserved builds hawser with the unobserved edits and returns the path of the
// binary.
func buildUnobserved(t *testing.T) string {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "hawser")
	command := exec.CommandContext(t.Context(), "go", "build", "-overlay", writeUnobserved(t), "-o", binary, "./edge/cmd/hawser")
	command.Dir = harness.FromRoot(".")
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return binary
}

// liveAndEnd opens connections that subscribe, receive publications and close. A tenth of
// them close without a closing handshake.
func liveAndEnd(t *testing.T, h *harness.Process, nc *nats.Conn, clients, publications int) {
	t.Helper()
	all, _ := crowdOf(t, h, clients, 1, true)
	for range publications {
		if err := nc.Publish("hw.fire.demo.all.0", payload); err != nil {
			t.Fatal(err)
		}
	}
	atOnce(t, all, 8, func(r *returner) error { return r.until(`"publication":{`, publications) })
	for i, r := range all {
		if i%10 > 0 {
			if err := r.peer.WriteClose(cause.ClientClosed); err != nil {
				t.Fatal(err)
			}
			for r.peer.Fill() == nil { // until the node has closed it
			}
		}
		_ = r.leave()
	}
}

// heapPerConn returns the growth of the heap for each idle connection.
func heapPerConn(t *testing.T, h *harness.Process) float64 {
	t.Helper()
	const idle = 9000
	harness.NeedFiles(t, 2*idle+1000)
	before := h.SettledHeap()
	all, _ := crowdOf(t, h, idle, 1, true)
	defer atOnce(t, all, 64, (*returner).leave)
	return (h.SettledHeap() - before) / idle
}

// TestObservationCost verifies that instrumentation has a negligible cost. This covers
// determining why connections end, tracing at the default sampling rate and counting
// connection states. Each round runs on both builds in turn.
func TestObservationCost(t *testing.T) {
	if os.Getenv("HAWSER_SCALE") == "" {
		t.Skip("a measurement of minutes: set HAWSER_SCALE=1")
	}
	const rounds, clients, publications, warm = 200, 100, 20, 10
	_, endpoint := harness.StartCollector(t)
	apps := map[*harness.Process]*nats.Conn{}
	start := func(s harness.Setup) *harness.Process {
		// An embedded server would add its caches to the heap, and they vary by megabytes.
		url := harness.StartNATS(t).URL()
		s.Args = []string{"--nats.url=" + url, "--edge.accept_rate=0", "--edge.rate_messages=0", "--admin.pprof",
			"--edge.ping_interval=10m"} // the idle clients do not answer pings
		h := harness.Start(t, s)
		apps[h] = harness.ConnectApp(t, url)
		return h
	}
	with := start(harness.Setup{Plain: true, Environ: []string{endpoint}})
	without := start(harness.Setup{Binary: buildUnobserved(t)})
	// The heap is measured first. After the rounds, a node still releases their memory, which would
	// lower the result.
	heapWith, heapWithout := heapPerConn(t, with), heapPerConn(t, without)
	t.Logf("heap per connection: %.0f bytes with observation, %.0f without", heapWith, heapWithout)
	if more := heapWith - heapWithout; more > 50 {
		t.Errorf("a connection takes %.0f bytes more, want 50 at most", more)
	}
	var ratios []float64
	var used, usedWithout, all, allWithout time.Duration
	for i := range rounds {
		order := []*harness.Process{with, without}
		if i%2 > 0 {
			slices.Reverse(order)
		}
		for _, h := range order {
			liveAndEnd(t, h, apps[h], clients, publications)
		}
		now, nowWithout := with.CPU(), without.CPU()
		if i >= warm {
			ratios = append(ratios, float64(now-used)/float64(nowWithout-usedWithout))
			all, allWithout = all+now-used, allWithout+nowWithout-usedWithout
		}
		used, usedWithout = now, nowWithout
	}
	slices.Sort(ratios)
	t.Logf("CPU with observation, as a multiple of without: %.3f in all, %.3f in the middle round, quartiles %.3f and %.3f",
		float64(all)/float64(allWithout), ratios[len(ratios)/2], ratios[len(ratios)/4], ratios[len(ratios)*3/4])
}
