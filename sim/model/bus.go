package model

import (
	"math/rand/v2"
	"strings"
	"time"
)

// bus models the NATS cluster as a single server that routes messages and stores JetStream
// streams.
type bus struct {
	w       *world
	host    *host
	life    *life
	stops   int // number of active faults that keep the server down
	rng     *rand.Rand
	links   []*link // connected nodes, sorted by node number
	streams []*stream
}

// link is a node's connection to NATS.
type link struct {
	node      *member
	life      *life // lifetime of the node's end of the connection
	server    *life // lifetime of the NATS server's end of the connection
	up, down  *pipe
	interests map[string]bool // subjects that this node has subscribed to on the NATS server
}

// replicaLag is how far a replica of a JetStream stream can lag behind the stream's latest
// message. Any replica can answer a direct get request, so a response can be out of date by
// this much.
const replicaLag = 5 * time.Millisecond

func newBus(w *world) *bus {
	b := &bus{w: w, host: w.network.host("nats"), life: new(life), rng: w.random(1)}
	for _, class := range w.fabricConfig.Classes {
		if class.IsHistory() {
			b.streams = append(b.streams, newStream(class.StreamName(w.fabricConfig.Prefix), class, w.time()))
		}
	}
	return b
}

// connect opens a NATS connection for n.
func (b *bus) connect(n *member) *link {
	l := &link{node: n, life: &life{process: n.life}, server: &life{process: b.life}, interests: make(map[string]bool)}
	l.up = b.w.network.pipe(n.host, b.host, l.server)
	l.down = b.w.network.pipe(b.host, n.host, l.life)
	i := 0
	for i < len(b.links) && b.links[i].node.number < n.number {
		i++
	}
	b.links = append(b.links[:i:i], append([]*link{l}, b.links[i:]...)...)
	return l
}

// drop closes both ends of a NATS connection.
func (b *bus) drop(l *link) {
	l.life.ended, l.server.ended = true, true
	for i, other := range b.links {
		if other == l {
			b.links = append(b.links[:i:i], b.links[i+1:]...)
			return
		}
	}
}

// stop shuts down the NATS server. Stored messages are preserved.
func (b *bus) stop() {
	b.stops++
	b.life.ended = true
	for len(b.links) > 0 {
		l := b.links[0]
		b.drop(l)
		b.w.scheduleAfter(b.w.network.delay(b.w.network.path(b.host, l.node.host)), l.node.life, func() { l.node.linkLost(l) })
	}
}

func (b *bus) start() {
	if b.stops--; b.stops == 0 {
		b.life = new(life)
	}
}

func (b *bus) isUp() bool { return b.stops == 0 }

// channelOf parses a subject of the form <prefix>.<kind>.<tenant>.<channel>.
func channelOf(subject string) (kind, tenant, channel string) {
	_, rest, _ := strings.Cut(subject, ".")
	kind, rest, _ = strings.Cut(rest, ".")
	tenant, channel, _ = strings.Cut(rest, ".")
	return kind, tenant, channel
}

// handleMessage processes a message that has reached the NATS server. The "stored" callback
// may be nil.
func (b *bus) handleMessage(subject, id string, data []byte, stored func(s *stream, seq uint64)) {
	kind, tenant, channel := channelOf(subject)
	switch kind {
	case "fire":
		for _, l := range b.links {
			if l.interests[subject] && !b.dropsMessage(l) {
				l.down.send(func() { l.node.deliver(tenant, channel, nil, data) })
			}
		}
	case "pub":
		b.store(subject, tenant, channel, id, data, stored)
	}
}

// dropsMessage randomly decides whether the next message delivered over the NATS connection
// l is lost.
func (b *bus) dropsMessage(l *link) bool { return l.node.loss > 0 && b.rng.Float64() < l.node.loss }

func (b *bus) store(subject, tenant, channel, id string, data []byte, done func(*stream, uint64)) {
	s := b.stream(channel)
	if s == nil {
		return
	}
	m, again := s.add(b.w.now, b.w.time().Format(time.RFC3339Nano), subject, id, data)
	if done != nil {
		done(s, m.Seq)
	}
	if again {
		return
	}
	live := b.w.subjectOf("live", tenant, channel)
	for _, l := range b.links {
		if l.interests[live] && !b.dropsMessage(l) {
			l.down.send(func() { l.node.deliver(tenant, channel, m, data) })
		}
	}
}

// stream returns the JetStream stream that stores the channel's history, or nil if history
// is disabled for the channel.
func (b *bus) stream(channel string) *stream {
	name := b.w.streamOf(channel)
	return b.streamByName(name)
}

func (b *bus) streamByName(name string) *stream {
	for _, s := range b.streams {
		if s.name == name {
			return s
		}
	}
	return nil
}
