package model

import (
	"time"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/streams"
)

// wire connects a node's messaging layer to the simulated NATS server through the node's
// current connection. Messages sent while the node is disconnected are lost.
type wire struct{ *member }

var _ fabric.Wire = wire{}

// sendToServer runs the given function on the NATS server.
func (w wire) sendToServer(do func(l *link)) {
	if l := w.link; l != nil {
		l.up.send(func() { do(l) })
	}
}

// sendToNode simulates a message from the NATS server to the node. The given function runs
// on the node when the message arrives.
func (l *link) sendToNode(do func()) {
	l.down.send(func() {
		do()
		l.node.wakeFabric()
	})
}

// Publish implements fabric.Wire.
func (w wire) Publish(subject string, data []byte, answer func(ok bool)) {
	w.sendToServer(func(l *link) {
		var done func(*stream, uint64)
		if answer != nil {
			done = func(*stream, uint64) { l.sendToNode(func() { answer(true) }) }
		}
		w.w.bus.handleMessage(subject, "", data, done)
	})
}

// Interest implements fabric.Wire.
func (w wire) Interest(subject string, on bool) {
	w.sendToServer(func(l *link) {
		if on {
			l.interests[subject] = true
			return
		}
		delete(l.interests, subject)
	})
}

// RoundTrip implements fabric.Wire.
func (w wire) RoundTrip(back func()) { w.sendToServer(func(l *link) { l.sendToNode(back) }) }

// Read implements fabric.Wire.
func (w wire) Read(name string, q streams.Query, answer func(streams.Response)) {
	b := w.w.bus
	w.sendToServer(func(l *link) {
		s := b.streamByName(name)
		s.expire(b.w.now)
		a := s.read(q, b.w.now-time.Duration(b.rng.Int64N(int64(replicaLag))))
		l.sendToNode(func() { answer(a) })
	})
}

// StreamInfo implements fabric.Wire.
func (w wire) StreamInfo(name, renew string, answer func(history.StreamInfo, bool)) {
	w.sendToServer(func(l *link) {
		s := w.w.bus.streamByName(name)
		if renew != "" && renew == s.epoch() {
			s.epochs++
		}
		look := history.StreamInfo{Epoch: s.epoch(), Created: s.created, FirstSeq: s.firstSeq(), LastSeq: s.last,
			MaxAge: s.age, MaxMessages: int64(s.keeps)}
		l.sendToNode(func() { answer(look, true) })
	})
}
