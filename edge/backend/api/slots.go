package api

import (
	"crypto/sha256"
	"sync"
)

// Rejection identifies the concurrency limit that a request exceeded.
type Rejection string

// Rejection reasons. The values are used as metric labels.
const (
	RejectedNodeLimit   Rejection = "node_limit"   // the node's limit on concurrent calls was reached
	RejectedShare       Rejection = "caller_share" // the API key or tenant had reached its share of the limit on concurrent calls
	RejectedAppendLimit Rejection = "append_limit" // the limit on append requests, or the caller's share of it, was reached
	RejectedStreamLimit Rejection = "stream_limit" // too many HTTP/2 streams were open; see streamsPerConnection
)

// Rejections lists all reasons for a rejection.
var Rejections = []Rejection{RejectedNodeLimit, RejectedShare, RejectedAppendLimit, RejectedStreamLimit}

// callSlots limits the number of API calls in progress. Each call occupies one slot. To
// prevent one caller from taking every slot, each API key and tenant is limited to a fixed
// multiple of the number of free slots. A busy caller therefore always leaves slots for
// other callers. A key or tenant without any calls in progress may always take a free slot.
type callSlots struct {
	limit int // immutable

	mu   sync.Mutex
	used int
	held map[account]int // slots in use per account; an entry is deleted when its count reaches zero
}

// account identifies a group of API calls that share a concurrency quota.
type account struct {
	scope  accountScope
	key    [sha256.Size]byte // hash of the API key; zero for calls over NATS
	tenant string
}

type accountScope int

const (
	keyInTenant accountScope = iota
	wholeKey
	wholeTenant
)

// slotsPerFreeSlot returns the number of slots that the account may use for each free slot. On an
// otherwise idle node, one key can use 3/4 of the slots for a single tenant. All keys of a
// tenant together can use 7/8 of the slots. The same 7/8 limit applies to one key across
// all tenants.
func (a account) slotsPerFreeSlot() int {
	if a.scope == keyInTenant {
		return 3
	}
	return 7
}

// callSlot is a slot that is occupied by one call. Only the goroutine of that call may use
// it.
type callSlot struct {
	slots  *callSlots
	key    [sha256.Size]byte
	tenant string // tenant that the call counts against; for a key that covers all tenants, AnyTenant until the request is decoded
}

func newCallSlots(limit int) *callSlots {
	return &callSlots{limit: limit, held: make(map[account]int)}
}

// acquire returns a slot for a call that uses key k. It does not block, and returns errBusy
// or errOverShare if no slot is available.
func (cs *callSlots) acquire(k *Key) (*callSlot, error) {
	slot := &callSlot{slots: cs, key: k.Hash, tenant: k.Tenant}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if err := cs.check(slot); err != nil {
		return nil, err
	}
	cs.addUsage(slot, 1)
	return slot, nil
}

// assignTenant charges the slot to the tenant specified in the request. It is used for keys
// that are valid for all tenants. If that tenant has used up its share of the slots,
// assignTenant leaves the slot unchanged and returns errOverShare.
func (s *callSlot) assignTenant(tenant string) error {
	cs, moved := s.slots, *s
	moved.tenant = tenant
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.addUsage(s, -1)
	err := cs.check(&moved)
	if err == nil {
		*s = moved
	}
	cs.addUsage(s, 1)
	return err
}

// release frees the slot. It must be called exactly once.
func (s *callSlot) release() {
	s.slots.mu.Lock()
	defer s.slots.mu.Unlock()
	s.slots.addUsage(s, -1)
}

func (s *callSlot) accounts() [3]account {
	return [...]account{{keyInTenant, s.key, s.tenant}, {scope: wholeKey, key: s.key}, {scope: wholeTenant, tenant: s.tenant}}
}

// check returns an error if allocating the given slot would exceed a limit. The caller must
// hold mu.
func (cs *callSlots) check(slot *callSlot) error {
	remaining := cs.limit - cs.used - 1
	if remaining < 0 {
		return errBusy
	}
	for _, a := range slot.accounts() {
		if held := cs.held[a]; held > 0 && held+1 > a.slotsPerFreeSlot()*remaining {
			return errOverShare
		}
	}
	return nil
}

// addUsage adds n to the usage of each account that the given slot belongs to. The caller
// must hold mu.
func (cs *callSlots) addUsage(slot *callSlot, n int) {
	cs.used += n
	for _, a := range slot.accounts() {
		if cs.held[a] += n; cs.held[a] == 0 {
			delete(cs.held, a)
		}
	}
}
