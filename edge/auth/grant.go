package auth

import (
	"crypto/sha256"
	"encoding/binary"
)

// grantPrefix is the first byte of the signed content of a grant. In a resume token, the
// first byte is the version number, so a grant cannot be used as a resume token, or vice
// versa.
const grantPrefix = 'g'

// Grant returns signed proof that the backend has subscribed a session to a channel. The
// grant is not valid for any other session. The "since" parameter is a number chosen by the
// caller, such as a timestamp. If the number is nonzero, it is stored in the grant after
// the authentication tag.
func (r *Resumer) Grant(tenant, session, channel string, since int64) string {
	buf := make([]byte, 0, sha256.Size+binary.MaxVarintLen64)
	b := r.currentSigner().appendTag(buf, grantBody(tenant, session, channel, since))
	if since != 0 {
		b = binary.AppendVarint(b, since)
	}
	return base64url.EncodeToString(b)
}

// VerifyGrant verifies a grant and returns the value that was passed to Grant as the
// "since" parameter. The ok result is false if the grant was not issued for the given
// tenant, session and channel.
func (r *Resumer) VerifyGrant(tenant, session, channel, grant string) (since int64, ok bool) {
	b, err := base64url.DecodeString(grant)
	if err != nil || len(b) < resumeTagBytes {
		return 0, false
	}
	tag, rest := b[:resumeTagBytes], b[resumeTagBytes:]
	if len(rest) > 0 {
		n := 0
		if since, n = binary.Varint(rest); n != len(rest) {
			return 0, false
		}
	}
	s := r.findSigner(grantBody(tenant, session, channel, since), tag)
	return since, s != nil && (s.retiredAt.IsZero() || r.clock.Now().Sub(s.retiredAt) < retiredGrantTime)
}

func grantBody(tenant, session, channel string, since int64) []byte {
	b := binary.AppendVarint([]byte{grantPrefix}, since)
	for _, s := range []string{tenant, session, channel} {
		b = binary.AppendUvarint(b, uint64(len(s)))
		b = append(b, s...)
	}
	return b
}
