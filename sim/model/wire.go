package model

import (
	"time"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/history"
)

// wire is a node's way to NATS, for its fabric: over the link of the moment.
// What is said without one is lost.
type wire struct{ *member }

var _ fabric.Wire = wire{}

// say has do called at the servers.
func (w wire) say(do func(l *link)) {
	if l := w.link; l != nil {
		l.up.send(func() { do(l) })
	}
}

// answer has do called at the node.
func (l *link) answer(do func()) {
	l.down.send(func() {
		do()
		l.node.poke()
	})
}

// Publish implements fabric.Wire.
func (w wire) Publish(subject string, data []byte, answer func(ok bool)) {
	w.say(func(l *link) {
		var done func(*stream, uint64)
		if answer != nil {
			done = func(*stream, uint64) { l.answer(func() { answer(true) }) }
		}
		w.w.bus.take(subject, "", data, done)
	})
}

// Interest implements fabric.Wire.
func (w wire) Interest(subject string, on bool) {
	w.say(func(l *link) {
		if on {
			l.interests[subject] = true
			return
		}
		delete(l.interests, subject)
	})
}

// RoundTrip implements fabric.Wire.
func (w wire) RoundTrip(back func()) { w.say(func(l *link) { l.answer(back) }) }

// Read implements fabric.Wire.
func (w wire) Read(name string, q fabric.StreamQuery, answer func(fabric.StreamAnswer)) {
	b := w.w.bus
	w.say(func(l *link) {
		s := b.named(name)
		s.expire(b.w.now)
		a := s.read(q, b.w.now-time.Duration(b.rng.Int64N(int64(replicaLag))))
		l.answer(func() { answer(a) })
	})
}

// Look implements fabric.Wire.
func (w wire) Look(name, renew string, answer func(history.StreamLook, bool)) {
	w.say(func(l *link) {
		s := w.w.bus.named(name)
		if renew != "" && renew == s.epoch() {
			s.epochs++
		}
		look := history.StreamLook{Epoch: s.epoch(), Created: s.created, FirstSeq: s.begins(), LastSeq: s.last,
			MaxAge: s.age, MaxMessages: int64(s.keeps)}
		l.answer(func() { answer(look, true) })
	})
}
