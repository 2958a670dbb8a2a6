package node

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
	"hawser/cluster/admin/checkup"
	"hawser/cluster/regions/identity"
	"hawser/cluster/regions/mesh"
	"hawser/cluster/regions/pairing"
	"hawser/cluster/regions/users"
	clusterv1 "hawser/proto/cluster/v1"
)

const (
	pathRedeem    = "/regions/redeem" // route of the peer API for pairing.Service.Redeem
	redeemTimeout = 5 * time.Second
)

// regionParts holds the components that link this cluster to other regions. The pointers are nil
// unless region.name is set.
type regionParts struct {
	pairing *pairing.Service
	regions *mesh.Mesh     // a tenant's data must use identities.Links instead
	users   *users.Service // created by openUsers
	linking sync.WaitGroup

	identities     *identity.Service
	stopIdentities func()
}

// createRegions runs before the node has joined its cluster, so that every later component can
// register its handlers. The links start with startRegions.
func (n *Node) createRegions(s *startup) error {
	region, self := s.cfg.Region, s.cfg.Node.ID
	if region.Name == "" {
		return nil
	}
	n.pairing = pairing.New(pairing.Deps{Region: region.Name, Node: self, Secret: region.Secret.Reveal(), CallLeader: n.redeemAtLeader, Dial: n.host.Dial, Now: time.Now,
		State: func() *clusterv1.State { return n.member.NewestState() },
		Propose: func(ctx context.Context, c *clusterv1.Command) (*clusterv1.Result, error) {
			if !n.leader.IsLocal() {
				return nil, errors.New("node " + self + " is not the leader")
			}
			return n.member.Group.Propose(ctx, c)
		}})
	n.regions = mesh.New(mesh.Deps{Region: region.Name, Node: self, Pairing: n.pairing, Listener: s.listeners.region, Sockets: n.host.Links, Log: n.conditions,
		Changed: func() <-chan struct{} { return n.member.Changed() }, Leads: n.leader.IsLocal, Summarize: n.summarizeRegion})
	n.createIdentities()
	return nil
}

func (n *Node) startRegions(ctx context.Context) {
	if n.regions == nil {
		return
	}
	n.member.HandleCalls(pathRedeem, func(request []byte) ([]byte, error) {
		ctx, cancel := context.WithTimeout(ctx, redeemTimeout)
		defer cancel()
		return n.pairing.Redeem(ctx, request)
	})
	n.loops.Go(func() { n.identities.Run(ctx) })
	n.loops.Go(func() { n.users.Run(ctx) })
	n.linking.Go(func() { n.regions.Run(ctx) })
}

// closeRegions waits for the links to stop. During a partition, their NATS servers need several
// seconds for that. An in-place upgrade does not wait, because clients are paused in the meantime,
// and replacing the process closes the connections anyway.
func (n *Node) closeRegions() {
	if n.upgrades.departure == nil {
		n.linking.Wait()
		if n.identities != nil {
			n.stopIdentities()
		}
	}
}

func (n *Node) redeemAtLeader(ctx context.Context, request []byte) ([]byte, error) {
	leader, ok := n.leader.ID()
	switch {
	case !ok:
		return nil, errors.New("the cluster has no leader")
	case leader == n.member.Self:
		return n.pairing.Redeem(ctx, request)
	}
	return n.member.CallPeer(ctx, leader, pathRedeem, request)
}

func (n *Node) summarizeRegion() *api.RegionSummary {
	if n.admin == nil {
		return nil
	}
	return n.admin.Summarize()
}

// regionAdmin returns nil if the node is not in a named region.
func (n *Node) regionAdmin() admin.Regions {
	if n.regions == nil {
		return nil
	}
	return struct {
		*pairing.Service
		*mesh.Mesh
		admin.RegionTenants
	}{n.pairing, n.regions, n.identities}
}

func (n *Node) regionGoroutines() int {
	if n.regions == nil {
		return 0
	}
	return n.regions.Goroutines() + n.users.Goroutines() + n.identities.Goroutines()
}

// regionTroubles reports the links that do not work. They never affect readiness.
func (n *Node) regionTroubles() []*clusterv1.Trouble {
	text := ""
	if n.regions != nil {
		text = n.regions.Trouble()
	} else if len(n.member.View().State.GetRegions().GetLinks()) > 0 {
		text = "the cluster is linked to other regions, but region.name is not set on this node"
	}
	if text == "" {
		return nil
	}
	return newRegionTrouble(text, checkup.LinkRunbook)
}

// newRegionTrouble returns one problem report. It truncates the text, because the text can quote
// another region and every heartbeat includes the report.
func newRegionTrouble(text, runbook string) []*clusterv1.Trouble {
	const maxBytes = 600
	return []*clusterv1.Trouble{{What: strings.ToValidUTF8(text[:min(len(text), maxBytes)], ""), Runbook: runbook}}
}
