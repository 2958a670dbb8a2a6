package core

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"hawser/cluster/fabric/embedded"
	"hawser/cluster/nodecall"
	"hawser/proto/support/ticks"
)

// Some operations need the inside of an embedded server or its system account. Any node can be the leader
// or make a backup, so a client node asks a core node to perform them.

// groupRefresh is how often a client node asks for the members of JetStream, and groupExpiry is how long it keeps
// the response.
const groupRefresh, groupExpiry = 2 * time.Second, 10 * time.Second

// A serverCall is an operation on any one embedded server.
type serverCall[Q, A any] struct {
	path string
	run  func(context.Context, *Manager, Q) (A, error)
}

// A serverResult carries the result of a serverCall, including the errors that callers distinguish.
type serverResult[A any] struct {
	Value      A                             `json:"value"`
	Err        string                        `json:"error,omitempty"`
	Blocked    *embedded.RemovalBlockedError `json:"blocked,omitempty"`
	IsRejected bool                          `json:"rejected,omitempty"`
}

type serverRemoval struct {
	Node string
	How  embedded.RemovalOptions
}

type replicaMove struct{ Stream, From, To string }

type none = struct{}

var (
	groupCall = serverCall[none, *embedded.Group]{
		"/nats/group",
		func(_ context.Context, m *Manager, _ none) (*embedded.Group, error) {
			return ServerOf(m).Group(m.otherCores()), nil
		},
	}
	removeCall = serverCall[serverRemoval, none]{
		"/nats/remove",
		func(ctx context.Context, m *Manager, r serverRemoval) (none, error) {
			return none{}, ServerOf(m).RemoveServer(ctx, m.endpoint.Control.Connection, r.Node, r.How)
		},
	}
	moveCall = serverCall[replicaMove, none]{
		"/nats/move",
		func(ctx context.Context, m *Manager, r replicaMove) (none, error) {
			return none{}, ServerOf(m).MoveReplica(ctx, r.Stream, r.From, r.To)
		},
	}
	cancelMoveCall = serverCall[string, none]{
		"/nats/cancel-move",
		func(ctx context.Context, m *Manager, stream string) (none, error) {
			return none{}, ServerOf(m).CancelMove(ctx, stream)
		},
	}
	storedCall = serverCall[string, map[string]uint64]{
		"/nats/stored",
		func(ctx context.Context, m *Manager, node string) (map[string]uint64, error) {
			return ServerOf(m).StoredThrough(ctx, node)
		},
	}
	reservationsCall = serverCall[none, embedded.Reservations]{
		"/nats/reservations",
		func(_ context.Context, m *Manager, _ none) (embedded.Reservations, error) {
			return ServerOf(m).Reservations(), nil
		},
	}
)

func (m *Manager) serveServerCalls(cluster Cluster) {
	groupCall.serve(m, cluster)
	removeCall.serve(m, cluster)
	moveCall.serve(m, cluster)
	cancelMoveCall.serve(m, cluster)
	storedCall.serve(m, cluster)
	reservationsCall.serve(m, cluster)
}

func (c serverCall[Q, A]) method() nodecall.Method[Q, serverResult[A]] {
	return nodecall.JSON[Q, serverResult[A]](c.path)
}

var errNotCore = errors.New("the node is not a core node")

func (c serverCall[Q, A]) serve(m *Manager, cluster Cluster) {
	cluster.HandleCallsFrom(c.path, func(ctx context.Context, _ string, data []byte) ([]byte, error) {
		return c.method().Serve(data, func(request Q) (r serverResult[A], err error) {
			if !m.HasRole(false) {
				return r, errNotCore
			}
			if r.Value, err = c.run(ctx, m, request); err != nil {
				r.Err, r.IsRejected = err.Error(), errors.Is(err, embedded.ErrMoveRejected)
				r.Blocked, _ = errors.AsType[*embedded.RemovalBlockedError](err)
			}
			return r, nil
		})
	})
}

// call performs the operation on this node's server. A client node asks a core node other than the avoided one,
// if there is a choice.
func (c serverCall[Q, A]) call(ctx context.Context, m *Manager, request Q, avoided string) (value A, err error) {
	if !m.asksCore() {
		return c.run(ctx, m, request)
	}
	cluster, linked := m.cluster.Load(), m.cfg.Peers.State().Cores
	candidates := slices.DeleteFunc(slices.Clone(m.otherCores()), func(node string) bool {
		_, isLinked := linked[node]
		return !isLinked
	})
	if len(candidates) == 0 {
		return value, errors.New("fabric: no core node is reachable")
	}
	isPreferred := func(node string) bool {
		return node != avoided && linked[node].Accepting && !linked[node].TurnsAway
	}
	core := candidates[max(0, slices.IndexFunc(candidates, isPreferred))]
	r, err := c.method().Call(ctx, (*cluster).CallPeer, core, request)
	switch {
	case err != nil:
		return value, fmt.Errorf("fabric: core node %s: %w", core, err)
	case r.Blocked != nil:
		return value, r.Blocked
	case r.IsRejected:
		return value, remoteError{r.Err, embedded.ErrMoveRejected}
	case r.Err != "":
		return value, errors.New(r.Err)
	}
	return r.Value, nil
}

// asksCore reports whether this node has no server that is a settled member of the cluster. A server
// whose disk does not work has stopped JetStream.
func (m *Manager) asksCore() bool {
	if m.IsClient() || m.CoreInUse() != "" {
		return true
	}
	return ServerOf(m).Halted() != nil && len(m.otherCores()) > 0
}

// A remoteError is an error of a core node that wraps a known error.
type remoteError struct {
	text    string
	wrapped error
}

func (e remoteError) Error() string { return e.text }
func (e remoteError) Unwrap() error { return e.wrapped }

// groupLoop keeps the list of JetStream's members current on a client node.
func (m *Manager) groupLoop(ctx context.Context) {
	var refreshedAt time.Time
	for interval := rolePoll; ticks.Sleep(ctx, interval); {
		interval = ticks.Within(groupRefresh)
		if !m.asksCore() {
			m.group.Store(nil)
			continue
		}
		request, cancel := context.WithTimeout(ctx, groupRefresh)
		group, err := groupCall.call(request, m, none{}, "")
		cancel()
		if err == nil {
			refreshedAt = time.Now()
		} else {
			interval = coreCheck
		}
		if err == nil || time.Since(refreshedAt) > groupExpiry {
			m.group.Store(group)
		}
	}
}
