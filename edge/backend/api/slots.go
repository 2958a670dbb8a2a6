package api

import (
	"crypto/sha256"
	"sync"
)

// Rejection is the concurrency limit that a request exceeded.
type Rejection string

// The reasons for a rejection, which are metric labels.
const (
	RejectedNodeLimit   Rejection = "node_limit"   // all call slots were in use
	RejectedShare       Rejection = "caller_share" // the key or tenant had used up its share of the slots
	RejectedStreamLimit Rejection = "stream_limit" // see streamsPerConnection
)

// Rejections lists all reasons for a rejection.
var Rejections = []Rejection{RejectedNodeLimit, RejectedShare, RejectedStreamLimit}

// callSlots limits the calls in progress, and keeps one caller from taking all of them. An account may
// hold at most a multiple of the slots that remain free, so every busy caller leaves some for the
// next one. An account without calls can always have a free slot.
type callSlots struct {
	limit int // immutable

	mu   sync.Mutex
	used int
	held map[account]int // has no zero values
}

// account is a group of calls that has a share of the slots.
type account struct {
	scope  accountScope
	key    [sha256.Size]byte // zero for calls by NATS
	tenant string
}

type accountScope int

const (
	keyInTenant accountScope = iota
	wholeKey
	wholeTenant
)

// multiple is the number of slots that an account may hold for each free slot. On an otherwise idle
// node, one key gets 3/4 of the slots for one tenant. All keys of a tenant get 7/8 together, and so
// does one key for all tenants.
func (a account) multiple() int {
	if a.scope == keyInTenant {
		return 3
	}
	return 7
}

// callSlot is the slot of one call. It belongs to the goroutine of the call.
type callSlot struct {
	slots  *callSlots
	key    [sha256.Size]byte
	tenant string // AnyTenant until the request of such a key has been decoded
}

func newCallSlots(limit int) *callSlots {
	return &callSlots{limit: limit, held: make(map[account]int)}
}

// acquire returns a slot for a call with key k, or errBusy or errOverShare. It does not wait.
func (cs *callSlots) acquire(k *Key) (*callSlot, error) {
	slot := &callSlot{slots: cs, key: k.Hash, tenant: k.Tenant}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if err := cs.check(slot); err != nil {
		return nil, err
	}
	cs.charge(slot, 1)
	return slot, nil
}

// assignTenant charges the slot of a key for all tenants to the tenant that the request names. If that
// tenant has used up its share, the slot stays as it was and the result is errOverShare.
func (s *callSlot) assignTenant(tenant string) error {
	cs, moved := s.slots, *s
	moved.tenant = tenant
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.charge(s, -1)
	err := cs.check(&moved)
	if err == nil {
		*s = moved
	}
	cs.charge(s, 1)
	return err
}

// release frees the slot. It must be called once.
func (s *callSlot) release() {
	s.slots.mu.Lock()
	defer s.slots.mu.Unlock()
	s.slots.charge(s, -1)
}

func (s *callSlot) accounts() [3]account {
	return [...]account{{keyInTenant, s.key, s.tenant}, {scope: wholeKey, key: s.key}, {scope: wholeTenant, tenant: s.tenant}}
}

// check returns the reason why slot cannot be charged, or nil. The caller holds mu.
func (cs *callSlots) check(slot *callSlot) error {
	remaining := cs.limit - cs.used - 1
	if remaining < 0 {
		return errBusy
	}
	for _, a := range slot.accounts() {
		if held := cs.held[a]; held > 0 && held+1 > a.multiple()*remaining {
			return errOverShare
		}
	}
	return nil
}

// charge adds n to the accounts of slot. The caller holds mu.
func (cs *callSlots) charge(slot *callSlot, n int) {
	cs.used += n
	for _, a := range slot.accounts() {
		if cs.held[a] += n; cs.held[a] == 0 {
			delete(cs.held, a)
		}
	}
}
