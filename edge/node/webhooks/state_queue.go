package webhooks

import (
	"slices"
	"time"

	"hawser/cluster/fabric/state"
	clusterv1 "hawser/proto/cluster/v1"
)

// maxTenantChanges limits the entries of one tenant per scan, because all tenants share the journal.
const maxTenantChanges = 200

// A changeQueue holds the changed channels that are not in the journal yet. It has one element per
// channel, so the channel limits of the state streams bound it.
type changeQueue struct {
	order  []channelKey // oldest first
	latest map[channelKey]*queuedChange
}

type channelKey struct{ tenant, channel string }

type queuedChange struct {
	state.Change
	after time.Time // a scan from this time would find the channel again
}

// add queues the changes that a scan from the given time has found.
func (q *changeQueue) add(changes []state.Change, after time.Time) {
	if q.latest == nil {
		q.latest = map[channelKey]*queuedChange{}
	}
	for _, c := range changes {
		key := channelKey{c.Tenant, c.Channel}
		if q.latest[key] == nil {
			q.order, q.latest[key] = append(q.order, key), &queuedChange{after: after}
		}
		q.latest[key].Change = c
	}
}

// flush passes the oldest changes of each tenant to write, and removes them if it succeeds.
func (q *changeQueue) flush(write func([]*clusterv1.JournalStateChange) error) (written int, err error) {
	var entries []*clusterv1.JournalStateChange
	taken := map[string]int{}
	for _, key := range q.order {
		if taken[key.tenant]++; taken[key.tenant] <= maxTenantChanges {
			c := q.latest[key]
			entries = append(entries, &clusterv1.JournalStateChange{Tenant: c.Tenant, Channel: c.Channel, Incarnation: c.Epoch, Seq: c.Seq})
		}
	}
	if err := write(entries); err != nil {
		return 0, err
	}
	for _, e := range entries {
		delete(q.latest, channelKey{e.Tenant, e.Channel})
	}
	q.order = slices.DeleteFunc(q.order, func(key channelKey) bool { return q.latest[key] == nil })
	return len(entries), nil
}

// recordedUntil returns the time before which all changes are in the journal, given the time before
// which all have been added.
func (q *changeQueue) recordedUntil(scanned time.Time) time.Time {
	if len(q.order) == 0 {
		return scanned
	}
	return q.latest[q.order[0]].after
}
