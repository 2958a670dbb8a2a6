package embedded

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/streams"
)

// RemovalBlockedError explains why a server cannot be removed from the JetStream cluster yet.
type RemovalBlockedError struct {
	Reason string
	// LosesData is true if removing the server would lose publications that are not stored
	// on any other running server. The removal is blocked until another server has a copy
	// of those publications or the operator accepts their loss.
	LosesData bool
	// InProgress is true if the removal is in progress or is waiting for a leader election.
	InProgress bool
	// Unresponsive is true if a stream did not respond. InProgress is then also true, because
	// the stream may be electing a leader.
	Unresponsive bool
}

// Error implements the error interface.
func (e *RemovalBlockedError) Error() string { return e.Reason }

// RemovalOptions holds the options for removing a server from the JetStream cluster.
type RemovalOptions struct {
	// Abandon allows the removal even if it would lose data that exists only on this
	// server.
	Abandon bool
	// DryRun only checks whether the server can be removed.
	DryRun bool
	// Prepare moves the server's replicas to other servers but keeps the server in the
	// JetStream cluster. The option is used while the node is still a member of the hawser
	// cluster.
	Prepare bool
	// Peer is the server's NATS peer ID. It is needed if the node ID is unknown.
	Peer string
}

// RemoveServer removes a former node's server from the JetStream cluster and from every
// stream. The given connection must belong to the NATS account that owns the streams. See
// core.Manager.RemoveServer for details.
func (e *Server) RemoveServer(ctx context.Context, user *nats.Conn, node string, how RemovalOptions) error {
	group, peer := e.Group([]string{node}), cmp.Or(how.Peer, PeerID(node))
	if group == nil {
		return nil
	}
	target := group.findServer(peer)
	if target == nil {
		return nil
	}
	e.removalMu.Lock()
	defer e.removalMu.Unlock()
	x := &removal{RemovalOptions: how, node: node, peer: peer, up: target.Up, group: group, server: e, user: user}
	var err error
	if x.system, err = e.connectSystem(); err != nil {
		return fmt.Errorf("fabric: cannot connect to the embedded NATS server: %w", err)
	}
	defer x.system.Close()
	ctx, cancel := context.WithTimeout(ctx, 3*removalTimeout)
	defer cancel()
	if group.Leader == "" {
		return x.forceElection(ctx)
	}
	return x.run(ctx)
}

// A removal is one attempt to remove a server.
type removal struct {
	RemovalOptions
	node   string
	peer   string
	up     bool
	group  *Group
	server *Server
	user   *nats.Conn // connection in the account that owns the streams
	system *nats.Conn // connection in the system account
}

// JetStream API subjects, from jetstream_api.go in nats-server 2.15.2.
const (
	apiServerRemove   = "$JS.API.SERVER.REMOVE"
	apiServerEvacuate = "$JS.API.SERVER.EVACUATE"
	apiMetaRescue     = "$JS.API.META.RESCUE"
	apiMetaStepDown   = "$JS.API.META.LEADER.STEPDOWN"
	apiStreamList     = "$JS.API.STREAM.LIST"
)

// apiNotMember is the JetStream API error code for a server that has already been removed.
const apiNotMember = 10044 // server is not a member of the cluster

// rescuePause is the minimum interval between forced elections, because each request
// restarts the election. An election takes up to 0.8s.
const rescuePause = 3 * time.Second

// removalTimeout is the timeout for one JetStream API request. Listing the streams takes 4s
// if one of them is not responding.
const removalTimeout = 6 * time.Second

func (x *removal) run(ctx context.Context) (err error) {
	var streams []listedStream
	if !x.Abandon { // otherwise the streams do not matter, and some may never respond
		if streams, err = x.listStreams(ctx); err != nil {
			return err
		}
	}
	if err := x.checkSafe(streams); err != nil {
		return err
	}
	if x.DryRun {
		return nil
	}
	var held []string
	for _, s := range streams {
		if slices.Contains(s.replicaPeers(), x.peer) {
			held = append(held, s.Config.Name)
		}
	}
	if x.up && len(held) > 0 {
		err := x.requestLeader(ctx, apiServerEvacuate, map[string]string{"peer": x.node, "peer_id": x.peer})
		if err != nil {
			return err
		}
		return &RemovalBlockedError{
			InProgress: true,
			Reason: fmt.Sprintf(
				"the NATS server on %s is moving its replicas of these streams to other servers: %s",
				x.node, strings.Join(held, ", ")),
		}
	}
	if x.Prepare {
		return nil
	}
	if x.group.Leader == x.node { // a leader would not notice its own removal
		if err := x.requestLeader(ctx, apiMetaStepDown, nil); err != nil {
			return err
		}
		return &RemovalBlockedError{
			InProgress: true,
			Reason:     fmt.Sprintf("the NATS server on %s is the JetStream leader and is stepping down", x.node),
		}
	}
	x.server.lastRemoved.Store(new(x.peer))
	return x.requestLeader(ctx, apiServerRemove, map[string]string{"peer": x.node, "peer_id": x.peer})
}

// checkSafe returns an error if removing the server would break the quorum or lose data.
func (x *removal) checkSafe(streams []listedStream) error {
	left := len(x.group.Servers) - 1
	if x.up && x.group.Up()-1 < left/2+1 {
		return &RemovalBlockedError{
			Reason: fmt.Sprintf("the NATS server on %s is needed for quorum because only %d of the %d other servers "+
				"are up; start the offline servers, or first remove any that are permanently lost",
				x.node, x.group.Up()-1, left),
		}
	}
	if x.Abandon || x.up { // the replicas of a running server are moved before the server is removed
		return nil
	}
	var lost []string
	for _, s := range streams {
		if !s.canSurviveRemoval(x.peer, x.group) {
			lost = append(lost, s.Config.Name)
		}
	}
	if len(lost) == 0 {
		return nil
	}
	return &RemovalBlockedError{
		LosesData: true,
		Reason: fmt.Sprintf("the NATS server on %s stores publications that are not available on any running server "+
			"(streams: %s); start %[1]s or another server that stores a replica",
			x.node, strings.Join(lost, ", ")),
	}
}

// forceElection makes the running servers elect a leader when exactly half of all servers
// are up, which is one server short of a quorum. The election is safe if all running
// servers take part, because any half of the servers overlaps with every majority. Removing
// one of the offline servers then restores a normal quorum.
func (x *removal) forceElection(ctx context.Context) error {
	all, up := len(x.group.Servers), x.group.Up()
	if up >= x.group.Quorum {
		return &RemovalBlockedError{InProgress: true, Reason: "the NATS servers are electing a leader"}
	}
	enough := all - all/2
	if up < enough && !x.Abandon {
		return &RemovalBlockedError{
			LosesData: true,
			Reason: fmt.Sprintf("only %d of %d NATS servers are up, and the offline servers may store the only "+
				"copies of some publications; start more servers", up, all),
		}
	}
	if x.DryRun || x.Prepare {
		return nil
	}
	if now := time.Now(); now.Sub(x.server.lastRescue) > rescuePause {
		x.server.lastRescue = now
		request, err := json.Marshal(map[string]int{"quorum_needed": min(up, enough)})
		if err == nil { // every server replies separately, so do not wait for a response
			err = x.system.Publish(apiMetaRescue, request)
		}
		if err == nil {
			err = x.system.FlushWithContext(ctx)
		}
		if err != nil {
			return fmt.Errorf("fabric: cannot force a NATS leader election: %w", err)
		}
	}
	return &RemovalBlockedError{
		InProgress: true,
		Reason:     fmt.Sprintf("%d of %d NATS servers are electing a leader without the offline servers", up, all),
	}
}

// requestLeader sends a request to the JetStream leader.
func (x *removal) requestLeader(ctx context.Context, subject string, body map[string]string) error {
	var answer struct {
		Error *apiFailure `json:"error"`
	}
	if err := requestJetStream(ctx, x.system, subject, body, &answer); err != nil {
		return err
	}
	if answer.Error != nil && answer.Error.Code != apiNotMember {
		return fmt.Errorf("fabric: request %s for %s failed: %s", subject, x.node, answer.Error.Description)
	}
	return nil
}

type apiFailure struct {
	Code        int    `json:"err_code"`
	Description string `json:"description"`
}

// requestJetStream sends body as JSON and decodes the response into the value that the last
// argument points to.
func requestJetStream(ctx context.Context, connection *nats.Conn, subject string, body, into any) error {
	ctx, cancel := context.WithTimeout(ctx, removalTimeout)
	defer cancel()
	data, err := json.Marshal(body)
	if err != nil {
		return err
	}
	answer, err := connection.RequestWithContext(ctx, subject, data)
	if err != nil {
		return fmt.Errorf("fabric: %s: %w", subject, streams.ExplainError(err))
	}
	if err := json.Unmarshal(answer.Data, into); err != nil {
		return fmt.Errorf("fabric: %s: %w", subject, err)
	}
	return nil
}

// listedStream is an entry in the JetStream leader's list of streams.
type listedStream struct {
	Config struct {
		Name string `json:"name"`
	} `json:"config"`
	Cluster struct {
		Leader   string `json:"leader"`
		Replicas []struct {
			Peer string `json:"peer"`
		} `json:"replicas"`
	} `json:"cluster"`
}

// listStreams returns all streams in the account, including streams that belong to
// backends.
func (x *removal) listStreams(ctx context.Context) (all []listedStream, err error) {
	for {
		var page struct {
			Error   *apiFailure    `json:"error"`
			Total   int            `json:"total"`
			Streams []listedStream `json:"streams"`
			Missing []string       `json:"missing"`
		}
		if err := requestJetStream(ctx, x.user, apiStreamList, map[string]int{"offset": len(all)}, &page); err != nil {
			return nil, err
		}
		if page.Error != nil {
			return nil, fmt.Errorf("fabric: cannot list streams: %s", page.Error.Description)
		}
		all = append(all, page.Streams...)
		for _, name := range page.Missing { // include the streams whose replicas are all down
			if !slices.ContainsFunc(all, func(s listedStream) bool { return s.Config.Name == name }) {
				return nil, &RemovalBlockedError{
					InProgress:   true,
					Unresponsive: true,
					Reason: fmt.Sprintf(
						"stream %s is not responding, so its only copy may be on %s or on a node that is down",
						name, x.node),
				}
			}
		}
		if len(page.Streams) == 0 || len(all) >= page.Total {
			return all, nil
		}
	}
}

// replicaPeers returns the peer IDs of the servers that store a replica of the stream.
func (s listedStream) replicaPeers() (peers []string) {
	if s.Cluster.Leader != "" {
		peers = append(peers, PeerID(s.Cluster.Leader))
	}
	for _, r := range s.Cluster.Replicas {
		if !slices.Contains(peers, r.Peer) {
			peers = append(peers, r.Peer)
		}
	}
	return peers
}

// canSurviveRemoval reports whether all acknowledged messages would remain after the removal of the
// offline server with the given peer ID.
func (s listedStream) canSurviveRemoval(peer string, group *Group) bool {
	up := func(peer string) bool { server := group.findServer(peer); return server != nil && server.Up }
	if s.Cluster.Leader != "" && up(PeerID(s.Cluster.Leader)) {
		return true // the leader stores every acknowledged message
	}
	// Every acknowledged message is stored on a majority of the replicas, so any half of
	// the replicas includes at least one copy. NATS does not list replicas on servers that
	// have been down ever since the leader started. If the list is empty, the server being
	// removed may store the only replica.
	copies := s.replicaPeers()
	whole := 0
	for _, p := range copies {
		if p != peer && up(p) {
			whole++
		}
	}
	keepsAllMessages := !slices.Contains(copies, peer) || whole >= len(copies)-len(copies)/2
	return len(copies) > 0 && keepsAllMessages
}
