package ports

import "hawser/proto/codec"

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

// WireCount is the number of distinct wire formats. codec.Typed has no compressed variant.
const WireCount = 2*codec.Count + 1

// Index returns the format's number, from 0 to WireCount-1.
func (w Wire) Index() int {
	if w.Protocol == codec.Typed {
		return WireCount - 1
	}
	if w.Deflate {
		return codec.Count + int(w.Protocol)
	}
	return int(w.Protocol)
}

// WireAt returns the format with the given index.
func WireAt(i int) Wire {
	if i == WireCount-1 {
		return Wire{Protocol: codec.Typed}
	}
	return Wire{Protocol: codec.Protocol(i % codec.Count), Deflate: i >= codec.Count}
}
