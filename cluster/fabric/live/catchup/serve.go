package catchup

import (
	"math"
	"strconv"
	"strings"
	"time"

	livev1 "hawser/proto/support/live/v1"
)

const (
	// maxPartBytes limits a request and each part of a response. It is far below the usual max_payload.
	maxPartBytes = 32 << 10
	// positionOverhead is an upper bound for the encoded size of a Position or a Gap without its key.
	positionOverhead = 32
	// One response repeats up to maxPageBytes, and up to maxKeyBytes for each key. Together with pagePause, this
	// limits a channel to 16 MiB per second, because a single burst could fill the outboxes of healthy clients.
	maxPageBytes, maxKeyBytes = 2 << 20, 256 << 10
	// responseToken follows a lane's inbox in the subject of a Response. A repeated message has its age in
	// microseconds there, followed by its own subject.
	responseToken = "response"
)

func (s *Subjects) laneInbox(process string, lane int) string {
	return s.internal + "again." + process + "." + strconv.Itoa(lane) + "."
}

func (s *Subjects) isLaneInbox(inbox string) bool {
	return strings.HasPrefix(inbox, s.internal+"again.")
}

// serve responds to a request. It holds mu throughout, so the lane receives the response after all messages that it
// covers, and before all others.
func (s *Sender) serve(q *livev1.Request, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &responder{sender: s, request: q, number: s.nextNumber(now)}
	if q.ListAfter != nil {
		r.list(q.GetListAfter())
	}
	page := r.selectPage()
	if len(r.part.Gone) > 0 {
		r.flush(false) // the lane accepts a key's next message only after it has given up the earlier ones
	}
	for i := range page {
		age := r.number - page[i].number
		// If the write fails, the lane asks again.
		_ = s.write(q.GetInbox()+strconv.FormatUint(age, 10)+"."+page[i].subject, &page[i])
	}
	s.cfg.Counters.Resent.Add(uint64(len(page)))
	r.flush(true)
}

// A responder builds the response to one request.
type responder struct {
	sender  *Sender
	request *livev1.Request
	number  uint64

	part  livev1.Response
	bytes int // an upper bound for the size of part
}

// add appends a position to one of the lists in r.part.
func (r *responder) add(list *[]*livev1.Position, key string, number uint64) {
	if r.bytes+len(key)+positionOverhead > maxPartBytes {
		r.flush(false)
	}
	r.bytes += len(key) + positionOverhead
	*list = append(*list, &livev1.Position{Key: key, Number: number})
}

func (r *responder) flush(isLast bool) {
	p := &r.part
	p.Process, p.Id, p.Number, p.IsLast = r.sender.cfg.Process, r.request.GetId(), r.number, isLast
	r.sender.publish(r.request.GetInbox()+responseToken, p)
	p.Part++
	p.Latest, p.Forgotten, p.Gone, r.bytes = nil, nil, nil, 0
}

// list adds the keys that have a message after the given number.
func (r *responder) list(after uint64) {
	l := r.sender.log
	if l.forgotten > after {
		r.add(&r.part.Forgotten, "", l.forgotten)
	}
	for tenant, t := range l.tenants {
		if t.forgotten > after {
			r.add(&r.part.Forgotten, tenant, t.forgotten)
		}
		for _, g := range []generation{t.older, t.newer} {
			if g.top <= after {
				continue
			}
			for key, number := range g.numbers {
				if number > after {
					r.add(&r.part.Latest, key, number)
				}
			}
		}
	}
}

// A refill is a requested gap together with what the response repeats of it.
type refill struct {
	*livev1.Gap
	bytes int
}

// selectPage returns the messages to repeat, and adds those that are gone to the response.
func (r *responder) selectPage() (page []message) {
	byTenant := make(map[string]map[string]*refill)
	for _, gap := range r.request.GetGaps() {
		tenant, _ := r.sender.cfg.Subjects.keyOf(gap.GetKey())
		if byTenant[tenant] == nil {
			byTenant[tenant] = make(map[string]*refill)
		}
		byTenant[tenant][gap.GetKey()] = &refill{Gap: gap}
	}
	for tenant, refills := range byTenant {
		limit := max(int(r.request.GetLimit())/len(byTenant), 1)
		page = append(page, r.selectOfTenant(tenant, refills, limit, maxPageBytes/len(byTenant))...)
	}
	return page
}

// selectOfTenant implements selectPage for one tenant and its share of the page.
func (r *responder) selectOfTenant(tenant string, refills map[string]*refill, limit, room int) (page []message) {
	t, forgotten := r.sender.log.tenants[tenant], r.sender.log.forgottenOf(tenant)
	oldest := uint64(math.MaxUint64)
	for _, f := range refills {
		oldest = min(oldest, f.GetAfter())
	}
	for _, m := range t.after(oldest) {
		f := refills[m.key]
		if f == nil || m.number <= f.GetAfter() || f.bytes >= maxKeyBytes {
			continue
		}
		if len(page) == limit || room <= 0 {
			return page
		}
		if m.previous == 0 && forgotten > f.GetAfter() { // the key may have had earlier messages
			m.previous = min(forgotten, m.number-1)
		}
		if f.bytes == 0 && m.previous > f.GetAfter() {
			r.add(&r.part.Gone, m.key, m.previous)
		}
		f.bytes += m.size()
		room -= m.size()
		page = append(page, m)
	}
	for key, f := range refills {
		if f.bytes == 0 {
			r.add(&r.part.Gone, key, max(f.GetUntil(), t.latest(key)))
		}
	}
	return page
}
