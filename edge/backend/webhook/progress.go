package webhook

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

const (
	// minSummarized is the fewest undelivered events of a user or a tenant that a mark
	// records as a backlog instead of listing them.
	minSummarized = 20
	// maxStatusBytes bounds each of the error texts in a mark.
	maxStatusBytes = 600
)

// snapshot returns the current mark. The caller holds mu.
func (t *term) snapshot(now time.Time) *mark {
	m := *t.mark
	if t.read.compare(m.Next.position()) >= 0 {
		m.Next = placeOf(t.read)
		clear(t.owed) // any that remain are no longer in the journal
		if t.replays == 0 {
			t.mark.Replay, m.Replay = nil, nil
		}
	}
	m.setProgress(t.progress(m.Next, now))

	q := t.queue
	m.Node, m.Saved, m.Waiting, m.Deferred = t.node, now.UTC(), q.len(), len(t.backlogs)
	m.Oldest, m.Down, m.DownSince, m.Failing = time.Time{}, "", time.Time{}, statusText(q.failingError())
	if e := q.oldest(); e != nil {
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

// progress describes the undelivered events before next. The caller holds mu.
func (t *term) progress(next place, now time.Time) progress {
	p := progress{Next: next, Backlogs: make(map[string]place)}
	for id, b := range t.backlogs {
		p.Backlogs[id] = placeOf(b.from)
	}
	var summarized map[*group]string
	if t.queue.len()+len(t.owed) > maxOwedWithBacklogs {
		summarized = t.queue.largestStuckGroups(max(0, min(maxBacklogs/4, maxBacklogs-len(t.backlogs))), now)
	}
	most := maxOwed
	if len(p.Backlogs)+len(summarized) > 0 {
		most = maxOwedWithBacklogs
	}
	// An event that does not fit into Owed lowers Next, so that the events after it are sent
	// again if this node fails.
	owe := func(at position) {
		if len(p.Owed) < most {
			p.Owed = append(p.Owed, placeOf(at))
		} else if at.compare(p.Next.position()) < 0 {
			p.Next = placeOf(at)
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
			if owe(e.at); p.Next != next {
				break
			}
		} else if from, known := p.Backlogs[id]; !known || e.at.compare(from.position()) < 0 {
			p.Backlogs[id] = placeOf(e.at)
		}
	}
	for _, at := range slices.SortedFunc(maps.Keys(t.owed), position.compare) {
		owe(at)
	}
	return p
}

// largestStuckGroups returns the ids of the failing tenants and users with the most events.
// Listing their events would crowd those of other users out of the mark.
func (q *queue) largestStuckGroups(most int, now time.Time) map[*group]string {
	type stuck struct {
		*group
		origin origin
		scope  scope
	}
	var all []stuck
	for _, t := range q.tenants {
		if t.size >= minSummarized && t.breaker.isOpen() && len(t.users) > most && !q.unreachable {
			all = append(all, stuck{&t.group, origin{tenant: t.name}, tenantScope})
			continue
		}
		for _, u := range t.users {
			if u.size >= minSummarized && u.failedLanes > 0 && (q.isStuck(&u.group, now) || !u.isShared()) {
				all = append(all, stuck{&u.group, origin{tenant: t.name, user: u.name}, userScope})
			}
		}
	}
	slices.SortFunc(all, func(a, b stuck) int { return cmp.Compare(b.size, a.size) })
	ids := make(map[*group]string)
	for _, s := range all[:min(len(all), most)] {
		ids[s.group] = s.origin.idOf(s.scope)
	}
	return ids
}
