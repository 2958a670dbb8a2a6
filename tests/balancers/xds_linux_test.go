//go:build slow

package balancers

import (
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"hawser/cluster/admin/api"
	"hawser/edge/optional/xds"
	"hawser/proto/support/freeport"
	xdsv1 "hawser/proto/xds/v1"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// xdsClient watches the endpoints that one node serves over xDS.
type xdsClient struct {
	t      *testing.T
	stream *connect.BidiStreamForClient[xdsv1.DiscoveryRequest, xdsv1.DiscoveryResponse]
	open   func() // replaces the stream
	next   *xdsv1.DiscoveryRequest
	last   *xdsv1.ClusterLoadAssignment // nil before the first response
}

func followRing(t *testing.T, address, endpoints string) *xdsClient {
	t.Helper()
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	t.Cleanup(transport.CloseIdleConnections)
	client := connect.NewClient[xdsv1.DiscoveryRequest, xdsv1.DiscoveryResponse](&http.Client{Transport: transport},
		"http://"+address+xds.Path, connect.WithGRPC())
	c := &xdsClient{t: t}
	c.open = func() {
		stream := client.CallBidiStream(testkit.Context(t))
		t.Cleanup(func() { _, _ = stream.CloseRequest(), stream.CloseResponse() })
		c.stream = stream
		c.next = &xdsv1.DiscoveryRequest{
			TypeUrl:       "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment",
			ResourceNames: []string{endpoints},
		}
	}
	c.open()
	return c
}

// exchange sends the next request and returns the response. Like Envoy, it reconnects while the
// node is unavailable. A busy node can be unready briefly, and it treats a client that is slow
// to send its first byte as an agent check.
func (c *xdsClient) exchange() (answer *xdsv1.DiscoveryResponse) {
	c.t.Helper()
	var err error
	testkit.Poll(func() bool {
		_ = c.stream.Send(c.next) // Receive returns the cause of a failure
		answer, err = c.stream.Receive()
		if err == nil {
			return true
		}
		if c.next.GetResponseNonce() != "" && connect.CodeOf(err) != connect.CodeUnavailable {
			return true
		}
		c.open()
		return false
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return answer
}

// await reads responses until the wanted function accepts the endpoint of the given node.
// The function receives nil if the node has no endpoint.
func (c *xdsClient) await(id string, wanted func(*xdsv1.LbEndpoint) bool) {
	c.t.Helper()
	for c.last == nil || !wanted(c.find(id)) {
		answer := c.exchange()
		c.next.ResponseNonce = answer.GetNonce()
		if len(answer.GetResources()) == 0 {
			continue // the "applications" resource does not exist until a node is active
		}
		c.last = new(xdsv1.ClusterLoadAssignment)
		if err := proto.Unmarshal(answer.GetResources()[0].GetValue(), c.last); err != nil {
			c.t.Fatal(err)
		}
	}
}

func (c *xdsClient) find(id string) *xdsv1.LbEndpoint {
	for _, e := range c.last.GetEndpoints()[0].GetLbEndpoints() {
		if e.GetMetadata().GetFilterMetadata()["envoy.lb"].GetFields()["hash_key"].GetStringValue() == id {
			return e
		}
	}
	return nil
}

// at returns the address of e, or "" if e is nil.
func at(e *xdsv1.LbEndpoint) string {
	if e == nil {
		return ""
	}
	to := e.GetEndpoint().GetAddress().GetSocketAddress()
	return net.JoinHostPort(to.GetAddress(), strconv.Itoa(int(to.GetPortValue())))
}

// TestDevXDS verifies that every node of hawser dev serves the endpoints of all nodes, with
// the correct hosts and ports.
func TestDevXDS(t *testing.T) {
	t.Parallel()
	asked := threePorts(t)
	d := harness.StartDev(t, "--edge.balancer_listen="+asked[0], "--edge.listen="+harness.Loopback()+":0",
		"--applications.listen="+harness.Loopback()+":0")
	for _, address := range asked {
		clients, apps := followRing(t, address, "clients"), followRing(t, address, "applications")
		for _, n := range d.Nodes {
			clients.await(n.ID, func(e *xdsv1.LbEndpoint) bool { return "ws://"+at(e) == n.URL })
			api := ""
			apps.await(n.ID, func(e *xdsv1.LbEndpoint) bool { api = at(e); return api != "" })
			status, _, err := harness.Get("http://" + api + "/v1/openapi.json")
			if err != nil || status != http.StatusOK {
				t.Errorf("%s has no API at %s: %d, %v", n.ID, api, status, err)
			}
		}
	}
}

// TestDevXDS_OneNode repeats TestDevXDS with a single node.
func TestDevXDS_OneNode(t *testing.T) {
	t.Parallel()
	free := threePorts(t)
	asked, clients, apps := free[0], free[1], free[2]
	harness.Start(t, harness.Setup{
		Command: "dev",
		Config:  "node: {log_format: json, id: alone}\n",
		Args: []string{
			"--nodes=1",
			"--edge.balancer_listen=" + asked,
			"--edge.listen=" + clients,
			"--applications.listen=" + apps,
		},
	})
	for endpoints, want := range map[string]string{"clients": clients, "applications": apps} {
		c := followRing(t, asked, endpoints)
		c.await("alone", func(e *xdsv1.LbEndpoint) bool { return e != nil })
		if got := at(c.find("alone")); got != want {
			t.Errorf("%s: got %s, want %s", endpoints, got, want)
		}
	}
}

// threePorts returns three free addresses with consecutive ports, which hawser dev
// requires.
func threePorts(t *testing.T) (all []string) {
	t.Helper()
	testkit.Eventually(t, "three ports in a row are free", func() bool {
		var taken freeport.Reservation
		defer taken.Release()
		first, err := taken.Pick(harness.Loopback())
		if err != nil {
			return false
		}
		all = []string{first}
		from := netip.MustParseAddrPort(first)
		for i := range uint16(2) {
			next := netip.AddrPortFrom(from.Addr(), from.Port()+1+i).String()
			if taken.Take(next) != nil {
				return false
			}
			all = append(all, next)
		}
		return true
	})
	return all
}

// TestXDS verifies that the xDS clients of every node promptly receive the changes that the
// voters commit.
func TestXDS(t *testing.T) {
	asked := map[*harness.Node]string{}
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  3,
		Errors: harness.EvictionErrors,
		Own: func(n *harness.Node) []string {
			held, err := freeport.Hold(n.Host)
			if err != nil {
				t.Fatal(err)
			}
			defer held.Close()
			asked[n] = held.Addr().String()
			return []string{"--edge.balancer_listen=" + asked[n]}
		},
	})
	last := c.Nodes[2]
	client := followRing(t, asked[last], "clients")
	client.await(last.ID, func(e *xdsv1.LbEndpoint) bool {
		return e.GetEndpoint().GetAddress().GetSocketAddress().GetAddress() == last.Host
	})
	if _, err := c.Admin().SetWeight(testkit.Context(t), "n1", 50); err != nil {
		t.Fatal(err)
	}
	agreed := time.Now()
	client.await("n1", func(e *xdsv1.LbEndpoint) bool { return e.GetLoadBalancingWeight().GetValue() == 80 })
	t.Log("half the weight: heard after", time.Since(agreed))
	if _, err := c.Admin().StartDrain(testkit.Context(t), "n1", api.StartDrain{}); err != nil {
		t.Fatal(err)
	}
	agreed = time.Now()
	client.await("n1", func(e *xdsv1.LbEndpoint) bool { return e.GetHealthStatus() == 3 })
	t.Log("drain: heard after", time.Since(agreed))
	c.Crash(c.Nodes[1])
	crashed := time.Now()
	client.await("n2", func(e *xdsv1.LbEndpoint) bool { return e == nil })
	t.Log("crash: heard after", time.Since(crashed))
}
