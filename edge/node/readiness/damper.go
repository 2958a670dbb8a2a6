package readiness

import "time"

// A flapDamper keeps a late node degraded between failures that follow each other closely. Each change is a message
// to every client, and those messages would make the node fail again. The zero value is ready to use.
type flapDamper struct {
	until time.Time
}

// holds reports whether the node stays degraded although its failure has ended. The time grows with the number of
// clients, as the cost of a notice does.
func (d *flapDamper) holds(now time.Time, isFailing, isLate bool, conns int) bool {
	switch {
	case !isLate:
		d.until = time.Time{}
	case isFailing:
		d.until = now.Add(min(reloadTime(conns), maxNoticeHold))
	}
	return now.Before(d.until)
}
