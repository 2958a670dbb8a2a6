package broadcast

import (
	"maps"
	"slices"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/fair"
)

const (
	maxQueueBytes       = 32 << 20
	maxPublicationBytes = 8 << 20
	// batchBytes is the size at which a batch is complete. It bounds the time for which a batch
	// delays the recipient's local channels.
	batchBytes = 64 << 10
	// turnBytes is how much a tenant can add to a batch before the next tenant gets its turn.
	turnBytes = 8 << 10
	// overheadBytes is charged for each publication, so that empty publications are limited too.
	overheadBytes = 128
	// maxDroppedTenants limits the list of tenants with dropped publications in a batch. If more
	// tenants are affected, the batch reports a loss for all tenants.
	maxDroppedTenants = 256
)

// queue holds the publications for one recipient. The tenants take turns, and each tenant's
// publications stay in order. The zero value is an empty queue.
type queue struct {
	fair.Queue[string, queued]

	// The losses that the next batch reports.
	missed  bool
	dropped map[string]bool // by tenant
}

// tenantShare is a tenant's share of maxQueueBytes.
var tenantShare = fair.Share{Num: 1, Den: 2}

// queued is a publication in a queue. It is shared between queues, and immutable.
type queued struct {
	*clusterv1.BroadcastPublication
}

// Cost implements fair.Item.
func (p queued) Cost() int { return len(p.Publication) + overheadBytes }

// add queues p and reports whether there was room for it.
func (q *queue) add(p *clusterv1.BroadcastPublication) bool {
	cost, free := queued{p}.Cost(), maxQueueBytes-q.Used()
	if len(p.Publication) > maxPublicationBytes || cost > free || !tenantShare.Admits(q.Held(p.Tenant), free, cost) {
		q.recordDrop(p.Tenant)
		return false
	}
	q.Push(p.Tenant, queued{p})
	return true
}

func (q *queue) recordDrop(tenant string) {
	switch {
	case len(q.dropped) >= maxDroppedTenants:
		q.missed = true
	case q.dropped == nil:
		q.dropped = map[string]bool{tenant: true}
	default:
		q.dropped[tenant] = true
	}
}

func (q *queue) isIdle() bool { return q.Len() == 0 && !q.missed && len(q.dropped) == 0 }

// nextBatch removes a batch from the queue.
func (q *queue) nextBatch() *clusterv1.BroadcastBatch {
	batch := &clusterv1.BroadcastBatch{Missed: q.missed, DroppedTenants: slices.Sorted(maps.Keys(q.dropped))}
	q.missed, q.dropped = false, nil
	for start := q.Used(); q.Len() > 0 && start-q.Used() < batchBytes; {
		tenant, _ := q.Next()
		for end := max(q.Held(tenant)-turnBytes, 0); q.Held(tenant) > end; {
			batch.Publications = append(batch.Publications, q.Take(tenant, 0).BroadcastPublication)
		}
	}
	return batch
}

// clone returns an independent copy.
func (q *queue) clone() queue {
	c := queue{missed: q.missed, dropped: maps.Clone(q.dropped)}
	for tenant, publications := range q.All {
		for _, p := range publications {
			c.Push(tenant, p)
		}
	}
	return c
}
