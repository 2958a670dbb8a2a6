//go:build slow

package balancers

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/sim/testbed"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// fronted is a cluster that listens on the ports that load balancers need. All nodes use
// the same port numbers.
type fronted struct {
	*harness.Cluster
	config string // the nodes' configuration, for hawser front
}

func startFronted(t *testing.T, args ...string) *fronted {
	t.Helper()
	f := new(fronted)
	var ports []string
	for range 2 {
		_, port, err := net.SplitHostPort(harness.FreePort(t))
		if err != nil {
			t.Fatal(err)
		}
		ports = append(ports, port)
	}
	f.Cluster = harness.StartCluster(t, harness.ClusterSetup{
		Nodes: 3,
		Args: append(slices.Concat(harness.GentleDrain, args), "--edge.balancer_timeout=75s",
			"--cluster.public_url=ws://"+harness.FrontAddress),
		Own: func(n *harness.Node) []string {
			return []string{
				"--edge.listen=" + n.Host + ":" + ports[0],
				"--edge.balancer_listen=" + n.Host + ":" + ports[1],
			}
		},
	})
	f.config = fmt.Sprintf("edge: {listen: ':%s', balancer_listen: ':%s', balancer_timeout: 75s}\n", ports[0], ports[1])
	return f
}

// admin returns the flag that points a command at the cluster's admin endpoints.
func (f *fronted) admin() string {
	var all []string
	for _, n := range f.Nodes {
		all = append(all, "http://"+n.Process.Admin)
	}
	return "--admin=" + strings.Join(all, ",")
}

// dial returns a dialer that connects clients to this load balancer instead of the test
// cluster's built-in balancer.
func (f *front) dial() *testbed.Balancer {
	f.t.Helper()
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(f.read("ca.crt"))) {
		f.t.Fatal("no CA")
	}
	dialer := &tls.Dialer{Config: &tls.Config{RootCAs: roots}}
	return &testbed.Balancer{
		Through: func(ctx context.Context) (net.Conn, error) { return dialer.DialContext(ctx, "tcp", f.listen) },
	}
}

// haproxyFor runs HAProxy with the configuration that hawser generates for the cluster.
func haproxyFor(c *fronted) *front {
	t := c.T
	t.Helper()
	path, f := program(t, "haproxy"), newFront(t)
	text, errs, code := harness.Run(t, nil, "front", "haproxy", c.admin(), "--config", f.write("hawser.yml", c.config))
	if code != 0 {
		t.Fatalf("front haproxy: %s", errs)
	}
	f.run(path, "-db", "-f", f.write("haproxy.cfg", f.adapt(text, ":443", f.listen,
		"/etc/haproxy/certs/hawser.pem", f.dir+"/front.pem",
		"maxconn 200000", "maxconn 2000\n    stats socket "+f.dir+"/haproxy.sock level admin")))
	// HAProxy can accept clients before it has created the socket for its runtime API.
	testkit.Eventually(t, "HAProxy's runtime API accepts connections", func() bool {
		conn, err := net.Dial("unix", f.dir+"/haproxy.sock")
		return err == nil && conn.Close() == nil
	})
	return f
}

// haproxyWeight returns the weight that HAProxy reports for a node, such as "50 (initial
// 100)".
func (f *front) haproxyWeight(node string) string {
	f.t.Helper()
	return f.askHAProxy("get weight nodes/" + node)
}

// askHAProxy sends a command to HAProxy's runtime API and returns the response.
func (f *front) askHAProxy(command string) string {
	f.t.Helper()
	conn, err := net.Dial("unix", f.dir+"/haproxy.sock")
	if err != nil {
		f.t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprintln(conn, command)
	answer, err := io.ReadAll(conn)
	if err != nil {
		f.t.Fatal(err)
	}
	return strings.TrimSpace(string(answer))
}

// nginxFor runs nginx with the configuration that hawser keeps up to date for the cluster.
func nginxFor(c *fronted) *front {
	t := c.T
	t.Helper()
	program(t, "nginx")
	f := newFront(t)
	adapted := fmt.Sprintf("sed 's|listen 443|listen %s|; s|/etc/nginx/certs/hawser|%s/front|' %[2]s/written.conf "+
		">%[2]s/site.conf && if [ -s %[2]s/pid ]; then kill -HUP $(cat %[2]s/pid); fi",
		f.listen, f.dir)
	f.start(harness.HawserBinary(t), "front", "nginx", c.admin(), "--config", f.write("hawser.yml", c.config),
		"--follow", "--out", f.dir+"/written.conf", "--run", adapted)
	testkit.Eventually(t, "nginx has its file", func() bool {
		info, err := os.Stat(f.dir + "/site.conf")
		return err == nil && info.Size() > 0
	})
	f.runSite()
	return f
}

// placed returns the total number of client placements, and the number of placements that
// kept the client on its entry node.
func (f *fronted) placed() (all, here float64) {
	for _, n := range f.Nodes {
		for name, value := range n.Metrics() {
			if strings.HasPrefix(name, "hawser_edge_placements_total") {
				all += value
			}
			if name == `hawser_edge_placements_total{kind="here"}` {
				here += value
			}
		}
	}
	return all, here
}

// TestBalancers verifies that clients that connect through HAProxy or nginx are served by
// their entry node. Both load balancers must follow the placement ring, and no client may
// notice when nodes drain and restart.
func TestBalancers(t *testing.T) {
	t.Parallel()
	// On a busy machine, a disconnected client can take more than 5s to reconnect.
	c := startFronted(t, "--auth.resume_window=1m")
	channels := harness.ChannelNames(30)
	fronts := map[string]*front{"HAProxy": haproxyFor(c), "nginx": nginxFor(c)}
	crowds := map[string]*harness.Crowd{}
	for name, f := range fronts {
		c.Front = f.dial()
		crowds[name] = c.Gather(harness.Scaled(t, 1000), channels)
	}
	p := harness.StartPublisher(t, c.NATSURL(), channels, 2*time.Second)
	awaitNews := func() {
		t.Helper()
		for _, w := range crowds {
			w.AwaitNews(p)
		}
	}
	awaitNews()

	for name, w := range crowds {
		before, stayed := c.placed()
		for _, l := range w.Listeners {
			l.Cut()
		}
		w.AwaitNews(p)
		all, here := c.placed()
		all, here = all-before, here-stayed
		t.Logf("%s: %v of %v reconnects are served by the node that they reached; sessions are on %v",
			name, here, all, w.SessionsByNode())
		if all < float64(len(w.Listeners)) || here < 0.99*all {
			t.Errorf("%s: want at least 99 %% of %d", name, len(w.Listeners))
		}
		w.CheckSessions()
		w.ResetEvents()
	}

	if _, err := c.Admin().SetWeight(testkit.Context(t), "n1", 50); err != nil {
		t.Fatal(err)
	}
	agreed := time.Now()
	testkit.Eventually(t, "HAProxy has half the weight", func() bool {
		return strings.HasPrefix(fronts["HAProxy"].haproxyWeight("n1"), "50 ")
	})
	t.Logf("HAProxy has a new weight after %v", time.Since(agreed).Round(10*time.Millisecond))
	testkit.Eventually(t, "nginx has half the weight", func() bool {
		return strings.Contains(fronts["nginx"].read("site.conf"), "weight=50 ")
	})
	t.Logf("nginx has it after %v", time.Since(agreed).Round(10*time.Millisecond))
	if _, err := c.Admin().SetWeight(testkit.Context(t), "n1", 100); err != nil {
		t.Fatal(err)
	}

	if _, err := c.Admin().StartDrain(testkit.Context(t), "n2", api.StartDrain{}); err != nil {
		t.Fatal(err)
	}
	testkit.Within(t, harness.DrainTime, "n2 is empty", func() bool {
		return c.Node("n2").Metric("hawser_edge_sockets") == 0
	})
	awaitNews()
	if _, err := c.Admin().CancelDrain(testkit.Context(t), "n2"); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes {
		began := time.Now()
		c.Restart(n)
		c.AwaitRing()
		awaitNews()
		t.Logf("%s was restarted in %v", n.ID, time.Since(began).Round(time.Millisecond))
	}
	p.Stop()
	for name, w := range crowds {
		w.AwaitLast(p)
		w.CheckUndisturbed()
		w.CheckHistory(p)
		t.Logf("%s: %d clients moved %d times, and none was disconnected", name, len(w.Listeners), w.CountMoves())
	}
}
