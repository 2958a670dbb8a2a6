package embedded

import (
	"slices"

	"hawser/cluster/fabric/streams"
)

// This file decides from the reports of a stream's other replicas. See "Trust" in ../history/DESIGN.md.

// A ruling is what a review does with its replica.
type ruling int

const (
	rulingWait ruling = iota
	rulingTrust
	rulingCondemn
	rulingEndEpoch // no replica can show that it is complete
)

// evidence describes a replica that has caught up with its leader, and is not known to be damaged.
type evidence struct {
	isLeader   bool
	isOriginal bool              // see streams.Original
	isPatient  bool              // the other replicas may still take their time
	peers      []streams.Witness // their responses to the replica's inventory
}

func (e evidence) anyPeer(holds func(w streams.Witness) bool) bool {
	return slices.ContainsFunc(e.peers, holds)
}

// compare reports whether the replica has all messages of some peer with the given verdict, and whether it lacks any.
func (e evidence) compare(with streams.Verdict) (agrees, lacks bool) {
	for _, w := range e.peers {
		if missing := w.Report.Missing; w.Report.Verdict == with && missing != nil {
			agrees, lacks = agrees || *missing == 0, lacks || *missing > 0
		}
	}
	return agrees, lacks
}

// mayYetVouch reports whether a peer's next report may be evidence.
func mayYetVouch(w streams.Witness) bool {
	if w.Err != nil {
		return w.IsInContact // its route may be about to connect
	}
	return slices.Contains([]streams.Verdict{streams.Unproven, streams.Original, streams.Trusted}, w.Report.Verdict)
}

func (e evidence) judge() ruling {
	agreesWithTrusted, lacksOfTrusted := e.compare(streams.Trusted)
	agreesWithOriginal, lacksOfOriginal := e.compare(streams.Original)
	_, lacksOfCopied := e.compare(streams.Copied)
	hasForeignPeer := e.anyPeer(func(w streams.Witness) bool { return w.IsForeign() })
	hasDamagedPeer := e.anyPeer(func(w streams.Witness) bool { return w.Report.Verdict == streams.Damaged })
	switch {
	case agreesWithTrusted, agreesWithOriginal && !lacksOfTrusted:
		return rulingTrust
	case e.isPatient && e.anyPeer(mayYetVouch): // a difference also passes if a peer has yet to apply a removal
		return rulingWait
	case lacksOfTrusted:
		return rulingCondemn
	case !lacksOfOriginal && (e.isOriginal || hasForeignPeer):
		return rulingTrust
	case !e.isLeader:
		return rulingWait
	case lacksOfCopied && e.isPatient:
		return rulingWait
	case lacksOfCopied: // the replicas would otherwise give different responses in one epoch
		return rulingCondemn
	case lacksOfOriginal, hasDamagedPeer: // the replica may be a copy of the damaged one
		return rulingEndEpoch
	}
	return rulingTrust // the inquiry has accounted for its lost writes, and no replica has more
}

// chooseSuccessor returns the server that should take over from a damaged leader, or "" if there is none.
func chooseSuccessor(peers []streams.Witness) string {
	for _, best := range []streams.Verdict{streams.Trusted, "", streams.Original, streams.Unproven, streams.Copied} {
		for _, w := range peers {
			if w.IsInContact && !w.Report.IsCopying && w.Report.Verdict == best && (w.Err == nil || w.IsForeign()) {
				return w.Server
			}
		}
	}
	return ""
}

// mayDiscard reports whether a damaged follower can be removed and copied again.
func mayDiscard(self streams.Witness, peers []streams.Witness) bool {
	isSource := func(w streams.Witness) bool { return w.IsLeader && w.IsTrusted() }
	return slices.ContainsFunc(peers, isSource) && hasQuorumWithout(self, peers)
}

// hasQuorumWithout reports whether a stream can elect a leader after one replica has lost its log. Damaged replicas
// take turns by name. A replica that is out of contact with the leader goes first, because the others cannot count on it.
func hasQuorumWithout(self streams.Witness, peers []streams.Witness) bool {
	staying := 0
	for _, w := range peers {
		isLater := w.Server > self.Server || !self.IsInContact
		if w.IsInContact && (w.IsTrusted() || w.Report.Verdict == streams.Damaged && isLater) {
			staying++
		}
	}
	quorum := (len(peers)+1)/2 + 1
	return staying >= min(quorum, len(peers))
}
