package broadcast

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/regions"
	clusterv1 "hawser/proto/cluster/v1"
)

const (
	redialInterval = 200 * time.Millisecond
	// maxUndialed is how long publications wait for a stream before they are dropped. The wait is
	// limited because a node that shares no channels never accepts a stream.
	maxUndialed        = 5 * time.Second
	slowRedialInterval = time.Second // applies after maxUndialed
	// maxUnaccepted is how long a node may refuse streams before it is assumed to have different
	// channel rules.
	maxUnaccepted = 30 * time.Second
)

// outlet sends publications to one node of another region.
type outlet struct {
	// Immutable after startOutlet.
	service *Service
	to      regions.Address
	cancel  context.CancelFunc
	pending chan struct{} // signals work; capacity 1, never closed
	done    chan struct{} // closed by sendLoop

	// Guarded by service.mu.
	queue queue
	stats *Stats
}

// startOutlet starts sending to a node. The caller holds s.mu.
func (s *Service) startOutlet(ctx context.Context, to regions.Address) {
	ctx, cancel := context.WithCancel(ctx)
	o := &outlet{service: s, to: to, cancel: cancel, pending: make(chan struct{}, 1), done: make(chan struct{}), stats: s.statsOf(to.Region)}
	if s.early != nil && !s.served[to] {
		o.queue, s.served[to] = s.early.clone(), true
	} else {
		o.queue.missed = s.hasSent
	}
	s.outlets[to] = o
	s.loops.Go(func() { o.sendLoop(ctx) })
}

// discard drops the queued publications and records the loss for the recipient. The
// caller holds service.mu.
func (o *outlet) discard() {
	o.stats.Dropped += uint64(o.queue.Len())
	o.queue = queue{missed: !o.queue.isIdle()}
}

// sendLoop opens one stream after another, until ctx is done or the service closes.
func (o *outlet) sendLoop(ctx context.Context) {
	defer close(o.done)
	s, waitingSince := o.service, time.Now()
	for {
		wait := redialInterval
		if stream, err := s.deps.Links.Dial(ctx, o.to, serviceName); err == nil {
			wrote := o.writeStream(ctx, stream)
			s.locked(func() { o.queue.missed = o.queue.missed || wrote })
			waitingSince = time.Now()
		} else if time.Since(waitingSince) >= maxUndialed {
			wait = slowRedialInterval
			s.locked(func() {
				// A node also has no listener while it starts or stops, but only for a short time.
				if errors.Is(err, regions.ErrNoListener) && o.queue.Len() > 0 && time.Since(waitingSince) >= maxUnaccepted {
					s.mismatchAt[o.to.Region] = time.Now()
				}
				o.discard()
			})
		}
		closing := false
		if s.locked(func() { closing = s.closing }); closing {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-s.stopping:
		case <-time.After(wait):
		}
	}
}

// writeStream writes batches until the stream ends, and reports whether it wrote any. A batch is
// never written twice, because the recipient may have received it.
func (o *outlet) writeStream(ctx context.Context, stream net.Conn) (wrote bool) {
	ctx, cancel := context.WithCancel(ctx)
	var reader sync.WaitGroup
	defer reader.Wait()
	defer cancel()
	context.AfterFunc(ctx, func() { _ = stream.Close() })
	reader.Go(func() {
		defer cancel()
		_, _ = stream.Read(make([]byte, 1)) // the recipient sends nothing, so this waits for the end
	})
	for ctx.Err() == nil {
		batch := o.nextBatch()
		if batch == nil {
			select {
			case <-o.pending:
			case <-o.service.stopping:
			case <-ctx.Done():
			}
			continue
		}
		wrote = true
		if writeBatch(stream, batch) != nil {
			break
		}
		if batch.Last {
			<-ctx.Done()
		}
	}
	return wrote
}

// nextBatch removes the next batch from the queue. It returns nil if there is nothing to send.
func (o *outlet) nextBatch() *clusterv1.BroadcastBatch {
	o.service.mu.Lock()
	defer o.service.mu.Unlock()
	if o.queue.isIdle() && !o.service.closing {
		return nil
	}
	batch := o.queue.nextBatch()
	// The queue can hold publications from before the link was up, or from before a tenant changed.
	batch.Publications = slices.DeleteFunc(batch.Publications, func(p *clusterv1.BroadcastPublication) bool {
		return o.service.deps.CheckTenant(o.to.Region, p.Tenant) != nil
	})
	batch.Last = o.service.closing && o.queue.isIdle()
	o.stats.Sent += uint64(len(batch.Publications))
	return batch
}

// writeBatch writes the format of package protodelim. It uses a single write, because that package
// would send the size in a separate frame on the link.
func writeBatch(stream net.Conn, batch *clusterv1.BroadcastBatch) error {
	size := proto.Size(batch)
	prefix := binary.AppendUvarint(make([]byte, 0, binary.MaxVarintLen64+size), uint64(size))
	data, err := proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(prefix, batch)
	if err == nil {
		_, err = stream.Write(data)
	}
	return err
}
