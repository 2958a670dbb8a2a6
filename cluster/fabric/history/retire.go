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
	"hawser/proto/support/conditions"
)

// madeForChannels begins the description of each stream that a class made.
const madeForChannels = "hawser: channels "

// Retirer takes their channels from the streams of classes that are gone.
type Retirer struct {
	prefix, domain string
	classes        Classes
	leads          func() bool
	log            *conditions.Log
}

// NewRetirer returns the retirer of a node.
func NewRetirer(cfg Config, log *conditions.Log) *Retirer {
	return &Retirer{prefix: cfg.Prefix, domain: cfg.JetStreamDomain, classes: cfg.Classes, leads: cfg.Leads, log: log}
}

// Loop has this node retire streams when it begins to lead.
func (r *Retirer) Loop(ctx context.Context, connection *nats.Conn) {
	api, err := streams.NewJetStream(connection, r.domain)
	if err != nil {
		r.log.Error("streams of earlier rules are not looked for", "err", err)
		return
	}
	ticker := time.NewTicker(streams.CheckEvery)
	defer ticker.Stop()
	for done := false; ; {
		if leads := r.leads(); !leads || !done {
			done = leads && r.retire(ctx, api) == nil // without JetStream there are none, and it is tried again
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// retire takes their subjects from streams of classes that are gone: they would
// go on to acknowledge publications that reach no subscriber, and NATS lets no other stream have the
// channels. What they hold stays until an operator deletes them. A class that comes
// back finds its stream, with a new epoch: it missed what came meanwhile.
func (r *Retirer) retire(ctx context.Context, api jetstream.JetStream) error {
	ctx, cancel := context.WithTimeout(ctx, streams.LookTimeout)
	defer cancel()
	wanted := make(map[string]bool)
	for _, c := range r.classes {
		if c.History {
			wanted[c.StreamName(r.prefix)] = true
		}
	}
	names := api.StreamNames(ctx, jetstream.WithStreamListSubject(r.prefix+".pub.>"))
	var errs []error
	for name := range names.Name() {
		if !wanted[name] && strings.HasPrefix(name, streams.Prefix(r.prefix)) {
			errs = append(errs, r.retireOne(ctx, api, name))
		}
	}
	return errors.Join(append(errs, names.Err())...)
}

func (r *Retirer) retireOne(ctx context.Context, api jetstream.JetStream, name string) error {
	have, err := api.Stream(ctx, name)
	if err != nil {
		return fmt.Errorf("stream %s: %w", name, streams.Plain(err))
	}
	config := have.CachedInfo().Config
	if !strings.HasPrefix(config.Description, madeForChannels) {
		return nil // hawser did not make it
	}
	config.Subjects, config.RePublish = []string{"_" + r.prefix + ".retired." + name}, nil
	if _, err := api.UpdateStream(ctx, renewed(config)); err != nil {
		return fmt.Errorf("stream %s: %w", name, err)
	}
	r.log.Warn("no channel rule has this stream any more: it gets nothing more, and can be deleted", "stream", name)
	return nil
}

// renewed is a configuration that begins another epoch.
func renewed(c jetstream.StreamConfig) jetstream.StreamConfig {
	c.Metadata = maps.Clone(c.Metadata)
	if c.Metadata == nil {
		c.Metadata = make(map[string]string)
	}
	c.Metadata[metadataEpoch] = nuid.Next()
	return c
}
