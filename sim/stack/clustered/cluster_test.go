//go:build slow

package clustered

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/admin/checkup"
	"hawser/cluster/rollout"
	"hawser/edge/client/app"
	"hawser/edge/node"
	"hawser/edge/node/config"
	"hawser/sim/stack/machine"
	"hawser/sim/stack/network"
	"hawser/sim/testbed"
)

// All nodes use the same ports, because each node runs on a separate host.
const edgePort, adminPort, apiPort, natsPort, routePort = ":8080", ":8090", ":8060", ":4222", ":6222"

const (
	tenant = "sim"
	// secret serves as every password, key and token.
	secret = "a-secret-that-all-simulated-nodes-know"
	// retention is the number of publications in a history. No schedule publishes more, so every gap is a violation.
	retention = 10000
)

// settings is the configuration file of all nodes. The simulated network maps 127.0.0.1 to each host's own address.
const settings = `
edge: {listen: "127.0.0.1:8080", engine: goroutine, shards: 2, max_channels: 1000, rate_burst: 2000}
admin: {listen: "127.0.0.1:8090", tokens: ["sim:admin:%[2]x"]}
applications: {listen: "127.0.0.1:8060", keys: ["sim:*:publish+read+users+purge:%[2]x"]}
cluster: {placement: accept, listen: "127.0.0.1:8070"}
auth: {allow_anonymous: true, hmac_secret: %[1]s, resume_secret: %[1]s-for-resuming}
nats: {user: sim, password: %[1]s}
centrifugo: {tenant: sim}
pusher: {apps: [{id: sim, key: sim, secret: %[1]s}]}
%[3]s`

// feedRules are the channel rules of the workload.
const feedRules = `
channels:
  - {pattern: history, subscribe: allow, class: history, history_messages: %[1]d}
  - {pattern: keyless, subscribe: allow, class: history, history_messages: %[1]d}
  - {pattern: state, subscribe: allow, class: state}
  - {pattern: fire, subscribe: allow, class: fire}
  - {pattern: backend, subscribe: allow, class: fire}
  - {pattern: direct, subscribe: allow, class: fire}
`

// member is a node of the cluster.
type member struct {
	machine.Machine
	id      string
	config  config.Config
	process atomic.Pointer[machine.Process] // nil while the node has crashed
	frozen  atomic.Bool
	disk    faultyDisk
	// entryTime is outage.entryTime while the node runs late, and otherwise 0.
	entryTime atomic.Int64
}

// isServing reports whether a load balancer would use the node.
func (m *member) isServing() bool {
	p := m.process.Load()
	return p != nil && !m.frozen.Load() && p.Ready() == ""
}

// cluster is a set of nodes on a simulated network.
type cluster struct {
	net   *network.Network
	nodes []*member
	log   *slog.Logger
	ops   *http.Transport // for the admin API and the application API
}

// layout describes a cluster.
type layout struct {
	seed  uint64
	nodes int
	link  network.Link         // between any two hosts
	rules string               // the section "channels" of the configuration file
	adapt func(*config.Config) // if set, changes the configuration of all nodes
	// isShrunk selects blockBytes and raftLogBytes.
	isShrunk bool
}

// newCluster configures the nodes, but does not start them.
func newCluster(s layout, dir string) (*cluster, error) {
	options := &slog.HandlerOptions{Level: slog.LevelInfo}
	if *logsDebug {
		options.Level = slog.LevelDebug
	}
	c := &cluster{net: network.New(s.seed), log: slog.New(slog.NewTextHandler(os.Stderr, options))}
	c.net.SetDefault(func(_, _ string) network.Link { return s.link })
	// A node closes a connection that has sent no request for 5 seconds, and a spare one must not be used
	// at that moment.
	c.ops = &http.Transport{
		DialContext:         c.net.Host("ops").DialContext,
		MaxIdleConnsPerHost: 8,
		IdleConnTimeout:     4 * time.Second,
		DisableCompression:  true,
	}
	file := filepath.Join(dir, "hawser.yml")
	if err := os.WriteFile(file,
		fmt.Appendf(nil, settings, secret, sha256.Sum256([]byte(secret)), s.rules), 0o600); err != nil {
		return nil, err
	}
	shared, err := config.Load(config.Sources{Base: config.Default(), File: file, WithoutStored: true})
	if err != nil {
		return nil, err
	}
	if s.adapt != nil {
		s.adapt(&shared)
	}
	for i := range coreSize {
		ip := c.net.Host(nodeID(i)).IP()
		shared.Cluster.Join = append(shared.Cluster.Join, "http://"+ip+adminPort)
		shared.NATS.Routes = append(shared.NATS.Routes, "nats://"+ip+routePort)
	}
	for i := range s.nodes {
		m := &member{id: nodeID(i), config: shared}
		m.Host, m.Disk = c.net.Host(m.id), filepath.Join(dir, m.id)
		m.Adapt = func(h *node.Host, _ *network.Process) { h.SyncDisk = func() error { return m.disk.write("probe") } }
		m.config.Node.ID, m.config.Cluster.BootstrapExpect = m.id, coreSize
		m.config.NATS.Listen, m.config.NATS.ClusterListen = m.Host.IP()+natsPort, m.Host.IP()+routePort
		if i >= coreSize {
			m.config.Cluster.BootstrapExpect, m.config.NATS.Routes = 0, nil // routes would make the cluster a full mesh
		}
		c.nodes = append(c.nodes, m)
	}
	return c, errors.Join(redirectNATS(c.net), c.hookStores(s.isShrunk))
}

// form starts the core nodes, and then lets the other nodes join.
func (c *cluster) form(ctx context.Context) error {
	founders, cores := c.nodes[:coreSize], []int{0, 1, 2}
	for _, m := range founders {
		if err := c.start(m); err != nil {
			return err
		}
	}
	err := eventually(ctx, func(ctx context.Context) error { return c.checkHealth(ctx, founders, cores) })
	if err != nil {
		return err
	}
	admin := c.admin(founders...)
	for _, m := range c.nodes[coreSize:] {
		token, err := admin.CreateToken(ctx, api.CreateToken{Voter: true})
		if err != nil {
			return err
		}
		m.config.Cluster.JoinToken = config.Secret(token.Secret)
		if err := c.start(m); err != nil {
			return err
		}
	}
	return eventually(ctx, func(ctx context.Context) error { return c.checkHealth(ctx, c.nodes, cores) })
}

func (c *cluster) start(m *member) error {
	p, err := m.Start(m.config, c.log.With("on", m.id))
	m.process.Store(p)
	return err
}

// api returns a client for a node's application API.
func (c *cluster) api(m *member) *app.Client {
	client, err := app.New(app.Config{
		URLs:      []string{"http://" + m.Host.IP() + apiPort},
		Key:       secret,
		Tenant:    tenant,
		Transport: c.ops,
	})
	if err != nil {
		panic(fmt.Sprintf("invalid API address of %s: %v", m.id, err))
	}
	return client
}

// admin returns a client for the admin API of the given nodes.
func (c *cluster) admin(nodes ...*member) *adminclient.Client {
	cfg := adminclient.Config{Token: secret, HTTP: &http.Client{Transport: c.ops}}
	for _, m := range nodes {
		cfg.URLs = append(cfg.URLs, "http://"+m.Host.IP()+adminPort)
	}
	client, err := adminclient.New(cfg)
	if err != nil {
		panic(fmt.Sprintf("invalid admin URLs %v: %v", cfg.URLs, err))
	}
	return client
}

// checkHealth returns nil if the nodes are ready and in each other's rings, the given nodes are the
// core nodes and the voters, and every stream has all its replicas.
func (c *cluster) checkHealth(ctx context.Context, nodes []*member, cores []int) (err error) {
	var ids []string
	for _, m := range nodes {
		if err := m.checkReady(); err != nil {
			return err
		}
		ids = append(ids, m.id)
	}
	var s checkup.State
	if s.Cluster, err = c.admin(nodes...).Cluster(ctx); err != nil {
		return err
	}
	if s.Nodes, err = c.admin(nodes...).Nodes(ctx); err != nil {
		return err
	}
	if s.Voters, err = c.admin(nodes...).RaftServers(ctx); err != nil {
		return err
	}
	if err := checkCores(s, cores); err != nil {
		return err
	}
	for _, m := range nodes {
		if err := testbed.CheckRing(ctx, c.admin(m), ids); err != nil {
			return fmt.Errorf("%s: %w", m.id, err)
		}
	}
	return nil
}

// checkReplicas returns nil if every node reports that its replicas are up to date and trusted.
func (c *cluster) checkReplicas(ctx context.Context) error {
	for _, m := range c.nodes {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+m.Host.IP()+adminPort+rollout.Path, nil)
		if err != nil {
			return err
		}
		response, err := c.ops.RoundTrip(request)
		if err != nil {
			return err
		}
		body, err := io.ReadAll(response.Body)
		if err := errors.Join(err, response.Body.Close()); err != nil {
			return err
		}
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("the replicas of %s are not up to date: %s", m.id, body)
		}
	}
	return nil
}

func (m *member) checkReady() error {
	p := m.process.Load()
	select {
	case <-p.Exited():
		_, text := p.Result()
		return fmt.Errorf("%s has exited: %s", m.id, text)
	default:
	}
	if reason := p.Ready(); reason != "" {
		return fmt.Errorf("%s is not ready: %s", m.id, reason)
	}
	return nil
}

func checkCores(s checkup.State, cores []int) error {
	if pending := s.PendingRoleChange(); pending != "" {
		return errors.New(pending)
	}
	var got []string
	for _, n := range s.CoreNodes() {
		got = append(got, n.ID)
	}
	if want := nodeIDs(cores); !slices.Equal(slices.Sorted(slices.Values(got)), want) {
		return fmt.Errorf("the core nodes are %v, want %v", got, want)
	}
	for _, v := range s.Voters.Servers {
		if v.Voter != slices.Contains(got, v.ID) {
			return fmt.Errorf("the voters differ from the core nodes %v: %+v", got, s.Voters.Servers)
		}
	}
	if s.Cluster.NATS == nil || s.Cluster.NATS.Leader == "" || len(s.Cluster.NATS.Streams) == 0 {
		return errors.New("JetStream has no leader or no streams")
	}
	for _, stream := range s.Cluster.NATS.Streams {
		if stream.Missing > 0 || stream.Reason != "" {
			return fmt.Errorf("a stream lacks replicas: %+v", stream)
		}
	}
	return nil
}

// nodeIDs returns the sorted IDs of the nodes with the given indexes.
func nodeIDs(indexes []int) (ids []string) {
	for _, i := range slices.Sorted(slices.Values(indexes)) {
		ids = append(ids, nodeID(i))
	}
	return ids
}

// close stops all nodes at once and waits for them.
func (c *cluster) close() error {
	c.ops.CloseIdleConnections()
	errs := make([]error, len(c.nodes))
	var stopping sync.WaitGroup
	for i, m := range c.nodes {
		_ = m.disk.mend() // the run may have ended during a fault
		if p := m.process.Load(); p != nil {
			stopping.Go(func() { errs[i] = p.End() })
		}
	}
	stopping.Wait()
	<-time.After(time.Minute) // some goroutines of nats-server and net/http end only with a timeout
	return errors.Join(errs...)
}
