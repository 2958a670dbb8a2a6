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

// troubles are what an operator should mend on this node, unready among them.
// Heartbeats take them along, so that hawser doctor has those of all nodes from
// any voter.
func (n *Node) troubles(now time.Time, unready error) []*clusterv1.Trouble {
	var all []*clusterv1.Trouble
	if unready != nil {
		all = append(all, &clusterv1.Trouble{What: "it is not ready: " + unready.Error(), Runbook: "a-node-is-not-ready"})
	}
	if err := n.hookTrouble(now); err != nil {
		all = append(all, &clusterv1.Trouble{What: "hook requests are failing: " + err.Error(), Runbook: "the-application-does-not-decide"})
	}
	return slices.Concat(all, n.routeTroubles(), n.appTroubles(), n.balancerTroubles(now), n.certificates.Troubles(now), n.clock.Troubles(), n.fileTroubles(), n.disks.Troubles(), n.goroutines.Troubles(), n.clientTroubles())
}

// newBudget returns what watches the goroutines: clients have some here, and applications in
// the NATS server.
func (n *Node) newBudget(cfg config.Config) *host.Budget {
	return host.NewBudget(filepath.Join(cfg.Node.DataDir, "recordings"), n.lasting,
		host.BudgetPart{Needs: n.edge.Goroutines, Code: []string{"hawser/edge/transport.", "hawser/edge/transport/internal/h2.", "net/http."}},
		host.BudgetPart{Needs: n.fabric.ServerGoroutines, Code: []string{"github.com/nats-io/nats-server/"}})
}

// fileTroubles is an edge.max_connections that an operator chose, and that the limit
// of open files has no room for.
func (n *Node) fileTroubles() []*clusterv1.Trouble {
	asked, most := int(n.asked.Load()), n.current().Edge.MaxConnections
	if asked <= most || asked == config.Default().Edge.MaxConnections {
		return nil
	}
	return []*clusterv1.Trouble{{What: fmt.Sprintf("edge.max_connections is %d, and its limit of %d open files has room for %d", asked, admission.FileLimit(), most),
		Runbook: "clients-are-turned-away"}}
}

// works returns nil if NATS works, the disk under the streams accepts publications, and no other
// node serves history that this node cannot.
func (n *Node) works() error {
	if err := n.fabric.Ready(); err != nil {
		return err
	}
	if err := n.fabric.Halted(); err != nil {
		return err
	}
	return n.history.Isolated()
}

// behind returns why a stream does not work: err, or the full disk that is behind it.
func (n *Node) behind(err error) error {
	if err != nil && n.fabric.Halted() != nil {
		return host.ErrFull
	}
	return err
}
