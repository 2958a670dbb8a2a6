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

// Loop retires obsolete streams each time this node becomes the leader or has new classes. It runs until ctx
// is canceled.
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
			kept, done = classes, leads && r.retireStreams(ctx, api) == nil // retried on failure, for example if JetStream is disabled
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
// publications in the meantime.
func (r *Retirer) retireStreams(ctx context.Context, api jetstream.JetStream) error {
	ctx, cancel := context.WithTimeout(ctx, streams.CheckTimeout)
	defer cancel()
	var errs []error
	for _, subject := range []string{r.prefix + ".pub.>", indirectRoot(r.prefix) + ">", stateRoot(r.prefix) + ">"} {
		names := api.StreamNames(ctx, jetstream.WithStreamListSubject(subject))
		for name := range names.Name() {
			isWanted := func(c Class) bool { return c.HasStream() && c.StreamName(r.prefix) == name }
			if !slices.ContainsFunc(r.classes(), isWanted) && strings.HasPrefix(name, streams.Prefix(r.prefix)) {
				errs = append(errs, r.retireOne(ctx, api, name))
			}
		}
		errs = append(errs, names.Err())
	}
	return errors.Join(errs...)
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
	if len(config.Subjects) > 0 && strings.HasPrefix(config.Subjects[0], stateRoot(r.prefix)) {
		class.Class = channelrule.State
	}
	config.Subjects, config.RePublish, config.SubjectTransform = []string{RetiredSubject(r.prefix, name)}, nil, nil
	if _, err := api.UpdateStream(ctx, withNewEpoch(config)); err != nil {
		return fmt.Errorf("stream %s: %w", name, err)
	}
	r.log.Warn(class.contents()+" stream retired because it is no longer used by any channel rule; the stream can be deleted", "stream", name)
	return nil
}

// RetiredSubject returns the only subject of a retired stream. Nothing is published on it.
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
