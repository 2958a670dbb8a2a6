package embedded

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	pausev1 "hawser/proto/support/pause/v1"
	"hawser/proto/support/ticks"
)

const (
	pausePoll = 2 * time.Millisecond
	// routesWait limits how long Inherit waits for the routes. Another server may have stopped
	// in the meantime.
	routesWait = time.Second
)

// localStreams returns the streams of which this server stores a replica.
func (e *Server) localStreams() (all []server.StreamDetail, err error) {
	if e == nil || e.store == nil || !e.running.Load() {
		return nil, nil
	}
	js, err := e.server.Jsz(&server.JSzOptions{Account: server.DEFAULT_GLOBAL_ACCOUNT, Accounts: true, Streams: true, Config: true})
	if err != nil {
		return nil, fmt.Errorf("embedded NATS: cannot list the streams: %w", err)
	}
	for _, account := range js.AccountDetails {
		all = append(all, account.Streams...)
	}
	return slices.DeleteFunc(all, func(s server.StreamDetail) bool { return s.Config == nil }), nil
}

// CheckPause returns an error if stopping this server would lose a stream. Export carries the
// memory streams of a standalone or sole server, but it cannot carry those of other servers,
// because the JetStream leader decides which streams exist there.
func (e *Server) CheckPause() error {
	if e == nil || !e.clustered || e.IsSole() {
		return nil
	}
	local, err := e.localStreams()
	for _, s := range local {
		if s.Config.Storage == server.MemoryStorage && s.Config.Replicas <= 1 {
			return fmt.Errorf("the only copy of stream %s is in this node's memory and would be lost; give the stream more replicas, or restart the node to accept the loss", s.Name)
		}
	}
	return err
}

// Export returns the state that the next process passes to Inherit. The streams with memory
// storage reject messages afterward, so Close must follow. If a stream cannot be read, Export
// logs the error and omits the stream.
func (e *Server) Export(ctx context.Context) *pausev1.Server {
	if e == nil || !e.running.Load() {
		return nil
	}
	state := &pausev1.Server{Routes: uint32(e.server.NumRoutes())}
	if address, ok := e.clientAddr().(*net.TCPAddr); ok {
		state.Port = uint32(address.Port)
	}
	if !e.clustered || e.IsSole() {
		state.Streams = e.exportMemory(ctx)
	}
	return state
}

// KeepPort returns a copy of o in which a NATS port of 0 is replaced by the port that the
// previous process chose, so that backends can reconnect. The state may be nil.
func (o Options) KeepPort(state *pausev1.Server) Options {
	if host, port, err := SplitListen(o.Listen); err == nil && port == 0 {
		o.Listen = net.JoinHostPort(host, fmt.Sprint(state.GetPort()))
	}
	return o
}

// Inherit restores the memory streams of the previous process, and waits until the routes of
// that process are connected again. It must be called before the node uses the server. The
// streams whose names start with ownPrefix keep their epochs. The state is nil after
// an ordinary start, and those streams then get new epochs.
func (e *Server) Inherit(ctx context.Context, state *pausev1.Server, ownPrefix string) {
	if e == nil || !e.running.Load() {
		return
	}
	e.restoreMemory(ctx, state.GetStreams(), ownPrefix)
	if state.GetRoutes() == 0 {
		return
	}
	now := time.Now()
	e.lastLeader.Store(&now) // the leader's next Raft heartbeat may be a second away
	ctx, cancel := context.WithTimeout(ctx, routesWait)
	defer cancel()
	_ = ticks.Await(ctx, pausePoll, func() bool { return e.server.NumRoutes() >= int(state.GetRoutes()) })
}
