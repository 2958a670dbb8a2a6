package federation

import (
	"context"
	"slices"
	"time"

	"hawser/cluster/admin/checkup"
	"hawser/cluster/fabric/live"
	"hawser/cluster/optional/regions/broadcast"
	"hawser/cluster/presence"
	"hawser/edge/node/config"
	"hawser/edge/observe/metrics"
	clusterv1 "hawser/proto/cluster/v1"
)

// broadcastFlushTime limits how long a stopping node waits for other regions to receive its last
// publications. During an in-place upgrade, clients are paused for that time.
const broadcastFlushTime = 500 * time.Millisecond

// createBroadcast creates the service that exchanges publications without history with other
// regions, and returns the hooks that the fabric needs for it.
func (rg *Regions) createBroadcast() *live.Export {
	rg.broadcast = broadcast.New(broadcast.Deps{
		Links:       rg.identities.Links(),
		CheckTenant: rg.identities.Check,
		Deliver: func(imports []live.Import) int {
			return rg.deps.Broker().Fabric().Live().DeliverImports(imports)
		},
		Lost: func(tenant, channel string) {
			rg.deps.Broker().Fabric().Live().ReportImportLoss(tenant, channel)
		},
		Admits:      func(tenant string) bool { return rg.deps.Credentials.Refusal(tenant) == 0 },
		Changed:     func() { rg.deps.System().RecheckChannels() },
		IsNotifying: func() bool { return rg.deps.System().IsNotifying() },
	})
	metrics.Register(rg.env.Registry, rg.broadcast.Stats)
	return &live.Export{
		Selects: func(channel string) bool { return rg.sharing.Load().IsBroadcast(channel) },
		Send:    rg.broadcast.Send,
		Lost: func() {
			if rg.hasBroadcasts() {
				rg.broadcast.ReportLoss()
			}
		},
	}
}

func (rg *Regions) hasBroadcasts() bool {
	return rg.mesh != nil && len(rg.sharing.Load().BroadcastPatterns()) > 0
}

// SwitchSharing applies the shared channels and the homes of a configuration. It implements fabric.Rules.Activate.
func (rg *Regions) SwitchSharing(next config.Config) {
	if rg.mesh == nil {
		return
	}
	rg.homes.SetClasses(next.Classes())
	if sharing := next.Sharing(); !slices.Equal(*rg.sharing.Swap(&sharing), sharing) {
		rg.broadcasting.Lock()
		defer rg.broadcasting.Unlock()
		rg.openBroadcast()
		rg.deps.Presence().RecheckTenants()
		rg.deps.System().RecheckChannels()
	}
}

// openBroadcast opens the service when a rule first needs it, between StartBroadcast and its stop function.
// The caller holds rg.broadcasting.
func (rg *Regions) openBroadcast() {
	if rg.mayBroadcast && !rg.isBroadcasting && rg.hasBroadcasts() {
		rg.isBroadcasting = true
		rg.broadcast.Open()
	}
}

// BroadcastCursors returns the state for ResumeBroadcast in the next process. It must be called after the
// stop function of StartBroadcast.
func (rg *Regions) BroadcastCursors() []*clusterv1.BroadcastCursor { return rg.broadcast.Cursors() }

// ResumeBroadcast restores the cursors after an in-place upgrade, and marks the shared channels as interrupted
// until the links are up again. It must be called before the connections of the earlier process are adopted.
func (rg *Regions) ResumeBroadcast(context.Context) (stop func(), err error) {
	if rg.deps.Inherited != nil && rg.hasBroadcasts() &&
		len(rg.deps.Member().NewestState().GetRegions().GetLinks()) > 0 {
		rg.broadcast.Resume(rg.deps.Inherited.GetBroadcastCursors())
	}
	return nil, nil
}

// StartBroadcast starts exchanging publications with other regions. It must be called after the
// connections of an earlier process have been adopted, so that they receive the publications that
// other regions have queued. The stop function must be called while the links are still running.
func (rg *Regions) StartBroadcast(context.Context) (stop func(), err error) {
	rg.broadcasting.Lock()
	defer rg.broadcasting.Unlock()
	rg.mayBroadcast = true
	rg.openBroadcast()
	return func() {
		rg.broadcasting.Lock()
		defer rg.broadcasting.Unlock()
		rg.mayBroadcast = false
		if !rg.isBroadcasting {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), broadcastFlushTime)
		defer cancel()
		rg.broadcast.Close(ctx)
	}, nil
}

// missesBroadcasts reports whether a shared channel without a home may lack the publications of
// another region.
func (rg *Regions) missesBroadcasts(channel string) bool {
	return rg.broadcast.Interrupted() && rg.sharing.Load().IsBroadcast(channel)
}

// sharingTroubles reports the regions that disagree with this node about which channels without
// history are shared, or whose release cannot share them.
func (rg *Regions) sharingTroubles() (all []*clusterv1.Trouble) {
	for _, region := range rg.broadcast.Outdated() {
		all = append(all, &clusterv1.Trouble{
			Runbook: checkup.SharingRunbook,
			What: "publications without history are not exchanged with region " + region +
				", because its release is too old; upgrade every node of that region",
		})
	}
	for _, region := range rg.broadcast.Mismatched() {
		all = append(all, &clusterv1.Trouble{
			Runbook: checkup.SharingRunbook,
			What: "publications are discarded because the channel rules of region " + region +
				" do not share the same channels as the rules of this node",
		})
	}
	return all
}

// SharePresence makes the presence service exchange the members of shared channels.
func (rg *Regions) SharePresence(c *presence.Config, d *presence.Deps) {
	if rg.mesh != nil {
		c.Shared = func(channel string) bool { return rg.sharing.Load().IsShared(channel) }
		c.Withholds, d.Links = rg.withholdsMembers, rg.identities.Links()
	}
}
