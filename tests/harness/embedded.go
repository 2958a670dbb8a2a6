package harness

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"hawser/cluster/admin/api"
	"hawser/cluster/authority"
	"hawser/cluster/peer"
	"hawser/edge/node/config"
	"hawser/sim/testbed"
	"hawser/tests/testkit"
)

// initTemplate is the hawser.yml that "hawser cluster init" writes.
const initTemplate = "edge/node/setup/hawser.yml"

// coreNodes is the number of nodes that run a NATS server in a default cluster.
const coreNodes = 3

// embedding holds what "hawser cluster init" and "hawser cluster join" give to the embedded NATS servers of a
// cluster: the nats section of initTemplate, a password, a CA, and the addresses and certificate of each node.
type embedding struct {
	t     *testing.T
	flags []string      // for every node
	login *url.Userinfo // for backends
	ca    peer.Pair
	nodes map[*Node][]string // the flags of each node, which a restart keeps
}

func newEmbedding(t *testing.T) *embedding {
	t.Helper()
	text, err := os.ReadFile(FromRoot(initTemplate))
	failOnError(t, err)
	var template struct{ NATS map[string]string }
	failOnError(t, yaml.Unmarshal(text, &template))

	password, passwordFile := rand.Text(), filepath.Join(t.TempDir(), "nats.secret")
	failOnError(t, os.WriteFile(passwordFile, []byte(password), 0o600))
	template.NATS["password_file"] = passwordFile

	e := &embedding{t: t, login: url.UserPassword(template.NATS["user"], password), nodes: map[*Node][]string{}}
	for _, key := range slices.Sorted(maps.Keys(template.NATS)) {
		e.flags = append(e.flags, "--nats."+key+"="+template.NATS[key])
	}
	e.ca, err = authority.New(time.Now())
	failOnError(t, err)
	return e
}

// flagsFor returns the flags of a node. They name no other node, so the cluster chooses the node's role.
//
// The flags name the certificate files instead of cluster.tls_dir, which would also put the admin port behind TLS.
func (e *embedding) flagsFor(n *Node) []string {
	e.t.Helper()
	if e.nodes[n] != nil {
		return e.nodes[n]
	}
	dir := authority.Dir(e.t.TempDir())
	failOnError(e.t, os.WriteFile(dir.CACert(), e.ca.Cert, 0o600))
	failOnError(e.t, os.WriteFile(dir.CAKey(), e.ca.Key, 0o600))
	identity := peer.Identity{Cluster: config.Default().Cluster.Name, Node: n.ID}
	_, err := dir.Renew(authority.Subject{Identity: identity, Hosts: []string{n.Host}}, time.Now())
	failOnError(e.t, err)
	free, err := testbed.FreeAddressesOn(n.Host, 2)
	failOnError(e.t, err)
	n.Route = free[1]
	e.nodes[n] = slices.Concat(e.flags, []string{
		"--nats.listen=" + free[0],
		"--nats.cluster_listen=" + n.Route,
		"--cluster.tls_ca_file=" + dir.CACert(),
		"--cluster.tls_cert_file=" + dir.NodeCert(),
		"--cluster.tls_key_file=" + dir.NodeKey(),
	})
	return e.nodes[n]
}

// NATSFlags returns the NATS settings and the certificate for a node that a test launches outside of a default cluster,
// but that tries to join it.
func (c *Cluster) NATSFlags(id string) []string {
	c.T.Helper()
	return c.embedding.flagsFor(&Node{ID: id, Host: Loopback()})
}

// NATSURL returns the URL with which a backend connects to NATS. With embedded NATS, it lists all running nodes.
func (c *Cluster) NATSURL() string {
	if c.config.URL != "" {
		return c.config.URL
	}
	var urls []string
	for _, n := range c.Live() {
		urls = append(urls, n.NATS)
	}
	return strings.Join(urls, ",")
}

// AwaitReplicas waits until a default cluster has its core nodes, and every stream has all of its replicas.
func (c *Cluster) AwaitReplicas() {
	c.T.Helper()
	var err error
	if !testkit.PollFor(DrainTime, func() bool {
		err = c.checkReplicas(c.T.Context())
		return err == nil
	}) {
		c.T.Fatalf("the streams are not replicated: %v", err)
	}
}

func (c *Cluster) checkReplicas(ctx context.Context) error {
	status, err := c.Admin().Cluster(ctx)
	if err != nil {
		return err
	}
	if status.NATS == nil {
		return fmt.Errorf("the status has no report about NATS: %+v", status)
	}
	lacksServers := len(c.Live()) > 1 && len(status.NATS.Servers) < min(len(c.Live()), coreNodes)
	isIncomplete := func(s api.NATSStream) bool { return s.Missing > 0 || s.Reason != "" }
	if lacksServers || len(status.NATS.Streams) == 0 || slices.ContainsFunc(status.NATS.Streams, isIncomplete) {
		return fmt.Errorf("got %+v", *status.NATS)
	}
	return nil
}

// Cores returns the running nodes that have a NATS server.
func (c *Cluster) Cores() []*Node {
	c.T.Helper()
	view := c.Live()[0].MustView()
	return slices.DeleteFunc(c.Live(), func(n *Node) bool { return view.Node(n.ID).GetNatsClient() })
}
