package node

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"hawser/cluster/admin/checkup"
	"hawser/cluster/fabric"
	"hawser/cluster/presence"
	"hawser/cluster/regions/broadcast"
	"hawser/edge/node/config"
	"hawser/edge/observe/metrics"
	clusterv1 "hawser/proto/cluster/v1"
)

// broadcastFlushTime limits how long a stopping node waits for other regions to receive its last
// publications. During an in-place upgrade, clients are paused for that time.
const broadcastFlushTime = 500 * time.Millisecond

// sharingParts holds the state of shared channels without history, and of presence across regions.
type sharingParts struct {
	sharing   config.Sharing     // the rules at startup
	broadcast *broadcast.Service // see createBroadcast; may be nil
}

// createBroadcast creates the service that exchanges publications without history with other
// regions, and returns the hooks that the fabric needs for it. It returns nil unless the node is in
// a region and has a shared rule without a home.
func (n *Node) createBroadcast() *fabric.Export {
	patterns := n.sharing.BroadcastPatterns()
	if n.regions == nil || len(patterns) == 0 {
		return nil
	}
	n.broadcast = broadcast.New(broadcast.Deps{Links: n.identities.Links(), CheckTenant: n.identities.Check,
		Deliver: func(imports []fabric.Import) int { return n.fabric.DeliverImports(imports) },
		Admits:  func(tenant string) bool { return n.credentials.Refusal(tenant) == 0 },
		Changed: func() { n.system.RecheckChannels() }})
	return &fabric.Export{Patterns: patterns, Selects: n.sharing.IsBroadcast, Send: n.broadcast.Send, Lost: n.broadcast.ReportLoss}
}

// resumeBroadcast marks the shared channels as interrupted after an in-place upgrade, until the
// links are up again. It must be called before the connections of the earlier process are adopted.
func (n *Node) resumeBroadcast() {
	if n.broadcast != nil && len(n.member.NewestState().GetRegions().GetLinks()) > 0 {
		n.broadcast.Resume()
	}
}

// startBroadcast starts exchanging publications with other regions. It must be called after the
// connections of an earlier process have been adopted, so that they receive the publications that
// other regions have queued. The stop function must be called while the links are still running.
func (n *Node) startBroadcast() (stop func()) {
	if n.broadcast == nil {
		return func() {}
	}
	n.broadcast.Open()
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), broadcastFlushTime)
		defer cancel()
		n.broadcast.Close(ctx)
	}
}

// missesBroadcasts reports whether a shared channel without a home may lack the publications of
// another region.
func (n *Node) missesBroadcasts(tenant, channel string) bool {
	return n.broadcast.Interrupted(tenant) && n.sharing.IsBroadcast(channel)
}

// sharingTroubles reports the regions that disagree with this node about which channels without
// history are shared.
func (n *Node) sharingTroubles() (all []*clusterv1.Trouble) {
	for _, region := range n.broadcast.Mismatched() {
		all = append(all, &clusterv1.Trouble{Runbook: checkup.SharingRunbook,
			What: "publications are discarded because the channel rules of region " + region + " do not share the same channels as the rules of this node"})
	}
	return all
}

// sharePresence makes the presence service exchange the members of shared channels, if there are any.
func (n *Node) sharePresence(c *presence.Config, d *presence.Deps) {
	if n.regions != nil && len(n.sharing) > 0 {
		c.Shared, c.Withholds, d.Links = n.sharing.IsShared, n.withholdsMembers, n.identities.Links()
	}
}

func (n *Node) registerSharingMetrics(r prometheus.Registerer) {
	metrics.RegisterRegionPresence(r, n.presence.RegionStats)
	if n.broadcast != nil {
		metrics.RegisterRegionBroadcast(r, n.broadcast.Stats)
	}
}
