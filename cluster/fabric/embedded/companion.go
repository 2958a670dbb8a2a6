package embedded

import (
	"context"
	"net/url"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

// JetStream's majority begins to work once its server has had a route to another
// (nats-server 2.15.2, raft.go, run). The last node of a cluster has none when it
// starts after the others were removed or lost for good. So it gets a companion, a
// server in the same process that keeps nothing, until there is a leader. A cluster
// that begins counts two at least, so no node founds one alone by this.

// companionLook is how often a lone server is looked for.
const companionLook = time.Second

// companionLoop gives the embedded server a companion while it needs one.
func (e *Server) companionLoop(ctx context.Context) {
	stuck := e.log.New(conditions.Kind{Began: "embedded NATS stands alone and cannot begin", Over: "embedded NATS stands alone, and works"})
	var companion *server.Server
	defer func() { stop(companion) }()
	for range ticks.Each(ctx, companionLook) {
		if companion == nil && (!e.running.Load() || e.server.NumRoutes() > 0) {
			continue // it has others: nearly always
		}
		switch alone := e.isStuckAlone(); {
		case alone && companion == nil:
			var err error
			companion, err = e.accompany()
			stuck.Report(err)
		case !alone && companion != nil:
			stop(companion)
			companion = nil
		}
	}
}

// isStuckAlone reports whether the server would be a majority by itself, and has never
// had a leader.
func (e *Server) isStuckAlone() bool {
	const meta = "_meta_"
	for _, groups := range *e.server.Raftz(&server.RaftzOptions{GroupFilter: meta}) {
		if g, ok := groups[meta]; ok {
			return g.QuorumNeeded == 1 && !g.EverHadLeader
		}
	}
	return false
}

// accompany starts a companion.
func (e *Server) accompany() (*server.Server, error) {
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
		Host: "127.0.0.1", Port: server.RANDOM_PORT, CustomClientAuthentication: closed{}, // it has routes only once it listens for clients
		Cluster: server.ClusterOpts{Name: own.Cluster.Name, Host: "127.0.0.1", Port: server.RANDOM_PORT,
			Username: own.Cluster.Username, Password: own.Cluster.Password},
		Routes: []*url.URL{route},
	})
	if err != nil {
		return nil, err
	}
	s.Start()
	return s, nil
}

// closed is the authentication of a server without clients.
type closed struct{}

// Check implements server.Authentication.
func (closed) Check(server.ClientAuthentication) bool { return false }

// stop shuts a server down and waits for it; nil is fine.
func stop(s *server.Server) {
	if s != nil {
		s.Shutdown()
		s.WaitForShutdown()
	}
}
