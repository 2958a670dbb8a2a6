package node

import (
	"context"
	"errors"
	"path/filepath"
	"sync"

	"hawser/cluster/fabric"
	"hawser/cluster/regions/homes"
	"hawser/edge/node/config"
	clusterv1 "hawser/proto/cluster/v1"
)

// homesRunbook is the anchor of the runbook's section about channels that have a home.
const homesRunbook = "shared-channels-are-unavailable"

// homeParts holds the component for shared channels with history or state.
type homeParts struct {
	homes        *homes.Service       // nil unless region.name is set
	startupRules []config.ChannelRule // the homes in these rules apply until a restart
}

// createHomes sets n.homes, and connects it to the fabric that f configures.
func (n *Node) createHomes(s *startup, f *fabric.Config) {
	if n.regions == nil {
		return
	}
	n.homes = homes.New(homes.Deps{Node: s.cfg.Node.ID, Links: n.identities.Links(), Classes: f.Classes, File: filepath.Join(s.cfg.Node.DataDir, "homes.json"),
		Log: n.conditions, Receiver: s.inbox, Admit: n.admitToLink, Ready: n.checkHomeReady, Outage: n.historyOutage,
		CheckRoute: func(channel string) error { return n.fabric.CheckRoute(channel) },
		Changed:    func() { n.system.RecheckChannels() }, MaxChannels: f.MaxInterests, MaxStateBytes: f.StateLimits.MemoryBytes})
	if n.homes.HasHomes() {
		s.inbox.homes, f.Divert = n.homes, n.homes.Divert
	}
}

// homesBroker routes operations on shared channels to their home. Methods that homes.Service lacks
// go to the wrapped broker.
type homesBroker struct {
	*homes.Service
	otherMethods
}

// otherMethods embeds the wrapped broker one level deeper, so that the methods of homes.Service
// take precedence.
type otherMethods struct{ channelBroker }

// wrapForHomes adds the broker layer for channels that have a home. It must be the innermost layer,
// because homes.Service calls the fabric directly.
func (n *Node) wrapForHomes() {
	if n.homes.HasHomes() {
		n.homes.Attach(n.fabric, n.fabric.States())
		n.broker, n.stateStore = homesBroker{n.homes, otherMethods{n.broker}}, n.homes
	}
}

// startHomes starts serving the channels that have a home. Call stop before the links stop, so that
// other regions switch to another node at once instead of waiting for a canary to time out.
func (n *Node) startHomes() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	if n.homes != nil {
		running.Go(func() { n.homes.Run(ctx) })
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// checkHomeReady implements homes.Deps.Ready.
func (n *Node) checkHomeReady() error {
	if n.draining.Load() && len(n.otherActiveNodes()) > 0 {
		return errors.New("the node is draining")
	}
	return n.brokerErr()
}

// homeTroubles reports the problems of channels that have a home. They never affect readiness.
func (n *Node) homeTroubles() []*clusterv1.Trouble {
	err := n.homes.Trouble()
	if err == nil {
		return nil
	}
	return newRegionTrouble("some shared channels do not work: "+err.Error(), homesRunbook)
}
