package webhook

import (
	"context"
	"reflect"
	"sync"
	"time"

	"hawser/proto/support/fair"
	"hawser/proto/support/memlimit"
	"hawser/proto/support/ticks"
	"hawser/proto/support/wakeup"
)

const (
	// eventOverheadBytes is an estimate of the memory that a queued event needs besides its body.
	eventOverheadBytes = 1 << 10
)

var directShare = fair.Share{Num: 1, Den: 8}

// tenantDirects delivers this node's direct events to the receivers of tenants. A receiver has a
// directSender only while it has events.
type tenantDirects struct {
	base   *sender       // supplies the counters and the dependencies
	wake   chan struct{} // wakes run; capacity 1, never closed
	budget directBudget

	// Guarded by mu. The maps are keyed by tenant.
	mu        sync.Mutex
	receivers map[string]*Receiver
	active    map[string]*activeDirect
	unstarted []func() // the senders that run has yet to start
}

type activeDirect struct {
	*directSender
	used time.Time
	end  context.CancelFunc
}

func newTenantDirects(base *sender) *tenantDirects {
	return &tenantDirects{
		base:      base,
		wake:      make(chan struct{}, 1),
		receivers: map[string]*Receiver{},
		active:    map[string]*activeDirect{},
	}
}

// setReceivers takes a tenant's receiver with a Format, or none.
func (td *tenantDirects) setReceivers(tenant string, formatted []Receiver) {
	td.mu.Lock()
	defer td.mu.Unlock()
	before := td.receivers[tenant]
	delete(td.receivers, tenant)
	if len(formatted) > 0 {
		td.receivers[tenant] = &formatted[0]
	}
	if a := td.active[tenant]; a != nil && !reflect.DeepEqual(before, td.receivers[tenant]) {
		a.end()
		delete(td.active, tenant)
	}
}

// open returns the sender for an event, or nil if its tenant has no such receiver for it.
func (td *tenantDirects) open(receiver string, e Direct) *directSender {
	td.mu.Lock()
	defer td.mu.Unlock()
	r, a := td.receivers[e.Tenant], td.active[e.Tenant]
	if r == nil || r.Name != receiver || !r.isEventAccepted(e.Type, e.Tenant) {
		return nil
	}
	if a == nil {
		d := newDirectSender(&sender{
			receiver: *r,
			log:      td.base.log,
			capacity: td.base.capacity,
			tls:      td.base.tls,
			counts:   td.base.counts,
		})
		d.budget = &td.budget
		ctx, end := context.WithCancel(context.Background()) // run ends all senders before it returns
		a = &activeDirect{directSender: d, end: end}
		td.active[e.Tenant], td.unstarted = a, append(td.unstarted, func() { d.run(ctx) })
		wakeup.Send(td.wake)
	}
	a.used = time.Now()
	return a.directSender
}

// run implements runner.
func (td *tenantDirects) run(ctx context.Context) {
	var senders sync.WaitGroup
	defer senders.Wait()
	ticker := ticks.New(outletLinger)
	defer ticker.Stop()
	for {
		select {
		case <-td.wake:
			td.supervise(&senders, nil)
		case <-ticker.C:
			td.supervise(&senders, func(a *activeDirect) bool {
				return time.Since(a.used) >= outletLinger && a.waiting() == 0
			})
		case <-ctx.Done():
			td.supervise(&senders, func(*activeDirect) bool { return true })
			return
		}
	}
}

// supervise starts the new senders, and ends those that mustEnd selects. That function may be nil.
func (td *tenantDirects) supervise(senders *sync.WaitGroup, mustEnd func(*activeDirect) bool) {
	td.mu.Lock()
	defer td.mu.Unlock()
	for _, run := range td.unstarted {
		senders.Go(run)
	}
	td.unstarted = nil
	if mustEnd == nil {
		return
	}
	for tenant, a := range td.active {
		if mustEnd(a) {
			a.end()
			delete(td.active, tenant)
		}
	}
}

// waiting returns the number of undelivered events.
func (td *tenantDirects) waiting() int {
	td.budget.mu.Lock()
	defer td.budget.mu.Unlock()
	return td.budget.events
}

// directBudget shares memlimit.TenantWebhooks between directSenders. A nil budget has no limit.
type directBudget struct {
	mu            sync.Mutex
	events, bytes int // guarded by mu
}

func estimateMemory(events, bytes int) int { return events*eventOverheadBytes + bytes }

// take reserves the memory for one more event of d, if its share allows that. The caller must hold d.mu.
func (b *directBudget) take(d *directSender, e *event) bool {
	if b == nil {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	free := memlimit.TenantWebhooks.Bytes() - estimateMemory(b.events, b.bytes)
	if !directShare.Admits(estimateMemory(d.queue.len(), d.bytes), free, estimateMemory(1, len(e.body))) {
		return false
	}
	b.events, b.bytes = b.events+1, b.bytes+len(e.body)
	return true
}

func (b *directBudget) release(events, bytes int) {
	if b != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.events, b.bytes = b.events-events, b.bytes-bytes
	}
}
