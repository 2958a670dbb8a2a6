package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	"hawser/edge/node/config"
	"hawser/sim/testbed"
)

const (
	// pingsPerSecond limits the WebSocket pings of all nodes together, because they share one machine.
	pingsPerSecond  = 1000
	maxPingInterval = 10 * time.Minute // the limit of edge.ping_interval
	// minRemoteChannels is the number of channels below which a few megabytes dominate the heap per channel.
	minRemoteChannels = 100_000
	// With more than nodesPerCPU, a node may wait for a CPU for longer than failure detection allows by default.
	nodesPerCPU          = 4
	crowdedLeaderTimeout = 5 * time.Second
	crowdedSuspectAfter  = 10 // heartbeats
	// crowdedNoticeWithin allows for the CPU time that a notice to every client of the cluster takes.
	crowdedNoticeWithin = time.Minute
)

// form sets up and starts the nodes one at a time, and waits until the cluster is healthy.
func (s *scaleRun) form(ctx context.Context, r *Run) error {
	cfg, err := s.clusterConfig()
	if err != nil {
		return err
	}
	if err := s.createWithTLS(cfg); err != nil {
		return err
	}
	s.progress("forming a cluster of %d nodes", s.options.nodes)
	began := time.Now()
	if err := s.setUpNodes(ctx, s.options.nodes, s.startNode); err != nil {
		return err
	}
	took := time.Since(began)
	cores, others, err := s.roles(ctx)
	if err != nil {
		return err
	}
	if s.options.fill.coreMemory > 0 && !slices.Equal(cores, s.cluster.Nodes()[:ring.DefaultCoreSize]) {
		return errors.New("--core-memory limits the first three nodes, but the cluster has chosen other core nodes")
	}
	r.add("form_seconds", took.Seconds())
	r.add("core_nodes_count", float64(len(cores)))
	r.add("non_core_nodes_count", float64(len(others)))
	s.plan.ConfigDir = cores[0].Dir
	s.plan.RoomSize, s.plan.Engine = s.options.roomSize, s.options.engine
	s.plan.SpareNodes = min(1, len(others))
	s.addNote("the nodes' detection of network jitter is disabled, because they compete for CPU time")
	if !s.options.isCrowded() {
		return testbed.DisableJitterDetector(ctx, testbed.Admin(cores...))
	}
	s.plan.NoticeWithin = crowdedNoticeWithin
	s.addNote(fmt.Sprintf("a node is suspected after %d missed heartbeats, and the notice of a loss may take %v",
		crowdedSuspectAfter, crowdedNoticeWithin))
	// This policy also disables that detection.
	_, err = testbed.Admin(cores...).SetHealthPolicy(ctx, api.HealthPolicy{SuspectAfter: crowdedSuspectAfter})
	return err
}

// clusterConfig returns the settings in which the nodes differ from those of "hawser cluster init".
func (s *scaleRun) clusterConfig() (cfg testbed.Config, err error) {
	cfg = testbed.Config{Name: "node", Launch: s.launch, Settings: testbed.Settings{"admin.pprof": true}}
	interval := time.Duration(s.options.conns/pingsPerSecond) * time.Second
	if interval > time.Duration(config.Default().Edge.PingInterval) {
		cfg.Settings["edge.ping_interval"] = min(interval, maxPingInterval)
	}
	if s.options.isCrowded() {
		cfg.Settings["cluster.leader_timeout"] = crowdedLeaderTimeout
		cfg.Settings["cluster.placement"] = "accept" // a node must not relay a part of its series
		s.addNote("the machine has few CPUs, so all processes use SCHED_BATCH, " +
			"client nodes and workers have GOMAXPROCS=1, and client nodes have a lower priority")
	}
	if s.options.centrifugoShare > 0 {
		cfg.Settings["centrifugo.tenant"] = scaleTenant
	}
	cfg.Settings["channels"] = fmt.Sprintf("[%s, {%s}]", scaleRules, historyRule)
	if s.filling != nil {
		s.filling.raiseLimits(cfg.Settings, scaleRules)
	}
	for _, entry := range s.options.nodeSettings {
		key, value, _ := strings.Cut(entry, "=")
		cfg.Settings[key] = value
	}
	for _, key := range []string{"edge.ping_interval", "cluster.leader_timeout", "cluster.placement"} {
		if value, ok := cfg.Settings[key]; ok {
			s.addNote(fmt.Sprintf("%s is %v", key, value))
		}
	}
	if placement := cfg.Settings["cluster.placement"]; placement == nil || placement == "relay" {
		s.relays = true
		s.addNote("a client that was relayed to a killed node counts as a disconnected survivor, " +
			"so such disconnects do not fail a step that kills a node; use --set cluster.placement=accept to prevent relaying")
	}
	cfg.OnLog = func(node string, line []byte) {
		s.reactions.record(line)
		if s.log != nil {
			fmt.Fprintf(s.log, "%s %s\n", node, line)
		}
	}
	if s.options.log != "" {
		s.log, err = os.Create(s.options.log)
	}
	return cfg, err
}

// isCrowded reports whether the machine has so few CPUs that the idle nodes alone use much of them.
func (o scaleOptions) isCrowded() bool { return o.nodes > nodesPerCPU*runtime.NumCPU() }

// schedule calls a function that starts child processes. On a crowded machine, they run as batch processes.
func (o scaleOptions) schedule(start func() error) error {
	if o.isCrowded() {
		return testbed.StartAsBatch(start)
	}
	return start()
}

// startNode starts the process of a node. On a crowded machine, the nodes after the first three
// get one thread and a lower priority. An equal share would starve the core nodes, which work for all others.
func (s *scaleRun) startNode(n *testbed.Node) error {
	isCore := slices.Index(s.cluster.Nodes(), n) < ring.DefaultCoreSize
	yields := s.options.isCrowded() && !isCore
	if isCore {
		n.Launch = withEnvironment(s.launch, s.options.fill.coreEnvironment()...)
	} else if yields {
		n.Launch = withEnvironment(s.launch, "GOMAXPROCS=1")
	}
	err := s.options.schedule(n.Start)
	if err == nil && yields {
		err = n.Process().LowerPriority()
	}
	return err
}

// roles returns the core nodes and the other nodes, in the order in which they joined.
func (s *scaleRun) roles(ctx context.Context) (cores, others []*testbed.Node, err error) {
	var all *api.Nodes
	err = retryPatiently(ctx, func(ctx context.Context) (err error) {
		all, err = testbed.Admin(s.cluster.Nodes()...).Nodes(ctx)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	for _, n := range s.cluster.Nodes() {
		isNonCore := func(x api.Node) bool { return x.ID == n.ID && x.NATSRole == api.RoleClient }
		if slices.ContainsFunc(all.Nodes, isNonCore) {
			others = append(others, n)
		} else {
			cores = append(cores, n)
		}
	}
	return cores, others, nil
}

// nodeUsage is the memory of one node after a garbage collection.
type nodeUsage struct {
	rss, heap float64 // bytes
	channels  float64 // the channels that have a subscriber on the node
}

// measureNodes returns the memory of each node, in the order of Cluster.Nodes.
func (s *scaleRun) measureNodes(ctx context.Context) (all []nodeUsage, err error) {
	for _, n := range s.cluster.Nodes() {
		if err := n.CollectGarbage(ctx); err != nil {
			return nil, fmt.Errorf("measure %s: %w", n.ID, err)
		}
		m, err := n.Metrics(ctx)
		if err != nil {
			return nil, fmt.Errorf("measure %s: %w", n.ID, err)
		}
		all = append(all, nodeUsage{
			rss:      m["process_resident_memory_bytes"],
			heap:     m["go_memstats_heap_alloc_bytes"],
			channels: m["hawser_actors_channels"],
		})
	}
	return all, nil
}

// recordMemory records the mean memory for each role. The last node is a spare if it is not a core node.
// The load balancer has sent it no clients, so the growth of its heap is due to the channels of other nodes.
func (s *scaleRun) recordMemory(ctx context.Context) error {
	full, err := s.measureNodes(ctx)
	if err != nil {
		return err
	}
	cores, others, err := s.roles(ctx)
	if err != nil {
		return err
	}
	channels := 0
	for _, p := range s.workerPlans() {
		channels += p.Clients*(1+p.Channels) + p.rooms()
	}
	nodes, loaded := s.cluster.Nodes(), len(others)-min(s.plan.SpareNodes, len(others))
	for _, group := range []struct {
		name  string
		nodes []*testbed.Node
	}{{"core", cores}, {"non-core", others[:loaded]}, {"spare", others[loaded:]}} {
		if len(group.nodes) == 0 {
			continue
		}
		var mean nodeUsage
		growth, count := 0.0, float64(len(group.nodes))
		for _, n := range group.nodes {
			i := slices.Index(nodes, n)
			mean.rss += full[i].rss / count
			mean.heap += full[i].heap / count
			mean.channels += full[i].channels / count
			growth += (full[i].heap - s.empty[i].heap) / count
		}
		r := Run{Case: group.name}
		r.add("rss_megabytes", mean.rss/1e6)
		r.add("heap_megabytes", mean.heap/1e6)
		r.add("own_channels_count", mean.channels)
		r.add("cluster_channels_count", float64(channels))
		if group.name == "spare" {
			r.add("heap_bytes_per_remote_channel", growth/max(1, float64(channels)-mean.channels))
		}
		s.record("memory per node", r)
	}
	if channels < minRemoteChannels && s.plan.SpareNodes > 0 {
		s.addNote(fmt.Sprintf(
			"heap_bytes_per_remote_channel is too high with fewer than %d channels, because it includes a fixed amount",
			minRemoteChannels))
	}
	return nil
}
