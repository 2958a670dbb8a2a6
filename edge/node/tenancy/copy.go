package tenancy

import (
	"context"

	"hawser/cluster/feed"
	"hawser/cluster/membership"
	"hawser/cluster/ring"
	"hawser/cluster/tenants"
	"hawser/edge/node/component"
	"hawser/edge/observe/metrics"
)

// Copy keeps the node's copy of the registered tenants up to date.
type Copy struct {
	member     *membership.Member
	feed       *feed.Feed
	registered *tenants.Registry
}

var (
	_ component.Runner = (*Copy)(nil)
	_ component.Closer = (*Copy)(nil)
)

// OpenCopy loads the stored copy into the registry.
func OpenCopy(env component.Env, member *membership.Member, registered *tenants.Registry) *Copy {
	c := &Copy{member, member.OpenFeed(ring.Tenants, registered.Replace), registered}
	metrics.RegisterTenantCopy(env.Registry, func() int { return c.Current().Len() }, c.feed.Outdated)
	return c
}

// Current returns the tenants in the copy.
func (c *Copy) Current() *tenants.Set { return c.registered.Current() }

// IsLoading reports whether the copy may be incomplete, because the node is outside the ring
// or is still fetching the tenants. The Copy may be nil if it is not open yet.
func (c *Copy) IsLoading() bool { return c == nil || c.member.Ready() != nil || c.feed.IsLoading() }

// Feed returns the source of the copy.
func (c *Copy) Feed() *feed.Feed { return c.feed }

// Run implements component.Runner.
func (c *Copy) Run(ctx context.Context) { c.feed.Run(ctx) }

// Close implements component.Closer.
func (c *Copy) Close(context.Context) error {
	c.feed.Close()
	return nil
}
