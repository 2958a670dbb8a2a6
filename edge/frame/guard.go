package frame

import (
	"fmt"
	"math"

	"hawser/proto/cause"
)

// Role is the side of the connection that a Guard protects.
type Role uint8

// The values of Role.
const (
	Server Role = iota // reads from a client: every frame must be masked
	Client             // reads from a server: no frame may be masked
)

// Default values for Limits.
const (
	DefaultMaxMessageBytes = 64 << 10
	DefaultMaxFragments    = 1024
)

// Limits configures a Guard.
type Limits struct {
	// Role is the side of the connection to protect. The default is Server.
	Role Role
	// MaxMessageBytes limits the total payload of a message across all of its fragments,
	// before decompression. Exceeding it is a cause.TooBig violation. The default is
	// DefaultMaxMessageBytes.
	MaxMessageBytes int
	// MaxFrameBytes limits the payload of one frame. Exceeding it is a cause.TooBig
	// violation. The default is MaxMessageBytes.
	MaxFrameBytes int
	// MaxFragments limits the number of frames in a message, so that a peer cannot send
	// empty fragments forever. Exceeding it is a cause.TooBig violation. The default is
	// DefaultMaxFragments.
	MaxFragments int
	// AllowCompressed permits the RSV1 bit on the first frame of a message. Set it only if
	// permessage-deflate was negotiated (RFC 7692 §6).
	AllowCompressed bool
}

// Validate returns an error that describes the first invalid field, including its value and
// the accepted range.
func (l Limits) Validate() error {
	switch {
	case l.Role > Client:
		return fmt.Errorf("frame: invalid Role %d: must be Server or Client", l.Role)
	case l.MaxMessageBytes < 0 || l.MaxMessageBytes > math.MaxInt32:
		return fmt.Errorf("frame: invalid MaxMessageBytes %d: must be between 0 and %d", l.MaxMessageBytes, math.MaxInt32)
	case l.MaxFrameBytes < 0 || l.MaxFrameBytes > math.MaxInt32:
		return fmt.Errorf("frame: invalid MaxFrameBytes %d: must be between 0 and %d", l.MaxFrameBytes, math.MaxInt32)
	case l.MaxFragments < 0 || l.MaxFragments > math.MaxInt32:
		return fmt.Errorf("frame: invalid MaxFragments %d: must be between 0 and %d", l.MaxFragments, math.MaxInt32)
	}
	return nil
}

// withDefaults returns l with default values in place of zero fields.
func (l Limits) withDefaults() Limits {
	if l.MaxMessageBytes == 0 {
		l.MaxMessageBytes = DefaultMaxMessageBytes
	}
	if l.MaxFrameBytes == 0 {
		l.MaxFrameBytes = l.MaxMessageBytes
	}
	if l.MaxFragments == 0 {
		l.MaxFragments = DefaultMaxFragments
	}
	return l
}

// Guard incrementally validates the frames in one direction of a connection. It is 48 bytes
// and contains no pointers, so connections can embed it by value. It is not safe for
// concurrent use. Create a Guard with NewGuard, because the zero value rejects every data
// frame.
type Guard struct {
	// Immutable after NewGuard.
	maxMessage   uint32 // maximum message size in bytes
	maxFrame     uint32 // maximum frame payload size in bytes
	maxFragments uint32
	role         Role
	compressed   bool // RSV1 is allowed

	// State of the frame that is being read.
	stage  stage
	first  byte   // first header byte
	left   uint64 // payload bytes remaining; while the header is being read, accumulates the extended length
	key    uint32 // masking key, rotated so that its low byte unmasks the next payload byte; 0 if the role is Client
	second byte   // second header byte
	due    uint8  // bytes remaining in the extended length, the masking key or the close code

	// State of the message that is being read.
	message   uint32 // total payload length of the frames so far
	fragments uint32 // number of frames so far
	open      byte   // first header byte of the message's first frame; 0 between messages
	text      textState

	// Information about how the stream ended.
	code   cause.Code // the code in the peer's close frame
	broken rule       // the rule that the peer violated; set in stageBroken
}

// stage identifies the part of a frame that the Guard expects next.
type stage uint8

const (
	stageFirst   stage = iota // the first header byte: FIN, RSV bits and opcode
	stageSecond               // the second header byte: mask bit and 7-bit length
	stageLength               // extended length
	stageKey                  // masking key
	stagePayload              // payload
	stageClosed               // terminal stage after a close frame
	stageBroken               // terminal stage after a protocol violation
)

// NewGuard returns a Guard for a new stream. It panics if l is invalid.
func NewGuard(l Limits) Guard {
	if err := l.Validate(); err != nil {
		panic(err)
	}
	l = l.withDefaults()
	return Guard{
		maxMessage:   uint32(l.MaxMessageBytes),
		maxFrame:     uint32(l.MaxFrameBytes),
		maxFragments: uint32(l.MaxFragments),
		role:         l.Role,
		compressed:   l.AllowCompressed,
	}
}

// Scan validates the next bytes of the stream. The stream may be split across calls at any
// position. The first result, ok, is the number of leading bytes of p that are safe to pass
// to a parser.
//
// If v is not nil, it describes the first violation. The offending byte is not included in
// the count, so a parser never receives a complete invalid header or text. All later calls
// return 0 and the same violation.
//
// Bytes after the peer's close frame are ignored (RFC 6455 §5.5.1). They are not included
// in the count and do not cause a violation. See CloseSeen.
//
// Scan does not modify or retain p, and it does not block or allocate.
func (g *Guard) Scan(p []byte) (ok int, v *Violation) {
	for ok < len(p) {
		n, r := g.advance(p[ok:])
		ok += n
		if r != noViolation {
			g.stage, g.broken = stageBroken, r
		}
		if g.stage >= stageClosed {
			break
		}
	}
	if g.stage == stageBroken {
		return ok, &violations[g.broken]
	}
	return ok, nil
}

// AtBoundary reports whether the stream is open and between messages, with no partial frame
// pending.
func (g *Guard) AtBoundary() bool { return g.stage == stageFirst && g.open == 0 }

// MaxMessageBytes returns the limit on the size of a message.
func (g *Guard) MaxMessageBytes() int { return int(g.maxMessage) }

// CloseSeen returns the code from the peer's close frame, once Scan has processed the whole
// frame. The code is cause.NoStatus if the frame did not include a code.
func (g *Guard) CloseSeen() (code cause.Code, ok bool) {
	if g.stage != stageClosed {
		return 0, false
	}
	return g.code, true
}

// advance validates the next part of a frame and returns the number of bytes consumed. It
// consumes at least one byte unless it finds a violation or the stream has ended.
func (g *Guard) advance(p []byte) (n int, r rule) {
	switch g.stage {
	case stageFirst:
		r = g.firstByte(p[0])
	case stageSecond:
		r = g.secondByte(p[0])
	case stageLength:
		r = g.lengthByte(p[0])
	case stageKey:
		return g.keyBytes(p)
	case stagePayload:
		return g.consumePayload(p)
	default:
		return 0, g.broken
	}
	if r != noViolation {
		return 0, r
	}
	return 1, noViolation
}

// firstByte validates the FIN bit, the RSV bits and the opcode, taking any unfinished
// message into account.
func (g *Guard) firstByte(c byte) rule {
	op, fin := Opcode(c&maskOp), c&bitFIN != 0
	switch {
	case c&(bitRSV2|bitRSV3) != 0, c&bitRSV1 != 0 && !(g.compressed && op.Data()):
		return reservedBit
	case op > Pong, op > Binary && op < Close:
		return reservedOpcode
	case op.Control() && !fin:
		return fragmentedControl
	case op == Continuation && g.open == 0:
		return strayContinuation
	case op.Data() && g.open != 0:
		return interleavedMessage
	case !op.Control() && g.fragments == g.maxFragments:
		return tooManyFragments
	}
	if !op.Control() {
		g.fragments++
	}
	if op.Data() {
		g.open = c
	}
	g.first, g.stage = c, stageSecond
	return noViolation
}

// secondByte validates the mask bit and the length of a control frame, and determines
// whether an extended length follows.
func (g *Guard) secondByte(c byte) rule {
	g.second = c
	n := c & maskLen
	switch op := g.op(); {
	case g.role == Server && c&bitMask == 0:
		return unmasked
	case g.role == Client && c&bitMask != 0:
		return masked
	case op.Control() && n > MaxControlPayload:
		return longControl
	case op == Close && n == 1:
		return shortClose
	}
	switch n {
	case length16:
		return g.expectLength(2)
	case length64:
		return g.expectLength(8)
	default:
		return g.checkLength(uint64(n))
	}
}

// expectLength prepares to read an n-byte extended length.
func (g *Guard) expectLength(n uint8) rule {
	g.left, g.due, g.stage = 0, n, stageLength
	return noViolation
}

// lengthByte consumes one byte of an extended length. It accepts the last byte only if the
// whole length is valid.
func (g *Guard) lengthByte(c byte) rule {
	if g.due == 8 && c&0x80 != 0 {
		return topBit
	}
	g.left = g.left<<8 | uint64(c)
	if g.due--; g.due > 0 {
		return noViolation
	}
	// RFC 6455 §5.2: "the minimal number of bytes MUST be used".
	if g.left < length16 || g.second&maskLen == length64 && g.left <= max16 {
		return longEncoding
	}
	return g.checkLength(g.left)
}

// checkLength checks a payload length against the limits and advances to the masking key or
// the payload.
func (g *Guard) checkLength(n uint64) rule {
	if !g.op().Control() {
		switch {
		case n > uint64(g.maxFrame):
			return bigFrame
		case n > uint64(g.maxMessage-g.message):
			return bigMessage
		}
		g.message += uint32(n)
	}
	g.left = n
	if g.role == Client {
		return g.beginPayload()
	}
	g.due, g.stage = 4, stageKey
	return noViolation
}

// keyBytes consumes the part of the masking key that is in p. If the frame is empty and
// invalid, the key's last byte is not consumed.
func (g *Guard) keyBytes(p []byte) (n int, r rule) {
	for ; n < len(p) && g.due > 0; n++ {
		g.key = g.key>>8 | uint32(p[n])<<24
		g.due--
	}
	if g.due > 0 {
		return n, noViolation
	}
	if r = g.beginPayload(); r != noViolation {
		return n - 1, r
	}
	return n, noViolation
}

// beginPayload is called at the end of a frame header.
func (g *Guard) beginPayload() rule {
	if g.op() == Close {
		g.code, g.text = cause.NoStatus, textState{} // a close frame abandons any unfinished message
		g.due = 2
	}
	if g.left == 0 {
		return g.endFrame()
	}
	g.stage = stagePayload
	return noViolation
}

// consumePayload consumes the part of the payload that is in p. If the completed frame is
// invalid, its last byte is not consumed.
func (g *Guard) consumePayload(p []byte) (n int, r rule) {
	p = p[:min(uint64(len(p)), g.left)]
	n, r = g.checkContent(p)
	if r != noViolation {
		return n, r
	}
	g.left -= uint64(n)
	g.key = rotateKey(g.key, n)
	if g.left > 0 {
		return n, noViolation
	}
	if r = g.endFrame(); r != noViolation {
		return n - 1, r
	}
	return n, noViolation
}

// checkContent validates close codes and UTF-8 text. Other payloads are accepted unchecked.
func (g *Guard) checkContent(p []byte) (n int, r rule) {
	switch {
	case g.op() == Close && g.due > 0:
		return g.codeByte(p[0])
	case g.op() == Close, !g.op().Control() && g.textOpen():
		if n = g.text.scan(p, g.key); n < len(p) {
			return n, badUTF8
		}
	}
	return len(p), noViolation
}

// codeByte consumes one byte of a close frame's status code. Each byte is shifted into
// g.code, so after two bytes the field no longer holds its initial value, cause.NoStatus.
func (g *Guard) codeByte(c byte) (n int, r rule) {
	g.code = g.code<<8 | cause.Code(c^byte(g.key))
	if g.due--; g.due == 0 && !validCode(g.code) {
		return 0, badCloseCode
	}
	return 1, noViolation
}

// endFrame performs the checks that apply after the last byte of a frame.
func (g *Guard) endFrame() rule {
	g.stage = stageFirst
	switch {
	case g.op() == Close:
		g.stage = stageClosed
		if !g.text.isComplete() {
			return badUTF8
		}
	case g.first&bitFIN != 0 && !g.op().Control():
		if !g.text.isComplete() {
			return badUTF8
		}
		g.message, g.fragments, g.open = 0, 0, 0
	}
	return noViolation
}

// op returns the opcode of the current frame.
func (g *Guard) op() Opcode { return Opcode(g.first & maskOp) }

// textOpen reports whether the current message is uncompressed text.
func (g *Guard) textOpen() bool {
	return Opcode(g.open&maskOp) == Text && g.open&bitRSV1 == 0
}

// validCode reports whether code may appear in a close frame. It allows the codes from RFC
// 6455 §7.4.1, codes 1012 to 1014 from the IANA registry, and the ranges that §7.4.2
// reserves for libraries and applications.
func validCode(code cause.Code) bool {
	switch {
	case code >= 3000:
		return code < 5000
	case code >= 1007:
		return code <= 1014
	default:
		return code >= 1000 && code <= 1003
	}
}
