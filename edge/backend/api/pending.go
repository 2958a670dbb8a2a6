package api

import "context"

// pendingBudget throttles publications and direct messages, so that a broadcast or a batch
// cannot overflow the Broker's queues. The budget is measured in bytes. Small messages are
// counted as if they had a minimum size, so the budget also limits the number of messages.
type pendingBudget struct {
	// Immutable after newPendingBudget.
	*byteBudget
	publicationMin, sendMin int
	admit                   func(tenant string) error // Deps.AdmitMessage; set before the first reservation
}

func newPendingBudget(maxBytes, maxPublications, maxSends int) *pendingBudget {
	return &pendingBudget{
		byteBudget:     newByteBudget(maxBytes),
		publicationMin: (maxBytes + maxPublications - 1) / maxPublications,
		sendMin:        (maxBytes + maxSends - 1) / maxSends,
	}
}

// reservePublication waits until there is room for a publication of the given size in
// bytes. The caller must call release exactly once, after the Broker has finished with the
// publication. If ctx is done before there is room, reservePublication returns
// errNotStarted. It fails immediately if the tenant has reached its rate limit.
func (b *pendingBudget) reservePublication(ctx context.Context, tenant string, size int) (release func(), err error) {
	return b.reserve(ctx, tenant, max(size, b.publicationMin))
}

// reserveSend is like reservePublication, but for a direct message. A direct message passes
// through the same queue as a publication, but it then remains pending until a response
// arrives.
func (b *pendingBudget) reserveSend(ctx context.Context, tenant string, size int) (release func(), err error) {
	return b.reserve(ctx, tenant, max(size, b.publicationMin, b.sendMin))
}

func (b *pendingBudget) reserve(ctx context.Context, tenant string, cost int) (release func(), err error) {
	if c, _ := ctx.Value(callerKey{}).(*caller); c == nil || !c.admitted {
		if err := b.admitMessage(tenant); err != nil {
			return nil, err
		}
	}
	cost = min(cost, b.tenantLimit)
	if !b.acquire(ctx, tenant, cost) {
		return nil, errNotStarted
	}
	return func() { b.release(tenant, cost) }, nil
}

// admitMessage applies the tenant's rate limit to one message.
func (b *pendingBudget) admitMessage(tenant string) error {
	if b.admit == nil {
		return nil
	}
	return b.admit(tenant)
}
