package soak

import (
	"context"
	"slices"
	"time"

	"hawser/proto/support/ticks"
	"hawser/sim/testbed"
)

// returnTimeout limits the wait for the residents to return to their nodes.
const returnTimeout = 10 * time.Second

// addResidents starts clients of every kind that connect to one node whenever it is in service. With them, a
// fault of any node meets every protocol and every class of channel.
func (r *run) addResidents(n *testbed.Node) {
	for _, f := range r.feeds {
		if f.aim == around {
			r.addClients(f, visitor{node: n.ID})
		}
	}
}

// recallResidents cuts the connections of the residents that an earlier step has driven to other nodes, and
// waits for them to return. Otherwise a node that has restarted would have no clients in the next step.
func (r *run) recallResidents(ctx context.Context) {
	away := slices.DeleteFunc(r.permitted(), func(m *member) bool { return m.Node == "" })
	ctx, cancel := context.WithTimeout(ctx, returnTimeout)
	defer cancel()
	_ = ticks.Await(ctx, pollInterval, func() bool { // the next step also works without a few of them
		away = slices.DeleteFunc(away, func(m *member) bool { return m.IsStable() && m.Entry() == m.Node })
		for _, m := range away {
			if m.Entry() != m.Node {
				m.Drop()
			}
		}
		return len(away) == 0
	})
	if len(away) > 0 {
		r.log("soak %d clients have not returned to their nodes, including %s", len(away), away[0].Account)
	}
}
