package embedded

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"hawser/cluster/fabric/streams"
	"hawser/proto/support/backoff"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

const (
	// parallelReviews is the number of streams that are reviewed at once.
	parallelReviews = 16
	// reviewRequestTimeout is short because NATS ignores the requests that arrive during an election.
	reviewRequestTimeout = time.Second
	// reviewPoll is how often a review checks the progress of the local replica.
	reviewPoll = 20 * time.Millisecond
)

var reviewBackoff = backoff.Policy{First: 20 * time.Millisecond, Max: time.Second}

var errCatchingUp = errors.New("this server's replica is catching up")

// A reviewer makes this server's replicas trustworthy again after a power loss. It also covers the
// streams that no node uses at present.
type reviewer struct {
	*Server
	api       jetstream.JetStream
	inquiries map[string]*streams.Inquiry // of the streams under review
}

// reviewLoop reviews the streams that the witness lists, until ctx is canceled.
func (e *Server) reviewLoop(ctx context.Context) {
	if ticks.Await(ctx, reviewPoll, e.running.Load) != nil || e.witness.connection == nil {
		return
	}
	var announcing sync.WaitGroup
	defer announcing.Wait()
	announcing.Go(func() { e.announceLoop(ctx) })
	stuck := e.log.New(conditions.Kind{
		Began: "cannot finish checking the streams after a power loss",
		Over:  "finished checking the streams after a power loss",
		Grace: time.Minute,
	})
	r := reviewer{Server: e, inquiries: map[string]*streams.Inquiry{}}
	r.api, _ = jetstream.New(e.witness.connection) // fails only for invalid options
	for pause := time.Duration(0); ticks.Sleep(ctx, pause); {
		err := r.reviewAll(ctx)
		stuck.Report(err)
		pause = reviewBackoff.Next(pause)
		if left := e.witness.remaining(); err != nil || len(left) > 0 {
			continue
		}
		clear(r.inquiries)
		select {
		case <-ctx.Done():
			return
		case <-e.witness.kick:
			pause = 0
		}
	}
}

func (r *reviewer) reviewAll(ctx context.Context) error {
	if r.witness.needsList() {
		if err := r.listSuspects(ctx); err != nil {
			return fmt.Errorf("cannot list the streams: %w", streams.ExplainError(err))
		}
	}
	var group errgroup.Group
	group.SetLimit(parallelReviews)
	for _, name := range r.witness.remaining() {
		if r.inquiries[name] == nil {
			r.inquiries[name] = &streams.Inquiry{Prefix: r.cfg.Prefix, Log: r.log}
		}
		inquiry := r.inquiries[name]
		group.Go(func() error {
			if err := r.review(ctx, name, inquiry); err != nil && !errors.Is(err, jetstream.ErrStreamNotFound) {
				return fmt.Errorf("stream %s: %w", name, err)
			}
			r.witness.finishReview(name)
			return nil
		})
	}
	return group.Wait()
}

// listSuspects asks the JetStream leader, because the power loss may have taken a stream's whole directory.
func (r *reviewer) listSuspects(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, reviewRequestTimeout)
	defer cancel()
	var own []string
	list := r.api.StreamNames(ctx)
	for name := range list.Name() {
		if strings.HasPrefix(name, streams.Prefix(r.cfg.Prefix)) {
			own = append(own, name)
		}
	}
	if list.Err() == nil {
		r.witness.setSuspects(own)
	}
	return list.Err()
}

// review returns nil when the stream's epoch accounts for the loss, and the local replica has the leader's messages.
func (r *reviewer) review(ctx context.Context, name string, inquiry *streams.Inquiry) error {
	ctx, cancel := context.WithTimeout(ctx, streams.CheckTimeout)
	defer cancel()
	asking, cancel := context.WithTimeout(ctx, reviewRequestTimeout)
	defer cancel()
	stream, err := r.api.Stream(asking, name)
	if err != nil {
		return err
	}
	info := stream.CachedInfo()
	if !streams.IsFromLeader(info.Cluster) || streams.MayBeReplaced(info.Cluster) {
		return streams.ErrLeaderless
	}
	if streams.IsRestoring(info.Config) { // it gets a new epoch in any case
		return nil
	}
	if info, err = inquiry.Run(ctx, r.api, info); err != nil {
		return err
	}
	electedAt := streams.LossRecordOf(info.Config).ElectedAt
	isLocal := func(p *jetstream.PeerInfo) bool { return p.Name == r.server.Name() }
	isFollower := info.Cluster != nil && slices.ContainsFunc(info.Cluster.Replicas, isLocal)
	if isFollower && electedAt != 0 {
		if err := r.discardIfDiverged(ctx, info, time.Unix(0, electedAt)); err != nil {
			return err
		}
	}
	r.witness.recordComparison(name, electedAt)
	if !isFollower {
		return nil
	}
	return r.awaitReplica(ctx, func() bool { return r.lastSeq(name) >= info.State.LastSeq })
}

// awaitReplica waits briefly for a condition, so that a slow replica does not delay the other reviews.
func (r *reviewer) awaitReplica(ctx context.Context, isDone func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, reviewRequestTimeout)
	defer cancel()
	if ticks.Await(ctx, reviewPoll, isDone) != nil {
		return errCatchingUp
	}
	return nil
}

// lastSeq returns the last sequence number of a local replica, or 0 if there is no replica.
func (r *reviewer) lastSeq(name string) uint64 {
	var state server.StreamState
	if stream := findStream(r.server.GlobalAccount(), name); stream != nil && stream.Store() != nil {
		stream.Store().FastState(&state)
	}
	return state.LastSeq
}
