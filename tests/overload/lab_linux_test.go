//go:build slow

package overload

import (
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"hawser/edge/client/app"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// patience only ends a test whose cluster does not recover. No test asserts how fast a cluster is.
const patience = 5 * time.Minute

const (
	apiKey     = "the-key-of-the-overloaded-backend"
	nodeConfig = `
auth: {hmac_secret: "` + harness.Secret + `", resume_secret: "resume-` + harness.Secret + `"}
channels:
  - {pattern: "fire.>", subscribe: token}
  - {pattern: ">", subscribe: token, class: history}
`
)

// lab is a cluster with its clients and its backend.
type lab struct {
	*harness.Cluster
	crowd  *crowd
	apis   []*app.Client
	checks []string // the addresses at which the nodes respond to load balancers
	events *events
	epoch  string // of the history, before the overload
}

// newLab starts a cluster whose users will have the given number of personal channels each.
func newLab(t *testing.T, nodes, channels int) *lab {
	if testkit.RaceEnabled {
		t.Skip("the race detector makes the clients too slow to overload a cluster")
	}
	t.Setenv("GOMAXPROCS", "2") // otherwise, a node on a large machine spends its budget before the throttle looks
	certificate, err := testbed.WriteCertificate(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	addresses := harness.FreeAddresses(t, 2*nodes)
	apis := addresses[:nodes]
	l := &lab{checks: addresses[nodes:], events: &events{counts: map[string]int{}}}
	l.Cluster = harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  nodes,
		Config: nodeConfig,
		Args: []string{
			"--edge.tls_cert_file=" + certificate.CertFile,
			"--edge.tls_key_file=" + certificate.KeyFile,
			fmt.Sprintf("--applications.keys=backend:demo:publish:%x", sha256.Sum256([]byte(apiKey))),
		},
		Own: func(n *harness.Node) []string {
			i := n.ID[1] - '1'
			return []string{"--applications.listen=" + apis[i], "--edge.balancer_listen=" + l.checks[i]}
		},
	})
	transport := &http.Transport{MaxIdleConnsPerHost: 1024}
	t.Cleanup(transport.CloseIdleConnections)
	for _, address := range apis {
		api, err := app.New(app.Config{URLs: []string{"http://" + address}, Key: apiKey, Transport: transport})
		if err != nil {
			t.Fatal(err)
		}
		l.apis = append(l.apis, api)
	}
	l.crowd = &crowd{
		cluster: l.Cluster,
		tls: &tls.Config{
			RootCAs:          certificate.Roots,
			ServerName:       "127.0.0.1",
			CurvePreferences: []tls.CurveID{tls.X25519}, // the cheapest, because one process has all clients
		},
		events:   l.events,
		channels: channels,
	}
	return l
}

// connect connects the users, and records the epoch of the history.
func (l *lab) connect(users int) {
	harness.NeedFiles(l.T, 2*users+1000)
	l.crowd.connect(users)
	l.epoch = l.awaitDeliveries().GetIncarnation()
}

// measure returns the CPU time that each node uses during the work, in seconds.
func (l *lab) measure(work func()) []float64 {
	used := make([]float64, len(l.Nodes))
	for i, n := range l.Nodes {
		used[i] = -n.CPU().Seconds()
	}
	work()
	for i, n := range l.Nodes {
		used[i] += n.CPU().Seconds()
	}
	return used
}

// run lets some time pass, and returns the number of CPUs that each node has used on average.
func (l *lab) run(during time.Duration) []float64 {
	use := l.measure(func() { ticks.Sleep(l.T.Context(), during) })
	for i := range use {
		use[i] /= during.Seconds()
	}
	return use
}

// countStates checks the nodes as a load balancer does, and counts the states that they report during the given time.
func (l *lab) countStates(during time.Duration) map[string]int {
	web, states := http.Client{Timeout: during, Transport: &http.Transport{DisableKeepAlives: true}}, map[string]int{}
	for end := time.Now().Add(during); time.Now().Before(end); ticks.Sleep(l.T.Context(), time.Second) {
		for _, address := range l.checks {
			if response, err := web.Get("http://" + address); err == nil {
				states[response.Header.Get("X-Health-State")]++
				response.Body.Close()
			}
		}
	}
	return states
}

// limit gives each node a number of CPUs until the returned function is called.
func (l *lab) limit(cpusOf func(node int) float64) (lift func()) {
	var budgets []budget
	for i, n := range l.Nodes {
		budgets = append(budgets, budget{Pid: n.Pid(), CPUs: cpusOf(i)})
		l.T.Logf("%s may use %.3f CPUs", n.ID, cpusOf(i))
	}
	return throttle(l.T, budgets)
}

// awaitDeliveries publishes once more, and waits until the clients have received all stored publications or one has
// been told of a gap. Each personal channel has one subscriber, so the stream's sequence number counts the deliveries.
func (l *lab) awaitDeliveries() (last *clientv1.Position) {
	l.T.Helper()
	var err error
	isDelivered := testkit.PollFor(patience, func() bool {
		if last == nil || l.events.count(delivered) > int(last.Seq) { // a publication was stored after the last one
			last, err = l.publish(0, personalChannel(0, 0))
		}
		return err == nil && l.events.count(delivered) == int(last.GetSeq()) || l.events.count(gap) > 0
	})
	if !isDelivered {
		l.T.Fatalf("the stream is at %v with the error %v, but the clients have counted %v", last, err, l.events.all())
	}
	return last
}

// wantNoHarm waits until the cluster has caught up, and checks what must hold after every overload.
func (l *lab) wantNoHarm() {
	t := l.T
	t.Helper()
	if !testkit.PollFor(patience, l.crowd.isComplete) {
		t.Fatalf("only %d of %d clients are subscribed: %v", l.crowd.established.Load(), len(l.crowd.users), l.events.all())
	}
	if last := l.awaitDeliveries(); last != nil && last.Incarnation != l.epoch {
		t.Errorf("the epoch has changed from %s to %s, although nothing was lost", l.epoch, last.Incarnation)
	}
	l.wantNone(gap, closed)
	for _, n := range l.Nodes {
		if asked := n.Metric("hawser_cluster_evacuation_invitations_total"); asked > 0 {
			t.Errorf("%s has asked its clients %v times to leave, although all nodes were equally slow", n.ID, asked)
		}
	}
	t.Logf("events: %v", l.events.all())
}

// wantNone checks that no event of the given kinds has occurred.
func (l *lab) wantNone(kinds ...string) {
	l.T.Helper()
	for name, count := range l.events.all() {
		for _, kind := range kinds {
			if strings.HasPrefix(name, kind) {
				l.T.Errorf("%d times: %s", count, name)
			}
		}
	}
}
