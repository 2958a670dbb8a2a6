package frame

import "hawser/proto/cause"

// Violation describes a protocol error as the code and reason for closing the connection.
//
// Violations are shared and must not be modified. *Violation implements error, so take care
// not to return a nil *Violation as a non-nil error.
type Violation struct {
	Code   cause.Code
	Reason string // describes the violated rule; never contains peer data
}

// Error implements error.
func (v *Violation) Error() string { return "frame: " + v.Reason }

// rule is an index into violations. A Guard stores the index instead of a pointer, so the
// garbage collector does not have to scan the Guard.
type rule uint8

// These are the framing rules, listed in the order in which a Guard checks them.
const (
	noViolation rule = iota
	reservedBit
	reservedOpcode
	fragmentedControl
	strayContinuation
	interleavedMessage
	tooManyFragments
	unmasked
	masked
	longControl
	shortClose
	topBit
	longEncoding
	bigFrame
	bigMessage
	badCloseCode
	badUTF8
	rules
)

// violations maps each rule to its Violation. Each reason fits in a close frame.
var violations = [rules]Violation{
	reservedBit:        {cause.ProtocolError, "reserved bit set without an extension, RFC 6455 5.2"},
	reservedOpcode:     {cause.ProtocolError, "reserved opcode, RFC 6455 5.2"},
	fragmentedControl:  {cause.ProtocolError, "fragmented control frame, RFC 6455 5.5"},
	strayContinuation:  {cause.ProtocolError, "continuation frame without a preceding fragment, RFC 6455 5.4"},
	interleavedMessage: {cause.ProtocolError, "new message started before the previous one ended, RFC 6455 5.4"},
	tooManyFragments:   {cause.TooBig, "message has too many fragments"},
	unmasked:           {cause.ProtocolError, "unmasked client frame, RFC 6455 5.1"},
	masked:             {cause.ProtocolError, "masked server frame, RFC 6455 5.1"},
	longControl:        {cause.ProtocolError, "control frame payload exceeds 125 bytes, RFC 6455 5.5"},
	shortClose:         {cause.ProtocolError, "close frame has an incomplete status code, RFC 6455 5.5.1"},
	topBit:             {cause.ProtocolError, "payload length has its most significant bit set, RFC 6455 5.2"},
	longEncoding:       {cause.ProtocolError, "payload length is not minimally encoded, RFC 6455 5.2"},
	bigFrame:           {cause.TooBig, "frame exceeds the size limit"},
	bigMessage:         {cause.TooBig, "message exceeds the size limit"},
	badCloseCode:       {cause.ProtocolError, "invalid close code, RFC 6455 7.4"},
	badUTF8:            {cause.BadUTF8, "invalid UTF-8, RFC 6455 8.1"},
}
