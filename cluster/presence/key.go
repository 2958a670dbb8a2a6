package presence

import (
	"strconv"

	"github.com/cespare/xxhash/v2"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// A key identifies a set of sessions. It refers to a channel or, if key.channel is empty,
// to a user.
type key struct{ tenant, channel, user string }

func keyOfClaim(c *clusterv1.Claim) key {
	if c.GetChannel() == "" {
		return key{tenant: c.GetTenant(), user: c.GetUser()}
	}
	return key{tenant: c.GetTenant(), channel: c.GetChannel()}
}

// compare orders keys. It is used to make output deterministic.
func (k key) compare(other key) int {
	for _, pair := range [...][2]string{{k.tenant, other.tenant}, {k.channel, other.channel}, {k.user, other.user}} {
		if pair[0] != pair[1] {
			if pair[0] < pair[1] {
				return -1
			}
			return 1
		}
	}
	return 0
}

// ringPosition returns the key's position on the placement ring. The hashed name contains a slash,
// so it cannot collide with a session ID.
func (k key) ringPosition() uint64 {
	if k.channel == "" {
		return ring.Key(k.tenant, "user/"+k.user)
	}
	return ring.Key(k.tenant, "channel/"+k.channel)
}

// An entry identifies one session's membership in a channel or in a user's session list.
type entry struct {
	key
	session string
}

// A checksum summarizes a set so that two nodes can compare their copies. It consists of
// the number of elements and the sum of their hashes, so it does not depend on order.
type checksum struct {
	count uint32
	sum   uint64
	data  uint64 // sum of the hashes of the elements' member data; see identity.dataDigest
}

func (f *checksum) add(hash uint64)    { f.count, f.sum = f.count+1, f.sum+hash }
func (f *checksum) remove(hash uint64) { f.count, f.sum = f.count-1, f.sum-hash }

// hashStrings hashes a list of strings, separating them so that the encoding is unambiguous.
func hashStrings(texts ...string) uint64 {
	var d xxhash.Digest
	d.Reset()
	for _, text := range texts {
		_, _ = d.WriteString(text)
		_, _ = d.Write([]byte{0}) // names cannot contain NUL
	}
	return d.Sum64()
}

// digest returns the hash that this membership contributes to a checksum. For an entry in a
// user's session list, the hash includes the start time, which determines the order of the
// user's sessions.
func (e entry) digest(since int64) uint64 {
	if e.user == "" {
		return hashStrings("claim", e.tenant, e.channel, e.user, e.session)
	}
	return hashStrings("claim", e.tenant, e.channel, e.user, e.session, strconv.FormatInt(since, 10))
}

func (k key) digest() uint64 { return hashStrings("watch", k.tenant, k.channel) }

// memberDigest returns a session's contribution to the checksum of a channel.
func memberDigest(session, user string) uint64 { return hashStrings(session, user) }
