package home

import (
	"time"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// TokenStatus classifies a resume token that is older than the resume window. Such a token
// may still be valid, because the window starts when the connection ends, and a connection
// can last for days. The issuing node records when the connection ended, and the ring
// records when the issuing node stopped.
type TokenStatus int

// The possible values of TokenStatus.
const (
	TokenExpired   TokenStatus = iota // the connection ended too long ago for the session to be resumed
	TokenValid                        // the connection may have ended within the resume window
	TokenAskIssuer                    // only the node that issued the token can determine whether it is still valid
)

// ClassifyOldToken classifies an old resume token. The "issuer" parameter is the ID of the
// node that issued the token, and "self" is this node's ID. The "began" parameter is the
// start time of this process.
func ClassifyOldToken(v *ring.View, issuer, self string, began, now time.Time, window time.Duration) TokenStatus {
	record := v.Node(issuer)
	switch {
	case window == 0 || record == nil:
	case issuer == self: // this process tracks its own sessions, so the token must be from the previous process
		return tokenStatusAt(began, now, window)
	case record.GetState() == clusterv1.NodeState_NODE_STATE_DRAINING:
		return TokenValid // the node that issued the token is moving its sessions away
	case record.GetState() == clusterv1.NodeState_NODE_STATE_ACTIVE:
		return TokenAskIssuer
	default:
		return tokenStatusAt(time.UnixMilli(record.GetStateSinceMs()), now, window)
	}
	return TokenExpired
}

func tokenStatusAt(since, now time.Time, window time.Duration) TokenStatus {
	if now.Sub(since) < window {
		return TokenValid
	}
	return TokenExpired
}
