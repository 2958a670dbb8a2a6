package live

import "github.com/nats-io/nats.go"

// A backend can receive a message and publish it on another subject, with the same reply subject and headers. What
// a node added to the first message is wrong for the second one, and would make the nodes drop it.

// RemoveStamp removes the stamp and the nodes' internal headers from a backend's message. It is called for each
// message that a backend publishes on this node's server.
func (d *Delivery) RemoveStamp(m *nats.Msg) {
	if d.sender == nil {
		return // on a standalone server, the stamp is that of a node that uses the server as external NATS
	}
	for d.stamps.IsNumbered(m.Reply) {
		m.Reply = d.stamps.ReplyOf(m.Reply)
	}
	for _, name := range []string{headerExported, headerInRegion, headerSearch} {
		delete(m.Header, name)
	}
}

// RemoveForeignStamp is like RemoveStamp for a message on external NATS, which no node has seen first. It changes m
// only if its stamp was made for another subject, and reports whether that is so.
func (d *Delivery) RemoveForeignStamp(m *nats.Msg) bool {
	isForeign := d.cfg.IsExternal && d.stamps.IsForOtherSubject(m.Reply, m.Subject)
	if isForeign {
		d.RemoveStamp(m)
	}
	return isForeign
}

// IsRequest reports whether m expects a response, which is the case if its publisher's reply subject is an inbox.
func (d *Delivery) IsRequest(m *nats.Msg) bool {
	return d.endpoint.Subjects.CanReply(d.stamps.ReplyOf(m.Reply))
}
