package embedded

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats-server/v2/server"
)

// StoredThrough asks the server of a node for the last sequence number in each replica that it
// stores, by stream name. A stream's leader cannot provide this information. It reports a new
// replica as current as soon as the replica has the Raft log, which does not contain the messages
// that the stream stored while it had one replica.
func (e *Server) StoredThrough(ctx context.Context, node string) (map[string]uint64, error) {
	if e == nil {
		return nil, errors.New("fabric: this node runs no NATS server")
	}
	system, err := e.connectSystem()
	if err != nil {
		return nil, fmt.Errorf("fabric: cannot connect to the embedded NATS server: %w", err)
	}
	defer system.Close()
	request := server.JszEventOptions{
		JSzOptions:         server.JSzOptions{Account: server.DEFAULT_GLOBAL_ACCOUNT, Streams: true},
		EventFilterOptions: server.EventFilterOptions{Name: node, ExactMatch: true},
	}
	var response server.ServerAPIJszResponse
	if err := requestJetStream(ctx, system, "$SYS.REQ.SERVER.PING.JSZ", request, &response); err != nil {
		return nil, err
	}
	if response.Data == nil {
		return nil, fmt.Errorf("fabric: the NATS server on %s did not list its streams: %v", node, response.Error)
	}
	through := make(map[string]uint64)
	for _, account := range response.Data.AccountDetails {
		for _, stream := range account.Streams {
			through[stream.Name] = stream.State.LastSeq
		}
	}
	return through, nil
}

// TagsToAvoidFailed returns the placement tag of each running server if another server is down,
// and otherwise nil. NATS places new streams on a failed server until it notices the failure,
// which takes minutes.
func (g *Group) TagsToAvoidFailed() (tags []string) {
	if g == nil || g.Up() == len(g.Servers) {
		return nil
	}
	for _, s := range g.Servers {
		if s.Up && s.Node != "" {
			tags = append(tags, serverTag(s.Node))
		}
	}
	return tags
}
