package message

import (
	"bytes"

	"hawser/edge/frame"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// MaxPeekBytes is the longest first message that is looked into. Tokens make
// a connect message long: 16 KiB by default, and the resume token beside it.
const MaxPeekBytes = 24 << 10

// First is what a client has begun with, as far as a Peek knows.
type First uint8

// The beginnings.
const (
	FirstPartial First = iota // it is not whole
	FirstOther                // no plain connect: the session answers it
	FirstConnect
)

// Decoded is a message that a Peek has decoded, so that this is done once.
type Decoded struct {
	commands       []*clientv1.ClientMessage
	frame, payload int // bytes
}

// Peek reads the first message of a client without taking it: the resume
// token of its connect says where its session lives. Its guard sees each byte
// once; the Reader that gets the bytes afterwards begins with a fresh one.
type Peek struct {
	guard   frame.Guard
	Seen    []byte   // all that came
	Decoded *Decoded // of FirstConnect; nil when it was compressed
}

// NewPeek takes the limits of the connection.
func NewPeek(l frame.Limits) *Peek { return &Peek{guard: frame.NewGuard(l)} }

// Take looks at b, which comes behind what was seen. A compressed message is
// inflated within the limits of inflows.
func (p *Peek) Take(b []byte, protocol codec.Protocol, inflows *Inflows) (resumeToken string, first First) {
	_, violation := p.guard.Scan(b)
	p.Seen = append(p.Seen, b...)
	if violation != nil {
		return "", FirstOther
	}
	head, size := frame.Next(p.Seen)
	switch {
	case size == 0:
		return "", FirstPartial
	case !head.FIN || !head.Op.Data() || size > MaxPeekBytes:
		return "", FirstOther
	case size > len(p.Seen):
		return "", FirstPartial
	}
	commands := p.decode(head, p.Seen[:size], protocol, inflows)
	if len(commands) == 0 || commands[0].GetConnect() == nil {
		return "", FirstOther
	}
	return commands[0].GetConnect().ResumeToken, FirstConnect
}

// decode returns the commands of a whole message, or nil. It leaves those of a
// compressed one to be decoded again, as Reader checks its text.
func (p *Peek) decode(head frame.Header, raw []byte, protocol codec.Protocol, inflows *Inflows) (commands []*clientv1.ClientMessage) {
	var invalid codec.Invalid
	decode := func(text bool, payload []byte) {
		if text != protocol.Text() {
			return
		}
		if all, bad, err := codec.DecodeCommands(protocol, payload); err == nil {
			commands, invalid = all, bad
		}
	}
	if head.RSV1 {
		inflows.Unfold(raw, decode)
		return commands
	}
	payload := bytes.Clone(raw[head.Offset:])
	frame.Mask(payload, head.Key)
	if decode(head.Op == frame.Text, payload); commands != nil && invalid == nil {
		p.Decoded = &Decoded{commands, len(raw), len(payload)}
	}
	return commands
}
