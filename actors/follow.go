package actors

import (
	"fmt"
	"slices"
	"strings"

	"hawser/actors/ports"
	"hawser/actors/session"
)

// Follow replaces what is followed. With none, nothing that happens costs more than a look
// at a pointer.
func (s *System) Follow(all []ports.Follow) {
	if len(all) == 0 {
		s.follows.Store(nil)
		return
	}
	s.follows.Store(&all)
}

// followed are those that are followed; mostly none.
func (s *System) followed() []ports.Follow {
	if all := s.follows.Load(); all != nil {
		return *all
	}
	return nil
}

// show hands h to those that follow what it is about.
func (s *System) show(h ports.Happening) {
	for _, f := range s.followed() {
		if f.Concerns(&h) {
			f.Take(h)
		}
	}
}

// detail is "remote 192.0.2.1, resumed true", of the attributes of a log line. The channel
// is apart.
func detail(args []any) (text, channel string) {
	var parts []string
	for i := 0; i+1 < len(args); i += 2 {
		value := fmt.Sprint(args[i+1])
		switch {
		case args[i] == "channel":
			channel = value
		case value != "":
			parts = append(parts, fmt.Sprintf("%v %s", args[i], value))
		}
	}
	return strings.Join(parts, ", "), channel
}

// describePublish returns the trace event to show if the broker accepts a publication, or
// nil if nothing is being traced.
func (c *Conn) describePublish(e session.Publish) *ports.Happening {
	if c.system.follows.Load() == nil {
		return nil
	}
	to := "to the application"
	if e.Destination == ToChannel {
		to = "to the subscribers"
	}
	return &ports.Happening{Speaker: c.speaker(), Channel: e.Channel, What: "published", Detail: fmt.Sprintf("%d bytes, %s", len(e.Data), to)}
}

// showMember shows that a client has joined a channel, or left it.
func (s *shard) showMember(c *Conn, t *topic, what string) {
	if s.system.follows.Load() == nil {
		return
	}
	speaker, _ := s.system.directory.speaker(c)
	s.system.show(ports.Happening{Speaker: speaker, Channel: t.key.channel, What: what})
}

// showDelivery shows what came of a publication in this shard: to those that follow the
// channel in figures, to those that follow a client by each of its connections.
func (s *shard) showDelivery(t *tally) {
	h := ports.Happening{Speaker: ports.Speaker{Tenant: t.topic.key.tenant}, Channel: t.topic.key.channel, What: "delivered", Reached: t.delivered, Missed: t.missed}
	if t.item != nil {
		h.Seq = t.item.Seq
	}
	for _, f := range s.system.followed() {
		switch {
		case f.Tenant != h.Tenant:
		case f.Channel == h.Channel:
			f.Take(h)
		case f.Channel == "":
			for _, c := range s.system.directory.of(f.Target) {
				if c.shard == s && slices.ContainsFunc(c.hubs, func(slot hubSlot) bool { return slot.topic == t.topic }) {
					f.Take(s.deliveredTo(c, h))
				}
			}
		}
	}
}

// deliveredTo is h for one of its listeners.
func (s *shard) deliveredTo(c *Conn, h ports.Happening) ports.Happening {
	h.Speaker, _ = s.system.directory.speaker(c)
	h.Reached, h.Missed = 1, 0
	if c.out.Sealed() {
		h.What, h.Reached, h.Missed, h.Detail = "not delivered", 0, 1, "the connection is about to end"
	} else if waiting := c.out.Queued(); waiting > 0 {
		h.Detail = fmt.Sprintf("%d bytes wait for the client to read", waiting)
	}
	return h
}

// of returns the connections of a target that is no channel.
func (d *directory) of(t ports.Target) []*Conn {
	if t.User != "" {
		return d.ofUser(t.Tenant, t.User)
	}
	if c := d.session(t.Tenant, t.Session); c != nil {
		return []*Conn{c}
	}
	return nil
}

// Fate is what this node knows of one publication.
type Fate struct {
	// Known is set while the node remembers the publication; else the figures say
	// nothing.
	Known           bool
	Reached, Missed int // connections that got it when it came, and that did not
	Filtered        int // connections whose filter left it out
}

// FateOf returns what became of a publication to a channel with history on this node.
func (s *System) FateOf(tenant, channel string, seq uint64) (f Fate) {
	t := s.topics.find(channelKey{tenant, channel})
	if t == nil {
		return f
	}
	if tail := t.tail.Load(); tail != nil {
		if it := tail.Find(seq); it != nil {
			return Fate{true, int(it.Reached.Load()), int(it.Missed.Load()), int(it.Filtered.Load())}
		}
	}
	return f
}
