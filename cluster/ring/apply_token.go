package ring

import (
	"slices"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
)

// putJoinToken adds a join token and discards expired tokens.
func (ch *change) putJoinToken(t *clusterv1.JoinToken) outcome {
	if o := checkID("join token", t.GetId()); !o.ok() {
		return o
	}
	if n := len(t.GetHash()); n != JoinTokenHashBytes {
		return invalidOutcome("the hash of join token %s is %d bytes long, but it must be a %d-byte SHA-256 hash", t.GetId(), n, JoinTokenHashBytes)
	}
	if t.GetExpiresMs() <= ch.now {
		return invalidOutcome("the expiry time of join token %s is in the past: %d (current time %d)", t.GetId(), t.GetExpiresMs(), ch.now)
	}
	if i := findToken(ch.state, t.GetId()); i >= 0 {
		if proto.Equal(ch.state.GetJoinTokens()[i], t) {
			return unchanged
		}
		return conflictOutcome("join token %s already exists; delete it first, or choose a different ID", t.GetId())
	}
	kept := slices.DeleteFunc(slices.Clone(ch.state.GetJoinTokens()), func(t *clusterv1.JoinToken) bool { return t.GetExpiresMs() <= ch.now })
	if len(kept) >= MaxJoinTokens {
		return invalidOutcome("the limit of %d join tokens has been reached; delete unused tokens", len(kept))
	}
	ch.state.JoinTokens = append(kept, proto.CloneOf(t))
	return done
}

// deleteJoinToken removes a join token.
func (ch *change) deleteJoinToken(id string) outcome {
	i := findToken(ch.state, id)
	if i < 0 {
		return notFound("join token %s not found: it may have been used up or deleted", quote(id))
	}
	ch.state.JoinTokens = slices.Delete(slices.Clone(ch.state.GetJoinTokens()), i, i+1)
	return done
}

// useToken consumes one use of a join token. After the last use, the token is deleted,
// because a uses_left value of 0 means that the token is unlimited.
func (ch *change) useToken(id string) (*clusterv1.JoinToken, outcome) {
	i := findToken(ch.state, id)
	if i < 0 {
		return nil, forbiddenOutcome("join token %s not found: it may have been used up or deleted; create a new token", quote(id))
	}
	t := ch.state.GetJoinTokens()[i]
	if t.GetExpiresMs() <= ch.now {
		return nil, forbiddenOutcome("join token %s has expired (at Unix time %d ms); create a new token", t.GetId(), t.GetExpiresMs())
	}
	switch t.GetUsesLeft() {
	case 0:
	case 1:
		ch.state.JoinTokens = slices.Delete(slices.Clone(ch.state.GetJoinTokens()), i, i+1)
	default:
		left := proto.CloneOf(t)
		left.UsesLeft--
		ch.state.JoinTokens = slices.Clone(ch.state.GetJoinTokens())
		ch.state.JoinTokens[i] = left
	}
	return t, done
}

func findToken(s *clusterv1.State, id string) int {
	return slices.IndexFunc(s.GetJoinTokens(), func(t *clusterv1.JoinToken) bool { return t.GetId() == id })
}
