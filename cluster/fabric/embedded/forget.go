package embedded

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
	"hawser/proto/support/ticks"
)

// This file ends what the store remembers of a stream: the server's loss, and the count of a replica that has gone.

// forgetInterval is how often the counts of deleted and moved replicas are removed.
const forgetInterval = time.Minute

// forgetLoop forgets the marker's loss as soon as every stream has accounted for it.
func (e *Server) forgetLoop(ctx context.Context) {
	w := &e.witness
	for round := 0; w.marker.pendingLoss() != ""; round++ {
		if !ticks.Sleep(ctx, reviewBackoff.Delay(round)) {
			return
		}
		if suspects, err := e.listSuspects(ctx); err == nil && len(suspects) == 0 {
			w.marker.forgetLoss()
		} else {
			e.eachGone(ctx, suspects, w.settle)
		}
	}
	for range ticks.Each(ctx, forgetInterval) {
		e.eachGone(ctx, w.marker.counts.names(), w.marker.counts.remove)
	}
}

// listSuspects returns the streams to which the loss still applies. The first call asks the JetStream leader, because
// the loss may have taken a stream's whole directory. Later streams keep their epochs.
func (e *Server) listSuspects(ctx context.Context) (names []string, err error) {
	w := &e.witness
	w.mu.Lock()
	isListed := w.suspects != nil
	w.mu.Unlock()
	listed := map[string]bool{}
	if !isListed {
		ctx, cancel := context.WithTimeout(ctx, reviewRequestTimeout)
		defer cancel()
		list := w.api.StreamNames(ctx)
		for name := range list.Name() {
			listed[name] = strings.HasPrefix(name, streams.Prefix(e.cfg.Prefix))
		}
		if list.Err() != nil {
			return nil, list.Err()
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if !isListed {
		for name := range w.settled {
			delete(listed, name)
		}
		w.suspects, w.settled = listed, nil
	}
	for name, isSuspect := range w.suspects {
		if isSuspect {
			names = append(names, name)
		}
	}
	return names, nil
}

// settle records that the marker's loss no longer applies to a stream.
func (w *witness) settle(stream string) {
	isPending := w.marker.pendingLoss() != ""
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.suspects, stream)
	if isPending && w.suspects == nil {
		if w.settled == nil {
			w.settled = map[string]bool{}
		}
		w.settled[stream] = true
	}
}

// eachGone calls fn for each of the streams that has been deleted, or has no replica on this server according to its leader.
func (e *Server) eachGone(ctx context.Context, names []string, fn func(name string)) {
	for _, name := range names {
		if e.witness.find(name) != nil || ctx.Err() != nil || !e.server.JetStreamEnabled() {
			continue
		}
		info, err := e.witness.fetchInfo(ctx, name)
		isDeleted := errors.Is(err, jetstream.ErrStreamNotFound) && findStream(e.server.GlobalAccount(), name) == nil
		if isDeleted || err == nil && !e.isMember(info) {
			fn(name)
		}
	}
}
