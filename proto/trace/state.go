package trace

import (
	"context"
	"regexp"
	"slices"
	"strings"
)

// StateHeader is the name of the header that carries vendor-specific data alongside
// traceparent.
const StateHeader = "tracestate"

// Size limits for the tracestate header, from W3C Trace Context §3.3.1.5.
const (
	maxStateMembers = 32
	maxStateBytes   = 512 // the specification asks vendors to propagate at least this many bytes
	longMemberBytes = 128 // when a tracestate is truncated, members longer than this are removed first
)

// stateMember matches one key=value member of a tracestate, as defined in W3C Trace Context
// Level 2 §3.3.2.2.
var stateMember = regexp.MustCompile(`^[a-z0-9][a-z0-9_*/@-]{0,255}=[ -+\--<>-~]{1,256}$`)

// cleanState returns a tracestate that is safe to use in a header. It returns "" if text is
// invalid. Otherwise it removes members until the result fits in maxStateBytes, as the W3C
// specification describes.
func cleanState(text string) string {
	var members []string
	size := -1 // the first member is not preceded by a comma
	for member := range strings.SplitSeq(text, ",") {
		if member = strings.Trim(member, " \t"); member == "" {
			continue
		}
		if len(members) == maxStateMembers || !stateMember.MatchString(member) {
			return ""
		}
		members, size = append(members, member), size+1+len(member)
	}
	for _, keep := range []int{longMemberBytes, 0} {
		for i := len(members) - 1; i >= 0 && size > maxStateBytes; i-- {
			if len(members[i]) > keep {
				size -= 1 + len(members[i])
				members = slices.Delete(members, i, i+1)
			}
		}
	}
	return strings.Join(members, ",")
}

// Join validates an untrusted traceparent and tracestate and combines them into one string,
// called a carrier. It returns "" if the traceparent is invalid. An invalid tracestate is
// dropped.
func Join(parent, state string) string {
	if parent == "" {
		return ""
	}
	c := parseParent(parent)
	if c.IsValid() {
		c.State = cleanState(state)
	}
	return c.Carrier()
}

// Split separates a string returned by Join into its traceparent and tracestate.
func Split(carrier string) (parent, state string) {
	parent, state, _ = strings.Cut(carrier, " ")
	return parent, state
}

// Carrier encodes c's traceparent and tracestate as one string. It returns "" if c is not
// valid.
func (c Context) Carrier() string {
	if c.State == "" || !c.IsValid() {
		return c.String()
	}
	return c.String() + " " + c.State
}

// Inject calls the given function with the name and value of each trace header in the
// carrier string (see Join). It does nothing if the string is empty.
func Inject(carrier string, set func(name, value string)) {
	parent, state := Split(carrier)
	if parent != "" {
		set(Header, parent)
	}
	if state != "" {
		set(StateHeader, state)
	}
}

// Extract combines a request's traceparent and tracestate headers into one string (see
// Join). The function argument must return all values of a header, like http.Header.Values.
func Extract(values func(name string) []string) string {
	parents := values(Header)
	if len(parents) == 0 {
		return ""
	}
	return Join(parents[0], strings.Join(values(StateHeader), ","))
}

// WithHeaders returns a copy of ctx that contains the trace context from a request's
// headers. See Extract.
func WithHeaders(ctx context.Context, values func(name string) []string) context.Context {
	return withCarrier(ctx, Extract(values))
}

// CarrierOf returns the traceparent and tracestate in ctx as one string (see Join), or ""
// if ctx has no trace.
func CarrierOf(ctx context.Context) string {
	carrier, _ := ctx.Value(key{}).(string)
	return carrier
}

func withCarrier(ctx context.Context, carrier string) context.Context {
	if carrier == "" {
		return ctx
	}
	return context.WithValue(ctx, key{}, carrier)
}
