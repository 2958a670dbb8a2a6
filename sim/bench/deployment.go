package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"

	"hawser/cluster/admin/api"
	"hawser/proto/support/ticks"
	"hawser/sim/bench/server"
	"hawser/sim/testbed"
)

// clusterNodes is the number of servers in the cluster under test, except in the scale benchmark.
const clusterNodes = 3

// historyStream is the stream for the history rule that "hawser cluster init" creates.
const historyStream = "HW_hw_all"

// deployment holds the servers of a trial. The zero value has none. Call create or createWithTLS, then add
// the nodes, and finally call closeServers, also after an error.
type deployment struct {
	cluster     *testbed.Cluster
	certificate testbed.Certificate // for the client ports; only createWithTLS sets it
	redis       redisGroup          // has servers only for Centrifugo with its Redis engine
	broker      *server.Process     // runs NATS for Centrifugo with its NATS broker; otherwise nil

	// plan holds the fields that all populations share. The functions that start the servers add their addresses.
	plan populationPlan
}

// create creates a cluster without nodes.
func (d *deployment) create(cfg testbed.Config) (err error) {
	d.cluster, err = testbed.NewCluster(cfg)
	return err
}

// createWithTLS is like create, and also writes the certificate.
func (d *deployment) createWithTLS(cfg testbed.Config) (err error) {
	if err := d.create(cfg); err != nil {
		return err
	}
	d.certificate, err = testbed.WriteCertificate(d.cluster.Dir)
	d.plan.CAFile = d.certificate.CertFile
	return err
}

// setUpNodes forms a hawser cluster with TLS as an operator does, one node at a time, and waits until it is healthy.
func (d *deployment) setUpNodes(ctx context.Context, count int, start func(*testbed.Node) error) error {
	for range count {
		n, err := d.cluster.SetUp(ctx, func(n *testbed.Node) testbed.Settings {
			return testbed.Settings{
				"edge.tls_cert_file": d.certificate.CertFile,
				"edge.tls_key_file":  d.certificate.KeyFile,
				"cluster.public_url": "wss://" + n.Edge,
			}
		})
		if err != nil {
			return err
		}
		d.plan.Edges = append(d.plan.Edges, netip.MustParseAddrPort(n.Edge))
		d.plan.APIs = append(d.plan.APIs, "http://"+n.API)
		if err := start(n); err != nil {
			return err
		}
		if err := n.Await(ctx, nil); err != nil {
			return err
		}
	}
	d.plan.ConfigDir = d.cluster.Nodes()[0].Dir
	return d.cluster.AwaitHealthy(ctx)
}

// addCentrifugo adds a Centrifugo node whose configuration makes it report its health at the given address.
func (d *deployment) addCentrifugo(program, address string, config map[string]any) error {
	id := "node-" + strconv.Itoa(len(d.cluster.Nodes())+1)
	file := filepath.Join(d.cluster.Dir, id+".json")
	if err := writeCentrifugoConfig(file, config); err != nil {
		return err
	}
	d.cluster.Add(centrifugoNode(id, program, file, address))
	return nil
}

// startNodes starts all nodes together, and waits until the cluster is healthy.
func (d *deployment) startNodes(ctx context.Context) error {
	return d.cluster.Start(ctx, d.cluster.Nodes()...)
}

// closeServers kills all servers without draining them.
func (d *deployment) closeServers() {
	d.redis.close()
	if d.cluster != nil {
		d.cluster.Close()
	}
	if d.broker != nil {
		d.broker.Stop()
	}
}

// awaitReplicas waits until every stream has a current replica on each node. A stream that the first node
// has created gains its other replicas only after the cluster has formed.
func awaitReplicas(ctx context.Context, c *testbed.Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, testbed.StepTimeout)
	defer cancel()
	err := ticks.Await(ctx, statusInterval, func() bool {
		status, err := testbed.Admin(c.Nodes()...).Cluster(ctx)
		if err != nil || status.NATS == nil {
			return false
		}
		for _, stream := range status.NATS.Streams {
			if stream.Leader == "" || stream.Replicas < clusterNodes || stream.Missing > 0 {
				return false
			}
		}
		return len(status.NATS.Streams) > 0
	})
	if err != nil {
		return fmt.Errorf("wait for %d replicas of every stream: %w", clusterNodes, err)
	}
	return nil
}

// streamLeader returns the node that leads historyStream.
func streamLeader(ctx context.Context, c *testbed.Cluster) (*testbed.Node, error) {
	nodes := c.Nodes()
	status, err := testbed.Admin(nodes...).Cluster(ctx)
	if err != nil {
		return nil, err
	}
	if status.NATS != nil {
		for _, n := range nodes {
			leads := func(stream api.NATSStream) bool {
				return stream.Leader == n.ID && stream.Name == historyStream
			}
			if slices.ContainsFunc(status.NATS.Streams, leads) {
				return n, nil
			}
		}
	}
	return nil, fmt.Errorf("no node leads the stream %s", historyStream)
}

// centrifugoNode returns a Centrifugo server whose configuration file makes it listen on address.
func centrifugoNode(id, program, file, address string) *testbed.Node {
	return &testbed.Node{
		ID:     id,
		Launch: testbed.Program(program),
		Args:   []string{"--config=" + file},
		Edge:   address,
		Admin:  address,
		Health: "/health",
	}
}

func writeCentrifugoConfig(file string, config map[string]any) error {
	text, err := json.Marshal(config)
	if err != nil {
		return err
	}
	return os.WriteFile(file, text, 0o600)
}

// freeAddresses returns n unused addresses on the host for which a testbed.Certificate is valid.
func freeAddresses(n int) ([]string, error) { return testbed.FreeAddressesOn("127.0.0.1", n) }

// withEnvironment gives the child processes additional variables. It removes the user's HAWSER_ variables,
// which may refer to another cluster.
func withEnvironment(launch server.Launcher, variables ...string) server.Launcher {
	return func(args ...string) (*exec.Cmd, error) {
		command, err := launch(args...)
		if err == nil {
			command.Env = append(testbed.Environ(), variables...)
		}
		return command, err
	}
}
