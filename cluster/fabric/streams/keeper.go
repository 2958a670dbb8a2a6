package streams

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/proto/support/conditions"
)

// Keeper makes a stream and keeps it as it is wanted, on the node that leads. On the
// others it only looks. It belongs to one goroutine.
type Keeper struct {
	// Immutable after the first Look.
	Name        string
	Description string // of a stream that is made
	API         func() jetstream.JetStream
	Check       func() error // why the NATS server will not do; nil: it is not asked
	Leads       func() bool  // this node makes and changes streams
	Copies      int          // as configured; 0: see Replicas
	Replicas    Replicas
	// Want returns have with all that the configuration decides, but the name and
	// the number of copies. What it does not decide stays the operator's.
	Want func(have jetstream.StreamConfig) jetstream.StreamConfig
	// Serves reports whether a stream can be used that is not as wanted; nil: it can.
	Serves func(have, want jetstream.StreamConfig) bool
	// Free takes the subjects from streams that had them before; nil: none had.
	Free func(context.Context) error
	Log  *conditions.Log

	flow Flow
}

// Look returns the stream as it is after this node did what it may.
func (k *Keeper) Look(ctx context.Context, now time.Time) (*jetstream.StreamInfo, error) {
	if k.Check != nil {
		if err := k.Check(); err != nil {
			return nil, fmt.Errorf("stream %s: %w", k.Name, err)
		}
	}
	stream, err := k.find(ctx)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		if !k.Leads() {
			return nil, fmt.Errorf("there is no stream %s yet; the node that leads makes it", k.Name)
		}
		want := k.want(jetstream.StreamConfig{})
		want.Description = k.Description
		return k.apply(ctx, now, want, 1, k.API().CreateStream, "stream created")
	}
	if err != nil {
		return nil, fmt.Errorf("stream %s does not answer: %w", k.Name, Plain(err))
	}
	info := stream.CachedInfo()
	if !IsOfLeader(info.Cluster) {
		return nil, fmt.Errorf("stream %s %w", k.Name, ErrLeaderless)
	}
	have, want := info.Config, k.want(info.Config)
	switch {
	case isSame(have, want):
		return info, nil
	case !k.Leads() && (k.Serves == nil || k.Serves(have, want)):
		return info, nil // the limits are the leading node's business
	case !k.Leads():
		return nil, fmt.Errorf("stream %s is not set up for hawser; the node that leads does it", k.Name)
	case have.Storage != want.Storage:
		return nil, fmt.Errorf("stream %s is kept in %v and cannot change to %v: delete it (its history is lost), or give the class another Name", k.Name, have.Storage, want.Storage)
	}
	changed, err := k.apply(ctx, now, want, have.Replicas, k.API().UpdateStream, "")
	if HasCode(err, CodeMoving) && (k.Serves == nil || k.Serves(have, want)) {
		return info, nil // NATS does not change the number of replicas during a move; a later check does
	}
	if err == nil && !isSame(have, changed.Config) {
		k.Log.Info("stream updated", "stream", k.Name, "replicas", changed.Config.Replicas)
	}
	return changed, err
}

// askEvery is the time between two requests for one look.
const askEvery = time.Second

// find asks for the stream until one of its requests is answered: while there is no
// leader nobody answers, and the next one knows of no earlier request.
func (k *Keeper) find(ctx context.Context) (stream jetstream.Stream, err error) {
	found, once := make(chan struct{}), sync.Once{}
	asking, cancel := context.WithCancel(ctx)
	var requests sync.WaitGroup
	defer requests.Wait()
	defer cancel()
	ticker := time.NewTicker(askEvery)
	defer ticker.Stop()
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

// Update changes the stream to a configuration.
func (k *Keeper) Update(ctx context.Context, to jetstream.StreamConfig) (*jetstream.StreamInfo, error) {
	changed, err := k.API().UpdateStream(ctx, to)
	if err != nil {
		return nil, k.refused(to, err)
	}
	return changed.CachedInfo(), nil
}

// CopiesAt returns where the copies are by info, the state of the stream now.
func (k *Keeper) CopiesAt(info *jetstream.StreamInfo, now time.Time) Copies {
	return CopiesOf(info, k.flow.Next(info.State, now))
}

func (k *Keeper) want(have jetstream.StreamConfig) jetstream.StreamConfig {
	want := k.Want(have)
	want.Name, want.Replicas = k.Name, k.Replicas.Want(k.Copies, have.Replicas)
	return want
}

// isSame reports whether two configurations differ in nothing but what NATS notes in
// their metadata.
func isSame(a, b jetstream.StreamConfig) bool {
	a.Metadata, b.Metadata = nil, nil
	return reflect.DeepEqual(a, b)
}

// apply makes or changes the stream with send, and frees its subjects before if
// another stream has them. done is logged; "": nothing is.
func (k *Keeper) apply(ctx context.Context, now time.Time, want jetstream.StreamConfig, least int,
	send func(context.Context, jetstream.StreamConfig) (jetstream.Stream, error), done string) (*jetstream.StreamInfo, error) {
	stream, err := k.Replicas.Apply(ctx, now, k.Copies, least, want, send)
	if HasCode(err, CodeOverlap) && k.Free != nil {
		if err := k.Free(ctx); err != nil {
			return nil, err
		}
		stream, err = k.Replicas.Apply(ctx, now, k.Copies, least, want, send)
	}
	if err != nil {
		return nil, k.refused(want, err)
	}
	info := stream.CachedInfo()
	if done != "" {
		k.Log.Info(done, "stream", k.Name, "replicas", info.Config.Replicas)
	}
	return info, nil
}

// refused says what to do about an answer of the JetStream API.
func (k *Keeper) refused(want jetstream.StreamConfig, err error) error {
	var api *jetstream.APIError
	if !errors.As(err, &api) {
		return fmt.Errorf("stream %s: %w", k.Name, Plain(err))
	}
	switch api.ErrorCode {
	case CodeOverlap:
		return fmt.Errorf("stream %s: another stream, which hawser did not make, has subjects of %q: change its subjects, or delete it: %w", k.Name, strings.Join(want.Subjects, " "), err)
	case CodeNoResources, CodeOutOfStorage:
		return fmt.Errorf("stream %s: NATS has no room for %d bytes: raise its store limit, lower MaxBytes, or delete streams that no rule has any more: %w", k.Name, want.MaxBytes, err)
	case CodeNoPeers:
		return fmt.Errorf("stream %s: NATS has too few servers up: %w", k.Name, err)
	case CodeNotClustered:
		return fmt.Errorf("stream %s: %d replicas want a NATS cluster, and this server is none: set replicas: 1 in the channel rule: %w", k.Name, k.Copies, err)
	}
	return fmt.Errorf("stream %s: %w", k.Name, err)
}
