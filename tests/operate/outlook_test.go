//go:build slow

package operate

import (
	"context"
	"encoding/json"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/edge/client"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const (
	closesPerMinute = 240
	// learningTime is long enough for the detector to resume after the nodes have joined, and to
	// learn a baseline.
	learningTime = 12 * time.Minute
	// settlingTime is long enough for the detector to resume after planned work, but too short to
	// learn a new baseline.
	settlingTime  = 4 * time.Minute
	closesMetric  = `hawser_cluster_anomaly{signal="closes"}`
	anomalyLogged = `"event":"anomaly"`
)

// TestOutlook runs anomaly detection and the forecast on real clusters. No kind of planned work
// may raise an anomaly or lose the forecast's samples. The detector must also keep its baseline,
// so that it detects a fault soon after the work.
func TestOutlook(t *testing.T) {
	if os.Getenv("HAWSER_TEST_OUTLOOK") == "" {
		t.Skip("this test takes about 17 minutes; set HAWSER_TEST_OUTLOOK=1 to run it")
	}
	for name, work := range map[string]func(*watchedCluster){
		"LeaderChange":   (*watchedCluster).changeLeader,
		"Drain":          (*watchedCluster).drainNode,
		"RollingRestart": (*watchedCluster).restartNodes,
		"InPlaceUpgrade": (*watchedCluster).upgradeNodes,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startWatchedCluster(t)
			c.awaitDetection(learningTime)
			samples := c.awaitSamples()
			work(c)
			c.wantSamples(samples, "after the work")
			c.stayQuiet(15 * time.Second) // by then, the work has paused detection
			c.awaitDetection(settlingTime)
			c.stayQuiet(20 * time.Second)
			c.tripleCloses()

			c.stopVisitors()
			c.publisher.Stop()
			c.Crash(c.Nodes...)
			c.Start(c.Nodes...)
			c.wantSamples(samples, "after a crash of all nodes")
		})
	}
}

// watchedCluster has three nodes, clients that stay connected, and visitors that come and go.
type watchedCluster struct {
	*harness.Cluster
	crowd        *harness.Crowd
	publisher    *harness.Publisher
	stopVisitors func()
	processes    []*harness.Process // including those that have exited
}

func startWatchedCluster(t *testing.T) *watchedCluster {
	c := &watchedCluster{Cluster: harness.StartCluster(t, harness.ClusterSetup{Nodes: 3, Errors: harness.EvictionErrors,
		Config: harness.ClusterConfig + "anomaly: {enabled: true}\nforecast: {enabled: true}\n"})}
	for _, n := range c.Nodes {
		c.processes = append(c.processes, n.Process)
	}
	c.Guard = func(conn net.Conn) net.Conn {
		if tcp, ok := conn.(*net.TCPConn); ok {
			_ = tcp.SetLinger(0) // makes Listener.Cut send a reset; cannot fail on an open connection
		}
		return conn
	}
	channels := harness.ChannelNames(3)
	c.crowd = c.Gather(200, channels)
	c.publisher = harness.StartPublisher(t, c.NATSURL(), channels, 2*time.Second)
	c.stopVisitors = repeatRandomly(t, closesPerMinute, func(ctx context.Context) {
		visitor, err := client.New(client.Config{URL: "ws://" + harness.FrontAddress + "/ws/demo", Dial: c.Front.Dial})
		if err != nil {
			t.Error(err)
			return
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
		defer cancel()
		_ = visitor.Connect(ctx) // a visitor may fail while a node restarts
		_ = visitor.Close(ctx)
	})
	return c
}

// repeatRandomly calls do at independent random times, until stop is called or the test ends.
func repeatRandomly(t *testing.T, perMinute float64, do func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var calls sync.WaitGroup
	calls.Go(func() {
		for next := time.Now(); ; {
			next = next.Add(time.Duration(rand.ExpFloat64() / perMinute * float64(time.Minute)))
			select {
			case <-ctx.Done():
				return
			case <-time.After(time.Until(next)):
				calls.Go(func() { do(ctx) })
			}
		}
	})
	stop = func() { cancel(); calls.Wait() }
	t.Cleanup(stop)
	return stop
}

// watch is like testkit.Within, but checks only once a second, because it waits for minutes.
func (c *watchedCluster) watch(limit time.Duration, condition func() bool) bool {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for deadline := time.Now().Add(limit); time.Now().Before(deadline); <-ticker.C {
		if condition() {
			return true
		}
	}
	return false
}

// checkQuiet fails if a node has logged an anomaly. It ignores round-trip times, which
// really do rise on a busy machine.
func (c *watchedCluster) checkQuiet() {
	c.T.Helper()
	for _, p := range c.processes {
		for line := range strings.Lines(p.Log.String()) {
			if strings.Contains(line, anomalyLogged) && !strings.Contains(line, "round-trip time") {
				c.T.Fatalf("a node reported an anomaly in healthy traffic: %s", line)
			}
		}
	}
}

func (c *watchedCluster) stayQuiet(during time.Duration) {
	c.T.Helper()
	c.watch(during, func() bool { c.checkQuiet(); return false })
}

func (c *watchedCluster) awaitDetection(limit time.Duration) {
	c.T.Helper()
	began := time.Now()
	if !c.watch(limit, func() bool { return c.Leader().Metric("hawser_cluster_anomaly_detection_active") == 1 }) {
		c.T.Fatalf("detection is not active after %v", limit)
	}
	c.checkQuiet()
	c.T.Logf("detection was active after %v", harness.Since(began))
}

func (c *watchedCluster) readSamples(n *harness.Node) []api.LoadSample {
	c.T.Helper()
	f, err := n.AdminClient().Forecast(testkit.Context(c.T))
	c.must(err)
	return f.Measured
}

// awaitSamples waits until every node has a sample, and returns the samples that all nodes have.
func (c *watchedCluster) awaitSamples() (samples []api.LoadSample) {
	c.T.Helper()
	if !c.watch(learningTime, func() bool {
		samples = c.readSamples(c.Nodes[0])
		for _, n := range c.Nodes[1:] {
			samples = samples[:min(len(samples), len(c.readSamples(n)))]
		}
		return len(samples) > 0
	}) {
		c.T.Fatal("not every node has a sample")
	}
	clients := float64(len(c.crowd.Listeners))
	if s := samples[0]; s.Connections < clients || s.Connections > 2*clients || s.Delivered == 0 {
		c.T.Errorf("got the sample %+v, want about %v connections and some deliveries", s, clients)
	}
	c.T.Logf("every node has the samples %+v", samples)
	return samples
}

func (c *watchedCluster) wantSamples(want []api.LoadSample, when string) {
	c.T.Helper()
	for _, n := range c.Nodes {
		got := c.readSamples(n)
		if !slices.EqualFunc(got[:min(len(got), len(want))], want,
			func(a, b api.LoadSample) bool { return a.Time.Equal(b.Time) && a.Connections == b.Connections }) {
			c.T.Errorf("%s %s: got the samples %+v, want them to begin with %+v", n.ID, when, got, want)
		}
	}
}

func (c *watchedCluster) must(err error) {
	c.T.Helper()
	if err != nil {
		c.T.Fatal(err)
	}
}

func (c *watchedCluster) changeLeader() {
	_, err := c.Admin().TransferLeadership(testkit.Context(c.T), harness.Without(c.Nodes, c.Leader())[0].ID)
	c.must(err)
}

func (c *watchedCluster) drainNode() {
	n := c.Leader()
	_, err := c.Admin().StartDrain(testkit.Context(c.T), n.ID, api.StartDrain{})
	c.must(err)
	c.Front.Route(n.ID, "")
	testkit.Within(c.T, harness.DrainTime, n.ID+" has no clients", func() bool {
		return c.crowd.SessionsByNode()[n.ID] == 0
	})
	_, err = c.Admin().CancelDrain(testkit.Context(c.T), n.ID)
	c.must(err)
	c.Front.Route(n.ID, n.Edge)
}

func (c *watchedCluster) restartNodes() {
	for _, n := range c.Nodes {
		c.Restart(n)
		c.AwaitRing()
		c.processes = append(c.processes, n.Process)
	}
}

func (c *watchedCluster) upgradeNodes() {
	for _, n := range c.Nodes {
		stdout, stderr, code := harness.Run(c.T, nil, "node", "upgrade", "--admin=http://"+n.Process.Admin, n.ID)
		if code != 0 {
			c.T.Fatalf("upgrade of %s: exit code %d: %s%s", n.ID, code, stdout, stderr)
		}
		c.T.Log(stdout)
	}
}

// tripleCloses resets connections until the events, the metric and the findings report the
// anomaly and the affected group of clients. It then waits for the anomaly to end.
func (c *watchedCluster) tripleCloses() {
	t := c.T
	// The harness's own HTTP client has a timeout, which would end the stream of events.
	follower := harness.NewAdmin(t, adminclient.Config{
		URLs: []string{"http://" + harness.Without(c.Nodes, c.Leader())[0].Process.Admin},
		HTTP: &http.Client{Transport: harness.Web.Transport},
	})
	ctx, cancel := context.WithCancel(t.Context())
	var reading sync.WaitGroup
	defer reading.Wait()
	defer cancel()

	var seen sync.Map // the time at which each text appeared
	began := time.Now()
	note := func(what string, appeared bool) {
		if appeared {
			seen.LoadOrStore(what, harness.Since(began))
		}
	}
	const subject, group = "the close rate (peer_lost) rose", "clients in 127."
	reading.Go(func() {
		_ = follower.Events(ctx, "", func(e api.Event) error { // returns when ctx is canceled
			var health api.HealthEvent
			if e.Kind == api.EventHealth && e.Time.After(began) && json.Unmarshal(e.Data, &health) == nil {
				t.Logf("%v: %s: %s", harness.Since(began), health.What, health.Reason)
				isStart := health.What == "anomaly" && strings.Contains(health.Reason, subject)
				note("event", isStart)
				note("event with the group", isStart && strings.Contains(health.Reason, group))
				note("end", health.What == "anomaly_ended" && strings.Contains(health.Reason, "the close rate"))
			}
			return nil
		})
	})
	stop := repeatRandomly(t, 2*closesPerMinute, func(context.Context) {
		c.crowd.Listeners[rand.IntN(len(c.crowd.Listeners))].Cut()
	})
	places := []string{"event", "event with the group", "metric", "finding with the group"}
	isMissing := func(what string) bool { _, ok := seen.Load(what); return !ok }
	testkit.PollFor(2*time.Minute, func() bool {
		note("metric", isMissing("metric") && c.Leader().Metric(closesMetric) == 1)
		if checkup, err := follower.Checkup(ctx); err == nil {
			note("finding with the group", slices.ContainsFunc(checkup.Findings, func(f api.Finding) bool {
				return strings.Contains(f.What, subject) && strings.Contains(f.What, group)
			}))
		}
		return !slices.ContainsFunc(places, isMissing)
	})
	stdout, _, code := harness.Run(t, nil, "doctor", "--admin=http://"+c.Leader().Process.Admin)
	stop()
	for _, what := range places {
		if after, ok := seen.Load(what); ok {
			t.Logf("the %s appeared after %v", what, after)
		} else {
			c.logTraffic()
			t.Fatalf("the %s did not appear", what)
		}
	}
	if code == 0 || !strings.Contains(stdout, subject) {
		t.Errorf("hawser doctor: got exit code %d and %q, want the anomaly", code, stdout)
	}
	// If the leader changes while an anomaly ends, no anomaly_ended event is sent.
	leader := c.Leader()
	elections := func() int { return strings.Count(leader.Log.String(), "no Raft leader") }
	before := elections()
	if !c.watch(7*time.Minute, func() bool {
		mayHaveEnded := !isMissing("end") || elections() > before
		return mayHaveEnded && c.Leader().Metric(closesMetric) == 0
	}) {
		t.Fatal("the anomaly did not end")
	}
	if !slices.ContainsFunc(c.processes,
		func(p *harness.Process) bool { return strings.Contains(p.Log.String(), anomalyLogged) }) {
		t.Errorf("no node's log contains %s", anomalyLogged)
	}
}

// logTraffic logs the detector's input, which explains a missed anomaly.
func (c *watchedCluster) logTraffic() {
	traffic, err := c.Admin().Traffic(testkit.Context(c.T), false, time.Time{})
	c.must(err)
	for _, s := range traffic.Steps {
		c.T.Logf("%s: %d connections, closes %v, partial %v",
			s.Time.Format(time.TimeOnly), s.Connections, s.Closed, s.Partial)
	}
}
