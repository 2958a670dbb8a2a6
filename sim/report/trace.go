package report

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"time"

	"hawser/sim/event"
)

// Line is an event formatted for a trace.
type Line struct {
	At   time.Duration `json:"at_ns"`
	Step uint64        `json:"step"`
	Kind string        `json:"kind"`
	Who  string        `json:"who"` // node, client or client@node
	What string        `json:"what"`
}

// LineOf formats e for a trace.
func LineOf(e *event.Event) Line {
	who := e.Client
	switch {
	case who == "":
		who = e.Node
	case e.Node != "":
		who += "@" + e.Node
	}
	return Line{e.At, e.Step, e.Kind.String(), who, formatDetails(e)}
}

// formatDetails formats the nonzero fields of e in a fixed order.
func formatDetails(e *event.Event) string {
	var b strings.Builder
	add := func(format string, args ...any) {
		if b.Len() > 0 {
			b.WriteByte(' ')
		}
		fmt.Fprintf(&b, format, args...)
	}
	for _, f := range [...]struct{ name, value string }{{"", e.Fault}, {"", e.ID}, {"", e.Channel}, {"session=", e.Session}, {"", e.Cause}} {
		if f.value != "" {
			add("%s%s", f.name, f.value)
		}
	}
	if e.Code != 0 {
		add("%d", e.Code)
	}
	if e.Epoch != "" || e.Seq != 0 {
		add("%s", strings.TrimPrefix(fmt.Sprintf("%s:%d", e.Epoch, e.Seq), ":"))
	}
	if e.N != 0 && e.Fault == "" { // in a fault event, N is the start time, which the line already shows
		add("n=%d", e.N)
	}
	if e.Size != 0 {
		add("size=%d", e.Size)
	}
	if e.OK {
		add("ok")
	}
	if e.Text != "" {
		add("%s", strings.Join(strings.Fields(e.Text), " "))
	}
	return b.String()
}

// String formats the line with five columns: time, step, kind, actor and details.
func (l Line) String() string {
	return strings.TrimRight(fmt.Sprintf("%12.6f %8d  %-9s %-12s %s", l.At.Seconds(), l.Step, l.Kind, l.Who, l.What), " ")
}

// Trace writes a legend followed by one line per event. It is a sink for an [event.Log].
type Trace struct {
	w   *bufio.Writer
	err error
}

// NewTrace returns a Trace that writes to w, starting with the title and the legend.
func NewTrace(w io.Writer, title string) *Trace {
	t := &Trace{w: bufio.NewWriterSize(w, 1<<16)}
	fmt.Fprintf(t.w, "# %s\n# Columns: seconds since the start, step, kind, client@node, details. Event kinds:\n", title)
	for _, k := range event.Kinds() {
		fmt.Fprintf(t.w, "#   %-9s %s\n", k, k.Description())
	}
	return t
}

// Observe writes one event.
func (t *Trace) Observe(e *event.Event) {
	if t.err == nil {
		_, t.err = fmt.Fprintln(t.w, LineOf(e))
	}
}

// Flush writes any buffered output and returns the first write error.
func (t *Trace) Flush() error {
	if t.err == nil {
		t.err = t.w.Flush()
	}
	return t.err
}

// Limits on the number of events that the tail type retains.
const (
	tailLen   = 200
	tailAfter = 50 // number of events retained after the first violation
)

// tail retains the most recent events, or the events around the first violation.
type tail struct {
	broken func() bool // reports whether a violation has occurred; may be nil
	ring   [tailLen]event.Event
	next   int
	left   int // one more than the number of events still to be retained; 0 until a violation occurs
}

func (t *tail) observe(e *event.Event) {
	if t.left == 1 {
		return
	}
	if t.left > 1 {
		t.left--
	}
	t.ring[t.next%tailLen] = *e
	t.next++
	if t.left == 0 && t.broken != nil && t.broken() {
		t.left = tailAfter + 1
	}
}

func (t *tail) lines() (lines []Line) {
	for i := max(0, t.next-tailLen); i < t.next; i++ {
		lines = append(lines, LineOf(&t.ring[i%tailLen]))
	}
	return lines
}
