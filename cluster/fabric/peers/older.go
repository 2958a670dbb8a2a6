package peers

import "time"

// Older describes the processes of release 0.4.0, which neither number their messages nor fetch missed ones. The
// release that no longer shares a cluster with them can delete this file, Heartbeat.Numbers, and every use of the type.
type Older struct {
	// HasPeer is true if such a process has recently been heard.
	HasPeer bool
	// Cores lists the nodes that run such a process and have a NATS server.
	Cores []string
}

// findOlder returns the value of State.Older.
func (t *Table) findOlder(now time.Time) (older Older) {
	for _, p := range t.peers {
		if p.last.Numbers || p.heardAt.IsZero() || now.Sub(p.heardAt) > maxBacklogTime {
			continue
		}
		older.HasPeer = true
		if !p.last.IsClient && !p.last.Leaving {
			older.Cores = append(older.Cores, p.id.Node)
		}
	}
	return older
}
