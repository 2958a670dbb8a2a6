package testbed

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	"hawser/proto/support/ticks"
)

// ReadRing returns the copy of the placement ring on the node that responds.
func ReadRing(ctx context.Context, node *adminclient.Client) (*ring.View, error) {
	update, err := node.RingUpdate(ctx, 0, 0)
	if err != nil {
		return nil, err
	}
	if update.GetState() == nil {
		return nil, errors.New("the node has no placement ring yet")
	}
	return ring.NewView(update.GetState()), nil
}

// CheckRing returns an error unless a node's placement ring contains the given nodes and no others.
func CheckRing(ctx context.Context, node *adminclient.Client, ids []string) error {
	view, err := ReadRing(ctx, node)
	if err != nil {
		return err
	}
	if got, want := slices.Sorted(slices.Values(view.Ring.Nodes())), slices.Sorted(slices.Values(ids)); !slices.Equal(got, want) {
		return fmt.Errorf("the placement ring contains %v, want %v", got, want)
	}
	return nil
}

// Promote makes nodes Raft voters at once, which would take the autopilot ten seconds. It then waits until
// the cluster has exactly the given number of healthy voters.
func Promote(ctx context.Context, admin *adminclient.Client, voters int, ids ...string) error {
	for _, id := range ids {
		if _, err := admin.PromoteRaftServer(ctx, api.RaftMember{ID: id}); err != nil {
			return fmt.Errorf("promote %s: %w", id, err)
		}
	}
	var last string
	for {
		s, err := admin.RaftServers(ctx, adminclient.Consistency("leader"))
		if err == nil && healthyVoters(s.Servers) == voters {
			return nil
		}
		if ctx.Err() == nil {
			last = fmt.Sprintf("%+v, %v", s, err)
		}
		if !ticks.Sleep(ctx, pollInterval) {
			return fmt.Errorf("want %d healthy voters, got %s", voters, last)
		}
	}
}

func healthyVoters(servers []api.RaftServer) (n int) {
	for _, s := range servers {
		if s.Voter && s.Healthy {
			n++
		}
	}
	return n
}

// DisableJitterDetector turns off a cluster's detection of network jitter. A busy machine delays
// heartbeats, so the detector would otherwise change the nodes' placement weights.
func DisableJitterDetector(ctx context.Context, admin *adminclient.Client) error {
	update, err := admin.RingUpdate(ctx, 0, 0)
	if err != nil {
		return err
	}
	h := update.GetState().GetHealth()
	_, err = admin.SetHealthPolicy(ctx, api.HealthPolicy{
		SuspectAfter:     h.GetSuspectAfter(),
		HeartbeatMS:      h.GetHeartbeatMs(),
		StepUpMS:         h.GetStepUpMs(),
		DeadbandPermille: h.GetDeadbandPermille(),
		FreezePermille:   h.GetFreezePermille(),
	})
	return err
}
