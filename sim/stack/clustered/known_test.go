//go:build slow

package clustered

import (
	"strings"
	"time"

	"hawser/sim/testbed/ledger"
)

// exceptKnownFaults excuses the known faults during one step, unless the flag -strict is given.
// sim/DESIGN.md lists them with their seeds. Delete an exception when its fault is fixed.
func (r *run) exceptKnownFaults(s step) (end func()) {
	if *strict {
		return func() {}
	}
	if s.action == isolate && s.isCore(s.node) { // the node keeps confirming for a little longer than three seconds
		time.AfterFunc(min(s.length, 4*time.Second), r.ledger.Except(ledger.Exception{Loss: s.lossThroughCore()}))
	}
	return r.ledger.Except(ledger.Exception{
		// An isolated node closes its Pusher and Centrifugo clients only when it is ready again.
		Loss: func(c ledger.Client, _ *ledger.Feed, _ string) bool {
			return s.action == isolate && s.length >= 8*time.Second && !c.Warned &&
				strings.HasSuffix(c.Name, " of "+nodeID(s.node))
		},
		// A node that a broken link has left behind delivers its backlog to new Pusher subscribers too. P1
		// excludes them.
		Rewind: s.action == isolate || s.action == cutLink,
		Lead:   justBefore,
	})
}
