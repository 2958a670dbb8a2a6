package serve

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node"
	"hawser/edge/node/config"
	"hawser/proto/support/freeport"
)

// plan is how the nodes of dev differ from the configuration that was given
// for all of them.
type plan struct {
	// Immutable after newPlan.
	names    []string
	voters   int      // the most that agree on the ring
	edge     []string // addresses, one for each node, as those below
	balancer []string // "" without a port for balancers
	apps     []string // as balancer
	admin    []string
	peers    []string
	nats     []string
	routes   []string
	resume   config.Secret // one for all, or sessions could not move
}

// routesListen is where the first node's NATS takes its cluster's routes, unless
// another cluster on this machine does.
const routesListen = "127.0.0.1:6222"

// devCluster is the name of the cluster of the embedded NATS servers.
const devCluster = "hawser-dev"

func newPlan(cfg config.Config, nodes int) (*plan, error) {
	p := &plan{voters: cfg.Cluster.Voters, resume: cmp.Or(cfg.Auth.ResumeSecret, config.Secret(rand.Text()+rand.Text()))}
	for i := range nodes {
		p.names = append(p.names, fmt.Sprintf("%s-%d", cmp.Or(cfg.Node.ID, "node"), i+1))
	}
	if p.founders() < nodes && cfg.Admin.Guarded() {
		return nil, command.Usagef("--nodes %d with admin.tokens or admin.certificates: want %d, as the others would need a join token", nodes, p.founders())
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
		{"nats.cluster_listen", cmp.Or(cfg.NATS.ClusterListen, spreadRoutes(&reserved, cfg.NATS.Listen, nodes)), &p.routes},
	} {
		addresses, err := spread(&reserved, part.first, nodes)
		if err != nil {
			return nil, command.Usagef("%s %s for %d nodes: %w", part.key, part.first, nodes, err)
		}
		*part.all = addresses
	}
	var err error
	if p.apps, err = spreadApps(&reserved, cfg.Applications.Listen, nodes); err != nil {
		return nil, command.Usagef("applications.listen %s: %w", cfg.Applications.Listen, err)
	}
	return p, p.checkPorts()
}

// addresses are where the nodes listen for those that balancers lead to them.
func (p *plan) addresses() map[string]node.Addrs {
	all := make(map[string]node.Addrs, len(p.names))
	for i, id := range p.names {
		all[id] = node.Addrs{Edge: p.edge[i], App: p.apps[i]}
	}
	return all
}

// checkPorts refuses a port that two nodes would have. Validate sees one node
// at a time.
func (p *plan) checkPorts() error {
	keys := map[string]string{} // by address
	for _, part := range []struct {
		key string
		all []string
	}{{"edge.listen", p.edge}, {"admin.listen", p.admin}, {"cluster.listen", p.peers}, {"nats.listen", p.nats}, {"nats.cluster_listen", p.routes}, {"edge.balancer_listen", p.balancer}} {
		for _, address := range part.all {
			if other, taken := keys[address]; taken && address != "" {
				return command.Usagef("%s %s: want a port further away from %s, as %d nodes use %d ports from there",
					part.key, part.all[0], other, len(p.names), len(p.names))
			}
			keys[address] = part.key
		}
	}
	return nil
}

// checkShared refuses what can be true of one node only.
func checkShared(cfg config.Config) error {
	var all []error
	for _, own := range []struct{ key, value string }{
		{"cluster.join", strings.Join(cfg.Cluster.Join, ",")},
		{"cluster.advertise", cfg.Cluster.Advertise},
		{"cluster.public_url", cfg.Cluster.PublicURL},
		{"cluster.admin_url", cfg.Cluster.AdminURL},
	} {
		if own.value != "" {
			all = append(all, fmt.Errorf("%s %s: want --nodes 1 beside it, as it is about one node", own.key, own.value))
		}
	}
	return errors.Join(all...)
}

// checkData refuses the directory of a larger cluster: half of its voters and
// streams may be those of nodes that would not start.
func (p *plan) checkData(dir string) error {
	found, err := filepath.Glob(filepath.Join(dir, strings.TrimSuffix(p.names[0], "1")+"[1-9]"))
	if err != nil || len(found) <= len(p.names) {
		return err
	}
	return fmt.Errorf("%s has a cluster of %d nodes: start it with --nodes %d, or another one with another --node.data_dir", dir, len(found), len(found))
}

// founders is how many of the nodes found the cluster together, an odd number,
// as consensus wants. The others join it.
func (p *plan) founders() int {
	n := min(len(p.names), p.voters)
	return n - (n+1)%2
}

// configs are those of the nodes, for cfg as it is now: each has its own
// addresses and directory, and knows the others.
func (p *plan) configs(cfg config.Config) []config.Config {
	all := make([]config.Config, len(p.names))
	for i := range all {
		all[i] = p.config(cfg, i)
	}
	return all
}

func (p *plan) config(c config.Config, i int) config.Config {
	c.Node.ID = p.names[i]
	c.Node.DataDir = filepath.Join(c.Node.DataDir, p.names[i])
	c.Auth.ResumeSecret = p.resume
	c.Edge.Listen, c.Edge.BalancerListen, c.Admin.Listen, c.Cluster.Listen = p.edge[i], p.balancer[i], p.admin[i], p.peers[i]
	c.Applications.Listen = p.apps[i]
	c.Cluster.BootstrapExpect, c.Cluster.Join = 0, nil
	if i < p.founders() {
		c.Cluster.BootstrapExpect = p.founders()
	}
	if p.founders() > 1 || i > 0 {
		for _, address := range p.admin[:p.founders()] {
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

// spread is first and the addresses after it, port by port; for port 0, ports
// that are free. Where first is "", all are.
func spread(r *freeport.Reservation, first string, nodes int) ([]string, error) {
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
		return nil, errors.New("want a lower port: the ports after it are for the other nodes")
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

// spreadApps returns where the nodes answer applications: the first as configured, and the
// others on free ports, which only balancers need to know.
func spreadApps(r *freeport.Reservation, first string, nodes int) ([]string, error) {
	all, err := spread(r, first, 1)
	if err != nil || first == "" {
		return make([]string, nodes), err
	}
	host, _, err := net.SplitHostPort(first)
	for len(all) < nodes && err == nil {
		address := ""
		address, err = r.Pick(host)
		all = append(all, address)
	}
	return all, err
}

// spreadRoutes returns where NATS takes routes without a setting: on free ports if clients
// are, or if the usual ones are taken. Only the nodes themselves need to know, and no
// disk remembers them, as it does those of cluster.listen.
func spreadRoutes(r *freeport.Reservation, clients string, nodes int) string {
	if host, number, err := net.SplitHostPort(clients); err == nil && number == "0" {
		return net.JoinHostPort(host, "0")
	}
	usual, _ := spread(r, routesListen, nodes)
	for _, address := range usual {
		if err := r.Take(address); err != nil {
			return "127.0.0.1:0"
		}
	}
	return routesListen
}
