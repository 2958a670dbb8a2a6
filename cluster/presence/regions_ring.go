package presence

import (
	"errors"
	"slices"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/names"
)

// describeRing returns the fields of a view that another region needs to find the owners. It
// returns nil if the cluster has no live node yet.
func describeRing(v *ring.View) *clusterv1.State {
	if !slices.ContainsFunc(v.State.GetNodes(), isLive) {
		return nil
	}
	state := &clusterv1.State{ClusterId: v.State.GetClusterId(), ModifyIndex: v.State.GetModifyIndex(), RingHash: v.Ring.Hash(),
		Config: &clusterv1.RingConfig{PointsPerWeight_100: v.State.GetConfig().GetPointsPerWeight_100()}}
	for _, n := range v.State.GetNodes() {
		state.Nodes = append(state.Nodes, &clusterv1.Node{Id: n.GetId(), Incarnation: n.GetIncarnation(), State: n.GetState(), Weight: n.GetWeight(), HealthPermille: n.GetHealthPermille()})
	}
	return state
}

// remoteOwnership validates the result of describeRing in another region, and returns the owners in
// that region. It reuses the ring of before, which may be nil, if the points have not changed.
func remoteOwnership(before *ownership, state *clusterv1.State) (*ownership, error) {
	nodes, perWeight, points := state.GetNodes(), state.GetConfig().GetPointsPerWeight_100(), 0
	if perWeight == 0 {
		perWeight = ring.DefaultPointsPerWeight100
	}
	if len(nodes) > ring.MaxNodes || perWeight > ring.MaxPointsLimit || !slices.ContainsFunc(nodes, isLive) {
		return nil, errors.New("the ring is too large or has no live node")
	}
	for i, n := range nodes {
		if !names.IsToken(n.GetId()) || len(n.GetId()) > ring.MaxIDBytes || i > 0 && nodes[i-1].GetId() >= n.GetId() ||
			n.GetWeight() > ring.MaxWeight || n.GetHealthPermille() > ring.HealthyPermille {
			return nil, errors.New("the ring has an invalid node")
		}
		if n.Pool = ""; ring.Placeable(n) { // each pool would get a ring of its own
			points += ring.PointsOf(perWeight, n.GetWeight(), n.GetHealthPermille())
		}
	}
	if points > ring.MaxPointsLimit {
		return nil, errors.New("the ring has too many points")
	}
	var view *ring.View
	if before != nil {
		view = before.view.Next(state)
	} else {
		view = ring.NewView(state)
	}
	if view.Ring.Hash() != state.GetRingHash() {
		return nil, errors.New("the ring does not match its hash")
	}
	owners := newOwnership("", view)
	owners.live = slices.DeleteFunc(owners.live, func(node string) bool { return node == "" }) // this node is not a member
	return owners, nil
}

// setRegionOwnership starts or continues reporting to the owners in another region.
func (l *local) setRegionOwnership(region string, owners *ownership) {
	if l.regions[region] == nil {
		l.regions[region] = &local{config: l.config, held: l.shared, withheld: l.findWithheld(region)}
		l.regions[region].config.Refresh = regionRefresh
	}
	l.regions[region].setOwnership(owners)
}

// feedsFor calls f with the feed of each owner of a membership. A shared channel has one owner in
// each region.
func (l *local) feedsFor(e entry, f func(*feed)) {
	f(l.feedFor(e.key))
	if len(l.regions) > 0 && l.shared[e] != nil {
		for _, region := range l.regions { // the feeds are independent
			if !region.withheld[e] {
				f(region.feedFor(e.key))
			}
		}
	}
}
