package actors

import (
	"google.golang.org/protobuf/proto"

	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/actors/session"
	clientv1 "hawser/proto/client/v1"
)

// announceChannels tells a ports.Recoverer which server-side subscriptions the session is about
// to start.
func (c *Conn) announceChannels() {
	channels := c.session.InitialChannels()
	if len(channels) == 0 || !c.wire.Protocol.IsDialect() {
		return
	}
	c.runTranslator(func(t ports.Translator, _ *ports.Translation) {
		if r, ok := t.(ports.Recoverer); ok {
			r.Opening(channels)
		}
	})
}

// announceData passes the data of a server-side subscription to a ports.Recoverer.
func (c *Conn) announceData(e session.Join) {
	if len(e.Data) == 0 || !c.wire.Protocol.IsDialect() {
		return
	}
	c.runTranslator(func(t ports.Translator, _ *ports.Translation) {
		if r, ok := t.(ports.Recoverer); ok {
			r.Subscribing(e.Channel, e.Data)
		}
	})
}

// reportsGap reports whether d tells its subscribers that they have lost publications.
// Subscribers that want only the newest publication receive that publication instead.
func (d *delivery) reportsGap() bool {
	return d.notice && !d.opaque && (d.item == nil || d.item.Position != nil && !d.topic.isLatest())
}

// encodeGap returns the frame that reports the gap d to a client that speaks a dialect. The
// caller must be the connection's shard, and must queue the frame.
func (c *Conn) encodeGap(d *delivery) (f *outbox.Frame) {
	f = outbox.NewFrame(nil) // the result if the translator panics
	defer c.closeOnPanic()
	var p *clientv1.Position // nil if the channel has lost its history
	if d.item != nil {
		p = d.item.Position
	}
	out := c.translate(func(t ports.Translator, out *ports.Translation) {
		if r, ok := t.(ports.Recoverer); ok {
			ends := r.Lost(d.topic.key.channel, p, out)
			if ends {
				c.shard.ending[subscriberKey{conn: c, topic: d.topic}] = true
			}
		} else if !d.isRuleChange && !d.topic.isLatest() {
			c.translated().hasGap = true
			c.system.hasGaps.Store(true)
		}
	})
	f = c.outputOf(out)
	c.followUp(out)
	return f
}

// recoveryHeadBytes limits a recoveryHead, which is encoded for each client. The later publications use shared frames.
const recoveryHeadBytes = 16 << 10

// recoveryHead collects the first publications of a recovery for ports.Reply.Recovered. The zero value takes none.
type recoveryHead struct {
	publications []*clientv1.Publication
	roomBytes    int
}

// newHead returns a head that takes at least one publication, if the client expects them in its reply.
func (m *join) newHead() recoveryHead {
	t := m.conn.translated()
	if t == nil || m.id == 0 || m.isSilent() {
		return recoveryHead{}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, ok := t.translator.(ports.Recoverer); !ok {
		return recoveryHead{}
	}
	return recoveryHead{roomBytes: recoveryHeadBytes}
}

func (h *recoveryHead) hasRoom() bool { return h.roomBytes > 0 }

func (h *recoveryHead) add(t *topic, p *clientv1.Publication) {
	h.publications = append(h.publications, t.mainTopic().publicationMessage(p).GetPublication())
	h.roomBytes -= proto.Size(p)
}

// completePosition returns the position from which a joining client recovers. A dialect's client
// may leave out the epoch, and then means the channel's current epoch.
func (r *recovery) completePosition() *clientv1.Position {
	if r.since == nil || r.since.Incarnation != "" || !r.conn.wire.Protocol.IsDialect() {
		return r.since
	}
	return &clientv1.Position{Incarnation: r.tail.SnapshotSince(nil).Position.GetIncarnation(), Seq: r.since.Seq}
}

// asksForOldest reports whether a dialect's client wants the channel from its beginning, which it
// expresses as offset 0 without an epoch. No node issues that position.
func (m join) asksForOldest() bool {
	return m.since != nil && m.since.Incarnation == "" && m.since.Seq == 0 && m.conn.wire.Protocol.IsDialect()
}

// fetchOldest starts a recovery at the channel's oldest publication, or at the current position if
// the channel is empty. If the history estimates that its beginning is missing, Broker.Fetch decides,
// because the traffic of other channels can mislead that estimate.
func (s *shard) fetchOldest(r *recovery, current *clientv1.Position) {
	key := r.topic.key
	s.system.broker.History(key.tenant, &clientv1.GetHistory{Channel: key.channel, Limit: 1}, func(h *clientv1.History, err error) {
		m := fetchResult{recovery: r, pubs: h.GetPublications(), err: err}
		switch {
		case err != nil || h.GetPosition().GetIncarnation() != current.Incarnation:
		case len(m.pubs) == 0:
			m.recovered, m.start = true, current
		case !h.Truncated:
			m.recovered, m.start = true, &clientv1.Position{Incarnation: current.Incarnation, Seq: m.pubs[0].Seq - 1}
		default:
			start := &clientv1.Position{Incarnation: current.Incarnation}
			s.system.broker.Fetch(key.tenant, key.channel, start, func(pubs []*clientv1.Publication, recovered bool, err error) {
				m := fetchResult{recovery: r, pubs: pubs, recovered: recovered, err: err}
				if recovered {
					m.start = start
				}
				s.send(s.system.replies.admitFetched(key.tenant, m))
			})
			return
		}
		s.send(m)
	})
}
