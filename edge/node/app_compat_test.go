package node

import (
	"context"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// appCluster has the former signatures of apiCluster, for the tests that still use them.
type appCluster struct{ node *Node }

func (c appCluster) Block(ctx context.Context, tenant, user string, until time.Time) (int, error) {
	return apiCluster(c).Block(ctx, tenant, user, until)
}

func (c appCluster) Unblock(ctx context.Context, tenant, user string) (bool, error) {
	return apiCluster(c).Unblock(ctx, tenant, user)
}

func (c appCluster) Blocked(tenant, after string) ([]*clusterv1.Block, bool) {
	return apiCluster(c).Blocked(tenant, after)
}

func (c appCluster) Forget(ctx context.Context, tenant, user, session string) {
	apiCluster(c).Forget(ctx, tenant, user, session)
}

func (c appCluster) Change(ctx context.Context, request clusterv1.ChangeAsk) (*clusterv1.ChangeAnswer, error) {
	return apiCluster(c).Change(ctx, &request)
}

func (c appCluster) Channels(ctx context.Context, tenant, pattern, after string, limit uint32) (all []struct{ Name string }, more bool, err error) {
	page, err := apiCluster(c).Channels(ctx, &clusterv1.ChannelsAsk{Tenant: tenant, Pattern: pattern, After: after, Limit: limit})
	for _, channel := range page.GetChannels() {
		all = append(all, struct{ Name string }{channel.GetChannel()})
	}
	return all, page.GetMore(), err
}
