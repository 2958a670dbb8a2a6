package streams

import (
	"errors"
	"slices"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// A witness is a replica that an Inquiry asks.
type witness struct {
	server      string
	isLeader    bool
	isInContact bool // with the leader

	report ReplicaReport
	err    error // why there is no report
}

// witnessesOf lists the replicas of a stream. A stream without a cluster is on the connected server.
func witnessesOf(info *jetstream.StreamInfo, connected string) []witness {
	if info.Cluster == nil {
		return []witness{{server: connected, isLeader: true, isInContact: true}}
	}
	all := []witness{{server: info.Cluster.Leader, isLeader: true, isInContact: true}}
	for _, r := range info.Cluster.Replicas {
		wasHeard := r.Current || r.Active > 0
		all = append(all, witness{server: r.Name, isInContact: wasHeard && !r.Offline && r.Active < minElectionTimeout})
	}
	return all
}

// A census counts the reports of a stream's replicas.
type census struct {
	record          LossRecord
	replicas        int
	isMoving        bool // replicas are being added, and these have acknowledged nothing
	needsComparison bool // see ReplicaReport.IsComparing

	intact, suspect, silent, comparing int
	assumed                            int // the intact replicas that do not subscribe, as in an older release
	isLeaderIntact                     bool
	ids                                []string // of all reported losses
}

func (c *census) add(w witness) {
	isOlderRelease := errors.Is(w.err, nats.ErrNoResponders) && w.isInContact
	switch {
	case w.err != nil && !isOlderRelease:
		if w.isInContact {
			c.silent++
		}
	case w.report.Loss == "" || slices.Contains(c.record.IDs, w.report.Loss):
		c.intact++
		c.isLeaderIntact = c.isLeaderIntact || w.isLeader
	default:
		c.suspect++
	}
	if isOlderRelease {
		c.assumed++
	}
	if w.report.Loss != "" {
		c.ids = append(c.ids, w.report.Loss)
	}
	if w.report.IsComparing {
		c.comparing++
	}
}

// isProven reports whether every quorum that can have confirmed a message includes an intact replica.
func (c *census) isProven(isPatient bool) bool {
	intact := c.intact
	if isPatient && c.suspect > 0 {
		intact -= c.assumed // these servers may have lost power too, and have no route to this one yet
	}
	return intact > c.replicas-quorum(c.replicas) && (c.isLeaderIntact || !c.isMoving)
}

// isConclusive reports whether the epoch is valid, whatever the remaining replicas report.
func (c *census) isConclusive() bool {
	worst := *c
	worst.suspect++
	return worst.isProven(true) && !c.needsComparison
}

// A verdict is the result of one round of an inquiry.
type verdict int

const (
	askAgain verdict = iota
	keepEpoch
	renewEpoch
)

// verdict returns askAgain only if isPatient is true.
func (c *census) verdict(isPatient bool) verdict {
	isValid := c.isProven(isPatient) || c.suspect+c.silent == 0
	switch {
	case isValid && c.needsComparison && c.comparing > 0 && isPatient:
		return askAgain
	case isValid:
		return keepEpoch
	case c.suspect < quorum(c.replicas) && isPatient:
		return askAgain
	case c.suspect > 0:
		return renewEpoch
	}
	return keepEpoch // a silent replica that has lost power runs its own inquiry
}
