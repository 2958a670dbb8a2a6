package embedded

import (
	"context"
	"net/url"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

// A JetStream Raft group does not start until its server has connected to another server
// (see run in raft.go, nats-server 2.15.2). A sole server has no other server to connect
// to. The node therefore runs a companion, which is a second in-process server without
// storage, whenever one of its groups has to start: after the server has started, after the
// disk was full, and while NATS lowers a stream's replica count to 1.

// companionInterval is how often companionLoop checks whether a companion server is needed.
const companionInterval = ticks.Step

// companionLoop runs the companion server whenever a Raft group is waiting for it.
func (e *Server) companionLoop(ctx context.Context) {
	stuck := e.log.New(conditions.Kind{
		Began: "embedded NATS server has no peers and cannot elect a JetStream leader",
		Over:  "embedded NATS server is running without peers",
	})
	for range ticks.Each(ctx, companionInterval) {
		if !e.running.Load() || e.server.NumRoutes() > 0 {
			continue // usually the server has peers
		}
		var err error
		if len(e.waitingGroups()) > 0 {
			err = e.electSelf(ctx)
		}
		if ctx.Err() == nil {
			stuck.Report(err)
		}
	}
}

// waitingGroups returns the Raft groups in which this server forms a quorum by itself but is
// not the leader.
func (e *Server) waitingGroups() (waiting []server.RaftNode) {
	for _, g := range raftGroups(e.server) {
		if g.QuorumNeeded() == 1 && g.State() != server.Closed && !g.Leader() &&
			slices.Contains(g.PeerNames(), g.ID()) {
			waiting = append(waiting, g)
		}
	}
	return waiting
}

// isOnlyMember reports whether the local server is the only member of a group.
func isOnlyMember(group server.RaftNode) bool {
	if group.ClusterSize() != 1 {
		return false
	}
	peers := group.PeerNames()
	return len(peers) == 1 && peers[0] == group.ID()
}

const (
	// campaignInterval must exceed the 50ms after which a requested election begins, because
	// each request restarts that timer.
	campaignInterval = 70 * time.Millisecond
	electionPoll     = 2 * time.Millisecond
)

// electSelf runs the companion until no group is waiting. It also requests the elections,
// because nats-server would first wait 4s to 9s for a leader that cannot exist.
func (e *Server) electSelf(ctx context.Context) error {
	companion, err := e.startCompanion()
	if err != nil {
		return err
	}
	defer stopServer(companion)
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	var campaigned time.Time
	return ticks.Await(ctx, electionPoll, func() bool {
		waiting := e.waitingGroups()
		if time.Since(campaigned) >= campaignInterval {
			campaigned = time.Now()
			for _, g := range waiting {
				if isOnlyMember(g) {
					_ = g.CampaignImmediately() // fails only if the group has just elected this server
				}
			}
		}
		if len(waiting) > 0 {
			return false
		}
		return !e.IsSole() || e.server.JetStreamIsLeader()
	})
}

// startCompanion starts a companion server that connects to the main server e.
func (e *Server) startCompanion() (*server.Server, error) {
	own, err := serverOptions(e.cfg, nil)
	if err != nil {
		return nil, err
	}
	route := &url.URL{Scheme: "nats", Host: e.server.ClusterAddr().String()}
	if own.Cluster.Username != "" {
		route.User = url.UserPassword(own.Cluster.Username, own.Cluster.Password)
	}
	s, err := server.NewServer(&server.Options{
		ServerName: own.ServerName + "-companion", NoSigs: true, NoLog: true,
		// A client listener is required before routes can start.
		Host: "127.0.0.1", Port: server.RANDOM_PORT, CustomClientAuthentication: denyAll{},
		Cluster: server.ClusterOpts{
			Name:       own.Cluster.Name,
			Host:       "127.0.0.1",
			Port:       server.RANDOM_PORT,
			Username:   own.Cluster.Username,
			Password:   own.Cluster.Password,
			TLSConfig:  own.Cluster.TLSConfig,
			TLSTimeout: own.Cluster.TLSTimeout,
		},
		Routes: []*url.URL{route},
	})
	if err != nil {
		return nil, err
	}
	s.Start()
	return s, nil
}

// denyAll is an authenticator that rejects every connection.
type denyAll struct{}

// Check implements server.Authentication.
func (denyAll) Check(server.ClientAuthentication) bool { return false }

// stopServer shuts down s and waits for it to exit. It does nothing if s is nil.
func stopServer(s *server.Server) {
	if s != nil {
		s.Shutdown()
		s.WaitForShutdown()
	}
}
