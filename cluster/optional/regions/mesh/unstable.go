package mesh

import (
	"fmt"
	"slices"
	"time"
)

// These durations are measured in canaries.
const (
	// One interruption can cause several resets. Resets within sameInterruption count as one.
	sameInterruption = int(2 * time.Second / canaryInterval)
	// A link is stable again after stableAfter without an interruption or a sign of a duplicate node.
	stableAfter = int(time.Minute / canaryInterval)
)

const (
	flapInterruptions = 5  // number of interruptions in a streak that makes a link unstable
	maxDisplaced      = 64 // limits link.displaced
)

// streak counts events that follow each other within stableAfter.
type streak struct {
	length int
	last   int // the value of link.canaries at the last event that was counted
}

func (s *streak) lengthAt(now int) int {
	if now-s.last >= stableAfter {
		return 0
	}
	return s.length
}

func (s *streak) add(now int) {
	if n := s.lengthAt(now); n == 0 || now-s.last >= sameInterruption {
		s.length, s.last = n+1, now
	}
}

// displaceOthers forgets the other instances of a node when r becomes reachable. Usually the node
// has restarted. If r itself was displaced earlier, two processes are using the node's ID, because
// only a running instance can become reachable again. The caller holds the link's mutex.
// Such a conflict is only reported, because a node cannot tell which process is the original.
func (r *remote) displaceOthers() {
	l := r.link
	if i := slices.Index(l.displaced, r.instance); i >= 0 {
		l.displaced = slices.Delete(l.displaced, i, i+1)
		l.duplicate = r.node
		l.returns.add(l.canaries)
	}
	for _, other := range l.remotes {
		if other == r || other.node != r.node {
			continue
		}
		if other.forget(); other.wasReachable { // an instance that was never reachable may be newer than r
			l.displaced = append(l.displaced[max(0, len(l.displaced)+1-maxDisplaced):], other.instance)
		}
	}
}

// instability explains why the link keeps losing messages, or returns nil. The text has no counts,
// so that the findings of several nodes can be merged. The caller holds l.mu.
func (l *link) instability() error {
	if l.returns.lengthAt(l.canaries) > 0 {
		return fmt.Errorf("two processes are running as node %s of region %s and displace each other, probably because a data directory was copied", l.duplicate, l.region)
	}
	// Interruptions are counted for each instance, so a rolling restart does not look like flapping.
	node := ""
	for _, r := range l.remotes {
		if r.interruptions.lengthAt(l.canaries) >= flapInterruptions && (node == "" || r.node < node) {
			node = r.node
		}
	}
	if node == "" {
		return nil
	}
	return fmt.Errorf("the connection to node %s is reset repeatedly, and the messages in transit are lost each time", node)
}
