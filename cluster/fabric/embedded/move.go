package embedded

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/streams"
)

// ErrMoveRejected is returned by MoveReplica if NATS has definitely not started to move the
// replica.
var ErrMoveRejected = errors.New("NATS rejected the request to move the replica")

// Placement describes which servers store a stream's replicas, as reported by the stream's
// leader.
type Placement struct {
	Leader  string
	Servers []string // names of the servers that store a replica, including the leader
	// Complete is true if the stream has the configured number of replicas and all of them
	// are online and up to date.
	Complete bool
	// Changing is true while NATS is adding or removing a replica.
	Changing bool
}

// serverTag returns a placement tag that is unique to the named server. The name is
// hex-encoded because NATS ignores case when it compares tags.
func serverTag(name string) string { return "hawser-server:" + hex.EncodeToString([]byte(name)) }

// maxCurrentLag is the largest lag, in operations, that still counts as up to date. The
// replicas of a busy stream always lag slightly. This tolerance is safe, because NATS waits
// for the replicas to catch up before it removes any of them.
const maxCurrentLag = 10_000

// Placement queries the leader of a stream for the location of the stream's replicas. The
// given connection must belong to the NATS account that owns the stream.
func (e *Server) Placement(ctx context.Context, user *nats.Conn, stream string) (Placement, error) {
	var response server.JSApiStreamInfoResponse
	if err := requestJetStream(ctx, user, fmt.Sprintf(server.JSApiStreamInfoT, stream), struct{}{}, &response); err != nil {
		return Placement{}, err
	}
	if response.Error != nil {
		return Placement{}, fmt.Errorf("fabric: stream %s: %w", stream, response.Error)
	}
	if response.StreamInfo == nil || response.Cluster == nil || response.Cluster.Leader == "" {
		return Placement{}, fmt.Errorf("fabric: stream %s %w", stream, streams.ErrLeaderless)
	}
	c := response.Cluster
	p := Placement{Leader: c.Leader, Servers: []string{c.Leader}, Complete: len(c.Replicas)+1 == response.Config.Replicas, Changing: c.Desired != nil}
	for _, r := range c.Replicas {
		if r.Name == c.Leader { // a follower responded; see streams.IsFromLeader
			return Placement{}, fmt.Errorf("fabric: stream %s %w", stream, streams.ErrLeaderless)
		}
		p.Servers = append(p.Servers, r.Name)
		p.Complete = p.Complete && !r.Offline && (r.Current || r.Lag > 0 && r.Lag <= maxCurrentLag)
	}
	return p, nil
}

// MoveReplica starts moving one replica of a stream between two servers. NATS adds the new
// replica, waits for it to catch up, transfers leadership if necessary, and then removes
// the old replica.
//
// The placement tag in the request is not saved in the stream's configuration. See
// jsLeaderServerStreamMoveRequest and runStreamMigration in nats-server 2.15.
func (e *Server) MoveReplica(ctx context.Context, stream, from, to string) error {
	failure, err := e.requestMove(ctx, server.JSApiServerStreamMoveT, stream, server.JSApiMetaServerStreamMoveRequest{Server: from, Tags: []string{serverTag(to)}})
	switch {
	case failure == nil:
		return err
	case failure.Code == streams.CodeNoPeers:
		return fmt.Errorf("%w: %[3]s; check that %[2]s runs the same version of hawser and that its nats.max_store and nats.max_memory limits leave enough space", ErrMoveRejected, to, failure.Description)
	}
	return fmt.Errorf("%w: %s", ErrMoveRejected, failure.Description)
}

// CancelMove stops moving a stream's replica and restores the stream's previous set of
// replicas.
func (e *Server) CancelMove(ctx context.Context, stream string) error {
	failure, err := e.requestMove(ctx, server.JSApiServerStreamCancelMoveT, stream, struct{}{})
	if failure != nil {
		return fmt.Errorf("fabric: cannot cancel the move of stream %s: %s", stream, failure.Description)
	}
	return err
}

// requestMove sends a request to start or cancel a replica move. It connects as the NATS
// system user.
func (e *Server) requestMove(ctx context.Context, subjectFormat, stream string, request any) (*apiFailure, error) {
	if e == nil || !e.clustered {
		return &apiFailure{Description: "the node does not run a clustered embedded NATS server"}, nil
	}
	system, err := e.connectSystem()
	if err != nil {
		return nil, fmt.Errorf("fabric: cannot connect to the embedded NATS server: %w", err)
	}
	defer system.Close()
	var response struct {
		Error *apiFailure `json:"error"`
	}
	err = requestJetStream(ctx, system, fmt.Sprintf(subjectFormat, server.DEFAULT_GLOBAL_ACCOUNT, stream), request, &response)
	return response.Error, err
}

// ReplicasCurrent returns an error if a stream replica on this server is behind its leader, is broken or
// is not trusted. It does not send a request, and returns nil unless the server is clustered.
func (e *Server) ReplicasCurrent() error {
	if e == nil || !e.clustered {
		return nil
	}
	if !e.running.Load() {
		return errors.New("fabric: embedded NATS has not started yet")
	}
	if health := e.server.Healthz(nil); health.Status != "ok" {
		return fmt.Errorf("fabric: %s", health.Error)
	}
	if untrusted := e.untrustedReplicas(0); len(untrusted) > 0 {
		return fmt.Errorf("fabric: %w", untrusted[0])
	}
	return nil
}
