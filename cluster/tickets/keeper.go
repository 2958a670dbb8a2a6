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
	"hawser/proto/support/wakeup"
)

// checkInterval is how often the leader checks whether the ticket keys need to change.
const checkInterval = 5 * time.Second

// ErrRotationInProgress is returned if a rotation is requested before the previous rotation
// has finished.
var ErrRotationInProgress = errors.New(
	"a key rotation is already in progress; the new key will be in use within about a minute",
)

// Deps holds the dependencies of a Keeper. All fields are required. Only Propose may block.
type Deps struct {
	// Secret is used to encrypt the ticket keys and must be the same on every node. See Keeper.SetSecret.
	Secret string
	// View returns this node's current view of the ring. Changed returns a channel that is
	// closed when the ring next changes.
	View    func() *ring.View
	Changed func() <-chan struct{}
	// Leads reports whether this node is the leader.
	Leads func() bool
	// Propose commits a command. It is called only on the leader.
	Propose func(ctx context.Context, c *clusterv1.Command) (*clusterv1.Result, error)
	// Fleet returns the status of every node, as seen by the leader.
	Fleet func() []health.Status
	// Use installs the keys in this node's TLS configuration. The first key encrypts new
	// tickets.
	Use func(keys [][32]byte)
	Log *conditions.Log
}

// Keeper installs the cluster's ticket keys on this node. While this node is the leader,
// the Keeper also rotates the keys.
type Keeper struct {
	// These fields do not change after New returns.
	deps          Deps
	wake          chan struct{}         // signals a new secret to Run; capacity 1, never closed
	unwrapFailure *conditions.Condition // reported if this node cannot decrypt some of the ticket keys

	vault      atomic.Pointer[vault] // replaced by SetSecret
	generation atomic.Uint64         // generation number of the keys last passed to Deps.Use

	// Owned by Run.
	used      *clusterv1.TicketKeys // the ticket keys that the ring contained at the last check
	usedVault *vault                // the vault at the last check
}

// New returns a Keeper, which is inactive until Run is called.
func New(d Deps) (*Keeper, error) {
	k := &Keeper{deps: d, wake: make(chan struct{}, 1),
		unwrapFailure: d.Log.New(conditions.Kind{
			Began: "cannot resume TLS sessions from other nodes; set the same auth.resume_secret on all nodes",
			Grace: conditions.DefaultGrace,
		}),
	}
	return k, k.SetSecret(d.Secret)
}

// SetSecret replaces the secret. The installed keys stay in use until the leader has created a key
// with the new secret. While the secret is empty, the Keeper neither installs nor rotates keys.
func (k *Keeper) SetSecret(secret string) error {
	v, err := newVault(secret)
	if err != nil {
		return fmt.Errorf("tickets: %w", err)
	}
	k.vault.Store(&v)
	wakeup.Send(k.wake)
	return nil
}

// Generation returns the generation number of the keys that this node uses. It returns 0 if
// k is nil or the node has not installed any of the cluster's keys.
func (k *Keeper) Generation() uint64 {
	if k == nil {
		return 0
	}
	return k.generation.Load()
}

// Run keeps this node's keys up to date and, on the leader, rotates them. It returns when
// ctx is done.
func (k *Keeper) Run(ctx context.Context) {
	ticker := ticks.New(checkInterval)
	defer ticker.Stop()
	for {
		changed := k.deps.Changed()
		k.installKeys()
		if k.deps.Leads() {
			k.proposeDue(ctx, time.Now())
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-k.wake:
		case <-ticker.C:
		}
	}
}

// installKeys installs each cluster key that this node can decrypt. If none of the keys can
// be decrypted, the current keys remain in use.
func (k *Keeper) installKeys() {
	state, v := k.deps.View().State, k.vault.Load()
	isInstalled := state.GetTicketKeys() == k.used && v == k.usedVault
	if !v.isShared || isInstalled {
		return
	}
	k.used, k.usedVault = state.GetTicketKeys(), v
	var keys [][keyBytes]byte
	var foreign error
	for _, one := range k.used.GetKeys() {
		key, err := v.unwrapKey(state.GetClusterId(), one)
		if err != nil {
			if one.GetRetiredMs() == 0 { // a retired key may date from before a change of the secret
				foreign = err
			}
			continue
		}
		keys = append(keys, key)
	}
	k.unwrapFailure.Report(foreign)
	if len(keys) > 0 {
		k.deps.Use(keys)
		k.generation.Store(k.used.GetGeneration())
	}
}

// proposeDue proposes the next change to the ticket keys, if one is due. It is called on
// the leader.
func (k *Keeper) proposeDue(ctx context.Context, now time.Time) {
	state, v := k.deps.View().State, k.vault.Load()
	if state.GetClusterId() == "" || !v.isShared {
		return
	}
	keys := v.nextKeySet(state, now, len(k.Behind(state)) == 0)
	if keys == nil {
		return
	}
	if k.propose(ctx, setKeysCommand(keys)) {
		k.deps.Log.Info("TLS session ticket keys changed",
			"generation", keys.GetGeneration(), "sealing", keys.GetKeys()[0].GetId(), "keys", len(keys.GetKeys()))
	}
}

// propose proposes a command and reports whether it succeeded. A failed command is retried
// at a later check.
func (k *Keeper) propose(ctx context.Context, c *clusterv1.Command) bool {
	c.Automatic, c.Actor = true, "tickets"
	result, err := k.deps.Propose(ctx, c)
	if err != nil || !ring.IsDone(result) {
		k.deps.Log.Log(slog.LevelDebug, "cannot change the TLS session ticket keys",
			"err", err, "message", result.GetMessage())
		return false
	}
	return true
}

// Behind returns the running nodes that are not yet using the ticket keys in the given
// state, according to their heartbeats.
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

// RotateCommand returns the command that starts a key rotation now. It returns
// ErrRotationInProgress if a rotation has already started.
func (k *Keeper) RotateCommand(state *clusterv1.State) (*clusterv1.Command, error) {
	if next := pendingKey(state.GetTicketKeys().GetKeys()); next != nil {
		return nil, ErrRotationInProgress
	}
	if len(state.GetTicketKeys().GetKeys()) == 0 {
		return k.RevokeCommand(state), nil
	}
	return setKeysCommand(k.vault.Load().withNext(state, time.Now())), nil
}

// RevokeCommand returns the command that replaces all keys, which invalidates every existing
// ticket.
func (k *Keeper) RevokeCommand(state *clusterv1.State) *clusterv1.Command {
	return setKeysCommand(k.vault.Load().replaceAll(state, time.Now()))
}

// setKeysCommand returns the command that stores the given keys in the cluster state.
func setKeysCommand(keys *clusterv1.TicketKeys) *clusterv1.Command {
	return &clusterv1.Command{
		CommandSet: ring.TicketSet,
		Body:       &clusterv1.Command_SetTicketKeys{SetTicketKeys: &clusterv1.SetTicketKeys{TicketKeys: keys}},
	}
}
