package api

import (
	"context"
	"sync"
	"time"

	"hawser/proto/support/fair"
	"hawser/proto/support/memlimit"
)

const (
	// memoryWait is how long a call waits for the memory to run, and again for the memory of its response.
	memoryWait = 3 * time.Second

	// requestCopies is how often a running call holds its request: in a buffer that has grown by
	// doubling, as raw bytes and in decoded form.
	requestCopies = 4
	// An item of a batch or a broadcast takes about itemBytes for its command and its result, and is assumed
	// to take at least minItemText bytes of the request.
	itemBytes, minItemText = 1 << 10, 8
	// smallRequestBytes is the size up to which only MaxCalls limits a request with a single item, so that
	// large requests cannot delay ordinary calls.
	smallRequestBytes = maxSimpleBytes
)

var errNoMemory = newError(503, "the calls in progress have used up the memory that this node allows for them, "+
	"or this caller's share of it; retry, send fewer large calls at a time, or send the call to another node")

// callMemory limits the memory of the calls in progress. A call passes through two stages:
//
//   - While its request arrives, the call is charged for the bytes that have been buffered, so a slow
//     sender holds only what it has sent. This stage rejects a call instead of waiting. Partial requests
//     would otherwise wait for each other, and an unread HTTP/2 stream would stall its whole connection.
//   - With the complete request, the call waits for the memory that it needs to run.
//
// A call that reads is also charged for its response; see responseMemory.
type callMemory struct {
	// Immutable after newCallMemory.
	running   *byteBudget
	maxCost   int // the part of the running budget that one tenant must leave to the others
	responses responseMemory

	mu       sync.Mutex
	buffered fair.Counter[account] // guarded by mu
}

func newCallMemory(nodeBytes int64) *callMemory {
	capacity := memlimit.RunningCalls.BytesFor(nodeBytes)
	running := newByteBudget(capacity)
	return &callMemory{
		running:   running,
		maxCost:   capacity - running.tenantLimit,
		buffered:  fair.Counter[account]{Capacity: memlimit.BufferedCalls.BytesFor(nodeBytes)},
		responses: newResponseMemory(memlimit.CallResponses.BytesFor(nodeBytes)),
	}
}

// MemoryBytes returns the estimated memory of the calls in progress, apart from small calls.
func (s *Server) MemoryBytes() int {
	running := s.memory.running.used() + s.memory.responses.tenants.used()
	s.memory.mu.Lock()
	defer s.memory.mu.Unlock()
	return running + s.memory.buffered.Used()
}

// memoryClaim is the memory that one call holds. It is not safe for concurrent use.
type memoryClaim struct {
	memory            *callMemory
	key               *Key
	mayHaveItems      bool
	buffered, running int
	reads             readClaim
}

// newClaim returns an empty claim for an authenticated caller, who must release it. It also sets c.reads.
func (m *callMemory) newClaim(c *caller) *memoryClaim {
	claim := &memoryClaim{
		memory:       m,
		key:          c.key,
		mayHaveItems: c.viaGateway || c.method == "batch" || c.method == "broadcast",
		reads:        readClaim{memory: m.responses, key: c.key},
	}
	c.reads = &claim.reads
	return claim
}

// buffer sets the size of the buffered request. It does not block, and fails only if the size grows.
func (c *memoryClaim) buffer(size int) error {
	more := max(size-smallRequestBytes, 0) - c.buffered
	if more == 0 {
		return nil
	}
	m, accounts := c.memory, accountsOf(c.key.Hash, c.key.Tenant)
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, a := range accounts {
		if more > 0 && !m.buffered.Admits(a, more, accountShares[a.scope]) {
			return errNoMemory
		}
	}
	m.buffered.Add(more, accounts[:]...)
	c.buffered += more
	return nil
}

// awaitTurn waits for the memory to run a request of at most the given size, and ends the buffering stage.
func (c *memoryClaim) awaitTurn(ctx context.Context, size int) error {
	if cost := c.estimateCost(size); cost > 0 {
		ctx, cancel := context.WithTimeout(ctx, memoryWait)
		defer cancel()
		if !c.memory.running.acquire(ctx, c.key.Tenant, cost) {
			return errNoMemory
		}
		c.running = cost
	}
	return c.buffer(0)
}

// shrink returns the memory that a running request of the given size does not need.
func (c *memoryClaim) shrink(size int) {
	if excess := c.running - c.estimateCost(size); excess > 0 {
		c.memory.running.release(c.key.Tenant, excess)
		c.running -= excess
	}
}

// release returns all memory of the call. It may be called more than once.
func (c *memoryClaim) release() {
	_ = c.buffer(0) // cannot fail
	c.shrink(0)
	c.reads.release()
}

// estimateCost returns the charge for running a request of the given size, which is 0 for a small call.
func (c *memoryClaim) estimateCost(size int) int {
	cost := requestCopies * size
	if c.mayHaveItems {
		cost += itemBytes * min(size/minItemText, MaxItems)
	}
	if cost <= requestCopies*smallRequestBytes {
		return 0
	}
	return min(cost, c.memory.maxCost)
}
