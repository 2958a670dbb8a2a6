package admission

import "time"

// MaxSlotWait is the longest retry delay that Slots assigns.
const MaxSlotWait = 60 * time.Second

// Slots assigns a retry time to each client that is refused because of the accept rate
// limit. The times are spaced to match the accept rate, so the clients of a failed node
// reconnect gradually instead of all at once.
//
// The zero value is ready to use. Slots is not safe for concurrent use. It takes the
// current time as an argument, so that the simulator can also use it.
type Slots struct{ last time.Time } // the most recently assigned retry time

// Next returns the retry delay for the next client. perSecond must be at least 1. When the
// delay reaches MaxSlotWait, the schedule wraps around, so a large number of clients is
// spread evenly over that interval.
func (s *Slots) Next(now time.Time, perSecond int) time.Duration {
	if s.last.Before(now) || s.last.Sub(now) >= MaxSlotWait {
		s.last = now
	}
	s.last = s.last.Add(time.Second / time.Duration(perSecond))
	return s.last.Sub(now)
}

// slotStep is the resolution of retry delays. It is smaller than the jitter that clients
// add.
const slotStep = 50 * time.Millisecond

// rateRefusals holds a preallocated copy of RefuseRate for each multiple of slotStep.
var rateRefusals = func() (all [int(MaxSlotWait/slotStep) + 1]*Refusal) {
	for step := range all {
		r := *RefuseRate
		r.wait = max(time.Duration(step), 1) * slotStep
		r.RetryAfter = int((r.wait + time.Second - 1) / time.Second)
		all[step] = &r
	}
	return all
}()

// rateRefusal assigns the next retry time and returns the copy of RefuseRate that has the
// matching delay.
func rateRefusal(s *Slots, now time.Time, acceptRate int) *Refusal {
	wait := s.Next(now, acceptRate)
	return rateRefusals[min(int((wait+slotStep-1)/slotStep), len(rateRefusals)-1)]
}
