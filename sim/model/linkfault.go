package model

import (
	"context"
	"slices"

	"hawser/sim/fault"
)

// linkFault is an active network fault between two sets of hosts.
type linkFault struct {
	fault *fault.Fault
	apply func(one *netPath, sign int) // sign is 1 to begin the fault and -1 to end it
	paths []*netPath                   // affected paths
}

// beginLinkFault applies a network fault to all paths between the fault's two sets of
// hosts.
func (w *world) beginLinkFault(f *fault.Fault, apply func(*netPath, int)) {
	s := &linkFault{fault: f, apply: apply}
	w.linkFaults = append(w.linkFaults, s)
	for _, a := range w.resolveHosts(f.Nodes) {
		for _, b := range w.resolveHosts(f.Others) {
			s.applyBetween(w.network, a, b)
		}
	}
	w.connectivityChanged()
}

func (s *linkFault) applyBetween(n *network, from, to *host) {
	if from == to {
		return
	}
	ways := []*netPath{n.path(from, to)}
	if !s.fault.OneWay {
		ways = append(ways, n.path(to, from))
	}
	for _, one := range ways {
		s.apply(one, 1)
	}
	s.paths = append(s.paths, ways...)
}

// endLinkFault removes a network fault from the paths that it affected.
func (w *world) endLinkFault(_ context.Context, f *fault.Fault) error {
	for i, s := range w.linkFaults {
		if s.fault.ID != f.ID {
			continue
		}
		for _, one := range s.paths {
			s.apply(one, -1)
		}
		w.linkFaults = slices.Delete(w.linkFaults, i, i+1)
		break
	}
	w.connectivityChanged()
	return nil
}

// resolveHosts resolves a fault's target names to hosts.
func (w *world) resolveHosts(words []string) (all []*host) {
	for _, word := range words {
		if word != everyClient {
			all = append(all, w.network.host(word))
			continue
		}
		for _, c := range w.clients {
			all = append(all, c.host)
		}
	}
	return all
}

// everyClient is the target name for all clients, including clients that connect later.
const everyClient = "clients"

// applyLinkFaults is called for a new client host c. It applies every active network fault
// that targets all clients.
func (w *world) applyLinkFaults(c *host) {
	for _, s := range w.linkFaults {
		if slices.Contains(s.fault.Nodes, everyClient) {
			for _, b := range w.resolveHosts(s.fault.Others) {
				s.applyBetween(w.network, c, b)
			}
		}
		if slices.Contains(s.fault.Others, everyClient) {
			for _, a := range w.resolveHosts(s.fault.Nodes) {
				s.applyBetween(w.network, a, c)
			}
		}
	}
}
