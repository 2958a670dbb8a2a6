package bench

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"hawser/sim/bench/server"
)

// clusterRun is the workload of `hawser bench cluster`.
type clusterRun struct {
	// Immutable.
	*trial
	options      clusterOptions
	isCentrifugo bool

	// Set by start.
	nats    string // URL for publishing
	swarm   *swarm
	clients *roamers
	empty   clusterWeight // resource usage of the nodes before any client connects

	number uint32 // sequence number of the next message on each channel
}

func (s *clusterRun) listPhases() []trialPhase {
	all := []trialPhase{{"start", true, s.start}}
	for _, p := range clusterPhases {
		isChosen := p.name == "connect" || slices.Contains(s.options.phases, p.name)
		isPossible := !s.isCentrifugo || slices.Contains(centrifugoPhases, p.name)
		run := func(ctx context.Context, r *Run) error { return p.run(ctx, s, r) }
		all = append(all, trialPhase{p.name, isChosen && isPossible, run})
	}
	return all
}

// start starts the servers and creates the clients, but does not connect them.
func (s *clusterRun) start(ctx context.Context, _ *Run) (err error) {
	o := s.options
	startServers, path, protocol := s.startHawser, "/ws/demo", dialect(nil)
	if s.isCentrifugo {
		startServers, path, protocol = s.startCentrifugo, "/connection/websocket?cf_protocol=protobuf", centrifugal{}
	}
	if err := startServers(ctx); err != nil {
		return err
	}
	// Measure memory before any client connects, so that memory allocated during startup is
	// not attributed to clients.
	if s.empty, err = s.measureMemory(ctx); err != nil {
		return err
	}
	var edges []netip.AddrPort
	for _, n := range s.cluster.Nodes() {
		edges = append(edges, netip.MustParseAddrPort(n.Edge))
	}
	u, err := url.Parse("ws://" + edges[0].String() + path)
	if err != nil {
		return fmt.Errorf("bench: %w", err)
	}
	s.swarm, err = newSwarm(swarmConfig{url: u, addr: edges[0], codec: o.codec(), dialect: protocol,
		engine: o.engine, window: max(o.conns, o.window)})
	if err != nil {
		return err
	}
	s.clients = newRoamers(s.swarm, edges, o.conns, o.channel)
	return nil
}

func (s *clusterRun) closeClients() {
	if s.clients != nil {
		s.clients.close()
		s.swarm.close()
	}
}

func (s *clusterRun) awaitRecovery(ctx context.Context) error {
	return s.clients.awaitConnected(ctx, quietPeriod)
}

// clusterWeight is the combined resource usage of all nodes.
type clusterWeight struct {
	usage server.Usage
	files float64 // number of open file descriptors
}

// measureMemory forces a garbage collection on all nodes, waits for --rest,
// and reads the nodes' memory usage. It triggers the collection by requesting a heap
// profile. During the idle time, the nodes release the 10 MB that they allocated for the
// profile.
func (s *clusterRun) measureMemory(ctx context.Context) (w clusterWeight, err error) {
	all := s.adminMeters()
	all.Collect(ctx)
	if err := pause(ctx, s.options.rest); err != nil {
		return w, err
	}
	if w.usage, err = all.Read(ctx); err != nil {
		return w, err
	}
	w.files, err = s.sumMetric(ctx, "process_open_fds")
	return w, err
}

// addWeight waits for an idle period and then records the memory and file descriptors used
// per client.
func (s *clusterRun) addWeight(ctx context.Context, r *Run) error {
	w, err := s.measureMemory(ctx)
	if err != nil {
		return err
	}
	n := float64(s.options.conns)
	r.add("rss_bytes_per_connection", float64(w.usage.RSS-s.empty.usage.RSS)/n)
	r.add("user_bytes_per_connection", float64(w.usage.User()-s.empty.usage.User())/n)
	r.add("descriptors_per_connection", (w.files-s.empty.files)/n)
	return nil
}

// sessionsSettle is how long to wait for closed connections to disappear from the nodes'
// metrics.
const sessionsSettle = 5 * time.Second

// addPlaces records the percentage of sessions that are relayed from one node to another.
// It takes one measurement immediately and another after an idle period, during which
// relayed clients may move to their home nodes. It also records each node's share of the
// sessions. It does nothing if the servers are not hawser nodes, because other products do
// not relay connections.
func (s *clusterRun) addPlaces(ctx context.Context, r *Run) error {
	if s.isCentrifugo {
		return nil
	}
	p, err := s.readPlacement(ctx)
	if err != nil {
		return err
	}
	r.add("relayed_percent", 100*p.relayed/p.total)
	if err := pause(ctx, s.options.rest); err != nil {
		return err
	}
	if p, err = s.readPlacement(ctx); err != nil {
		return err
	}
	r.add("relayed_after_rest_percent", 100*p.relayed/p.total)
	weights := 0
	for _, w := range s.options.weights {
		weights += w
	}
	off := 0.0
	for i, m := range s.cluster.Nodes() {
		due := float64(s.options.weights[i]) / float64(weights)
		share := p.sessions[i] / p.total
		r.add(strings.ReplaceAll(m.ID, "-", "_")+"_sessions_percent", 100*share)
		off = max(off, math.Abs(share/due-1))
	}
	r.add("off_weight_percent", 100*off)
	r.add("least_health_percent", 100*p.health) // below 100 if any node's placement weight was reduced
	return nil
}

// clusterPlaces describes how sessions are distributed over the nodes.
type clusterPlaces struct {
	sessions []float64 // number of sessions on each node
	health   float64   // lowest health ratio that any node reports in its metrics
	total    float64
	relayed  float64
}

// readPlacement reads the session distribution from the nodes' metrics. It polls until the
// total connection count equals the number of clients, but for no longer than
// sessionsSettle.
func (s *clusterRun) readPlacement(ctx context.Context) (p clusterPlaces, err error) {
	for began := time.Now(); ; {
		p = clusterPlaces{health: 1}
		for _, m := range s.cluster.Nodes() {
			values, err := m.Metrics(ctx)
			if err != nil {
				return p, err
			}
			p.sessions = append(p.sessions, values["hawser_actors_connections"])
			p.health = min(p.health, values["hawser_cluster_health_ratio"])
			p.total += values["hawser_actors_connections"]
			p.relayed += values[`hawser_edge_relays_opened_total{kind="home"}`] - values[`hawser_edge_relays_closed_total{kind="home"}`]
		}
		if p.total == float64(s.options.conns) || time.Since(began) > sessionsSettle {
			break
		}
		if err := pause(ctx, 50*time.Millisecond); err != nil {
			return p, err
		}
	}
	if p.total == 0 {
		return p, errors.New("bench: the nodes do not report any connections")
	}
	return p, nil
}
