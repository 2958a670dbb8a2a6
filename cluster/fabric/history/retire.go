package history

import (
	"context"
	"errors"
	"fmt"
	"maps"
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
	classes        Classes
	isLeader       func() bool
	log            *conditions.Log
}

// NewRetirer returns a Retirer for the classes in cfg.
func NewRetirer(cfg Config, log *conditions.Log) *Retirer {
	return &Retirer{prefix: cfg.Prefix, domain: cfg.JetStreamDomain, classes: cfg.Classes, isLeader: cfg.IsLeader, log: log}
}

// Loop retires obsolete streams each time this node becomes the leader. It runs until ctx
// is canceled.
func (r *Retirer) Loop(ctx context.Context, connection *nats.Conn) {
	api, err := streams.NewJetStream(connection, r.domain)
	if err != nil {
		r.log.Error("cannot check for history and state streams that belong to removed channel rules", "err", err)
		return
	}
	ticker := time.NewTicker(streams.CheckEvery)
	defer ticker.Stop()
	for done := false; ; {
		if leads := r.isLeader(); !leads || !done {
			done = leads && r.retireStreams(ctx, api) == nil // retried on failure, for example if JetStream is disabled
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
	wanted := make(map[string]bool)
	for _, c := range r.classes {
		if c.HasStream() {
			wanted[c.StreamName(r.prefix)] = true
		}
	}
	var errs []error
	for _, subject := range []string{r.prefix + ".pub.>", indirectRoot(r.prefix) + ">", stateRoot(r.prefix) + ">"} {
		names := api.StreamNames(ctx, jetstream.WithStreamListSubject(subject))
		for name := range names.Name() {
			if !wanted[name] && strings.HasPrefix(name, streams.Prefix(r.prefix)) {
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
	var class Class
	if len(config.Subjects) > 0 && strings.HasPrefix(config.Subjects[0], stateRoot(r.prefix)) {
		class.Class = channelrule.State
	}
	config.Subjects, config.RePublish, config.SubjectTransform = []string{"_" + r.prefix + ".retired." + name}, nil, nil
	if _, err := api.UpdateStream(ctx, withNewEpoch(config)); err != nil {
		return fmt.Errorf("stream %s: %w", name, err)
	}
	r.log.Warn(class.contents()+" stream retired because it is no longer used by any channel rule; the stream can be deleted", "stream", name)
	return nil
}

// withNewEpoch returns a copy of c that starts a new epoch when it is applied.
func withNewEpoch(c jetstream.StreamConfig) jetstream.StreamConfig {
	c.Metadata = maps.Clone(c.Metadata)
	if c.Metadata == nil {
		c.Metadata = make(map[string]string)
	}
	c.Metadata[metadataEpoch] = nuid.Next()
	return c
}
