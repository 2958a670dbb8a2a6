package fabric

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/proto/support/ticks"
)

// flushPoll is how often the functions in this file check whether a loop has caught up.
const flushPoll = time.Millisecond

// flushMessage is passed through a queue to find out when the earlier messages have been dispatched.
var flushMessage = new(nats.Msg)

// syncLink waits until all servers know the link's subscriptions, and the link has received every message that
// was sent to it before the call.
func (f *Fabric) syncLink(ctx context.Context, l *bus.Link) error {
	if err := f.peers.barrier.Pass(ctx, l); err != nil {
		return err
	}
	return l.Flush(ctx)
}

// syncLanes calls syncLink for all lanes at once.
func (f *Fabric) syncLanes(ctx context.Context) error {
	errs := make([]error, len(f.lanes))
	var syncing sync.WaitGroup
	for i, n := range f.lanes {
		syncing.Go(func() { errs[i] = f.syncLink(ctx, n.Link) })
	}
	syncing.Wait()
	return errors.Join(errs...)
}

// flushLanes waits until every message that was sent to this node before the call has been dispatched.
func (f *Fabric) flushLanes(ctx context.Context) error {
	unsynced := f.syncLanes(ctx)
	for _, n := range f.lanes {
		f.unflushed.Add(1)
		select {
		case n.In <- flushMessage:
		case <-ctx.Done():
			f.unflushed.Add(-1)
			return ctx.Err()
		}
	}
	return errors.Join(unsynced, ticks.Await(ctx, flushPoll, func() bool { return f.unflushed.Load() == 0 }))
}

// refreshForwarding waits until all servers know the subscriptions that this node needs for forwarding.
func (f *Fabric) refreshForwarding(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*drainWait)
	defer cancel()
	f.strays.outdated.Store(true)
	goal := f.strays.rounds.Load() + 2 // the current round may have begun too early
	err := ticks.Await(ctx, flushPoll, func() bool {
		signal(f.strays.kick)
		return f.strays.rounds.Load() >= goal
	})
	if err != nil && f.ctx.Err() == nil {
		f.log.Warn("misdirected publications may be lost, because this node was too busy to subscribe to them in time", "err", err)
	}
	_ = f.syncLink(ctx, f.lanes[0].Link) // a node that does not answer is reported as a broken link
}
