package serve

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node"
	"hawser/edge/node/config"
	"hawser/proto/support/freeport"
)

// plan holds the per-node settings of a development cluster. All other settings are shared
// by the nodes.
type plan struct {
	// Immutable after newPlan.
	names    []string
	voters   int      // maximum number of voters
	edge     []string // this and the following slices contain one address per node
	balancer []string // entries are "" if the listener is disabled
	apps     []string // entries are "" if the listener is disabled
	admin    []string
	peers    []string
	nats     []string
	routes   []string
	resume   config.Secret // secret for resuming sessions; all nodes share it, so that a session can resume on any node
}

// routesListen is the first node's preferred listen address for connections from other NATS
// servers.
const routesListen = "127.0.0.1:6222"

// devCluster is the cluster name of the embedded NATS servers.
const devCluster = "hawser-dev"

func newPlan(cfg config.Config, nodes int) (*plan, error) {
	p := &plan{voters: cfg.Cluster.Voters, resume: cmp.Or(cfg.Auth.ResumeSecret, config.Secret(rand.Text()+rand.Text()))}
	for i := range nodes {
		p.names = append(p.names, fmt.Sprintf("%s-%d", cmp.Or(cfg.Node.ID, "node"), i+1))
	}
	if p.founderCount() < nodes && cfg.Admin.Guarded() {
		return nil, command.Usagef("--nodes %d: must be %d when admin.tokens or admin.certificates is set, because additional nodes would need a join token", nodes, p.founderCount())
	}
	if err := errors.Join(checkShared(cfg), p.checkData(cfg.Node.DataDir)); err != nil {
		return nil, command.Usage(err)
	}
	var reserved freeport.Reservation
	defer reserved.Release()
	for _, part := range []struct {
		key, first string
		all        *[]string
	}{
		{"edge.listen", cfg.Edge.Listen, &p.edge},
		{"edge.balancer_listen", cfg.Edge.BalancerListen, &p.balancer},
		{"admin.listen", cfg.Admin.Listen, &p.admin},
		{"cluster.listen", cfg.Cluster.Listen, &p.peers},
		{"nats.listen", cfg.NATS.Listen, &p.nats},
		{"nats.cluster_listen", cmp.Or(cfg.NATS.ClusterListen, chooseRoutesListen(&reserved, cfg.NATS.Listen, nodes)), &p.routes},
	} {
		addresses, err := allocateAddresses(&reserved, part.first, nodes)
		if err != nil {
			return nil, command.Usagef("%s %s for %d nodes: %w", part.key, part.first, nodes, err)
		}
		*part.all = addresses
	}
	var err error
	if p.apps, err = p.allocateAPIAddresses(&reserved, cfg.Applications.Listen, nodes); err != nil {
		return nil, command.Usagef("applications.listen %s: %w", cfg.Applications.Listen, err)
	}
	return p, p.checkPorts()
}

// addresses returns the client and API addresses of each node, for load balancers.
func (p *plan) addresses() map[string]node.Addrs {
	all := make(map[string]node.Addrs, len(p.names))
	for i, id := range p.names {
		all[id] = node.Addrs{Edge: p.edge[i], App: p.apps[i]}
	}
	return all
}

// checkPorts returns an error if two nodes would use the same address. Config.Validate
// cannot detect this, because it checks one node at a time.
func (p *plan) checkPorts() error {
	keys := map[string]string{} // maps each address to the configuration key that uses it
	for _, part := range []struct {
		key string
		all []string
	}{{"edge.listen", p.edge}, {"admin.listen", p.admin}, {"cluster.listen", p.peers}, {"nats.listen", p.nats}, {"nats.cluster_listen", p.routes}, {"edge.balancer_listen", p.balancer}} {
		for _, address := range part.all {
			if other, taken := keys[address]; taken && address != "" {
				return command.Usagef("%s %s: the port range overlaps the range of %s; %d nodes require %d consecutive ports for each listener",
					part.key, part.all[0], other, len(p.names), len(p.names))
			}
			keys[address] = part.key
		}
	}
	return nil
}

// checkShared rejects configuration keys that apply to a single node and therefore cannot
// be shared by several nodes.
func checkShared(cfg config.Config) error {
	var all []error
	for _, own := range []struct{ key, value string }{
		{"cluster.join", strings.Join(cfg.Cluster.Join, ",")},
		{"cluster.advertise", cfg.Cluster.Advertise},
		{"cluster.public_url", cfg.Cluster.PublicURL},
		{"cluster.admin_url", cfg.Cluster.AdminURL},
	} {
		if own.value != "" {
			all = append(all, fmt.Errorf("%s %s: requires --nodes 1, because several nodes cannot share this setting", own.key, own.value))
		}
	}
	return errors.Join(all...)
}

// checkData rejects a data directory that belongs to a larger cluster. Some of that
// cluster's nodes would not be started, and the Raft or JetStream quorum might depend on
// them.
func (p *plan) checkData(dir string) error {
	found, err := filepath.Glob(filepath.Join(dir, strings.TrimSuffix(p.names[0], "1")+"[1-9]"))
	if err != nil || len(found) <= len(p.names) {
		return err
	}
	return fmt.Errorf("%s contains a cluster of %d nodes; use --nodes %d, or choose a different --node.data_dir for a new cluster", dir, len(found), len(found))
}

// founderCount returns the number of nodes that bootstrap the cluster, which is always odd. The
// remaining nodes join afterward.
func (p *plan) founderCount() int {
	n := min(len(p.names), p.voters)
	return n - (n+1)%2
}

// nodeConfigs derives each node's configuration from cfg. Each configuration includes the
// node's own addresses and directory, as well as the addresses of the other nodes.
func (p *plan) nodeConfigs(cfg config.Config) []config.Config {
	all := make([]config.Config, len(p.names))
	for i := range all {
		all[i] = p.nodeConfig(cfg, i)
	}
	return all
}

func (p *plan) nodeConfig(c config.Config, i int) config.Config {
	c.Node.ID = p.names[i]
	c.Node.DataDir = filepath.Join(c.Node.DataDir, p.names[i])
	c.Auth.ResumeSecret = p.resume
	c.Edge.Listen, c.Edge.BalancerListen, c.Admin.Listen, c.Cluster.Listen = p.edge[i], p.balancer[i], p.admin[i], p.peers[i]
	c.Applications.Listen = p.apps[i]
	c.Cluster.BootstrapExpect, c.Cluster.Join = 0, nil
	if i < p.founderCount() {
		c.Cluster.BootstrapExpect = p.founderCount()
	}
	if p.founderCount() > 1 || i > 0 {
		for _, address := range p.admin[:p.founderCount()] {
			c.Cluster.Join = append(c.Cluster.Join, p.scheme(c)+address)
		}
	}
	if c.NATS.URL == "" {
		c.NATS.Listen, c.NATS.ClusterName, c.NATS.ClusterListen = p.nats[i], cmp.Or(c.NATS.ClusterName, devCluster), p.routes[i]
		c.NATS.Routes = nil
		for j, address := range p.routes {
			if j != i {
				c.NATS.Routes = append(c.NATS.Routes, "nats://"+address)
			}
		}
	}
	return c
}

func (p *plan) scheme(c config.Config) string {
	if c.Admin.TLSCertFile != "" {
		return "https://"
	}
	return "http://"
}

// allocateAddresses returns one address per node, using consecutive ports that start at the
// given first address. If the first address has port 0, the function picks free ports. If
// the first address is empty, all returned addresses are empty.
func allocateAddresses(r *freeport.Reservation, first string, nodes int) ([]string, error) {
	if first == "" {
		return make([]string, nodes), nil
	}
	host, number, err := net.SplitHostPort(first)
	if err != nil {
		return nil, err
	}
	base, err := strconv.ParseUint(number, 10, 16)
	if err != nil {
		return nil, err
	}
	if base != 0 && base+uint64(nodes) > 1<<16 {
		return nil, errors.New("the port number is too high to leave enough consecutive ports for the other nodes")
	}
	var all []string
	for i := range nodes {
		if base != 0 {
			all = append(all, net.JoinHostPort(host, strconv.FormatUint(base+uint64(i), 10)))
			continue
		}
		address, err := r.Pick(host)
		if err != nil {
			return nil, err
		}
		all = append(all, address)
	}
	return all, nil
}

// allocateAPIAddresses returns the backend API address of each node. The first node uses
// the configured address. Each other node uses the next port, or an arbitrary free port if the
// next port is in use or belongs to another listener of the plan.
func (p *plan) allocateAPIAddresses(r *freeport.Reservation, first string, nodes int) ([]string, error) {
	all, err := allocateAddresses(r, first, 1)
	if err != nil || first == "" {
		return make([]string, nodes), err
	}
	host, number, err := net.SplitHostPort(first)
	base, _ := strconv.Atoi(number) // allocateAddresses has checked the number
	planned := slices.Concat(p.edge, p.balancer, p.admin, p.peers, p.nats, p.routes)
	for len(all) < nodes && err == nil {
		port := strconv.Itoa(base + len(all))
		address := net.JoinHostPort(host, port)
		if base == 0 || slices.ContainsFunc(planned, func(a string) bool { return strings.HasSuffix(a, ":"+port) }) || r.Take(address) != nil {
			address, err = r.Pick(host)
		}
		all = append(all, address)
	}
	return all, err
}

// chooseRoutesListen returns the default for nats.cluster_listen. It selects port 0 if
// nats.listen uses port 0 or the preferred ports are in use. Any port works, because only
// the nodes connect to it. Unlike the cluster.listen address, this address is not stored on
// disk.
func chooseRoutesListen(r *freeport.Reservation, clients string, nodes int) string {
	if host, number, err := net.SplitHostPort(clients); err == nil && number == "0" {
		return net.JoinHostPort(host, "0")
	}
	usual, _ := allocateAddresses(r, routesListen, nodes)
	for _, address := range usual {
		if err := r.Take(address); err != nil {
			return "127.0.0.1:0"
		}
	}
	return routesListen
}
