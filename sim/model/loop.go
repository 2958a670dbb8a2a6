package model

import (
	"math/rand/v2"
	"time"
)

// loop runs the simulation's scheduled work and advances virtual time. The seed determines
// the order of work that is due at the same time.
type loop struct {
	now   time.Duration
	turns []turn // min-heap ordered by time
	ties  *rand.Rand
	done  uint64 // number of units of work executed so far
}

// turn is one scheduled unit of work, such as a message arrival, a timer or an actor
// activation.
type turn struct {
	at  time.Duration
	tie uint64
	of  *life
	do  func()
}

// life represents the lifetime of a process or connection. Work scheduled for that process
// or connection is delayed while the process is paused, and is discarded once the lifetime
// ends.
type life struct {
	process *life // the process that owns the connection; nil if this is the lifetime of a process
	ended   bool
	paused  bool     // used only for processes
	parked  []func() // work delayed by a pause
}

func (l *life) root() *life {
	if l.process != nil {
		return l.process
	}
	return l
}

func (l *life) hasEnded() bool { return l.ended || l.process != nil && l.process.ended }

// scheduleAfter schedules a function to run after the delay d. The function does not run if
// its process or connection has ended by then.
func (l *loop) scheduleAfter(d time.Duration, of *life, do func()) { l.scheduleAt(l.now+d, of, do) }

func (l *loop) scheduleAt(at time.Duration, of *life, do func()) {
	l.turns = append(l.turns, turn{max(at, l.now), l.ties.Uint64(), of, do})
	for i := len(l.turns) - 1; i > 0; {
		up := (i - 1) / 2
		if !l.turns[i].isBefore(&l.turns[up]) {
			return
		}
		l.turns[i], l.turns[up] = l.turns[up], l.turns[i]
		i = up
	}
}

func (t *turn) isBefore(other *turn) bool {
	return t.at < other.at || t.at == other.at && t.tie < other.tie
}

func (l *loop) pop() turn {
	first, last := l.turns[0], len(l.turns)-1
	l.turns[0], l.turns[last] = l.turns[last], turn{}
	l.turns = l.turns[:last]
	for i := 0; ; {
		next := 2*i + 1
		if next >= last {
			return first
		}
		if next+1 < last && l.turns[next+1].isBefore(&l.turns[next]) {
			next++
		}
		if !l.turns[next].isBefore(&l.turns[i]) {
			return first
		}
		l.turns[i], l.turns[next] = l.turns[next], l.turns[i]
		i = next
	}
}

// step runs the next turn (unit of work) that is due by the given deadline. If nothing is
// due, it advances the clock to the deadline and returns false.
func (l *loop) step(until time.Duration) bool {
	if len(l.turns) == 0 || l.turns[0].at > until {
		l.now = max(l.now, until)
		return false
	}
	t := l.pop()
	l.now = t.at
	l.done++
	switch {
	case t.of == nil:
		t.do()
	case t.of.hasEnded():
	case t.of.root().paused:
		root := t.of.root()
		root.parked = append(root.parked, func() {
			if !t.of.hasEnded() {
				t.do()
			}
		})
	default:
		t.do()
	}
	return true
}

// pause suspends a simulated process without notifying the process.
func (l *loop) pause(p *life) { p.paused = true }

// resume continues a paused process and runs its delayed work in order.
func (l *loop) resume(p *life) {
	p.paused = false
	parked := p.parked
	p.parked = nil
	for i, do := range parked {
		l.scheduleAfter(time.Duration(i), p, do)
	}
}
