//go:build slow

package regions

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"hawser/edge/client"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const failoverConfig = `
auth: {allow_anonymous: true, resume_secret: "` + harness.Secret + `"}
edge: {accept_rate: 0}
channels:
  - {pattern: east, subscribe: allow, publish: allow, publish_to: channel, class: history, history_messages: 100000, history_age: 1h, home: east}
  - {pattern: west, subscribe: allow, publish: allow, publish_to: channel, class: history, history_messages: 100000, history_age: 1h, home: west}
  - {pattern: local, subscribe: allow, publish: allow, publish_to: channel, class: history}
  - {pattern: fire, subscribe: allow, publish: allow, publish_to: channel}
`

var failoverChannels = []string{"east", "west", "local", "fire"}

// gate is a reverse proxy in front of a region. A test closes it to make the region unavailable.
type gate struct {
	url string

	mu   sync.Mutex
	open context.Context // ends when the gate closes
	shut context.CancelFunc
}

func startGate(t *testing.T, r *region, blockWebSockets bool) *gate {
	g := new(gate)
	g.reopen(t)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: r.Nodes[0].Edge})
	proxy.FlushInterval, proxy.ErrorLog = -1, log.New(io.Discard, "", 0)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		g.mu.Lock()
		open := g.open
		g.mu.Unlock()
		switch {
		case open.Err() != nil:
			w.WriteHeader(http.StatusBadGateway)
		case blockWebSockets && r.Header.Get("Upgrade") != "":
			w.WriteHeader(http.StatusForbidden)
		default:
			ctx, cancel := context.WithCancel(r.Context())
			defer cancel()
			defer context.AfterFunc(open, cancel)()
			proxy.ServeHTTP(w, r.WithContext(ctx))
		}
	}))
	t.Cleanup(server.Close)
	g.url = "ws://" + server.Listener.Addr().String() + "/ws/demo"
	return g
}

func (g *gate) reopen(t *testing.T) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.open, g.shut = context.WithCancel(t.Context())
}

// follower collects the output of a client, which has lines such as "group 1", "gap local" and
// "east 17", where 17 is the seq of a publication.
type follower struct {
	mu   sync.Mutex
	text strings.Builder
}

func (f *follower) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.text.Write(p)
}

// values returns the rest of each complete line that starts with the given word.
func (f *follower) values(word string) (all []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for line := range strings.Lines(f.text.String()) {
		if rest, ok := strings.CutPrefix(line, word+" "); ok && strings.HasSuffix(rest, "\n") {
			all = append(all, strings.TrimSpace(rest))
		}
	}
	return all
}

// receivesIn reports whether the client is in the given group and has received a publication on
// each channel since it arrived there.
func (f *follower) receivesIn(group string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	text := "\ngroup 0\n" + f.text.String()
	text, ok := strings.CutPrefix(text[strings.LastIndex(text, "\ngroup "):], "\ngroup "+group)
	for _, channel := range failoverChannels {
		ok = ok && strings.Contains(text, "\n"+channel+" ")
	}
	return ok
}

func followWithGo(t *testing.T, preferred, other string) *follower {
	f := new(follower)
	c := harness.NewSDK(t, nil, client.Config{
		URL:           preferred,
		FailoverURLs:  [][]string{{other}},
		FailbackAfter: 200 * time.Millisecond,
		OnGroup:       func(_ context.Context, group int) { fmt.Fprintln(f, "group", group) },
	})
	if err := c.Connect(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, channel := range failoverChannels {
		cfg := client.SubscriptionConfig{
			Channel: channel,
			Handler: func(_ context.Context, p client.Publication) { fmt.Fprintln(f, channel, p.Seq) },
			Recover: func(context.Context, client.Gap) error { fmt.Fprintln(f, "gap", channel); return nil },
		}
		testkit.Eventually(t, channel+" is available", func() bool { // the node may not have reached the home yet
			_, err := c.SubscribeWith(t.Context(), cfg)
			return err == nil
		})
	}
	return f
}

// followWithScript runs a client in another process. It returns nil if the program is missing.
func followWithScript(t *testing.T, program string, args ...string) *follower {
	if _, err := exec.LookPath(program); err != nil {
		t.Logf("%s is not installed, so its SDK is not tested", program)
		return nil
	}
	f, errs, command := new(follower), new(follower), exec.CommandContext(t.Context(), program, args...)
	command.Stdout, command.Stderr = f, errs
	command.Env = append(os.Environ(), "PYTHONPATH=../../edge/client/python")
	harness.Tie(command)
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = command.Wait()
		if t.Failed() { // the end of the test has killed the process
			t.Logf("%s:\n%s", command, errs.text.String())
		}
	})
	return f
}

// TestSDKsFailOver moves a client of each SDK to another region and back while both regions
// publish, with and without WebSockets.
func TestSDKsFailOver(t *testing.T) {
	t.Parallel()
	if testkit.Sampled() && testkit.RaceEnabled {
		t.Skip("the tests of edge/client run the failover with the race detector")
	}
	p := startPair(t, setup{RoundTrip: 80 * time.Millisecond, Config: failoverConfig})
	var gates []*gate
	followers := map[string]*follower{}
	for way, blocked := range map[string]bool{"WebSocket": false, "HTTP": true} {
		east, west := startGate(t, p.East, blocked), startGate(t, p.West, blocked)
		gates = append(gates, east)
		for sdk, f := range map[string]*follower{
			"Go": followWithGo(t, east.url, west.url),
			"JavaScript": followWithScript(t, "node",
				"--experimental-websocket", "testdata/failover.mjs", east.url, west.url),
			"Python": followWithScript(t, "python3", "-uB", "testdata/failover.py", east.url, west.url),
		} {
			if f != nil {
				followers[sdk+" over "+way] = f
			}
		}
	}
	keepPublishing(t, p.East)
	keepPublishing(t, p.West)

	awaitGroup := func(group string) {
		t.Helper()
		begun := time.Now()
		for name, f := range followers {
			testkit.Within(t, 2*time.Minute, name+" receives all channels in group "+group, func() bool {
				return f.receivesIn(group)
			})
			t.Logf("%s is in group %s after at most %v", name, group, time.Since(begun).Round(time.Millisecond))
		}
	}
	awaitGroup("0")
	for _, g := range gates {
		g.shut()
	}
	awaitGroup("1")
	for _, g := range gates {
		g.reopen(t)
	}
	awaitGroup("0")

	for name, f := range followers {
		checkFollower(t, name, f)
	}
}

// checkFollower verifies that channels with a home were complete, and that other channels
// reported a gap for each change of group. A busy machine can cause further changes.
func checkFollower(t *testing.T, name string, f *follower) {
	gaps := strings.Join(f.values("gap"), " ")
	if strings.Count(gaps, "local") < 2 || strings.Count(gaps, "fire") < 2 || strings.Contains(gaps, "east") ||
		strings.Contains(gaps, "west") {
		t.Errorf("%s: gaps in %q, want two each in local and fire", name, gaps)
	}
	for _, channel := range []string{"east", "west"} {
		got := f.values(channel)
		first, _ := strconv.Atoi(got[0])
		for i, value := range got {
			if value != strconv.Itoa(first+i) {
				t.Errorf("%s: %s delivered %s after %s", name, channel, value, got[i-1])
				break
			}
		}
	}
}

// keepPublishing publishes in a region on every channel until the test ends.
func keepPublishing(t *testing.T, r *region) {
	c := harness.NewSDK(t, nil, client.Config{URL: "ws://" + r.Nodes[0].Edge + "/ws/demo"})
	if err := c.Connect(t.Context()); err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for tick := time.Tick(40 * time.Millisecond); t.Context().Err() == nil; <-tick {
			for _, channel := range []string{r.Name, "local", "fire"} {
				_ = c.Publish(t.Context(), channel, []byte("1")) // the followers check only the stored publications
			}
		}
	})
}
