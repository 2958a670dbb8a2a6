package detector

import "time"

// strangerTime is how long Stranger reports a cluster after its last heartbeat.
const strangerTime = time.Minute

// stranger is another cluster whose heartbeats reach this one.
type stranger struct {
	id      string
	heardAt time.Time
}

func (c *Monitor) noteStranger(id, own string) {
	if id != "" && own != "" && id != own {
		c.stranger.Store(&stranger{id: id, heardAt: time.Now()})
	}
}

// Stranger returns the ID of another cluster that has recently used the same NATS subjects, or "".
// Only a voter can tell.
func (c *Monitor) Stranger() string {
	if s := c.stranger.Load(); s != nil && time.Since(s.heardAt) < strangerTime {
		return s.id
	}
	return ""
}
