package message

import (
	"bytes"

	"hawser/edge/frame"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// MaxPeekBytes is the size of the largest first message that a Peek inspects. It allows for
// a connect message that carries both a resume token and an authentication token of 16 KiB,
// the default maximum size.
const MaxPeekBytes = 24 << 10

// First classifies a client's first message.
type First uint8

// The results of Peek.Feed.
const (
	FirstPartial First = iota // the message is incomplete
	FirstOther                // not a simple connect message, so this node serves the client
	FirstConnect
)

// Decoded is a message that a Peek has already decoded. Passing it to the Reader avoids
// decoding it twice.
type Decoded struct {
	commands       []*clientv1.ClientMessage
	frame, payload int // sizes of the whole frame and of its payload, in bytes
}

// Peek inspects a client's first message without consuming it. The resume token in a
// connect message determines the session's home node. A Peek uses its own frame.Guard, so
// the Reader that later receives the same bytes validates them from the start.
type Peek struct {
	guard   frame.Guard
	Seen    []byte   // all bytes received so far
	Decoded *Decoded // set if Feed returns FirstConnect, unless the message was compressed or partly invalid
}

// NewPeek returns a Peek for a connection with the given limits.
func NewPeek(l frame.Limits) *Peek { return &Peek{guard: frame.NewGuard(l)} }

// Feed appends b to p.Seen and classifies the first message. For FirstConnect, it also
// returns the resume token. A compressed message is decompressed by the given Assemblers,
// subject to the connection's size limit.
func (p *Peek) Feed(b []byte, protocol codec.Protocol, assemblers *Assemblers) (resumeToken string, first First) {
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
	commands := p.decode(head, p.Seen[:size], protocol, assemblers)
	if len(commands) == 0 || commands[0].GetConnect() == nil {
		return "", FirstOther
	}
	return commands[0].GetConnect().ResumeToken, FirstConnect
}

// decode returns the commands in a complete message, or nil if it cannot be decoded. It
// does not cache the result for a compressed message, because the Reader still has to
// validate that message's UTF-8.
func (p *Peek) decode(head frame.Header, raw []byte, protocol codec.Protocol, assemblers *Assemblers) (commands []*clientv1.ClientMessage) {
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
		assemblers.Assemble(raw, p.guard.MaxMessageBytes(), decode)
		return commands
	}
	payload := bytes.Clone(raw[head.Offset:])
	frame.Mask(payload, head.Key)
	if decode(head.Op == frame.Text, payload); commands != nil && invalid == nil {
		p.Decoded = &Decoded{commands, len(raw), len(payload)}
	}
	return commands
}
