package webhook

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"hawser/proto/cause"
	"hawser/proto/names"
	"hawser/proto/support/wakeup"
)

// These are the names of the checkpoints that the receivers of all tenants share. They cannot clash
// with the name of a configured receiver, because those names cannot contain "+".
const (
	tenantsName   = "+tenants"
	formattedName = "+formatted" // for the receivers that have a Format
)

// FormatVacateDelay is the VacateDelay of every tenant's receiver that has a Format. It hides a page
// reload from the backend.
const FormatVacateDelay = 3 * time.Second

// These receivers describe how the two tenantSenders read the journal.
var (
	plainReader     = Receiver{Name: tenantsName, Events: Types, Channels: []string{">"}}
	formattedReader = Receiver{
		Name:        formattedName,
		Events:      []string{ChannelOccupied, ChannelVacated, MemberJoined, MemberLeft},
		Channels:    []string{">"},
		VacateDelay: FormatVacateDelay,
		Enclose:     true,
	}
)

// tenantReceiver is a receiver that belongs to one tenant. It is immutable.
type tenantReceiver struct {
	Receiver
	tenant  string
	created int64  // when the tenant was registered, in Unix milliseconds
	id      string // identifies the receiver in the checkpoint; differs for a later tenant with the same name
}

// accepts reports whether an event of the receiver's tenant passes its filters. Events of an
// earlier tenant with the same name do not.
func (r *tenantReceiver) accepts(c candidate) bool {
	mustBeListed := c.kind == MemberJoined || c.kind == MemberLeft || c.kind == StateChanged
	switch {
	case c.timeMs < r.created, c.cause == cause.TenantRemoved, !r.isEventAccepted(c.kind, c.tenant):
		return false
	case mustBeListed && len(r.Events) == 0:
		return false
	case r.Format != nil && !r.Format.Accepts(c.change):
		return false
	}
	return !NeedsChannels(c.kind) ||
		slices.ContainsFunc(r.Channels, func(p string) bool { return names.Match(p, c.channel) })
}

// tenantSender delivers events to the tenants' receivers of one kind, using one journal reader.
type tenantSender struct {
	*sender

	// Guarded by mu.
	byTenant map[string][]*tenantReceiver
	byID     map[string]*tenantReceiver
	began    time.Time // when byID last became non-empty
}

func (s *Service) newTenantSender(reader Receiver) *tenantSender {
	base := s.newSender(reader, nil)
	return &tenantSender{
		sender:   base,
		byTenant: make(map[string][]*tenantReceiver),
		byID:     make(map[string]*tenantReceiver),
	}
}

// SetTenantReceivers replaces a tenant's own receivers, which must already be validated. They get
// only the tenant's events since its registration, which is given in Unix milliseconds. At most one
// of them may have a Format, which implies Enclose and FormatVacateDelay. Their Tenants, VacateDelay
// and Enclose fields are ignored. Undelivered journal events are kept for a receiver whose name is unchanged.
func (s *Service) SetTenantReceivers(tenant string, created int64, receivers []Receiver) {
	var plain, formatted []Receiver
	for _, r := range receivers {
		r.Tenants = nil
		if r.Format == nil {
			plain = append(plain, r)
		} else {
			formatted = append(formatted, r)
		}
	}
	s.tenants.setReceivers(tenant, created, plain)
	s.formatted.setReceivers(tenant, created, formatted)
	s.tenantDirects.setReceivers(tenant, formatted)
	wakeup.Send(s.changed)
}

func (s *Service) tenantSenders() []*tenantSender { return []*tenantSender{s.tenants, s.formatted} }

func (ts *tenantSender) setReceivers(tenant string, created int64, receivers []Receiver) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if len(ts.byID) == 0 {
		ts.began = time.Now()
	}
	before := ts.byTenant[tenant]
	delete(ts.byTenant, tenant)
	for _, r := range before {
		delete(ts.byID, r.id)
	}
	for _, r := range receivers {
		sum := sha256.Sum256(fmt.Appendf(nil, "%s/%d/%s", tenant, created, r.Name))
		next := &tenantReceiver{
			Receiver: r,
			tenant:   tenant,
			created:  created,
			id:       base64.RawURLEncoding.EncodeToString(sum[:9]),
		}
		i := slices.IndexFunc(before, func(old *tenantReceiver) bool { return reflect.DeepEqual(old, next) })
		if i >= 0 {
			next = before[i]
		}
		ts.byTenant[tenant], ts.byID[next.id] = append(ts.byTenant[tenant], next), next
	}
	t, delivering := ts.current.(*tenantTerm)
	if !delivering {
		return
	}
	for _, r := range before {
		o := t.outlets[r.id]
		if o != nil {
			wakeup.Send(o.wake)
		}
	}
}

func (ts *tenantSender) hasReceivers() bool {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return len(ts.byID) > 0
}

// run implements runner.
func (ts *tenantSender) run(ctx context.Context) { ts.repeat(ctx, ts.serveTenants) }

// listStatuses returns the status of the tenants' receivers that are failing or slow, as last saved
// by the sending node.
func (ts *tenantSender) listStatuses(ctx context.Context) (all []Status, err error) {
	if !ts.hasReceivers() {
		return nil, nil
	}
	m, _, err := ts.loadCheckpoint(ctx)
	if err != nil {
		return nil, err
	}
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for _, late := range m.Late {
		r := ts.byID[late.ID]
		if r != nil {
			all = append(all, Status{
				Name:      r.tenant + "/" + r.Name,
				URL:       r.redactedURL(),
				Node:      m.Node,
				Saved:     m.Saved,
				Waiting:   late.Waiting,
				Oldest:    late.Oldest,
				Down:      late.Down,
				DownSince: late.DownSince,
				Failing:   late.Failing,
			})
		}
	}
	slices.SortFunc(all, func(a, b Status) int { return strings.Compare(a.Name, b.Name) })
	return all, nil
}

// loadCheckpoint returns the shared checkpoint and its revision number, which is 0 if the checkpoint
// does not exist.
func (ts *tenantSender) loadCheckpoint(ctx context.Context) (m tenantCheckpoint, number uint64, err error) {
	text, number, err := ts.marks.Load(ctx, ts.receiver.Name)
	if err != nil || number == 0 {
		return m, 0, err
	}
	if err := json.Unmarshal(text, &m); err != nil {
		return m, 0, fmt.Errorf("webhook: cannot parse the saved delivery progress of the tenants: %w", err)
	}
	return m, number, nil
}
