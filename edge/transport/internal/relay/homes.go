package relay

import (
	"maps"
	"slices"
)

// Homes returns the nodes to which a trunk is open, in order.
func (l *Links) Homes() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Compact(slices.Sorted(maps.Values(l.running)))
}

// Disconnect closes the trunks to a node, and with them the clients in those trunks.
func (l *Links) Disconnect(node string) {
	var trunks []*Trunk
	l.mu.Lock()
	for t, home := range l.running {
		if home == node {
			trunks = append(trunks, t)
		}
	}
	l.mu.Unlock()
	for _, t := range trunks {
		t.Close()
	}
}

// register lists a trunk until the returned function is called. Unlike ways, the list includes
// trunks that take no new clients.
func (l *Links) register(t *Trunk, node string) (remove func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.running == nil {
		l.running = make(map[*Trunk]string)
	}
	l.running[t] = node
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.running, t)
	}
}
