package codec

import (
	"fmt"
	"iter"
)

// Protocol identifies a WebSocket subprotocol.
type Protocol uint8

// The supported subprotocols.
const (
	JSON  Protocol = iota // text frames that hold an object or an array of objects
	Proto                 // binary frames that hold records, each with a type byte, a length and a message
	Typed                 // binary frames that hold a type byte and a google.protobuf.Any; RPC only
)

// These values identify the client protocols of other products, which are called dialects.
// This package does not encode or decode them, and Parse does not recognize them. Further dialects
// are declared in their own packages with RegisterDialect.
const (
	Pusher          Protocol = Typed + 1 + iota // the Pusher Channels protocol, version 7
	CentrifugoJSON                              // the Centrifugo client protocol in JSON
	CentrifugoProto                             // the Centrifugo client protocol in protobuf
)

// DialectCount is the number of dialects that have a constant in this package.
const DialectCount = int(CentrifugoProto - Typed)

// ProtocolNames holds the name of each Protocol constant, as shown to operators. Protocols also
// lists the registered dialects.
var ProtocolNames = [...]string{
	JSON:            "json",
	Proto:           "proto",
	Typed:           "typed",
	Pusher:          "pusher",
	CentrifugoJSON:  "centrifugo-json",
	CentrifugoProto: "centrifugo-proto",
}

// Format describes how a protocol uses a WebSocket.
type Format struct {
	Name        string // the name in metrics, the journal and the admin API
	Subprotocol string // the value of the Sec-WebSocket-Protocol header, or "" if it is not used
	Text        bool   // the protocol uses text frames
}

// formats is indexed by Protocol. It does not change after the program has been initialized.
var formats = [1 << 8]Format{
	JSON:            {Name: ProtocolNames[JSON], Subprotocol: "hawser.v1.json", Text: true},
	Proto:           {Name: ProtocolNames[Proto], Subprotocol: "hawser.v1.proto"},
	Typed:           {Name: ProtocolNames[Typed], Subprotocol: "hawser.typed.v1"},
	Pusher:          {Name: ProtocolNames[Pusher], Text: true},
	CentrifugoJSON:  {Name: ProtocolNames[CentrifugoJSON], Text: true},
	CentrifugoProto: {Name: ProtocolNames[CentrifugoProto], Subprotocol: "centrifuge-protobuf"},
}

// RegisterDialect declares a dialect and returns p. The number p must never change, because it is
// part of the state that an in-place upgrade hands over. RegisterDialect may be called only to
// initialize a package-level variable. It panics if the number or the name is taken.
func RegisterDialect(p Protocol, f Format) Protocol {
	for other := range Protocols() {
		if other == p || other.Name() == f.Name {
			panic(fmt.Sprintf("codec: dialect %d (%s) conflicts with protocol %d (%s)", p, f.Name, other, other.Name()))
		}
	}
	formats[p] = f
	return p
}

// Protocols yields hawser's own protocols and all dialects, in numeric order.
func Protocols() iter.Seq[Protocol] {
	return func(yield func(Protocol) bool) {
		for p := range formats {
			if formats[p].Name != "" && !yield(Protocol(p)) {
				return
			}
		}
	}
}

// IsDialect reports whether p is the protocol of another product.
func (p Protocol) IsDialect() bool { return p > Typed }

// Subprotocol returns the name used in the Sec-WebSocket-Protocol header, or "" if the
// protocol does not use that header.
func (p Protocol) Subprotocol() string { return formats[p].Subprotocol }

// Name returns the name of p in metrics, the journal and the admin API, or "" if p is unknown.
func (p Protocol) Name() string { return formats[p].Name }

// Text reports whether p uses text frames.
func (p Protocol) Text() bool { return formats[p].Text }

// All lists the subprotocols that support every message type. If a client offers several of
// them, the server follows the client's order of preference.
var All = [...]Protocol{Proto, JSON}

// Count is the number of subprotocols in the All array. Their numeric values are all less
// than this constant.
const Count = int(Typed)

// Parse returns the Protocol with the given subprotocol name, and whether the name is
// known.
func Parse(subprotocol string) (Protocol, bool) {
	for p := range Typed + 1 {
		if p.Subprotocol() == subprotocol {
			return p, true
		}
	}
	return 0, false
}
