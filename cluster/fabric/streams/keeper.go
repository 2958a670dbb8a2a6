package streams

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/proto/support/conditions"
)

// ErrAwaitsLeader is wrapped by the errors that end when the leader node creates or updates a stream.
var ErrAwaitsLeader = errors.New("waiting for the leader node")

// A Keeper maintains one stream. On the leader node it creates the stream and keeps the
// stream's configuration up to date. On other nodes it only reads the stream's state. A
// Keeper is not safe for concurrent use.
type Keeper struct {
	// Immutable after the first call to Reconcile.
	Name        string
	Description string // used when the stream is created
	API         func() jetstream.JetStream
	Check       func() error // validates the NATS server; may be nil
	IsLeader    func() bool  // reports whether this node creates and updates streams
	Replicas    ReplicaPolicy
	// Want returns the given configuration with hawser's settings applied. It does not set
	// the name or the replica count, and it preserves any other settings made by the
	// operator.
	Want func(have jetstream.StreamConfig) jetstream.StreamConfig
	// Found is the state that belongs to the configuration that Reconcile passes to Want.
	Found jetstream.StreamState
	// IsUsable reports whether a stream can be used even though it does not have the
	// desired configuration. If IsUsable is nil, any configuration is usable.
	IsUsable func(have, want jetstream.StreamConfig) bool
	// FreeSubjects removes this stream's subjects from obsolete streams. It may be nil.
	FreeSubjects func(context.Context) error
	Inquiry      *Inquiry // nil if the stream has no epoch, or NATS is external
	Log          *conditions.Log

	// These fields may change between calls to Reconcile.
	ReplicaCount   int  // configured replica count; if 0, the replica policy chooses
	IsBeingCreated bool // writers are waiting for a stream that may not have elected its first leader

	rate    RateMeter
	created time.Time // the creation time of the stream that rate has measured
}

// Reconcile creates or updates the stream if this node is the leader. It returns the
// current information about the stream.
func (k *Keeper) Reconcile(ctx context.Context, now time.Time) (*jetstream.StreamInfo, error) {
	if k.Check != nil {
		if err := k.Check(); err != nil {
			return nil, fmt.Errorf("stream %s: %w", k.Name, err)
		}
	}
	wasLeader := k.IsLeader()
	stream, err := k.fetchStream(ctx)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		if !k.IsLeader() {
			return nil, fmt.Errorf("stream %s does not exist yet; %w to create it", k.Name, ErrAwaitsLeader)
		}
		want := k.desiredConfig(jetstream.StreamConfig{})
		want.Description = k.Description
		created, err := k.createOrUpdateStream(ctx, now, want, 1, k.API().CreateStream, "stream created")
		if err != nil {
			return nil, err
		}
		return k.Inquiry.Run(ctx, k.API(), created)
	}
	if err != nil {
		k.Inquiry.Reset() // a stream with one replica returns without an election
		return nil, fmt.Errorf("stream %s is not responding: %w", k.Name, ExplainError(err))
	}
	info := stream.CachedInfo()
	if !IsFromLeader(info.Cluster) {
		return nil, fmt.Errorf("stream %s %w", k.Name, ErrLeaderless)
	}
	if IsRestoring(info.Config) {
		return nil, k.discardIncomplete(ctx, wasLeader)
	}
	// The inquiry precedes any update, which could otherwise bring back the old epoch.
	if info, err = k.Inquiry.Run(ctx, k.API(), info); err != nil {
		return nil, err
	}
	k.Found = info.State
	have, want := info.Config, k.desiredConfig(info.Config)
	hasAllReplicas := ReplicaSetOf(info, 0).Up() >= have.Replicas
	if k.ReplicaCount == 0 && hasAllReplicas {
		// Do not scale down while all replicas are online. The server count can be several
		// seconds old, and may not include a server that has just joined.
		want.Replicas = max(want.Replicas, have.Replicas)
	}
	switch {
	case isSame(have, want):
		return info, nil
	case !k.IsLeader() && (k.IsUsable == nil || k.IsUsable(have, want)):
		return info, nil // only the leader node updates the stream's limits
	case !k.IsLeader():
		return nil, fmt.Errorf("stream %s is not configured for hawser; %w to update it", k.Name, ErrAwaitsLeader)
	case have.Storage != want.Storage:
		return nil, fmt.Errorf("cannot change the storage of stream %s from %v to %v: delete the stream (which discards its history) or use a different stream name", k.Name, have.Storage, want.Storage)
	}
	changed, err := k.createOrUpdateStream(ctx, now, want, have.Replicas, k.API().UpdateStream, "")
	if HasCode(err, CodeMoving) && (k.IsUsable == nil || k.IsUsable(have, want)) {
		return info, nil // NATS cannot change the replica count while a replica is being moved, so retry at a later check
	}
	if want.Replicas = have.Replicas; err != nil && k.ReplicaCount == 0 && isSame(have, want) {
		return info, nil // the stream works with its present replicas; a server that has just joined may not accept streams yet
	}
	if err == nil && !isSame(have, changed.Config) {
		k.Log.Info("stream updated", "stream", k.Name, "replicas", changed.Config.Replicas)
	}
	return changed, err
}

// resendInterval is how often a request for stream information is repeated during one
// check. The first election of a new stream is much faster than a later one.
const resendInterval, newStreamResendInterval = time.Second, 100 * time.Millisecond

// fetchStream requests information about the stream repeatedly until one request completes.
// A request that is sent while there is no leader never receives a response, even after a
// new leader is elected.
func (k *Keeper) fetchStream(ctx context.Context) (stream jetstream.Stream, err error) {
	found, once := make(chan struct{}), sync.Once{}
	asking, cancel := context.WithCancel(ctx)
	var requests sync.WaitGroup
	defer requests.Wait()
	defer cancel()
	ticker := time.NewTicker(resendInterval)
	defer ticker.Stop()
	if k.IsBeingCreated {
		ticker.Reset(newStreamResendInterval)
	}
	for {
		requests.Go(func() {
			s, e := k.API().Stream(asking, k.Name)
			once.Do(func() { stream, err = s, e; close(found) })
		})
		select {
		case <-found:
			return stream, err
		case <-ticker.C:
		}
	}
}

// Update applies a new configuration to the stream.
func (k *Keeper) Update(ctx context.Context, to jetstream.StreamConfig) (*jetstream.StreamInfo, error) {
	changed, err := k.API().UpdateStream(ctx, to)
	if err != nil {
		return nil, k.explainRejection(to, err)
	}
	return changed.CachedInfo(), nil
}

// ReplicaSetAt returns the state of the stream's replicas according to info. The time
// argument is when info was fetched.
func (k *Keeper) ReplicaSetAt(info *jetstream.StreamInfo, now time.Time) ReplicaSet {
	if !info.Created.Equal(k.created) { // restored messages would count as a burst of publications
		k.rate, k.created = RateMeter{}, info.Created
	}
	return ReplicaSetOf(info, k.rate.Next(info.State, now))
}

func (k *Keeper) desiredConfig(have jetstream.StreamConfig) jetstream.StreamConfig {
	want := k.Want(have)
	want.Name, want.Replicas = k.Name, k.Replicas.Want(k.ReplicaCount, have.Replicas)
	return want
}

// isSame reports whether two configurations are equal. It ignores the metadata entries that
// NATS adds.
func isSame(a, b jetstream.StreamConfig) bool {
	sameMetadata := maps.Equal(withoutServerKeys(a.Metadata), withoutServerKeys(b.Metadata))
	a.Metadata, b.Metadata = nil, nil
	return sameMetadata && reflect.DeepEqual(a, b)
}

func withoutServerKeys(metadata map[string]string) map[string]string {
	metadata = maps.Clone(metadata)
	maps.DeleteFunc(metadata, func(key, _ string) bool { return strings.HasPrefix(key, "_nats") })
	return metadata
}

// createOrUpdateStream creates or updates the stream by calling the send function. If
// another stream uses the same subjects, createOrUpdateStream removes the subjects from
// that stream and tries again. On success, it logs the given message unless the message is
// empty.
func (k *Keeper) createOrUpdateStream(ctx context.Context, now time.Time, want jetstream.StreamConfig, least int,
	send func(context.Context, jetstream.StreamConfig) (jetstream.Stream, error), done string) (*jetstream.StreamInfo, error) {
	stream, err := k.Replicas.Apply(ctx, now, k.ReplicaCount, least, want, send)
	if HasCode(err, CodeOverlap) && k.FreeSubjects != nil {
		if err := k.FreeSubjects(ctx); err != nil {
			return nil, err
		}
		stream, err = k.Replicas.Apply(ctx, now, k.ReplicaCount, least, want, send)
	}
	if err != nil {
		return nil, k.explainRejection(want, err)
	}
	info := stream.CachedInfo()
	if done != "" {
		k.Log.Info(done, "stream", k.Name, "replicas", info.Config.Replicas)
	}
	return info, nil
}

// explainRejection adds advice for the operator to a JetStream API error.
func (k *Keeper) explainRejection(want jetstream.StreamConfig, err error) error {
	var api *jetstream.APIError
	if !errors.As(err, &api) {
		return fmt.Errorf("stream %s: %w", k.Name, ExplainError(err))
	}
	switch api.ErrorCode {
	case CodeOverlap:
		return fmt.Errorf("stream %s: subjects %q overlap with a stream that hawser did not create; delete the other stream or change its subjects: %w", k.Name, strings.Join(want.Subjects, " "), err)
	case CodeNoResources, CodeOutOfStorage, CodeOutOfMemory:
		return fmt.Errorf("stream %s: NATS cannot reserve %d bytes of storage; increase the NATS storage limit, or free up storage by lowering stream size limits or deleting unused streams: %w", k.Name, want.MaxBytes, err)
	case CodeNoPeers:
		return fmt.Errorf("stream %s: not enough NATS servers are available: %w", k.Name, err)
	case CodeNotClustered:
		return fmt.Errorf("stream %s: %d replicas require a NATS cluster, but this server is standalone; set replicas: 1 in the channel rule: %w", k.Name, k.ReplicaCount, err)
	}
	return fmt.Errorf("stream %s: %w", k.Name, err)
}
