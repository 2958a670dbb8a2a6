package readiness

import "time"

// Applications reload their data when the notice "link" ends, and all nodes end it together. Each node therefore
// withdraws it from reloadRate clients per second, or faster if that would take longer than maxFade.
const reloadRate, maxFade = 200, time.Minute

// reloadTime returns the time in which the given number of clients reload their data at reloadRate.
func reloadTime(conns int) time.Duration { return time.Duration(conns) * time.Second / reloadRate }

// A riskFade spreads the end of the notice over time. The zero value is ready to use.
type riskFade struct {
	endedAt time.Time // when the node was last at risk
	length  time.Duration
}

// share returns the share of the clients that keep the notice, which is 1 only while the node is at risk.
func (f *riskFade) share(now time.Time, isAtRisk bool, conns int) float64 {
	if isAtRisk {
		f.endedAt, f.length = now, min(reloadTime(conns), maxFade)
		return 1
	}
	if elapsed := now.Sub(f.endedAt); elapsed < f.length {
		return 1 - float64(elapsed)/float64(f.length)
	}
	return 0
}
