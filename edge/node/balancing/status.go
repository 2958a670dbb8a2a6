package balancing

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"hawser/edge/balancer"
)

// balancerStatus returns the status that this node reports to load balancers.
func (b *Balancers) balancerStatus() balancer.Status {
	view := b.deps.Member.View()
	s := balancer.Status{
		Unready:        cmp.Or(b.deps.Readiness.DeliveryErr(), b.deps.CertificateErr(), b.clientPortErr()),
		Drains:         b.deps.DrainErr() != nil,
		Saturated:      b.divertsClients(),
		Percent:        view.Ring.Percent(b.env.Node),
		Connections:    b.deps.Edge().Sockets(),
		MaxConnections: b.env.Config().Edge.MaxConnections,
		Ring:           view.State.GetVersion(),
	}
	// A shared overload must not take all nodes down, because their event streams still need to receive commands.
	if s.Unready != nil && b.isOnlyOverloaded() {
		s.Unready, s.Saturated = nil, true
	}
	return s
}

// isOnlyOverloaded reports whether an overload can explain why the node is not ready.
func (b *Balancers) isOnlyOverloaded() bool {
	return b.env.Life.HasStarted() && b.deps.RidesOutOverload() && cmp.Or(b.deps.DiskErr(), b.deps.CertificateErr()) == nil
}

var errNoLeader = errors.New("node: the cluster has no leader, so the placement ring cannot change")

// CheckPart reports the health of the named component for a load balancer's health
// check. The name is "nats", "raft", "disk", or a connection shard such as "shard/0".
func (b *Balancers) CheckPart(name string) (known bool, err error) {
	switch name {
	case "nats":
		return true, b.deps.Fabric.Ready()
	case "raft":
		if _, ok := b.deps.Leader.ID(); !ok {
			return true, errNoLeader
		}
		return true, nil
	case "disk":
		return true, b.deps.DiskErr()
	}
	text, _ := strings.CutPrefix(name, "shard/")
	number, err := strconv.Atoi(text)
	if err != nil || name != "shard/"+strconv.Itoa(number) {
		return false, nil
	}
	waiting, most := b.deps.System.ShardBacklog(number)
	if most > 0 && waiting == most {
		err = fmt.Errorf("node: delivery shard %d has a backlog of %d publications", number, waiting)
	}
	return most > 0, err
}
