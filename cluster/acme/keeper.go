package acme

import (
	"context"
	"crypto/cipher"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"hawser/cluster/nodecall"
	"hawser/cluster/regions"
	"hawser/cluster/shared"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

const (
	stepInterval = time.Second
	// exchangeInterval is the time between two exchanges of a node with the leader.
	exchangeInterval = 10 * time.Second
	// startWait limits how long a node without a certificate delays its readiness while it
	// tries to fetch the certificate from the cluster.
	startWait = 15 * time.Second
)

// Deps holds the dependencies of a Keeper. Only Call and Links may block.
type Deps struct {
	// Self is this node's ID.
	Self string
	// File is the path of the state file.
	File string
	// Secret protects exchanges and must be the same on every node. If it is empty, all
	// exchanges fail.
	Secret string
	// IsPaused reports whether the secret may be outdated. The Keeper then starts no exchange and no
	// order, because it might not find the certificate that the cluster has. It may be nil.
	IsPaused func() bool
	// Leader returns the ID of the Raft leader, if it is known.
	Leader func() (id string, ok bool)
	// Nodes returns the IDs of the running nodes, which may include this node.
	Nodes func() []string
	// Call passes a request to Keeper.Exchange on another node and returns the response.
	Call func(ctx context.Context, node string, request []byte) ([]byte, error)
	// Links reaches the linked regions. It is nil if the cluster is not a named region.
	Links regions.Links
	// Ready returns nil if load balancers send connections to this node.
	Ready func() error
	// Fallback provides the certificate until the CA has issued one. If it is nil, a
	// self-signed certificate is used.
	Fallback func(*tls.ClientHelloInfo) (*tls.Certificate, error)
	Log      *conditions.Log
}

// Keeper provides the cluster's certificate to this node. While this node is the leader, the
// Keeper also orders and renews the certificate.
type Keeper struct {
	// Immutable after New.
	deps    Deps
	now     func() time.Time
	problem *conditions.Condition
	expired *conditions.Condition

	limitAttempt func(context.Context) (context.Context, context.CancelFunc)

	sealing          atomic.Pointer[cipher.AEAD] // replaced by SetSecret
	state            *shared.Value[state]
	started          atomic.Bool   // see Ready
	issued, failed   atomic.Uint64 // orders by this node
	httpLimitReached atomic.Uint64 // see Status

	mu          sync.Mutex
	config      Config                      // guarded by mu
	peers       map[string]needs            // guarded by mu; the needs of other nodes, by node ID
	foreign     map[string]regionChallenges // guarded by mu; by region
	retry       time.Time                   // guarded by mu; start time of the last order before the last SetConfig
	exchangeAt  time.Time                   // guarded by mu; time of the next exchange with the leader
	exchangeErr error                       // guarded by mu; set if exchanges with the leader keep failing

	// Owned by Run.
	firstStep    time.Time
	readySince   time.Time // zero while Deps.Ready returns an error
	failingSince time.Time // zero unless the last attempt to reach the other nodes failed
}

// New returns a Keeper that serves the certificate in the state file, if there is one. A
// damaged file is logged and ignored, because the cluster or the CA can replace its contents.
func New(c Config, d Deps) (*Keeper, error) {
	sealing, err := newSealing(d.Secret)
	if err == nil && d.Fallback == nil {
		d.Fallback, err = newPlaceholder()
	}
	if err != nil {
		return nil, fmt.Errorf("acme: %w", err)
	}
	k := &Keeper{deps: d, now: time.Now, config: c, peers: map[string]needs{},
		foreign: map[string]regionChallenges{}, limitAttempt: limitAttempt,
		problem: d.Log.New(conditions.Kind{Began: "the ACME certificate needs attention", Over: "the ACME certificate is up to date"}, "node", d.Self)}
	k.sealing.Store(&sealing)
	k.expired = d.Log.New(conditions.Kind{Began: "the ACME certificate has expired, so clients cannot connect", Over: "the expired ACME certificate has been replaced", Level: slog.LevelError}, "node", d.Self)
	k.state, err = shared.Open(shared.Config[state]{
		Merge:    k.merge,
		Exchange: nodecall.Method[[]byte, *state]{Request: nodecall.Bytes, Response: nodecall.Codec[*state]{Decode: k.openMessage}},
		Transport: func(ctx context.Context, node, _ string, request []byte) ([]byte, error) {
			return d.Call(ctx, node, request)
		},
		File:   d.File,
		Stored: fileCodec,
	})
	if err != nil {
		d.Log.Warn("cannot read the stored ACME certificate; the node will fetch or order a certificate", "file", d.File, "err", err)
	}
	return k, nil
}

// SetConfig replaces the configuration. It does not affect an order that has already started.
// If the last order has failed, the leader retries without the backoff, because the operator may
// have corrected a cause outside the configuration, such as a DNS record.
func (k *Keeper) SetConfig(c Config) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.config, k.exchangeAt, k.retry = c, time.Time{}, k.state.Load().Orders.StartedAt
}

// SetSecret replaces Deps.Secret. The certificate is not affected, because only exchanges are encrypted.
func (k *Keeper) SetSecret(secret string) error {
	sealing, err := newSealing(secret)
	if err != nil {
		return fmt.Errorf("acme: %w", err)
	}
	k.sealing.Store(&sealing)
	return nil
}

func (k *Keeper) currentSealing() cipher.AEAD { return *k.sealing.Load() }

func (k *Keeper) currentConfig() Config {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.config
}

var errFetching = errors.New("acme: fetching the certificate from the cluster")

// Ready returns an error while a new node is fetching the cluster's certificate. If the cluster
// has no certificate, Ready returns nil, because load balancers must pass the CA's challenge
// to the node. A nil Keeper is always ready.
func (k *Keeper) Ready() error {
	if k == nil || k.started.Load() || k.state.Load().Certificate.pair != nil {
		return nil
	}
	return errFetching
}

// Run keeps the certificate up to date until ctx is done.
func (k *Keeper) Run(ctx context.Context) {
	if k.deps.Links != nil {
		defer k.deps.Links.Listen(challengesSubject, k.receiveChallenges)()
	}
	for range ticks.Each(ctx, stepInterval) {
		if k.step(ctx); ctx.Err() == nil {
			k.logProblems()
		}
	}
}

func (k *Keeper) logProblems() {
	status := k.Status()
	k.problem.Report(status.Problem)
	if !status.Expires.IsZero() && k.now().After(status.Expires) {
		k.expired.Report(errors.New(k.state.Load().Certificate.describeExpiry(k.now())))
	} else {
		k.expired.Report(nil)
	}
}

// step does the work that is currently due.
func (k *Keeper) step(ctx context.Context) {
	if k.deps.IsPaused != nil && k.deps.IsPaused() {
		return
	}
	now := k.now()
	if k.firstStep.IsZero() {
		k.firstStep = now
	}
	if now.Sub(k.firstStep) >= startWait {
		k.started.Store(true)
	}
	if k.deps.Ready() != nil {
		k.readySince = time.Time{}
	} else if k.readySince.IsZero() {
		k.readySince = now
	}
	k.state.RetrySave()
	switch leader, ok := k.deps.Leader(); {
	case !ok:
	case leader == k.deps.Self:
		k.lead(ctx)
	default:
		k.follow(ctx, leader)
	}
}

// update applies a change to a copy of the state, saves the copy and starts to use it. The
// change takes effect even if the file cannot be written.
func (k *Keeper) update(change func(*state)) {
	k.state.Update(func(own *state) *state {
		next := *own
		change(&next)
		return &next
	})
}

func (k *Keeper) logCertificate(message string, c certificate) {
	k.deps.Log.Info(message, "node", k.deps.Self, "names", c.pair.Leaf.DNSNames, "expires", c.pair.Leaf.NotAfter)
}

// updateOrders changes the order state and gives it a new version.
func (k *Keeper) updateOrders(change func(*orders)) {
	k.update(func(s *state) {
		change(&s.Orders)
		s.Orders.Version = nextVersion(s.Orders.Version, k.now())
	})
}
