package admission

import "time"

// This file computes when a refused client should come back. It is apart from the edge so
// that the simulator runs the same rule.
//
// # Vocabulary
//
//   - Slot: the moment at which the node can take a refused client.
//
// # Goroutines
//
// None, and no clock: time is an argument. One goroutine at a time may use a Slots; the edge
// guards it.

// MaxSlotWait bounds how long a refused client waits.
const MaxSlotWait = 60 * time.Second

// Slots gives each client that is refused for the accept rate a time to come back:
// when, at that rate, its turn would be. So the clients of a lost node come back one
// after the other instead of all at once. The zero value is ready.
type Slots struct{ last time.Time } // the slot given out last

// Next is how long the next client is to wait, at so many a second, at least
// one. Those beyond MaxSlotWait begin at the front again: they spread evenly
// over it.
func (s *Slots) Next(now time.Time, perSecond int) time.Duration {
	if s.last.Before(now) || s.last.Sub(now) >= MaxSlotWait {
		s.last = now
	}
	s.last = s.last.Add(time.Second / time.Duration(perSecond))
	return s.last.Sub(now)
}
