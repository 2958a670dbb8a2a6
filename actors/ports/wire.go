package ports

import (
	"sync/atomic"

	"hawser/proto/codec"
)

// Wire is the format of a connection's data frames, as negotiated in the handshake.
// Connections with the same Wire share the encoded frames of a publication.
type Wire struct {
	Protocol codec.Protocol
	// Deflate enables compression (RFC 7692). Each message is compressed independently,
	// because connections with their own compression contexts could not share frames.
	Deflate bool
	// Bytes makes the JSON protocol send publication data as base64 instead of as a JSON
	// value. Package actors sets this field from the channel's rule. The field is not a
	// property of the connection, so Index ignores it.
	Bytes bool
}

// maxDialects is the number of protocol numbers that dialects may use.
const maxDialects = 6

// ProtocolCount is one more than the highest codec.Protocol that a connection may have.
const ProtocolCount = int(codec.Typed) + 1 + maxDialects

// WireCount is the number of distinct wire formats. codec.Typed has no compressed variant.
const WireCount = typedIndex + 1 + 2*maxDialects

const typedIndex = 2 * codec.Count

// Index returns the format's number, from 0 to WireCount-1.
func (w Wire) Index() int {
	deflate := 0
	if w.Deflate {
		deflate = 1
	}
	switch {
	case w.Protocol < codec.Typed:
		return deflate*codec.Count + int(w.Protocol)
	case w.Protocol == codec.Typed:
		return typedIndex
	}
	return typedIndex + deflate*maxDialects + int(w.Protocol-codec.Typed)
}

// WireAt returns the format with the given index.
func WireAt(i int) Wire {
	switch {
	case i < typedIndex:
		return Wire{Protocol: codec.Protocol(i % codec.Count), Deflate: i >= codec.Count}
	case i == typedIndex:
		return Wire{Protocol: codec.Typed}
	}
	i -= typedIndex + 1
	return Wire{Protocol: codec.Typed + 1 + codec.Protocol(i%maxDialects), Deflate: i >= maxDialects}
}

// PerWire holds a T for each Wire.Index. The entries of dialects are allocated on first use, so that
// channels without such clients do not pay for them. It is safe for concurrent use.
type PerWire[T any] struct {
	own      [typedIndex + 1]T
	dialects atomic.Pointer[[2 * maxDialects]T]
}

// At returns entry i, and allocates it if necessary.
func (p *PerWire[T]) At(i int) *T {
	if entry := p.Find(i); entry != nil {
		return entry
	}
	p.dialects.CompareAndSwap(nil, new([2 * maxDialects]T))
	return p.Find(i)
}

// Find returns entry i, or nil if it has not been allocated.
func (p *PerWire[T]) Find(i int) *T {
	if i < len(p.own) {
		return &p.own[i]
	}
	if dialects := p.dialects.Load(); dialects != nil {
		return &dialects[i-len(p.own)]
	}
	return nil
}
