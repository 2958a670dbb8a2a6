//go:build slow

package operate

import (
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/fabric/natstest"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const natsLogin = "hawser:password-of-the-backends"

// nodePKI is a directory with a CA and node certificates from "hawser cert".
type nodePKI string

func newNodePKI(t *testing.T) nodePKI {
	dir := filepath.Join(t.TempDir(), "pki")
	harness.MustRun(t, "cert", "ca", dir)
	return nodePKI(dir)
}

func (p nodePKI) file(name string) string { return filepath.Join(string(p), name) }

// issue creates a node certificate and returns the arguments that make a node use it.
func (p nodePKI) issue(t *testing.T, node string, flags ...string) []string {
	harness.MustRun(t, append([]string{"cert", "node", string(p), node}, flags...)...)
	return []string{
		"--cluster.tls_ca_file=" + p.file("ca.crt"),
		"--cluster.tls_cert_file=" + p.file(node+".crt"),
		"--cluster.tls_key_file=" + p.file(node+".key"),
	}
}

// awaitDoctorText waits until "hawser doctor" prints text the given number of times.
func awaitDoctorText(t *testing.T, n *harness.Node, text string, times int) {
	t.Helper()
	var output string
	if !testkit.Poll(func() bool {
		output, _ = runOn(t, n, "doctor")
		return strings.Count(output, text) == times
	}) {
		t.Errorf("doctor must print %q %d times:\n%s", text, times, output)
	}
}

// TestSwitchToNATSTLS follows the manual's procedure under traffic. The nodes' certificates
// contain no host names, like those that release 0.2.0 issued.
func TestSwitchToNATSTLS(t *testing.T) {
	t.Parallel()
	pki, modes, arguments := newNodePKI(t), map[string]string{}, map[string][]string{}
	hosts := []string{harness.Loopback(), harness.Loopback(), harness.Loopback()}
	var routes, urls []string
	for i, host := range hosts {
		id := fmt.Sprint("n", i+1)
		routes, urls = append(routes, "nats://"+host+":6222"), append(urls, "nats://"+natsLogin+"@"+host+":4222")
		arguments[id] = append(pki.issue(t, id), "--nats.listen="+host+":4222", "--nats.cluster_listen="+host+":6222")
	}
	user, password, _ := strings.Cut(natsLogin, ":")
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 3, NATS: harness.ManualNATS,
		Config: harness.ClusterConfig +
			fmt.Sprintf("nats: {user: %s, password: %s, cluster_name: hawser, routes: [%q, %q, %q]}\n",
				user, password, routes[0], routes[1], routes[2]),
		Own: func(n *harness.Node) []string {
			if modes[n.ID] == "" {
				return arguments[n.ID]
			}
			return append(arguments[n.ID], "--nats.tls="+modes[n.ID])
		}})
	awaitServersAndReplicas(t, c, 3)
	channels := harness.ChannelNames(2)
	crowd := c.Gather(6, channels)
	publisher := harness.StartPublisher(t, strings.Join(urls, ","), channels, 50*time.Millisecond)

	for _, step := range []struct {
		mode  string
		notes int
	}{{"accept", 3}, {"required", 0}} {
		for _, n := range c.Nodes {
			modes[n.ID] = step.mode
			c.Restart(n)
			c.AwaitRing()
			awaitServersAndReplicas(t, c, 3)
			crowd.AwaitNews(publisher)
		}
		awaitDoctorText(t, c.Nodes[0], "nats.tls is accept", step.notes)
	}
	publisher.Stop()
	crowd.AwaitLast(publisher)
	crowd.CheckHistory(publisher)
}

// TestForwardedAdminCalls records the bytes that reach the leader's admin port and peer port
// when another node forwards a request. The admin ports do not use TLS.
func TestForwardedAdminCalls(t *testing.T) {
	t.Parallel()
	const token = "token-of-the-operator"
	for _, hasCertificates := range []bool{true, false} {
		t.Run(fmt.Sprint("certificates=", hasCertificates), func(t *testing.T) {
			t.Parallel()
			pki := newNodePKI(t)
			nats := harness.StartNATS(t)
			adminTap := natstest.StartTap(t)
			peerTap := natstest.StartTap(t)
			start := func(id string, args ...string) (*harness.Process, *adminclient.Client) {
				if hasCertificates {
					args = append(args, pki.issue(t, id)...)
				}
				p := harness.Start(t, harness.Setup{
					Config: harness.ClusterConfig,
					Args: append(args, "--node.id="+id, "--nats.url="+nats.URL(),
						fmt.Sprintf("--admin.tokens=ops:admin:%x", sha256.Sum256([]byte(token)))),
				})
				t.Cleanup(p.Kill)
				return p, harness.NewAdmin(t, adminclient.Config{
					URLs:  []string{"http://" + p.Admin},
					HTTP:  harness.Web,
					Token: token,
				})
			}
			peerAddr := harness.Loopback() + ":8070"
			peerTap.Forward(peerAddr)
			leader, direct := start("n1", "--cluster.listen="+peerAddr, "--cluster.advertise="+peerTap.Addr(),
				"--cluster.admin_url=http://"+adminTap.Addr())
			adminTap.Forward(leader.Admin)
			join, err := direct.CreateToken(testkit.Context(t), api.CreateToken{Voter: true, TTLSeconds: 3600})
			if err != nil {
				t.Fatal(err)
			}
			_, forwarding := start("n2", "--cluster.join=http://"+leader.Admin, "--cluster.join_token="+join.Secret)
			created, err := forwarding.CreateToken(testkit.Context(t), api.CreateToken{TTLSeconds: 3600})
			if err != nil {
				t.Fatal(err)
			}
			for _, secret := range []string{token, created.Secret} {
				if visible := adminTap.Saw(secret) || peerTap.Saw(secret); visible == hasCertificates {
					t.Errorf("%q is visible between the nodes: got %v, want %v", secret, visible, !hasCertificates)
				}
			}
		})
	}
}
