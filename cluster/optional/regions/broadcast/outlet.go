package broadcast

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/regions"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/wakeup"
)

const (
	redialInterval = 200 * time.Millisecond
	// maxUnaccepted is how long a node may refuse streams before it is assumed to have different
	// channel rules. A node also has no listener while it starts or stops, but only for a short time.
	maxUnaccepted      = 30 * time.Second
	slowRedialInterval = time.Second // applies after maxUnaccepted
)

// outlet sends publications to one node of another region. It continues to queue them while that
// node is unreachable.
type outlet struct {
	// Immutable after startOutlet.
	service *Service
	to      regions.Address
	cancel  context.CancelFunc
	pending chan struct{} // signals work; capacity 1, never closed
	done    chan struct{} // closed by sendLoop

	hasUnnumbered bool // the latest result of offersUnnumbered; owned by sendLoop

	// Guarded by service.mu.
	queue       queue
	window      window
	hasNumbered bool      // a batch has been added to the window
	isOutdated  bool      // see Service.Outdated
	absentSince time.Time // zero unless the node is unreachable although its region is up
	stats       *Stats
}

// startOutlet starts sending to a node. The caller holds s.mu.
func (s *Service) startOutlet(ctx context.Context, to regions.Address) {
	ctx, cancel := context.WithCancel(ctx)
	o := &outlet{
		service: s,
		to:      to,
		cancel:  cancel,
		pending: make(chan struct{}, 1),
		done:    make(chan struct{}),
		stats:   s.statsOf(to.Region),
	}
	if s.isAwaited(to.Region) {
		s.reachedAt[to.Region] = time.Now()
	}
	if s.needsEarly(to.Region) {
		o.queue = s.early.clone()
	} else {
		o.queue.missed = !s.sentAt.IsZero()
	}
	s.outlets[to] = o
	s.loops.Go(func() { o.sendLoop(ctx) })
}

// countDrops updates Stats.Dropped. The drops for an absent node are counted only if it returns, because it has
// usually left its cluster. The caller holds service.mu.
func (o *outlet) countDrops() {
	if o.absentSince.IsZero() {
		o.stats.Dropped += o.queue.dropped
		o.queue.dropped = 0
	}
}

// sendLoop opens one stream after another, until ctx is done or the service closes.
func (o *outlet) sendLoop(ctx context.Context) {
	defer close(o.done)
	s, refusedSince := o.service, time.Now()
	for {
		wait := redialInterval
		if err := o.serveStream(ctx); !errors.Is(err, regions.ErrNoListener) {
			refusedSince = time.Now()
		} else if time.Since(refusedSince) >= maxUnaccepted {
			wait = slowRedialInterval
			s.locked(func() {
				if o.queue.Len() > 0 && !o.isOutdated {
					s.mismatchAt[o.to.Region] = s.sentAt
				}
			})
		}
		closing := false
		s.locked(func() { closing = s.closing })
		if closing {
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

// serveStream opens a stream and writes to it until it ends. It returns an error only if it cannot open one.
func (o *outlet) serveStream(ctx context.Context) error {
	stream, err := o.service.deps.Links.Dial(ctx, o.to, serviceName)
	isRefused := errors.Is(err, regions.ErrNoListener)
	// The refusal must follow the offer, because a starting node may begin to listen between the two attempts.
	o.service.locked(func() { o.isOutdated = isRefused && o.hasUnnumbered })
	o.hasUnnumbered = isRefused && o.offersUnnumbered(ctx)
	if err == nil {
		o.writeStream(ctx, stream)
	}
	return err
}

// writeStream repeats the unacknowledged batches, and then writes new ones until the stream ends. It closes the stream.
func (o *outlet) writeStream(ctx context.Context, stream net.Conn) {
	o.service.locked(o.window.rewind)
	ctx, cancel := context.WithCancel(ctx)
	var reader sync.WaitGroup
	defer reader.Wait()
	defer cancel()
	context.AfterFunc(ctx, func() { _ = stream.Close() })
	reader.Go(func() {
		defer cancel()
		o.ackLoop(stream)
	})
	for ctx.Err() == nil {
		var batch *clusterv1.BroadcastBatch
		o.service.locked(func() { batch = o.nextBatch() })
		if batch == nil {
			select {
			case <-o.pending:
			case <-ctx.Done():
			}
			continue
		}
		if writeBatch(stream, batch) != nil {
			return
		}
		if batch.Last {
			<-ctx.Done()
		}
	}
}

// ackLoop reads acknowledgments until the stream ends.
func (o *outlet) ackLoop(stream net.Conn) {
	o.service.streams.Add(1)
	defer o.service.streams.Add(-1)
	for ack := make([]byte, ackSize); ; wakeup.Send(o.pending) {
		if _, err := io.ReadFull(stream, ack); err != nil {
			return
		}
		o.service.locked(func() { o.window.acknowledge(binary.BigEndian.Uint64(ack)) })
	}
}

// nextBatch returns the next batch for the stream, or nil. The caller holds service.mu.
func (o *outlet) nextBatch() *clusterv1.BroadcastBatch {
	s, batch := o.service, o.window.nextBatch()
	if batch != nil {
		o.removeForeign(batch)
	} else {
		// The first batch is sent even if it is empty, so that the recipient has a cursor.
		hasWork := !o.queue.isIdle() || s.closing || !o.hasNumbered
		if !hasWork || o.window.isFull() {
			return nil
		}
		s.lastNumber++
		batch = o.takeBatch()
		batch.Process, batch.Number, batch.First = s.process, s.lastNumber, !o.hasNumbered
		o.hasNumbered = true
		o.window.add(batch)
		o.window.nextBatch()
	}
	batch.WrittenMs = s.uptimeMs()
	return batch
}

// takeBatch removes a batch from the queue. The caller holds service.mu.
func (o *outlet) takeBatch() *clusterv1.BroadcastBatch {
	batch := o.queue.nextBatch()
	o.removeForeign(batch)
	batch.Last = o.service.closing && o.queue.isIdle()
	o.stats.Sent += uint64(len(batch.Publications))
	return batch
}

// removeForeign removes the data of the tenants that the recipient's region does not have. A batch can
// hold publications from before the link was up, or from before a tenant changed.
func (o *outlet) removeForeign(batch *clusterv1.BroadcastBatch) {
	isForeign := func(tenant string) bool {
		return tenant != allTenants && o.service.deps.CheckTenant(o.to.Region, tenant) != nil
	}
	batch.Publications = slices.DeleteFunc(batch.Publications, func(p *clusterv1.BroadcastPublication) bool {
		return isForeign(p.Tenant)
	})
	batch.Losses = slices.DeleteFunc(batch.Losses, func(l *clusterv1.BroadcastLoss) bool { return isForeign(l.Tenant) })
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
