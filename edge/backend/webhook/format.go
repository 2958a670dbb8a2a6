package webhook

import (
	"net/http"
	"time"
)

// Format replaces hawser's own encoding and signature with those of another product. A receiver
// with a Format gets one event in each request. A Format is safe for concurrent use, and two
// Formats with the same settings are deeply equal.
type Format interface {
	// Accepts reports whether the receiver gets the event.
	Accepts(c Change) bool
	// Encode returns the body of the request for an accepted event.
	Encode(c Change) []byte
	// Sign adds the headers that authenticate a request.
	Sign(h http.Header, body []byte)
}

// Change describes a channel event or a member event to a Format.
type Change struct {
	Type    string // such as ChannelOccupied
	Time    time.Time
	Channel string
	// User is a member's user ID. It is empty if the member is anonymous.
	User string
	// Alone is true if a member's user has no other session in the channel.
	Alone bool
}

func (c change) describe(at time.Time) Change {
	return Change{Type: c.kind, Time: at, Channel: c.channel}
}

func (c memberChange) describe(at time.Time) Change {
	return Change{Type: c.kind, Time: at, Channel: c.entry.GetChannel(), User: c.entry.GetUser(), Alone: c.alone}
}

// applyFormat makes a candidate use the receiver's Format, if there is one. It returns false if
// the Format does not accept the event.
//
// It is not a method of Receiver, because every package that uses the configuration would then
// compile the generic code of the queue again (go.dev/issue/56718).
func (c *candidate) applyFormat(r Receiver, change Change) bool {
	c.change = change
	if r.Format == nil {
		return true
	}
	build := c.build
	c.build = func() *event {
		e := build()
		e.body = r.Format.Encode(change)
		return e
	}
	return r.Format.Accepts(change)
}
