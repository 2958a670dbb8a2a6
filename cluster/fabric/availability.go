package fabric

import (
	"slices"

	"hawser/cluster/fabric/history"
)

// HistoryFaults returns the history streams that this node cannot use. It does not block.
// Poll it to detect faults in streams that no client is using. The stream of a rule that has
// not reached the leader node yet is not a fault, because nobody can have subscribed to it.
func (f *Fabric) HistoryFaults() []history.Fault {
	return slices.DeleteFunc(f.history.Faults(f.isUp), func(fault history.Fault) bool {
		return fault.IsNew && f.mayRulesDiffer() || fault.IsAdded && f.changes.isRunning()
	})
}

// ServesHistory reports whether a stream passed a recent check by this node. The key
// parameter identifies the stream, as in history.Fault.Key. ServesHistory does not block.
func (f *Fabric) ServesHistory(key string) bool { return f.history.Serves(key, f.isUp) }
