package node

import (
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"hawser/edge/node/config"
	"hawser/edge/observe/host"
	"hawser/edge/transport/admission"
	clusterv1 "hawser/proto/cluster/v1"
)

// collectProblems returns the problems on this node that an operator should fix, including the
// given readiness error, if any. The problems are sent with each heartbeat, so "hawser
// doctor" can query any voter for the problems of all nodes.
func (n *Node) collectProblems(now time.Time, unready error) []*clusterv1.Trouble {
	var all []*clusterv1.Trouble
	if unready != nil {
		all = append(all, &clusterv1.Trouble{What: "the node is not ready: " + unready.Error(), Runbook: "a-node-is-not-ready"})
	}
	if err := n.hookTrouble(now); err != nil {
		all = append(all, &clusterv1.Trouble{What: "hook requests are failing: " + err.Error(), Runbook: "the-application-does-not-decide"})
	}
	return slices.Concat(all, n.linkTroubles(), n.routeTroubles(), n.appTroubles(), n.balancerTroubles(now), n.poolTroubles(), n.filterFailures.Troubles(now), n.renewalTroubles(), n.certificates.Troubles(now), n.acmeTroubles(), n.natsTLSTroubles(), n.credentialTroubles(), n.clock.Troubles(), n.fileTroubles(), n.diskTroubles(), n.goroutines.Troubles(), n.regionTroubles(), n.sharingTroubles(), n.identityTroubles(), n.homeTroubles(), n.limitTroubles(), n.storageTroubles(), n.clientTroubles(), n.anomalyTroubles())
}

// newGoroutineBudget returns the monitor that detects goroutine leaks. The budget includes
// the transport server's goroutines for clients and the embedded NATS server's goroutines
// for backends.
func (n *Node) newGoroutineBudget(cfg config.Config) *host.GoroutineBudget {
	return host.NewGoroutineBudget(filepath.Join(cfg.Node.DataDir, "recordings"), n.conditions,
		host.GoroutineOwner{Needs: n.edge.Goroutines, Code: []string{"hawser/edge/transport.", "hawser/edge/transport/internal/h2.",
			"hawser/edge/transport/internal/relay.", "net/http."}},
		host.GoroutineOwner{Needs: func() int { return n.fabric.States().Stats().Workers }, Code: []string{"hawser/cluster/fabric/state."}},
		host.GoroutineOwner{Needs: func() int {
			return n.fabric.ServerGoroutines() + n.regionGoroutines() + n.broadcast.Goroutines() + n.homes.Goroutines()
		},
			Code: []string{"github.com/nats-io/nats-server/", "hawser/cluster/fabric/gate.", "hawser/cluster/fabric/leaf.", "hawser/cluster/regions/"}})
}

// fileTroubles reports a problem if an operator has set edge.max_connections higher than
// the open file limit allows.
func (n *Node) fileTroubles() []*clusterv1.Trouble {
	asked, most := int(n.configuredMaxConns.Load()), n.currentConfig().Edge.MaxConnections
	if asked <= most || asked == config.Default().Edge.MaxConnections {
		return nil
	}
	return []*clusterv1.Trouble{{What: fmt.Sprintf("edge.max_connections is %d, but the open file limit of %d allows only %d connections", asked, admission.FileLimit(), most),
		Runbook: "clients-are-turned-away"}}
}

const diskRunbook = "disk-full"

// diskTroubles reports the disks that are low on space, and the streams that are responsible.
func (n *Node) diskTroubles() []*clusterv1.Trouble {
	all := n.disks.Troubles()
	for _, what := range n.fabric.DiskProblems(n.disks.IsDataLow()) {
		all = append(all, &clusterv1.Trouble{What: what, Runbook: diskRunbook})
	}
	return all
}

// explainStreamErr returns host.ErrFull if a JetStream stream failed while the disk is
// full. Otherwise, it returns err.
func (n *Node) explainStreamErr(err error) error {
	if err != nil && n.fabric.Halted() != nil {
		return host.ErrFull
	}
	return err
}
