package webhook

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

const (
	// minSummarized is the number of undelivered events at which a checkpoint may summarize
	// a user's or tenant's events as one backlog instead of listing them individually.
	minSummarized = 20
	// maxStatusBytes is the maximum length of each error message in a checkpoint.
	maxStatusBytes = 600
)

// snapshot returns a checkpoint of the current state. The caller must hold mu.
func (t *operatorTerm) snapshot(now time.Time) *checkpoint {
	m := *t.checkpoint
	if t.read.compare(m.Next.position()) >= 0 {
		m.Next = storePosition(t.read)
		clear(t.owed) // any events that are still in the map have been discarded from the journal
		if t.replays == 0 {
			t.checkpoint.Replay, m.Replay = nil, nil
		}
	}
	m.setProgress(t.progress(m.Next, now))

	q := t.queue
	m.Node, m.Saved, m.Waiting, m.Deferred = t.node, now.UTC(), q.len(), len(t.backlogs)
	m.Oldest, m.Down, m.DownSince, m.Failing = time.Time{}, "", time.Time{}, statusText(q.failingError())
	e := q.oldest()
	if e != nil {
		m.Oldest = e.time
	}
	if q.down != nil {
		m.Down, m.DownSince = statusText(q.down), q.downSince.UTC()
	}
	return &m
}

func statusText(err error) string {
	if err == nil {
		return ""
	}
	text := err.Error()
	return text[:min(len(text), maxStatusBytes)]
}

// progress returns the undelivered events that precede the given position. The caller must
// hold mu.
func (t *operatorTerm) progress(next storedPosition, now time.Time) progress {
	p := progress{Next: next, Backlogs: make(map[string]storedPosition)}
	for id, b := range t.backlogs {
		p.Backlogs[id] = storePosition(b.from)
	}
	var summarized map[*group]string
	if t.queue.len()+len(t.owed) > maxOwedWithBacklogs {
		summarized = t.queue.largestStuckGroups(max(0, min(maxBacklogs/4, maxBacklogs-len(t.backlogs))), now)
	}
	limit := maxOwed
	if len(p.Backlogs)+len(summarized) > 0 {
		limit = maxOwedWithBacklogs
	}
	// If an event does not fit in the checkpoint's list of undelivered events, move the
	// resume position back to that event. All later events will then be sent again if this
	// node fails.
	owe := func(at position) {
		if len(p.Owed) < limit {
			p.Owed = append(p.Owed, storePosition(at))
		} else if at.compare(p.Next.position()) < 0 {
			p.Next = storePosition(at)
		}
	}
	for at := t.queue.waiting.Front(); at != nil; at = at.Next() {
		e := at.Value.(*event)
		if e.replay {
			continue
		}
		u := t.queue.lanes[e.lane].user
		id := cmp.Or(summarized[&u.tenant.group], summarized[&u.group])
		if id == "" {
			owe(e.at)
			if p.Next != next {
				break
			}
			continue
		}
		from, known := p.Backlogs[id]
		if !known || e.at.compare(from.position()) < 0 {
			p.Backlogs[id] = storePosition(e.at)
		}
	}
	for _, at := range slices.SortedFunc(maps.Keys(t.owed), position.compare) {
		owe(at)
	}
	return p
}

// largestStuckGroups returns the scope IDs of the failing tenants and users with the most
// queued events. Listing their events individually would not leave any room in the
// checkpoint for the events of other users.
func (q *queue) largestStuckGroups(limit int, now time.Time) map[*group]string {
	type stuck struct {
		*group
		origin origin
		scope  scope
	}
	var all []stuck
	for _, t := range q.tenants {
		tenantFails := t.breaker.isOpen() && !q.unreachable
		large := t.size >= minSummarized && len(t.users) > limit
		if tenantFails && large {
			all = append(all, stuck{&t.group, origin{tenant: t.name}, tenantScope})
			continue
		}
		for _, u := range t.users {
			failsAsWhole := q.isStuck(&u.group, now) || !u.isShared()
			userFails := u.failedLanes > 0 && failsAsWhole
			if userFails && u.size >= minSummarized {
				all = append(all, stuck{&u.group, origin{tenant: t.name, user: u.name}, userScope})
			}
		}
	}
	slices.SortFunc(all, func(a, b stuck) int { return cmp.Compare(b.size, a.size) })
	ids := make(map[*group]string)
	for _, s := range all[:min(len(all), limit)] {
		ids[s.group] = s.origin.idOf(s.scope)
	}
	return ids
}
