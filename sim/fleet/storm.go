package fleet

import "time"

// storm tracks a mass reconnect with a single cause.
type storm struct {
	cause    Cause
	node     string // the affected node; empty if all nodes are affected
	at       time.Duration
	clients  int
	back     int
	refused  int
	second   time.Duration // the one-second interval that storm.inSecond refers to
	inSecond int
	peak     int           // highest number of connection attempts in one second
	latest   time.Duration // time until all clients that were admitted so far have reconnected
	most     time.Duration
	all      time.Duration
}

// maxStorms limits the number of reconnect storms that are tracked individually. Later
// storms are included only in the totals.
const maxStorms = 10_000

// beginStorm starts tracking a reconnect storm and returns the storm's index.
func (f *fleet) beginStorm(cause Cause, node string) int16 {
	if len(f.storms) >= maxStorms {
		return noStorm
	}
	f.storms = append(f.storms, storm{cause: cause, node: node, at: f.now})
	return int16(len(f.storms) - 1)
}

// countStormAttempts adds the connection attempts of the clients in c to the statistics of
// their reconnect storm.
func (f *fleet) countStormAttempts(c cohort) {
	if c.storm < 0 {
		return
	}
	s := &f.storms[c.storm]
	if second := f.now / time.Second; second != s.second {
		s.second, s.inSecond = second, 0
	}
	s.inSecond += c.count
	s.peak = max(s.peak, s.inSecond)
}

// countStormReconnects records that the given number of clients in c have reconnected
// during their storm. The wait is the longest time that any of these clients spends in a CPU queue.
func (f *fleet) countStormReconnects(c cohort, count int, wait time.Duration) {
	if c.storm < 0 {
		return
	}
	s := &f.storms[c.storm]
	s.back += count
	s.latest = max(s.latest, f.now+wait-s.at)
	if s.most == 0 && s.back*1000 >= s.clients*999 {
		s.most = s.latest
	}
	if s.back == s.clients {
		s.all = s.latest
	}
}
