package sse

import (
	"bytes"
	"net/http"
	"sync"
	"time"

	"hawser/edge/transport/admission"
)

// maxHeldBytes limits the size of the events that are buffered before the response status
// is known.
const maxHeldBytes = 64 << 10

// Event names. Ordinary server messages are sent as unnamed events.
const (
	eventStream = "stream"
	eventGap    = "gap"
	eventClose  = "close"
)

// output writes the HTTP response of an event stream. It buffers events until the start or
// refuse method sets the HTTP status. It is not safe for concurrent use. It ignores write
// errors, which its user detects when it flushes the response.
type output struct {
	w       http.ResponseWriter
	held    []byte
	lines   bool // true for newline-delimited JSON, false for server-sent events
	started bool
	refused bool
}

func newOutput(w http.ResponseWriter, r *http.Request) *output {
	o := &output{w: w, lines: admission.StreamType(r) == admission.TypeLines}
	mediaType := admission.TypeEvents
	if o.lines {
		mediaType = admission.TypeLines
	}
	admission.SetStreamHeaders(w.Header(), mediaType)
	return o
}

func (o *output) isHolding() bool { return !o.started && !o.refused }

// start sends status 200 and the buffered events, unless the status has already been set.
func (o *output) start() {
	if o.isHolding() {
		o.started = true
		o.w.Write(o.held)
		o.held = nil
	}
}

// refuse sends a refusal and discards all events, unless the status has already been set.
func (o *output) refuse(refusal *admission.Refusal) {
	if o.isHolding() {
		o.refused, o.held = true, nil
		refusal.Respond(o.w)
	}
}

func (o *output) write(b []byte) {
	switch {
	case o.started:
		o.w.Write(b)
	case !o.refused:
		if o.held = append(o.held, b...); len(o.held) > maxHeldBytes {
			o.start()
		}
	}
}

// eventBuffers holds the buffers in which events are assembled. A larger event has its own.
var eventBuffers = sync.Pool{New: func() any { return new([64 << 10]byte) }}

// writeEvent writes one event whose data is JSON. The name and id arguments may be empty.
func (o *output) writeEvent(name, id string, data []byte) {
	buffer := eventBuffers.Get().(*[64 << 10]byte)
	defer eventBuffers.Put(buffer)
	b := buffer[:0]
	switch {
	case o.lines && (name == eventClose || name == eventGap):
		b = append(appendAsLine(append(b, `{"`+name+`":`...), data), "}\n"...)
	case o.lines:
		b = append(appendAsLine(b, data), '\n')
	default:
		b = appendField(appendField(b, "event", name), "id", id)
		b = append(appendAsLine(append(b, "data: "...), data), "\n\n"...)
	}
	o.write(b)
}

func appendField(b []byte, name, value string) []byte {
	if value == "" {
		return b
	}
	return append(append(append(append(b, name...), ": "...), value...), '\n')
}

// appendAsLine appends JSON to b, replacing line breaks with spaces. This does not change
// the value, because JSON allows raw line breaks only between tokens.
func appendAsLine(b, data []byte) []byte {
	b = append(b, data...)
	for _, lineBreak := range []byte{'\n', '\r'} {
		rest := b[len(b)-len(data):]
		for i := bytes.IndexByte(rest, lineBreak); i >= 0; i = bytes.IndexByte(rest, lineBreak) {
			rest[i], rest = ' ', rest[i+1:]
		}
	}
	return b
}

// writeRetry sets the delay before an EventSource reconnects. The floor argument is the
// minimum delay. The caller must write an event afterward.
func (o *output) writeRetry(floor time.Duration) {
	if !o.lines {
		o.write(admission.AppendRetry(nil, floor))
	}
}

// writeHeartbeat writes bytes that clients ignore, so that load balancers do not close the
// response as idle.
func (o *output) writeHeartbeat() {
	o.start()
	if o.lines {
		o.write([]byte("\n"))
		return
	}
	o.write([]byte(":\n\n"))
}
