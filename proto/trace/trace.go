// Package trace parses and formats the traceparent and tracestate headers of W3C Trace
// Context (https://www.w3.org/TR/trace-context/). These headers link the work of several
// programs into one trace.
//
// A trace consists of spans. A Context holds the data that a downstream program needs to
// create a child span. A carrier is a Context encoded as one string: the traceparent,
// optionally followed by a space and the tracestate. Carriers are only for passing between
// packages. Use Inject or Split to convert a carrier to header values.
//
// All values are immutable, and the package does not start any goroutines.
package trace

import (
	"context"
	"encoding/hex"
)

// Header is the name of the traceparent header in HTTP, NATS and gRPC metadata. It is lower
// case, as in OpenTelemetry, because NATS header names are case-sensitive.
const Header = "traceparent"

// size is the length of a version 00 traceparent: 00-<32 hex digits>-<16 hex digits>-<2 hex
// digits>.
const size = 55

// Context identifies a span within a trace. The zero value is not valid.
type Context struct {
	Trace   [16]byte
	Span    [8]byte
	Sampled bool // the caller records this trace, so downstream programs should too
	// Random is the Trace Context Level 2 flag that indicates a randomly generated trace
	// ID.
	Random bool
	// State is the value of the tracestate header, or "" if there is none.
	State string
}

// The trace flags that W3C Trace Context defines. All other flag bits must be cleared.
const (
	flagSampled = 1
	flagRandom  = 2
)

// IsValid reports whether c has a nonzero trace ID and span ID.
func (c Context) IsValid() bool { return c.Trace != [16]byte{} && c.Span != [8]byte{} }

// String returns c as a traceparent value, or "" if c is not valid.
func (c Context) String() string {
	if !c.IsValid() {
		return ""
	}
	b := make([]byte, 0, size)
	b = hex.AppendEncode(append(b, "00-"...), c.Trace[:])
	b = hex.AppendEncode(append(b, '-'), c.Span[:])
	flags := byte(0)
	if c.Sampled {
		flags |= flagSampled
	}
	if c.Random {
		flags |= flagRandom
	}
	return string(append(b, '-', '0', '0'+flags))
}

// Parse parses a traceparent of version 00 or later, optionally followed by a tracestate
// (see Join). For any other text, it returns an invalid Context. The W3C specification then
// requires the caller to start a new trace.
func Parse(text string) Context {
	parent, state := Split(text)
	c := parseParent(parent)
	if c.IsValid() && len(parent) < len(text) {
		if c.State = cleanState(state); c.State == "" {
			return Context{}
		}
	}
	return c
}

func parseParent(text string) Context {
	if len(text) < size || text[2] != '-' || text[35] != '-' || text[52] != '-' || text[:2] == "ff" ||
		len(text) > size && (text[:2] == "00" || text[size] != '-') {
		return Context{}
	}
	var c Context
	var version, flags [1]byte
	if !decode(version[:], text[:2]) || !decode(c.Trace[:], text[3:35]) || !decode(c.Span[:], text[36:52]) || !decode(flags[:], text[53:size]) || !c.IsValid() {
		return Context{}
	}
	c.Sampled, c.Random = flags[0]&flagSampled != 0, flags[0]&flagRandom != 0
	return c
}

// decode is like hex.Decode, but rejects upper-case hex digits, as the W3C specification
// requires.
func decode(to []byte, text string) bool {
	for i := range len(text) {
		if text[i] >= 'A' && text[i] <= 'F' {
			return false
		}
	}
	_, err := hex.Decode(to, []byte(text))
	return err == nil
}

// Clean returns text in canonical form if it is a valid traceparent, and "" otherwise. Use
// Join to preserve the tracestate as well.
func Clean(text string) string { return Join(text, "") }

// Sampled returns text if it identifies a trace that is being recorded, and "" otherwise.
// The text is a traceparent or a string returned by Join.
func Sampled(text string) string {
	if parent, _ := Split(text); parent == "" || !parseParent(parent).Sampled {
		return ""
	}
	return text
}

type key struct{}

// With returns a copy of ctx that contains the trace context in text, which is a
// traceparent or a string returned by Join. It returns ctx unchanged if text is invalid.
func With(ctx context.Context, text string) context.Context {
	return withCarrier(ctx, Parse(text).Carrier())
}

// Of returns the traceparent in ctx, or "" if ctx has no trace. CarrierOf includes the tracestate.
func Of(ctx context.Context) string {
	parent, _ := Split(CarrierOf(ctx))
	return parent
}
