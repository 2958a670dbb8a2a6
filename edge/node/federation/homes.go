package federation

import (
	"context"
	"errors"
	"path/filepath"
	"sync"

	"hawser/cluster/fabric"
	"hawser/cluster/optional/regions/homes"
	"hawser/edge/node/clustering"
	"hawser/edge/node/messaging"
	clusterv1 "hawser/proto/cluster/v1"
)

// homesRunbook is the anchor of the runbook's section about channels that have a home.
const homesRunbook = "shared-channels-are-unavailable"

// createHomes creates the service for shared channels with history or state, for the fabric that f configures.
func (rg *Regions) createHomes(f *fabric.Config, receiver homes.Receiver) {
	rg.homes = homes.New(homes.Deps{
		Node:          rg.env.Node,
		Links:         rg.identities.Links(),
		Classes:       f.Classes,
		File:          filepath.Join(rg.env.Config().Node.DataDir, "homes.json"),
		Log:           rg.env.Conditions,
		Receiver:      receiver,
		Admit:         rg.admitToLink,
		Ready:         rg.checkHomeReady,
		Outage:        func() error { return rg.deps.Broker().HistoryOutage() },
		CheckRoute:    func(channel string) error { return rg.deps.Broker().Fabric().CheckRoute(channel) },
		Changed:       func() { rg.deps.System().RecheckChannels() },
		MaxChannels:   f.MaxInterests,
		MaxStateBytes: f.StateLimits.MemoryBytes,
	})
}

// homesBroker routes operations on shared channels to their home. Methods that homes.Service lacks
// go to the wrapped broker.
type homesBroker struct {
	*homes.Service
	otherMethods
}

// otherMethods embeds the wrapped broker one level deeper, so that the methods of homes.Service
// take precedence.
type otherMethods struct{ messaging.Channels }

// StartHomes starts serving the channels that have a home. Call stop before the links stop, so that
// other regions switch to another node at once instead of waiting for a canary to time out.
func (rg *Regions) StartHomes(context.Context) (stop func(), err error) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	if rg.homes != nil {
		running.Go(func() { rg.homes.Run(ctx) })
	}
	return func() {
		cancel()
		running.Wait()
	}, nil
}

// checkHomeReady implements homes.Deps.Ready.
func (rg *Regions) checkHomeReady() error {
	if rg.env.Life.IsDraining() && len(clustering.OtherActiveNodes(rg.deps.Member())) > 0 {
		return errors.New("the node is draining")
	}
	return rg.deps.Broker().Err()
}

// homeTroubles reports the problems of channels that have a home. They never affect readiness.
func (rg *Regions) homeTroubles() []*clusterv1.Trouble {
	err := rg.homes.Trouble()
	if err == nil {
		return nil
	}
	return newRegionTrouble("some shared channels do not work: "+err.Error(), homesRunbook)
}

// HomeOf returns the home region of a channel, as registry.Deps.HomeOf describes it.
func (rg *Regions) HomeOf(channel string) string { return rg.homes.HomeOf(channel) }

// CutOffCheck returns the value of actors.Deps.IsCutOff. It is nil outside a named region.
func (rg *Regions) CutOffCheck() func(tenant, channel string) bool {
	if rg.mesh == nil {
		return nil
	}
	return rg.isCutOff
}

// isCutOff reports whether the subscribers of a shared channel are missing publications of another
// region. Whoever changes its result must call System.RecheckChannels.
func (rg *Regions) isCutOff(tenant, channel string) bool {
	return rg.homes.IsCutOff(tenant, channel) || rg.missesBroadcasts(channel)
}
