package broadcast

import (
	"cmp"
	"maps"
	"slices"
	"sort"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/fair"
)

const (
	// allTenants stands for every tenant in a loss.
	allTenants          = ""
	maxQueueBytes       = 32 << 20
	maxPublicationBytes = 8 << 20
	// batchBytes is the size at which a batch is complete. It bounds the time for which a batch
	// delays the recipient's local channels.
	batchBytes = 64 << 10
	// turnBytes is how much a tenant can add to a batch before the next tenant gets its turn.
	turnBytes = 8 << 10
	// overheadBytes is charged for each publication, so that empty publications are limited too.
	overheadBytes = 128
	// A queue that has recorded maxLostChannels losses records further ones for their whole tenant.
	// After maxLosses, it records them for all tenants.
	maxLostChannels, maxLosses = 1024, 1280
)

// queue holds the publications for one recipient. The tenants take turns, and each tenant's
// publications stay in order. Every publication leaves the queue in a batch or as a loss.
// The zero value is an empty queue.
type queue struct {
	fair.Queue[string, queued]

	// The next batch reports these.
	missed bool                  // publications may have been lost before they reached the queue
	losses map[channelName]int64 // SentMs of the newest dropped publication

	dropped uint64 // number of dropped publications that Stats.Dropped does not include yet
}

// A channelName without a channel stands for all channels of its tenant. The zero value stands for all tenants.
type channelName struct{ tenant, channel string }

// tenantShare is a tenant's share of maxQueueBytes.
var tenantShare = fair.Share{Num: 1, Den: 2}

// queued is a publication in a queue. It is shared between queues, and immutable. Its Publication is
// nil if it could not be encoded.
type queued struct {
	*clusterv1.BroadcastPublication
	channel string
}

// Cost implements fair.Item.
func (p queued) Cost() int { return len(p.Publication) + overheadBytes }

// add queues p. It makes room by dropping the tenant's oldest publications, so that the report of a
// loss is followed only by newer publications. An application that reloads its data then ends with the latest state.
func (q *queue) add(p queued) {
	if p.Publication == nil || len(p.Publication) > maxPublicationBytes {
		q.drop(p)
		return
	}
	for !q.hasRoom(p) && q.Held(p.Tenant) > 0 {
		q.drop(q.Take(p.Tenant, 0))
	}
	if q.hasRoom(p) {
		q.Push(p.Tenant, p)
	} else {
		q.drop(p)
	}
}

func (q *queue) hasRoom(p queued) bool {
	free := maxQueueBytes - q.Used()
	return p.Cost() <= free && tenantShare.Admits(q.Held(p.Tenant), free, p.Cost())
}

// expire drops the publications that were sent before the given uptime.
func (q *queue) expire(beforeMs int64) {
	counts := map[string]int{}
	for tenant, all := range q.All {
		counts[tenant] = sort.Search(len(all), func(i int) bool { return all[i].SentMs >= beforeMs })
	}
	for _, tenant := range slices.Sorted(maps.Keys(counts)) {
		for range counts[tenant] {
			q.drop(q.Take(tenant, 0))
		}
	}
}

// drop records the loss of a publication that is not in the queue.
func (q *queue) drop(p queued) {
	if q.losses == nil {
		q.losses = map[channelName]int64{}
	}
	name := channelName{p.Tenant, p.channel}
	if _, isKnown := q.losses[name]; !isKnown && len(q.losses) >= maxLostChannels {
		name.channel = ""
	}
	if _, isKnown := q.losses[name]; !isKnown && len(q.losses) >= maxLosses {
		name.tenant = allTenants
	}
	q.losses[name] = max(q.losses[name], p.SentMs)
	q.dropped++
}

func (q *queue) isIdle() bool { return q.Len() == 0 && !q.missed && len(q.losses) == 0 }

// nextBatch removes a batch from the queue.
func (q *queue) nextBatch() *clusterv1.BroadcastBatch {
	batch := &clusterv1.BroadcastBatch{Missed: q.missed}
	for name, sentMs := range q.losses {
		batch.Losses = append(batch.Losses, &clusterv1.BroadcastLoss{
			Tenant:  name.tenant,
			Channel: name.channel,
			SentMs:  sentMs,
		})
	}
	slices.SortFunc(batch.Losses, func(a, b *clusterv1.BroadcastLoss) int {
		return cmp.Or(cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.Channel, b.Channel))
	})
	q.missed, q.losses = false, nil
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
	c := queue{missed: q.missed, losses: maps.Clone(q.losses), dropped: q.dropped}
	for tenant, publications := range q.All {
		for _, p := range publications {
			c.Push(tenant, p)
		}
	}
	return c
}
