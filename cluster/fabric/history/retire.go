package history

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nuid"

	"hawser/cluster/fabric/streams"
	"hawser/proto/support/channelrule"
	"hawser/proto/support/conditions"
)

// descriptionPrefix is the start of every history stream's description. It must not change,
// because it is stored in JetStream and identifies the streams that hawser created.
const descriptionPrefix = "hawser: channels "

// retiredMargin is what a retired stream reserves in addition to its contents. It covers writes that were
// in flight, and leaves room for a snapshot if a state rule returns with a lower limit.
const retiredMargin = minStateBytes / 4

// A Retirer removes the NATS subjects from history streams whose channel class is no longer
// configured.
type Retirer struct {
	prefix, domain string
	classes        func() Classes
	isLeader       func() bool
	log            *conditions.Log
}

// NewRetirer returns a Retirer that keeps the streams of the current classes.
func NewRetirer(cfg Config, classes func() Classes, log *conditions.Log) *Retirer {
	return &Retirer{prefix: cfg.Prefix, domain: cfg.JetStreamDomain, classes: classes, isLeader: cfg.IsLeader, log: log}
}

// Loop retires obsolete streams each time this node becomes the leader or has new classes, and lowers their
// reservations as their messages expire. It runs until ctx is canceled.
func (r *Retirer) Loop(ctx context.Context, connection *nats.Conn) {
	api, err := streams.NewJetStream(connection, r.domain)
	if err != nil {
		r.log.Error("cannot check for history and state streams that belong to removed channel rules", "err", err)
		return
	}
	ticker := time.NewTicker(streams.CheckEvery)
	defer ticker.Stop()
	var kept Classes
	for done := false; ; {
		if leads, classes := r.isLeader(), r.classes(); !leads || !done || !slices.Equal(kept, classes) {
			// Retried on failure, for example if JetStream is disabled.
			kept, done = classes, leads && r.retireStreams(ctx, api) == nil
		} else {
			r.shrinkStreams(ctx, api)
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// retireStreams removes the NATS subjects from streams whose channel class is no longer
// configured. Otherwise those streams would continue to acknowledge publications that are
// never delivered. They would also prevent other streams from using the subjects.
//
// The stored messages remain until an operator deletes the stream. If the class is
// restored, the stream is reused. It then gets a new epoch, because it has missed
// publications in the meantime. Even an empty stream remains, because JetStream cannot make a deletion depend on
// the contents. A delayed request could delete what was stored after the class returned.
func (r *Retirer) retireStreams(ctx context.Context, api jetstream.JetStream) error {
	ctx, cancel := context.WithTimeout(ctx, streams.CheckTimeout)
	defer cancel()
	var errs []error
	for _, subject := range []string{r.prefix + ".pub.>", indirectRoot(r.prefix) + ">", stateRoot(r.prefix) + ">"} {
		names := api.StreamNames(ctx, jetstream.WithStreamListSubject(subject))
		for name := range names.Name() {
			if r.isObsolete(name) {
				errs = append(errs, r.retireOne(ctx, api, name))
			}
		}
		errs = append(errs, names.Err())
	}
	return errors.Join(errs...)
}

// isObsolete reports whether a stream has this cluster's prefix, but is not the shared stream of a class.
func (r *Retirer) isObsolete(name string) bool {
	isWanted := func(c Class) bool { return c.HasStream() && c.StreamName(r.prefix) == name }
	return !slices.ContainsFunc(r.classes(), isWanted) && strings.HasPrefix(name, streams.Prefix(r.prefix))
}

func (r *Retirer) retireOne(ctx context.Context, api jetstream.JetStream, name string) error {
	have, err := api.Stream(ctx, name)
	if err != nil {
		return fmt.Errorf("stream %s: %w", name, streams.ExplainError(err))
	}
	config := have.CachedInfo().Config
	if !strings.HasPrefix(config.Description, descriptionPrefix) {
		return nil // not created by hawser
	}
	if !r.isLeader() {
		return fmt.Errorf("stream %s is still in use; %w to retire it", name, streams.ErrAwaitsLeader)
	}
	var class Class
	if config.AllowRollup { // see applyState
		class.Class = channelrule.State
	}
	// The subject transform remains, because a replica that is behind still has to apply it to earlier messages.
	config.Subjects, config.RePublish = []string{RetiredSubject(r.prefix, name)}, nil
	if class.IsState() {
		config = withRetiredFloors(config, r.prefix)
	}
	if _, err := api.UpdateStream(ctx, withNewEpoch(config)); err != nil {
		return fmt.Errorf("stream %s: %w", name, err)
	}
	message := class.contents() + " stream retired because it is no longer used by any channel rule"
	if have.CachedInfo().State.Msgs == 0 {
		r.log.Info(message, "stream", name)
	} else {
		r.log.Warn(message+"; delete it with hawser channel retired delete", "stream", name)
	}
	r.shrinkOne(ctx, api, name)
	return nil
}

// shrinkStreams calls shrinkOne for the retired shared streams. reviewUnused does so for those of tenants.
func (r *Retirer) shrinkStreams(ctx context.Context, api jetstream.JetStream) {
	ctx, cancel := context.WithTimeout(ctx, streams.CheckTimeout)
	defer cancel()
	for name := range api.StreamNames(ctx, jetstream.WithStreamListSubject(RetiredSubject(r.prefix, ">"))).Name() {
		if TenantOfStream(name) == "" {
			r.shrinkOne(ctx, api, name)
		}
	}
}

// shrinkOne lowers the reservation of a retired stream to its contents. After a failure, the next periodic
// call tries again.
func (r *Retirer) shrinkOne(ctx context.Context, api jetstream.JetStream, name string) {
	classes := r.classes()
	stream, err := api.Stream(ctx, name)
	if err != nil {
		return
	}
	info := stream.CachedInfo()
	have, want := info.Config, info.Config
	want.MaxBytes = int64(info.State.Bytes) + retiredMargin
	if !slices.Contains(have.Subjects, RetiredSubject(r.prefix, name)) ||
		have.MaxBytes-want.MaxBytes < retiredMargin || !canShrink(info) {
		return
	}
	if hasDerivedSizeLimit(have) {
		want = withSizeLimit(have, want)
	}
	// The rule may have returned during the request.
	if r.isLeader() && r.isObsolete(name) && slices.Equal(classes, r.classes()) {
		_, _ = api.UpdateStream(ctx, want)
	}
}

// canShrink reports whether no replica can need more storage than the stream now uses. A replica that is
// behind also stores the messages that have since been removed, and would discard others to make room.
func canShrink(info *jetstream.StreamInfo) bool {
	if !streams.IsFromLeader(info.Cluster) || streams.IsRestoring(info.Config) {
		return false
	}
	isBehind := func(p *jetstream.PeerInfo) bool { return !p.Current || p.Lag > 0 }
	return info.Cluster == nil || info.State.Msgs == info.State.LastSeq ||
		!slices.ContainsFunc(info.Cluster.Replicas, isBehind)
}

// RetiredSubject returns the subject that marks a retired stream. Nothing is published on it.
func RetiredSubject(prefix, stream string) string { return "_" + prefix + ".retired." + stream }

// withNewEpoch returns a copy of c that starts a new epoch when it is applied.
func withNewEpoch(c jetstream.StreamConfig) jetstream.StreamConfig {
	c.Metadata = maps.Clone(c.Metadata)
	if c.Metadata == nil {
		c.Metadata = make(map[string]string)
	}
	c.Metadata[metadataEpoch] = nuid.Next()
	return c
}
