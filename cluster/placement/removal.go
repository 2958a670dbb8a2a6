package placement

import (
	"context"
	"math"
)

// The ring keeps no record of a removed node, so it cannot refuse that node's registration. The leader checks that the
// node is still a member, and then proposes the registration. A removal also has two steps, one in the ring and one in
// the Raft configuration. If the steps of the two alternated, the registration would undo the removal.

// allRegistrations is the size of Group.registrations.
const allRegistrations = math.MaxInt64

// BeginRegistration waits for a removal in progress, and delays further removals until end is called.
// Registrations do not wait for each other. The error is that of ctx.
func (g *Group) BeginRegistration(ctx context.Context) (end func(), err error) {
	return g.acquireRegistrations(ctx, 1)
}

// BeginRemoval waits for the registrations and the removal in progress, and delays further ones until end is called.
// The error is that of ctx.
func (g *Group) BeginRemoval(ctx context.Context) (end func(), err error) {
	return g.acquireRegistrations(ctx, allRegistrations)
}

func (g *Group) acquireRegistrations(ctx context.Context, n int64) (release func(), err error) {
	if err := g.registrations.Acquire(ctx, n); err != nil {
		return nil, err
	}
	return func() { g.registrations.Release(n) }, nil
}
