package api

import (
	"cmp"
	"context"
	"math"

	"google.golang.org/protobuf/proto"

	appv1 "hawser/proto/app/v1"
	"hawser/proto/support/fair"
	"hawser/proto/support/statemap"
)

const (
	// responseCopies is how often a call holds its response: as it was read, in a gateway's form, and
	// encoded in a buffer that has grown by doubling.
	responseCopies = 4
	// entryBytes is the memory that a key, a publication or a member takes apart from its contents.
	entryBytes = 256
	// smallReadCost is the cost up to which only MaxCalls limits the reads of a call, so that large reads
	// cannot delay small ones.
	smallReadCost = 64 << 10

	// The expected sizes of a listed channel, of a value and of a page. The broker ends a page of history at pageBytes.
	nameBytes, valueBytes, pageBytes = 128, 4 << 10, 128 << 10
	// boardKeys is the expected number of keys in a full state channel.
	boardKeys = 8192
)

var errNoReadMemory = newError(503, "the responses in progress have used up the memory that this node allows for them, "+
	"or this caller's share of it; retry, read less data at a time, or send the call to another node")

// responseMemory limits the memory of the responses to reads. It is separate from the memory of running
// calls, so that a publication never waits for a response that a backend is slow to receive.
//
// A call waits once, before its first read, for the expected cost of its response. It never waits while
// it holds some of this memory, because such calls could wait for each other. If the response is
// larger than expected, the call gets the difference at once or its read fails.
type responseMemory struct {
	tenants *byteBudget
	keys    *byteBudget // only limits each API key, which takes the place of the tenant
}

func newResponseMemory(capacity int) responseMemory {
	return responseMemory{
		tenants: newByteBudget(capacity),
		keys:    &byteBudget{tenantLimit: capacity / 2, granted: fair.Counter[string]{Capacity: math.MaxInt / 2}},
	}
}

// readClaim is the memory that one call holds for its response. It is not safe for concurrent use.
type readClaim struct {
	memory     responseMemory
	key        *Key
	held, used int
	isRefused  bool // a read has failed for lack of memory, so the call starts no more reads
}

func (c *readClaim) keyID() string { return string(c.key.Hash[:]) + c.key.Tenant }

// reserve waits for the memory of reads with the given expected cost, unless the call already holds some.
func (c *readClaim) reserve(ctx context.Context, cost int) error {
	if c.isRefused {
		return errNoReadMemory
	}
	if c.held > 0 || cost <= smallReadCost {
		return nil
	}
	cost = min(cost, c.memory.keys.tenantLimit/2)
	ctx, cancel := context.WithTimeout(ctx, memoryWait)
	defer cancel()
	return c.add(cost, func(b *byteBudget, owner string) bool { return b.acquire(ctx, owner, cost) })
}

// charge adds the cost of a result to the response. It does not block.
func (c *readClaim) charge(cost int) error {
	if total := c.used + cost; total > max(c.held, smallReadCost) {
		more := total - c.held
		if err := c.add(more, func(b *byteBudget, owner string) bool { return b.overdraw(owner, more) }); err != nil {
			return err
		}
	}
	c.used += cost
	return nil
}

// add takes the cost from both budgets or from neither.
func (c *readClaim) add(cost int, take func(b *byteBudget, owner string) bool) error {
	if take(c.memory.keys, c.keyID()) {
		if take(c.memory.tenants, c.key.Tenant) {
			c.held += cost
			return nil
		}
		c.memory.keys.release(c.keyID(), cost)
	}
	c.isRefused = true
	return errNoReadMemory
}

// shrink returns the memory that the results so far do not need.
func (c *readClaim) shrink() {
	if excess := c.held - c.used; excess > 0 {
		c.memory.tenants.release(c.key.Tenant, excess)
		c.memory.keys.release(c.keyID(), excess)
		c.held = c.used
	}
}

// release returns all memory of the response. It may be called more than once.
func (c *readClaim) release() {
	c.used = 0
	c.shrink()
}

// startRead is like Server.startMethod for a read, and charges the call for the result.
func (s *Server) startRead(ctx context.Context, from *caller, tenant string, q proto.Message) future {
	if err := from.reads.reserve(ctx, expectCost(q)); err != nil {
		return failedFuture(err)
	}
	wait := s.startMethod(ctx, from, tenant, q)
	return func(ctx context.Context) (proto.Message, error) {
		response, err := wait(ctx)
		if err == nil {
			err = from.reads.charge(measureCost(response))
		}
		if err != nil {
			return nil, err
		}
		return response, nil
	}
}

// expectCost returns the cost that the response to a request is unlikely to exceed. It is 0 if the
// response is usually small.
func expectCost(q proto.Message) (cost int) {
	switch q := q.(type) {
	case *appv1.StateRequest:
		cost = responseCopies*statemap.MaxBytes + boardKeys*entryBytes
		if n := len(q.GetKeys()); n > 0 {
			cost = min(cost, responseCopies*n*valueBytes)
		}
	case *appv1.HistoryRequest:
		cost = responseCopies * min(int(cmp.Or(q.GetLimit(), defaultPage))*valueBytes, pageBytes)
	case *appv1.ChannelsRequest:
		cost = responseCopies * min(int(cmp.Or(q.GetLimit(), defaultPage))*nameBytes, pageBytes)
	case *appv1.PresenceRequest:
		cost = responseCopies * pageBytes
	}
	return cost
}

// measureCost returns the estimated memory of a result until the call's response has been sent.
func measureCost(response proto.Message) int {
	entries := 0
	switch r := response.(type) {
	case *appv1.StateResponse:
		entries = len(r.GetEntries())
	case *appv1.HistoryResponse:
		entries = len(r.GetPublications())
	case *appv1.PresenceResponse:
		entries = len(r.GetMembers())
	}
	return responseCopies*proto.Size(response) + entries*entryBytes
}
