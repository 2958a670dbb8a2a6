package presence

import (
	"strings"

	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
)

// An identity describes the user of a session. It consists of the user ID, optionally
// followed by a NUL byte and the user's public token claims. Using a single string saves
// memory, because member lists store one identity per member and most members do not have
// public claims.
//
// Checksums include only the user ID, so that they also match on older nodes, which do not
// support public claims.
type identity string

// separator divides the user ID from the public claims. It cannot occur in a user ID (see
// names.CheckUser) or in JSON.
const separator = "\x00"

func identityOf(user string, claims []byte) identity {
	if len(claims) == 0 {
		return identity(user)
	}
	return identity(user + separator + string(claims))
}

func (p identity) user() string {
	user, _, _ := strings.Cut(string(p), separator)
	return user
}

// publicClaims returns a copy of the claims that other clients can see, or nil if there are
// none.
func (p identity) publicClaims() []byte {
	if _, claims, some := strings.Cut(string(p), separator); some {
		return []byte(claims)
	}
	return nil
}

// toRollMember returns the RollMember for a session of this user.
func (p identity) toRollMember(session string) *clusterv1.RollMember {
	return &clusterv1.RollMember{Session: session, User: p.user(), Claims: p.publicClaims()}
}

// sizeOf returns the combined size of a member's session ID, user ID and public claims.
func sizeOf(m *clusterv1.RollMember) int {
	return len(m.GetSession()) + len(m.GetUser()) + len(m.GetClaims())
}

// forClients converts a member list to the client protocol's type.
func forClients(members []*clusterv1.RollMember) []*clientv1.Member {
	list := make([]*clientv1.Member, len(members))
	for i, m := range members {
		list[i] = &clientv1.Member{Session: m.GetSession(), User: m.GetUser(), Claims: m.GetClaims()}
	}
	return list
}

// maxResponseClaims limits the total size in bytes of the public claims in one Members
// response. It keeps the response within the size limits for both node-to-node and client
// messages. The member list is truncated when the limit is reached.
const maxResponseClaims = 256 << 10

// memberList collects the members for a response.
type memberList struct {
	list   []*clusterv1.RollMember
	claims int // total bytes of public claims
}

// add appends a member. It returns false if the list is full.
func (a *memberList) add(session string, p identity, most int) bool {
	m := p.toRollMember(session)
	if a.claims += len(m.Claims); len(a.list) == most || a.claims > maxResponseClaims {
		return false
	}
	a.list = append(a.list, m)
	return true
}
