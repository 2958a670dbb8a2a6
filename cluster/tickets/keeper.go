package tickets

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"hawser/cluster/health"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

// lookEvery is how often the leader looks whether the nodes have the next key.
const lookEvery = 5 * time.Second

// ErrUnderWay is returned for a rotation during another.
var ErrUnderWay = errors.New("the next key is on its way to the nodes, and seals tickets within a minute or so")

// Deps are what a Keeper works with. All are required. Functions answer from memory, but
// for Propose.
type Deps struct {
	// Secret is the same on every node.
	Secret string
	// View is the ring of this node, and Changed is closed by its next change.
	View    func() *ring.View
	Changed func() <-chan struct{}
	// Leads reports whether this node leads.
	Leads func() bool
	// Propose has a command agreed on, at the leader.
	Propose func(ctx context.Context, c *clusterv1.Command) (*clusterv1.Result, error)
	// Fleet is what the leader knows of each node.
	Fleet func() []health.Status
	// Use takes the keys for the TLS of this node. The first seals.
	Use func(keys [][32]byte)
	Log *conditions.Log
}

// Keeper has this node go by the keys of its cluster, and renews them where it leads.
type Keeper struct {
	// Immutable after New.
	deps    Deps
	vault   vault
	foreign *conditions.Condition // keys that this node cannot unwrap
	waiting *conditions.Condition // nodes that are too old

	generation atomic.Uint64 // that Use got last

	used *clusterv1.TicketKeys // owned by Run; that were looked at last
}

// New returns a Keeper that does nothing before Run.
func New(d Deps) (*Keeper, error) {
	v, err := newVault(d.Secret)
	if err != nil {
		return nil, fmt.Errorf("tickets: %w", err)
	}
	return &Keeper{deps: d, vault: v,
		foreign: d.Log.New(conditions.Kind{Began: "TLS sessions of other nodes cannot be resumed here: give all nodes the same auth.resume_secret", Grace: conditions.DefaultGrace}),
		waiting: d.Log.New(conditions.Kind{Began: "TLS session tickets are not shared yet: a node has to be upgraded first", Grace: conditions.DefaultGrace}),
	}, nil
}

// Generation is that of the keys which this node goes by; 0: none of the cluster's. A nil
// Keeper has none.
func (k *Keeper) Generation() uint64 {
	if k == nil {
		return 0
	}
	return k.generation.Load()
}

// Run follows the cluster's keys, until ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	ticker := ticks.New(lookEvery)
	defer ticker.Stop()
	for {
		changed := k.deps.Changed()
		k.follow()
		if k.deps.Leads() {
			k.lead(ctx, time.Now())
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-ticker.C:
		}
	}
}

// follow takes over the keys that this node can unwrap. With none it goes on with those
// that it has.
func (k *Keeper) follow() {
	state := k.deps.View().State
	if state.GetTicketKeys() == k.used {
		return
	}
	k.used = state.GetTicketKeys()
	var keys [][keyBytes]byte
	var foreign error
	for _, one := range k.used.GetKeys() {
		key, err := k.vault.open(state.GetClusterId(), one)
		if err != nil {
			foreign = err
			continue
		}
		keys = append(keys, key)
	}
	k.foreign.Report(foreign)
	if len(keys) > 0 {
		k.deps.Use(keys)
		k.generation.Store(k.used.GetGeneration())
	}
}

// lead proposes what is due.
func (k *Keeper) lead(ctx context.Context, now time.Time) {
	state := k.deps.View().State
	if state.GetClusterId() == "" {
		return
	}
	if state.GetCommandSet() < ring.TicketSet {
		k.raise(ctx, state)
		return
	}
	keys := k.vault.due(state, now, len(k.Behind(state)) == 0)
	if keys == nil {
		return
	}
	if k.propose(ctx, command(keys)) {
		k.deps.Log.Info("keys of TLS session tickets changed", "generation", keys.GetGeneration(), "sealing", keys.GetKeys()[0].GetId(), "keys", len(keys.GetKeys()))
	}
}

// raise allows the command that this package needs, once each node understands it.
func (k *Keeper) raise(ctx context.Context, state *clusterv1.State) {
	for _, n := range state.GetNodes() {
		if ring.IsUp(n) && n.GetCommandSet() < ring.TicketSet {
			k.waiting.Report(fmt.Errorf("tickets: %s runs %s", n.GetId(), n.GetProgram()))
			return
		}
	}
	k.waiting.Report(nil)
	if k.propose(ctx, &clusterv1.Command{CommandSet: 1, Body: &clusterv1.Command_SetCommandSet{SetCommandSet: &clusterv1.SetCommandSet{CommandSet: ring.TicketSet}}}) {
		k.deps.Log.Info("the cluster shares TLS session tickets: its nodes cannot go back to a release that does not know them", "command_set", ring.TicketSet)
	}
}

// propose reports whether a command passed. One that did not is due again.
func (k *Keeper) propose(ctx context.Context, c *clusterv1.Command) bool {
	c.Automatic, c.Actor = true, "tickets"
	result, err := k.deps.Propose(ctx, c)
	if err != nil || !ring.IsDone(result) {
		k.deps.Log.Log(slog.LevelDebug, "keys of TLS session tickets did not change", "err", err, "message", result.GetMessage())
		return false
	}
	return true
}

// Behind are the nodes that are up and do not go by the keys of a state yet, as far as
// this node hears their heartbeats.
func (k *Keeper) Behind(state *clusterv1.State) []string {
	reached := map[string]uint64{}
	for _, s := range k.deps.Fleet() {
		reached[s.Node] = s.Heartbeat.GetTicketGeneration()
	}
	behind := []string{}
	for _, n := range state.GetNodes() {
		if ring.IsUp(n) && reached[n.GetId()] != state.GetTicketKeys().GetGeneration() {
			behind = append(behind, n.GetId())
		}
	}
	return behind
}

// Rotated returns what the keys of a state become when the next one is wanted now.
func (k *Keeper) Rotated(state *clusterv1.State) (*clusterv1.Command, error) {
	if next := nextOf(state.GetTicketKeys().GetKeys()); next != nil {
		return nil, ErrUnderWay
	}
	if len(state.GetTicketKeys().GetKeys()) == 0 {
		return k.Revoked(state), nil
	}
	return command(k.vault.withNext(state, time.Now())), nil
}

// Revoked returns what they become when no ticket that was given out may be good any more.
func (k *Keeper) Revoked(state *clusterv1.State) *clusterv1.Command {
	return command(k.vault.only(state, time.Now()))
}

// command sets the keys.
func command(keys *clusterv1.TicketKeys) *clusterv1.Command {
	return &clusterv1.Command{CommandSet: ring.TicketSet, Body: &clusterv1.Command_SetTicketKeys{SetTicketKeys: &clusterv1.SetTicketKeys{TicketKeys: keys}}}
}
