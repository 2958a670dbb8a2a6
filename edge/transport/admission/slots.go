package admission

import (
	"time"
)

// slotStep is how exactly a page is told its slot. Clients add more than that
// of chance.
const slotStep = 50 * time.Millisecond

// rateRefusals are RefuseRate with each wait that there is, in steps.
var rateRefusals = func() (all [int(MaxSlotWait/slotStep) + 1]*Refusal) {
	for step := range all {
		r := *RefuseRate
		r.wait = max(time.Duration(step), 1) * slotStep
		r.RetryAfter = int((r.wait + time.Second - 1) / time.Second)
		all[step] = &r
	}
	return all
}()

// rateRefusal is RefuseRate for one client, with the slot that is its own.
func rateRefusal(s *Slots, now time.Time, acceptRate int) *Refusal {
	wait := s.Next(now, acceptRate)
	return rateRefusals[min(int((wait+slotStep-1)/slotStep), len(rateRefusals)-1)]
}
