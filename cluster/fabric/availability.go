package fabric

import "hawser/cluster/fabric/history"

// HistoryFaults returns the history streams that this node cannot use. It does not block.
// Poll it to detect faults in streams that no client is using.
func (f *Fabric) HistoryFaults() []history.Fault { return f.history.Faults(f.server.IsUp) }

// ServesHistory reports whether a recent check by this node found that the stream with the
// given history.Fault.Key works. It does not block.
func (f *Fabric) ServesHistory(key string) bool { return f.history.Serves(key, f.server.IsUp) }
