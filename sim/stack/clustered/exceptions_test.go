//go:build slow

package clustered

import (
	"time"

	"hawser/sim/testbed/ledger"
)

// This file applies the exceptions that deploy/manual/reference/guarantees.md states. No other violation is allowed.

// justBefore is how long before a fault a confirmed publication may still be in transit.
const justBefore = 100 * time.Millisecond

// exceptCoreFailure applies "The last messages of a failed node" to the clients whose protocol has no notice. A node
// that is only frozen or cut off supplies its messages when it returns. The node is unknown for a backend on a non-core
// node, which may use any core node.
func (r *run) exceptCoreFailure(s step) {
	losesMemory := s.action == crash || s.action == powerOff
	if !losesMemory || !s.isCore(s.node) {
		return
	}
	r.ledger.Except(ledger.Exception{Lead: justBefore, Loss: func(c ledger.Client, _ *ledger.Feed, node string) bool {
		return !c.Warned && (node == nodeID(s.node) || node == "")
	}})()
}

// exceptRewind applies the exception to P1 for a Pusher client that reconnects to a node that has fallen behind.
func (r *run) exceptRewind(s step) (end func()) {
	hidesCore := s.action == powerOff && s.isCore(s.node) // its client nodes notice that only after seconds
	return r.ledger.Except(ledger.Exception{Rewind: hidesCore || s.action == isolate || s.action == cutLink || s.action == slowLinks})
}
