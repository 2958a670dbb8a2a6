package presence

import (
	"strings"

	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
)

// An identity describes the user of a session. It consists of the user ID, optionally
// followed by the user's public token claims and then the member data, each after a NUL
// byte. Using a single string saves memory, because member lists store one identity per
// member and most members have neither claims nor data. Another NUL byte follows unsigned data.
//
// Checksums omit the public claims and that last byte, and cover the data in a separate sum, so
// that they also match on older nodes.
type identity string

// separator divides the parts of an identity. It cannot occur in a user ID (see
// names.CheckUser) or in JSON.
const separator = "\x00"

func identityOf(user string, claims, data []byte, unsigned bool) identity {
	switch {
	case len(data) > 0 && unsigned:
		return identity(user + separator + string(claims) + separator + string(data) + separator)
	case len(data) > 0:
		return identity(user + separator + string(claims) + separator + string(data))
	case len(claims) > 0:
		return identity(user + separator + string(claims))
	}
	return identity(user)
}

// identityIn returns the identity in a Claim or a RollMember.
func identityIn(m interface {
	GetUser() string
	GetClaims() []byte
	GetData() []byte
	GetUnsigned() bool
}) identity {
	return identityOf(m.GetUser(), m.GetClaims(), m.GetData(), m.GetUnsigned())
}

func (p identity) user() string {
	user, _, _ := strings.Cut(string(p), separator)
	return user
}

// publicClaims returns a copy of the claims that other clients can see, or nil if there are
// none.
func (p identity) publicClaims() []byte { return bytesOrNil(p.claimsText()) }

// claimsText is like publicClaims, but does not copy the claims.
func (p identity) claimsText() string {
	_, rest, _ := strings.Cut(string(p), separator)
	claims, _, _ := strings.Cut(rest, separator)
	return claims
}

// memberData returns the JSON data that the member has set, or "" if there is none.
func (p identity) memberData() string {
	_, rest, _ := strings.Cut(string(p), separator)
	_, data, _ := strings.Cut(rest, separator)
	return strings.TrimSuffix(data, separator)
}

// isUnsigned reports whether the member has data that its client has chosen.
func (p identity) isUnsigned() bool { return strings.HasSuffix(string(p), separator) }

// dataDigest returns the contribution of a member's data to a checksum. It is 0 if the
// member has no data, so that checksums match those of nodes that do not support data.
func (p identity) dataDigest(e entry) uint64 {
	data := p.memberData()
	if data == "" {
		return 0
	}
	return hashStrings(e.tenant, e.channel, e.session, data)
}

func bytesOrNil(s string) []byte {
	if s == "" {
		return nil
	}
	return []byte(s)
}

// toRollMember returns the RollMember for a session of this user.
func (p identity) toRollMember(session string) *clusterv1.RollMember {
	return &clusterv1.RollMember{Session: session, User: p.user(), Claims: p.publicClaims(), Data: bytesOrNil(p.memberData()), Unsigned: p.isUnsigned()}
}

// sizeOf returns the combined size of a member's session ID, user ID, public claims and data.
func sizeOf(m *clusterv1.RollMember) int {
	return len(m.GetSession()) + len(m.GetUser()) + len(m.GetClaims()) + len(m.GetData())
}

// forClients converts a member list to the client protocol's type.
func forClients(members []*clusterv1.RollMember) []*clientv1.Member {
	list := make([]*clientv1.Member, len(members))
	for i, m := range members {
		list[i] = forClient(m)
	}
	return list
}

func forClient(m *clusterv1.RollMember) *clientv1.Member {
	return &clientv1.Member{Session: m.GetSession(), User: m.GetUser(), Claims: m.GetClaims(), Data: m.GetData(), Unsigned: m.GetUnsigned()}
}

// maxResponseClaims limits the total size in bytes of the public claims and member data in
// one Members response. It keeps the response within the size limits for both node-to-node
// and client messages. The member list is truncated when the limit is reached.
const maxResponseClaims = 256 << 10

// memberList collects the members for a response.
type memberList struct {
	list   []*clusterv1.RollMember
	claims int // total bytes of public claims and member data
	total  int // number of members, including those that are not listed
	users  int // number of distinct users among all members
	// byUser replaces the other fields in the response to a Users request for a watched channel.
	byUser *userList
}

// add appends a member. It returns false if the list is full.
func (a *memberList) add(session string, p identity, most int) bool {
	m := p.toRollMember(session)
	if a.claims += len(m.Claims) + len(m.Data); len(a.list) == most || a.claims > maxResponseClaims {
		return false
	}
	a.list = append(a.list, m)
	return true
}
