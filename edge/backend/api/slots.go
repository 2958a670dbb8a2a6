package api

import (
	"crypto/sha256"
	"sync"

	"hawser/proto/support/fair"
)

// Rejection identifies the concurrency limit that a request exceeded.
type Rejection string

// Rejection reasons. The values are used as metric labels.
const (
	RejectedNodeLimit   Rejection = "node_limit"   // the node's limit on concurrent calls was reached
	RejectedShare       Rejection = "caller_share" // the API key or tenant had reached its share of the limit on concurrent calls
	RejectedAppendLimit Rejection = "append_limit" // the limit on append requests, or the caller's share of it, was reached
	RejectedStreamLimit Rejection = "stream_limit" // too many HTTP/2 streams were open; see streamsPerConnection
	RejectedMemory      Rejection = "memory"       // the memory for calls, or the caller's share of it, was in use
)

// Rejections lists all reasons for a rejection.
var Rejections = []Rejection{RejectedNodeLimit, RejectedShare, RejectedAppendLimit, RejectedStreamLimit, RejectedMemory}

// callSlots limits the number of API calls in progress. Each call occupies one slot, and counts
// toward the shares of its API key and its tenant.
type callSlots struct {
	mu   sync.Mutex
	held fair.Counter[account] // guarded by mu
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

// accountShares holds the share of the slots for each scope.
var accountShares = [...]fair.Share{
	keyInTenant: {Num: 3, Den: 4, Spare: 1},
	wholeKey:    {Num: 7, Den: 8, Spare: 1},
	wholeTenant: {Num: 7, Den: 8, Spare: 1},
}

// callSlot is a slot that is occupied by one call. Only the goroutine of that call may use
// it.
type callSlot struct {
	slots  *callSlots
	key    [sha256.Size]byte
	tenant string // tenant that the call counts against; for a key that covers all tenants, AnyTenant until the request is decoded
}

func newCallSlots(limit int) *callSlots {
	return &callSlots{held: fair.Counter[account]{Capacity: limit}}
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

func accountsOf(key [sha256.Size]byte, tenant string) [3]account {
	return [...]account{{keyInTenant, key, tenant}, {scope: wholeKey, key: key}, {scope: wholeTenant, tenant: tenant}}
}

// check returns an error if allocating the given slot would exceed a limit. The caller must
// hold mu.
func (cs *callSlots) check(slot *callSlot) error {
	if cs.held.Free() <= 0 {
		return errBusy
	}
	for _, a := range accountsOf(slot.key, slot.tenant) {
		if !cs.held.Admits(a, 1, accountShares[a.scope]) {
			return errOverShare
		}
	}
	return nil
}

// addUsage adds n to the usage of each account that the given slot belongs to. The caller
// must hold mu.
func (cs *callSlots) addUsage(slot *callSlot, n int) {
	accounts := accountsOf(slot.key, slot.tenant)
	cs.held.Add(n, accounts[:]...)
}
