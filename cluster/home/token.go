package home

import (
	"time"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// Word classifies a resume token that is older than the resume window. Such a token may
// still be valid, because the window starts when the connection ends and a connection can
// last for days. The issuing node records when the connection ended, and the ring records
// when that node stopped.
type Word int

// The possible classifications.
const (
	Gone   Word = iota // the connection ended before the resume window
	Lately             // the connection may have ended within the resume window
	Ask                // only the node that issued the token can decide
)

// WordOf classifies an old resume token that was issued by the node issuer. self is this
// node's ID, and began is the time at which this process started.
func WordOf(v *ring.View, issuer, self string, began, now time.Time, window time.Duration) Word {
	record := v.Node(issuer)
	switch {
	case window == 0 || record == nil:
	case issuer == self: // the token is from the previous process, because this process tracks its own sessions
		return within(began, now, window)
	case record.GetState() == clusterv1.NodeState_NODE_STATE_DRAINING:
		return Lately // the issuer is moving its sessions away
	case record.GetState() == clusterv1.NodeState_NODE_STATE_ACTIVE:
		return Ask
	default:
		return within(time.UnixMilli(record.GetStateSinceMs()), now, window)
	}
	return Gone
}

func within(since, now time.Time, window time.Duration) Word {
	if now.Sub(since) < window {
		return Lately
	}
	return Gone
}
