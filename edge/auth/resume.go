package auth

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"hawser/actors/ports"
	"hawser/proto/names"
)

// MaxSessionBytes is the maximum length of the session ID in a resume token.
const MaxSessionBytes = 64

// maxRegionBytes is the maximum length of a region's name.
const maxRegionBytes = 32

// MaxNodeBytes is the maximum length of the node ID in a resume token.
const MaxNodeBytes = 64

// Before base64url encoding, a resume token consists of these fields:
//
//   - a version byte
//   - the generation, as a uvarint
//   - the expiry in milliseconds since 1970, as a uvarint
//   - the session, tenant and user, each prefixed by its length as a uvarint
//   - since version 2, the node, prefixed in the same way
//   - in version 3, the region, prefixed in the same way
//   - the authentication tag
const (
	resumeVersion = 2
	// resumeWithRegion is the version that includes the region. It is issued
	// only if the cluster has a region name.
	resumeWithRegion = 3
	// resumeWithoutNode is the previous token version, which can still appear during a
	// rolling upgrade. Such a token is decoded with an empty node ID.
	resumeWithoutNode = 1
	// resumeTagBytes is the length of the authentication tag. The tag is the first half of
	// an HMAC-SHA256, which is the minimum that RFC 2104 §5 recommends. An online attacker
	// cannot guess 128 bits.
	resumeTagBytes = 16
	maxResumeBody  = 1 + 2*binary.MaxVarintLen64 + 4*2 + MaxSessionBytes + names.MaxTenantBytes + names.MaxUserBytes +
		MaxNodeBytes + 1 + maxRegionBytes
	// MaxResumeTokenBytes is the maximum length of a resume token. Longer input is rejected
	// without being decoded.
	MaxResumeTokenBytes = (maxResumeBody+resumeTagBytes)*4/3 + 1
)

// resumeLabel is used to derive the signing key. The label ensures that the key is distinct
// even if the same secret is used for another purpose, such as HS256.
const resumeLabel = "hawser resume token v1"

// ResumeConfig holds the settings of a Resumer. All nodes of a cluster must use the same secret.
type ResumeConfig struct {
	// Secret signs new tokens and must be at least 32 bytes long. If it is empty, a random
	// secret is used, so tokens are valid only in this process.
	Secret string
	// Registration returns a number that distinguishes a tenant from earlier tenants with the
	// same name, or 0 if the tenant is not registered. A token is valid only while its tenant's
	// number is unchanged. The function must not block, and it may be nil.
	Registration func(tenant string) int64
	// Region is the name of the cluster's region, or "". A token from another region is rejected
	// even if that region has the same secret, because a session must not exist in two clusters.
	Region string
}

// Validate returns an error for the first invalid field. The error never includes a secret.
func (c ResumeConfig) Validate() error {
	if c.Secret != "" && len(c.Secret) < minSecretBytes {
		return fmt.Errorf("auth.resume_secret is %d bytes long; it must be at least %d bytes",
			len(c.Secret), minSecretBytes)
	}
	if len(c.Region) > maxRegionBytes {
		return fmt.Errorf("auth: ResumeConfig.Region is %d bytes long; it must be at most %d bytes",
			len(c.Region), maxRegionBytes)
	}
	return nil
}

// ResumeClaims holds the data that a resume token carries from one connection to the next.
type ResumeClaims struct {
	Session    string // at most MaxSessionBytes
	Tenant     string
	User       string // empty for an anonymous client
	Generation uint64 // the session's generation; a token with a later generation supersedes this token
	Node       string // ID of the node that issued the token, or empty if unknown; at most MaxNodeBytes
	Expires    time.Time
}

// Resumer issues and verifies resume tokens. The tokens are signed but not encrypted, so a
// client can read its own session ID in them. A Resumer is safe for concurrent use, and its
// methods never block.
type Resumer struct {
	// Immutable after NewResumer.
	clock        ports.Clock
	region       string
	registration func(tenant string) int64 // may be nil

	signers atomic.Pointer[[]signer] // the current secret, followed by the retired ones; replaced by Rotate
}

// NewResumer returns a Resumer. If clock is nil, it uses the system clock.
func NewResumer(cfg ResumeConfig, clock ports.Clock) (*Resumer, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if clock == nil {
		clock = systemClock{}
	}
	if cfg.Secret == "" {
		cfg.Secret = rand.Text() // a random secret of 128 bits
	}
	r := &Resumer{clock: clock, region: cfg.Region, registration: cfg.Registration}
	r.signers.Store(&[]signer{newSigner(cfg.Secret)})
	return r, nil
}

const (
	// maxRetiredSecrets is the number of earlier secrets that a Resumer keeps.
	maxRetiredSecrets = 3
	// retiredGrantTime is how long a retired secret still verifies grants. The time is limited because a
	// forged grant opens a channel, whereas a resume token is useless without a login as the same user.
	retiredGrantTime = 24 * time.Hour
)

// Rotate signs all further tokens and grants with the given secret, which must be valid and not empty.
// The secret that it replaces is still used for verification, because a connected client never receives
// a new token. Rotate must not be called concurrently with itself.
func (r *Resumer) Rotate(secret string) {
	retired := slices.Clone(*r.signers.Load())
	retired[0].retiredAt = r.clock.Now()
	retired = slices.DeleteFunc(retired, func(s signer) bool { return s.secret == secret })
	all := append([]signer{newSigner(secret)}, retired[:min(len(retired), maxRetiredSecrets)]...)
	r.signers.Store(&all)
}

// Forget drops the retired secrets that isRevoked selects. It must not be called concurrently with Rotate.
func (r *Resumer) Forget(isRevoked func(secret string) bool) {
	all := *r.signers.Load()
	retired := slices.DeleteFunc(slices.Clone(all[1:]), func(s signer) bool { return isRevoked(s.secret) })
	r.signers.Store(new(slices.Concat(all[:1], retired)))
}

func (r *Resumer) currentSigner() *signer { return &(*r.signers.Load())[0] }

func deriveKey(secret string) []byte {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(resumeLabel))
	return mac.Sum(nil)
}

// issueBuffers holds scratch buffers for Issue, which builds each token in a buffer before
// encoding it in base64url.
var issueBuffers = sync.Pool{New: func() any { return new([maxResumeBody + sha256.Size]byte) }}

// Issue returns a signed resume token for c. Expires is truncated to milliseconds. Issue
// panics if a string field exceeds its length limit or if Expires is before 1970. The
// lengths should always be valid. The session, tenant and user are validated when the
// client connects. The node ID is validated as part of the configuration.
func (r *Resumer) Issue(c ResumeClaims) string {
	isTooLong := len(c.Session) > MaxSessionBytes || len(c.Tenant) > names.MaxTenantBytes ||
		len(c.User) > names.MaxUserBytes || len(c.Node) > MaxNodeBytes
	if isTooLong || c.Expires.UnixMilli() < 0 {
		panic(fmt.Sprintf("auth: resume claims out of range: session %d bytes, tenant %d, user %d, node %d, expires %v",
			len(c.Session), len(c.Tenant), len(c.User), len(c.Node), c.Expires))
	}
	buf := issueBuffers.Get().(*[maxResumeBody + sha256.Size]byte)
	defer issueBuffers.Put(buf)
	b := append(buf[:0], resumeVersion)
	b = binary.AppendUvarint(b, c.Generation)
	b = binary.AppendUvarint(b, uint64(c.Expires.UnixMilli()))
	for _, s := range []string{c.Session, c.Tenant, c.User, c.Node} {
		b = binary.AppendUvarint(b, uint64(len(s)))
		b = append(b, s...)
	}
	if r.region != "" {
		b[0] = resumeWithRegion
		b = append(binary.AppendUvarint(b, uint64(len(r.region))), r.region...)
	}
	return base64url.EncodeToString(r.currentSigner().appendTag(b, r.bindToTenant(b, c.Tenant)))
}

// bindToTenant returns the bytes that a token's tag covers. For a registered tenant, the number
// of the registration follows the body. The result is never a valid body, because parseResume
// rejects trailing bytes.
func (r *Resumer) bindToTenant(body []byte, tenant string) []byte {
	if r.registration == nil {
		return body
	}
	if n := r.registration(tenant); n != 0 {
		return binary.BigEndian.AppendUint64(slices.Clip(body), uint64(n))
	}
	return body
}

// Open verifies a resume token and returns its claims. Any error is an *Error with
// ReasonTooLong, ReasonMalformed, ReasonBadSignature or ReasonExpired. For an expired
// token, Open returns the claims along with the error, because a live session can outlast
// its token. The caller must still check that the tenant and user match the new connection.
func (r *Resumer) Open(text string) (ResumeClaims, error) {
	body, sum, err := splitResume(text)
	if err != nil {
		return ResumeClaims{}, err
	}
	c, region, err := parseResume(body)
	if r.findSigner(r.bindToTenant(body, c.Tenant), sum) == nil {
		return ResumeClaims{}, permanentError(ReasonBadSignature,
			"resume token was issued by another cluster or for an earlier tenant, or the resume secret has changed")
	}
	if err != nil {
		return ResumeClaims{}, permanentError(ReasonMalformed, "invalid resume token: %v", err)
	}
	// When a cluster is given a region name, its nodes are restarted one at a time. The names are
	// therefore compared only if both the token and this node have one.
	if region != r.region && region != "" && r.region != "" {
		return ResumeClaims{}, permanentError(ReasonBadSignature, "resume token was issued in region %s", region)
	}
	if past := r.clock.Now().Sub(c.Expires); past >= 0 {
		return c, permanentError(ReasonExpired, "resume token expired %s ago", formatDuration(past))
	}
	return c, nil
}

// PeekResumeIssuer returns the region and the node that a resume token names, without verifying
// the token. The region is "" if the token is malformed or was not issued in a named region.
func PeekResumeIssuer(text string) (region, node string) {
	body, _, err := splitResume(text)
	if err != nil {
		return "", ""
	}
	c, region, _ := parseResume(body)
	return region, c.Node
}

// splitResume decodes a token into a non-empty body and an authentication tag.
func splitResume(text string) (body, sum []byte, err error) {
	if len(text) > MaxResumeTokenBytes {
		return nil, nil, permanentError(ReasonTooLong, "resume token is %d bytes long; the limit is %d",
			len(text), MaxResumeTokenBytes)
	}
	raw, err := base64url.DecodeString(text)
	if err != nil || strings.ContainsAny(text, "\r\n") || len(raw) <= resumeTagBytes {
		return nil, nil, permanentError(ReasonMalformed, "resume token is malformed")
	}
	return raw[:len(raw)-resumeTagBytes], raw[len(raw)-resumeTagBytes:], nil
}

// findSigner returns the signer for which sum is the tag of body, or nil. It compares in constant time.
func (r *Resumer) findSigner(body, sum []byte) *signer {
	var buf [sha256.Size]byte
	all := *r.signers.Load()
	for i := range all {
		if hmac.Equal(all[i].appendTag(buf[:0], body), sum) {
			return &all[i]
		}
	}
	return nil
}

// signer computes authentication tags for one secret. It pools its HMAC instances, because
// creating an instance costs as much as computing a tag.
type signer struct {
	secret    string
	macs      *sync.Pool
	retiredAt time.Time // zero for the current secret
}

func newSigner(secret string) signer {
	key := deriveKey(secret)
	return signer{secret: secret, macs: &sync.Pool{New: func() any { return hmac.New(sha256.New, key) }}}
}

// appendTag appends the tag of body to b.
func (s *signer) appendTag(b, body []byte) []byte {
	mac := s.macs.Get().(hash.Hash)
	defer s.macs.Put(mac)
	mac.Reset()
	mac.Write(body)
	return mac.Sum(b)[:len(b)+resumeTagBytes]
}

// parseResume parses a token body. It checks every length, because the tag has not been
// verified yet.
func parseResume(body []byte) (_ ResumeClaims, region string, _ error) {
	version := body[0]
	if version < resumeWithoutNode || version > resumeWithRegion {
		return ResumeClaims{}, "", fmt.Errorf("unsupported version %d; expected %d to %d",
			version, resumeWithoutNode, resumeWithRegion)
	}
	d := resumeDecoder{rest: body[1:]}
	c := ResumeClaims{Generation: d.uvarint()}
	c.Expires = time.UnixMilli(int64(d.uvarint()))
	c.Session = d.readString(MaxSessionBytes)
	c.Tenant = d.readString(names.MaxTenantBytes)
	c.User = d.readString(names.MaxUserBytes)
	if version >= resumeVersion {
		c.Node = d.readString(MaxNodeBytes)
	}
	if version >= resumeWithRegion {
		region = d.readString(maxRegionBytes)
	}
	if d.bad || len(d.rest) > 0 {
		return ResumeClaims{}, "", errors.New("malformed content")
	}
	return c, region, nil
}

// resumeDecoder reads the fields of a resume token. After the first invalid field, it
// returns only zero values.
type resumeDecoder struct {
	rest []byte
	bad  bool
}

func (d *resumeDecoder) uvarint() uint64 {
	v, n := binary.Uvarint(d.rest)
	if n <= 0 {
		d.bad, d.rest = true, nil
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

func (d *resumeDecoder) readString(limit uint64) string {
	n := d.uvarint()
	if n > limit || n > uint64(len(d.rest)) {
		d.bad, d.rest = true, nil
		return ""
	}
	s := string(d.rest[:n])
	d.rest = d.rest[n:]
	return s
}
