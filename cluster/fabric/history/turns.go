package history

import (
	"slices"
	"strings"

	"hawser/proto/names"
	"hawser/proto/support/fair"
)

// turns holds the reads that have not started yet. The tenants take turns, so that a read waits for
// at most one read of each other tenant. Within a tenant, fetches precede pages, because
// recovering a client is more urgent than browsing history. The zero value is empty. It is owned
// by readLoop.
type turns struct {
	fair.Queue[string, waitingRead]
}

// waitingRead is either a fetch or a page.
type waitingRead struct {
	fetch *fetch
	page  *page
}

// Cost implements fair.Item. Only fetches count, so that Held returns a tenant's number of fetches.
func (w waitingRead) Cost() int {
	if w.fetch != nil {
		return 1
	}
	return 0
}

// tenantPrefix returns the part of a channel's subject that identifies the tenant.
func tenantPrefix(subject, channel string) string {
	return strings.TrimSuffix(subject, names.Subject(channel))
}

func (ts *turns) addFetch(f *fetch) {
	ts.Push(tenantPrefix(f.subject, f.channel), waitingRead{fetch: f})
}

func (ts *turns) addPage(p *page) {
	ts.Push(tenantPrefix(p.query.subject, p.query.channel), waitingRead{page: p})
}

// fetches returns the total number of waiting fetches.
func (ts *turns) fetches() int { return ts.Used() }

// next removes the read whose turn it is. At most one result is not nil, and both are nil if no
// read is waiting.
func (ts *turns) next() (*fetch, *page) {
	tenant, reads := ts.Next()
	if len(reads) == 0 {
		return nil, nil
	}
	i := 0
	if ts.Held(tenant) > 0 {
		i = slices.IndexFunc(reads, func(w waitingRead) bool { return w.fetch != nil })
	}
	w := ts.Take(tenant, i)
	return w.fetch, w.page
}

// takeStream removes and returns the waiting fetches that use the same stream as the next fetch,
// provided that there are at least the given number.
func (ts *turns) takeStream(least int) (members []*fetch) {
	var s *Stream
	for _, reads := range ts.All {
		for _, w := range reads {
			if w.fetch != nil && (s == nil || w.fetch.stream == s) {
				s, members = w.fetch.stream, append(members, w.fetch)
			}
		}
	}
	if len(members) < least {
		return nil
	}
	for tenant := range ts.All {
		ts.Delete(tenant, func(w waitingRead) bool { return w.fetch != nil && w.fetch.stream == s })
	}
	return members
}

// takePages removes and returns all waiting pages.
func (ts *turns) takePages() (all []*page) {
	for tenant := range ts.All {
		ts.Delete(tenant, func(w waitingRead) bool {
			if w.page != nil {
				all = append(all, w.page)
			}
			return w.page != nil
		})
	}
	return all
}

// startWaiting starts waiting reads until the concurrency limit is reached.
func (r *Reader) startWaiting() {
	for r.rounds < maxRounds {
		switch f, p := r.waiting.next(); {
		case f != nil:
			r.startRound(f)
		case p != nil:
			r.pages.start(r, p)
		default:
			return
		}
	}
}
