package live

import (
	"context"
	"slices"

	"hawser/cluster/fabric/live/republish"
)

// This file decides which missed messages cannot be fetched, because no node has numbered them. On external NATS,
// that can be any message. On embedded servers, it is only what a backend's own stream republishes.

// newWatcher returns the value of Delivery.republished.
func (d *Delivery) newWatcher() *republish.Watcher {
	s := &d.endpoint.Subjects
	return republish.New(republish.Config{
		OwnPrefix: s.Stream,
		Subjects:  []string{s.Fire + "*.>", s.User + "*.>", s.Session + "*.>"},
		OnMissed:  d.recordLossOn,
	})
}

// repairsNothing reports whether unnumbered messages may arrive on every subject.
func (d *Delivery) repairsNothing() bool { return !d.cfg.IsNumbered || d.cfg.IsExternal }

// watchesStreams reports whether the node must know the backends' streams.
func (d *Delivery) watchesStreams() bool { return d.cfg.HasJetStream && !d.repairsNothing() }

// hasUnnumbered reports whether a source of unnumbered messages is known.
func (d *Delivery) hasUnnumbered() bool {
	return d.repairsNothing() || len(d.republished.Filters()) > 0
}

// RepairsAll reports whether every message that can be sent to this node can be fetched again. It waits for
// JetStream if the node has not read all streams yet, and returns false if ctx ends first.
func (d *Delivery) RepairsAll(ctx context.Context) bool {
	isKnown := !d.watchesStreams() || d.republished.Complete(ctx) == nil
	return isKnown && !d.hasUnnumbered()
}

// handleBreak is called when a broken connection may have dropped messages on any subject.
func (d *Delivery) handleBreak() {
	if d.repairsNothing() {
		d.RecordLossOfAll()
	}
	for _, filter := range d.republished.Filters() {
		d.recordLossOn(filter)
	}
}

// handleOverflow is called when a full lane drops messages on a subject.
func (d *Delivery) handleOverflow(subject string) {
	matches := func(filter string) bool { return republish.Overlap(filter, subject) }
	if d.repairsNothing() || slices.ContainsFunc(d.republished.Filters(), matches) {
		d.RecordLoss(subject)
	}
}
