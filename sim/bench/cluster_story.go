package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/url"
	"strings"
	"time"

	"hawser/proto/latency"
	"hawser/sim/bench/server"
)

// clusterStory is what the phases play with: a cluster and its clients. Owned
// by run.
type clusterStory struct {
	// Immutable after newClusterStory.
	cluster  *cluster
	options  clusterOptions
	progress io.Writer
	swarm    *swarm
	clients  *roamers
	empty    clusterWeight // of the nodes without clients

	number uint32 // of the next message on each channel
}

func newClusterStory(ctx context.Context, c *cluster, o clusterOptions, progress io.Writer) (*clusterStory, error) {
	s := &clusterStory{cluster: c, options: o, progress: progress}
	var err error
	// What made the cluster is no cost of clients.
	if s.empty, err = c.weigh(ctx, o.rest); err != nil {
		return nil, err
	}
	at := c.servers[0].Edge
	u, err := url.Parse("ws://" + at.String() + c.path)
	if err != nil {
		return nil, fmt.Errorf("bench: %w", err)
	}
	s.swarm, err = newSwarm(swarmConfig{url: u, addr: at, codec: o.codec(), dialect: c.dialect,
		engine: o.engine, window: max(o.conns, o.window)})
	if err != nil {
		return nil, err
	}
	s.clients = newRoamers(s.swarm, c.edges(), o.conns, o.channel)
	return s, nil
}

func (s *clusterStory) close() {
	s.clients.close()
	s.swarm.close()
}

// clusterWait is how long all clients may take to be connected.
const clusterWait = 5 * time.Minute

// awaitClients waits until all clients are connected and nothing has happened
// to them for so long.
func (s *clusterStory) awaitClients(ctx context.Context, calm time.Duration) error {
	ctx, cancel := context.WithTimeoutCause(ctx, clusterWait, fmt.Errorf("not all within %v", clusterWait))
	defer cancel()
	return s.clients.awaitAll(ctx, calm)
}

// clusterWeight is what all nodes hold.
type clusterWeight struct {
	usage server.Usage
	files float64 // open descriptors
}

// weigh has all nodes collect their garbage, and reads their memory after a rest. The
// profile that Collect asks for takes 10 MB by itself, and they give all that back later.
func (c *cluster) weigh(ctx context.Context, rest time.Duration) (w clusterWeight, err error) {
	all := c.meters()
	all.Collect(ctx)
	if err := pause(ctx, rest); err != nil {
		return w, err
	}
	if w.usage, err = all.Read(ctx); err != nil {
		return w, err
	}
	w.files, err = c.sum(ctx, "process_open_fds")
	return w, err
}

// sum adds a metric over all nodes.
func (c *cluster) sum(ctx context.Context, name string) (sum float64, err error) {
	for _, m := range c.servers {
		values, err := m.Metrics(ctx)
		if err != nil {
			return 0, err
		}
		sum += values[name]
	}
	return sum, nil
}

// addWeight adds what a client weighs, once the nodes have come to rest.
func (s *clusterStory) addWeight(ctx context.Context, r *Run) error {
	w, err := s.cluster.weigh(ctx, s.options.rest)
	if err != nil {
		return err
	}
	n := float64(s.options.conns)
	r.add("rss_bytes_per_connection", float64(w.usage.RSS-s.empty.usage.RSS)/n)
	r.add("user_bytes_per_connection", float64(w.usage.User()-s.empty.usage.User())/n)
	r.add("descriptors_per_connection", (w.files-s.empty.files)/n)
	return nil
}

// sessionsSettle is how long nodes may count connections that have gone.
const sessionsSettle = 5 * time.Second

// addPlaces adds how many sessions a node serves for another one that their
// clients connected to, at once and after a rest, as relays end by themselves;
// and where the sessions are then. Other servers keep each where it came.
func (s *clusterStory) addPlaces(ctx context.Context, r *Run) error {
	if s.cluster.dialect != nil {
		return nil
	}
	p, err := s.places(ctx)
	if err != nil {
		return err
	}
	r.add("relayed_percent", 100*p.relayed/p.total)
	if err := pause(ctx, s.options.rest); err != nil {
		return err
	}
	if p, err = s.places(ctx); err != nil {
		return err
	}
	r.add("relayed_after_rest_percent", 100*p.relayed/p.total)
	weights := 0
	for _, w := range s.options.weights {
		weights += w
	}
	off := 0.0
	for i, m := range s.cluster.servers {
		due := float64(s.options.weights[i]) / float64(weights)
		share := p.sessions[i] / p.total
		r.add(strings.ReplaceAll(m.Name, "-", "_")+"_sessions_percent", 100*share)
		off = max(off, math.Abs(share/due-1))
	}
	r.add("off_weight_percent", 100*off)
	r.add("least_health_percent", 100*p.health) // below 100, the cluster has taken weight from a node
	return nil
}

// clusterPlaces is where the sessions are.
type clusterPlaces struct {
	sessions []float64 // of each node
	health   float64   // part of its weight that counts, of the node with the least
	total    float64
	relayed  float64
}

// places asks the nodes, until they have no connection that has gone.
func (s *clusterStory) places(ctx context.Context) (p clusterPlaces, err error) {
	for began := time.Now(); ; {
		p = clusterPlaces{health: 1}
		for _, m := range s.cluster.servers {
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
		return p, errors.New("bench: the nodes count no connections")
	}
	return p, nil
}

// addBack adds how long clients were away that came back.
func (r *Run) addBack(h *latency.Histogram) {
	for _, q := range []struct {
		name string
		q    float64
	}{{"p50", 0.5}, {"p99", 0.99}, {"last", 1}} {
		r.add("back_"+q.name+"_ms", float64(h.Quantile(q.q).Microseconds())/1000)
	}
}
