package messaging

import "slices"

// This file decides which leader roles a node gives up. See "Reactions to faults" in cluster/DESIGN.md.

// A fault is something that makes a node less fit to lead. A node's faults are combined with a bitwise or.
type fault uint16

const (
	slowDisk    fault = 1 << iota // writes have recently been late
	wasSlow                       // the node is on probation after it was slow
	brokenLink                    // the node cannot reach a running core node through NATS
	stalling                      // its process keeps stalling, but the core nodes cannot agree on a verdict
	slow                          // the core nodes have found it slow
	notServing                    // it accepts no publications
	standsAside                   // it is the end of a broken link that has stopped serving
	fullDisk
	failedDisk
	stalledDisk
	unreachable // this node is not linked with it

	anyDiskFault = slowDisk | fullDisk | failedDisk | stalledDisk
)

// A release is a way to give up a leader role. A later one overrides an earlier one.
type release int

const (
	keep release = iota
	// handOver passes the role to a fitter node. All nodes hold their writes to streams meanwhile.
	handOver
	// handOverAtOnce holds no writes, because the node's streams are already unavailable to some nodes.
	handOverAtOnce
	// abandon cuts the node off from the role's group, so that the others hold an election as if it had crashed.
	abandon
)

// A reaction is what a fault means for one kind of leader role. A role is only ever handed to a node that is less
// unfit, so two nodes cannot pass it back and forth.
type reaction struct {
	unfitness int
	release   release
}

// reactions is the table of faults. A node with several faults has the highest unfitness and the latest release.
var reactions = map[fault]struct{ streams, raft reaction }{
	slowDisk: {reaction{1, keep}, reaction{1, keep}},
	wasSlow:  {reaction{1, keep}, reaction{1, keep}},
	// NATS has no pre-vote, so the other end would force an election every few seconds. The Raft leader must hear both
	// ends to take the right one out of the ring.
	brokenLink: {reaction{2, handOver}, reaction{2, handOver}},
	// A Raft leader that is paused again and again neither evicts nodes nor reduces weights.
	stalling: {reaction{3, keep}, reaction{3, keep}},
	slow:     {reaction{3, handOver}, reaction{3, handOver}},
	// Raft does not use NATS.
	notServing:  {reaction{4, keep}, reaction{0, keep}},
	standsAside: {reaction{4, handOverAtOnce}, reaction{2, handOver}},
	// JetStream stops by itself if the disk is full or has failed. A full disk has a reserve for Raft.
	fullDisk:    {reaction{5, keep}, reaction{2, handOver}},
	failedDisk:  {reaction{5, keep}, reaction{5, abandon}},
	stalledDisk: {reaction{5, abandon}, reaction{5, abandon}},
	unreachable: {reaction{5, keep}, reaction{5, keep}},
}

// A situation is what a node knows of its own faults and of those of the other nodes.
type situation struct {
	own      fault
	isClient bool
	// hasAbandoned is true if the node has already abandoned its streams. It then stays out until its own fault ends.
	hasAbandoned bool
	// cores holds the other nodes that can lead, including those that are down. With external NATS, these are all nodes.
	cores map[string]fault
	// clients holds the faults of the other client nodes that are running.
	clients []fault
}

// A duty says how to give up one kind of leader role.
type duty struct {
	release release
	avoid   []string // the nodes that must not get the role in a handover, sorted
}

// duties is the result of decideRoles.
type duties struct{ streams, raft duty }

// decideRoles turns the known faults into the roles that this node must give up, and the nodes that it must avoid.
func decideRoles(s situation) duties {
	return duties{
		streams: s.decide(func(f fault) reaction { return reactions[f].streams }),
		raft:    s.decide(func(f fault) reaction { return reactions[f].raft }),
	}
}

func (s situation) decide(reactionTo func(fault) reaction) duty {
	combine := func(faults fault) (worst reaction) {
		for f := range reactions {
			if r := reactionTo(f); faults&f != 0 {
				worst = reaction{max(worst.unfitness, r.unfitness), max(worst.release, r.release)}
			}
		}
		return worst
	}
	own := combine(s.own)
	if own.release == abandon && (s.hasAbandoned || s.canBeSpared()) {
		return duty{release: abandon}
	}
	if own.release == keep || own.release == abandon { // a handover would need the disk too
		return duty{}
	}
	var avoid []string
	for node, faults := range s.cores {
		if combine(faults).unfitness >= own.unfitness {
			avoid = append(avoid, node)
		}
	}
	if len(avoid) == len(s.cores) {
		return duty{}
	}
	slices.Sort(avoid)
	return duty{own.release, avoid}
}

// canBeSpared reports whether the cluster works without this node. A majority of the core nodes must be serving with
// a working disk. So must most nodes, because the few that remain could not take the clients of a shared fault.
func (s situation) canBeSpared() bool {
	const unfit = anyDiskFault | notServing | unreachable
	fitCores, fitClients, cores := 0, 0, len(s.cores)
	for _, faults := range s.cores {
		if faults&unfit == 0 {
			fitCores++
		}
	}
	for _, faults := range s.clients {
		if faults&anyDiskFault == 0 {
			fitClients++
		}
	}
	if !s.isClient {
		cores++
	}
	return 2*fitCores > cores && 2*(fitCores+fitClients) > len(s.cores)+len(s.clients)+1
}
