package soak

import (
	"sync"
	"time"

	"hawser/proto/latency"
	"hawser/sim/testbed/subscriber"
)

// window is the unit of time of the disconnect rate.
const window = 5 * time.Minute

// disconnects counts the connections that end during a run. Its methods are safe for concurrent use.
type disconnects struct {
	mu        sync.Mutex // guards all other fields
	action    Cause      // the action in progress, or Unexplained
	rows      map[rowKey]*row
	online    map[subscriber.Kind]int
	connected map[subscriber.Kind]float64 // the integral of online over time, in client-seconds
	accounted time.Time                   // the end of that integral; zero before the measurement starts
	recent    []time.Time                 // the times of the disconnects in the last window
	peak      int                         // the largest number of disconnects in any window
	resumes   latency.Histogram           // see Result.ResumeP50
}

type rowKey struct {
	cause Cause
	kind  subscriber.Kind
}

// row holds the connections of one kind of client that ended for one cause.
type row struct {
	count     int
	reconnect latency.Histogram
}

func newDisconnects() *disconnects {
	return &disconnects{action: Unexplained, rows: map[rowKey]*row{}, online: map[subscriber.Kind]int{}, connected: map[subscriber.Kind]float64{}}
}

// start begins the measurement.
func (d *disconnects) start() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.accounted = time.Now()
}

// attribute sets the cause of the disconnects that follow.
func (d *disconnects) attribute(action Cause) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.action = action
}

// account adds the time since its last call to d.connected. The caller must hold d.mu.
func (d *disconnects) account(now time.Time) {
	if d.accounted.IsZero() {
		return
	}
	for kind, n := range d.online {
		d.connected[kind] += float64(n) * now.Sub(d.accounted).Seconds()
	}
	d.accounted = now
}

// left records the end of a connection and returns its cause. The cause is empty if the
// measurement has not started.
func (d *disconnects) left(kind subscriber.Kind, dropped bool) Cause {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	d.account(now)
	d.online[kind]--
	if d.accounted.IsZero() {
		return ""
	}
	key := rowKey{Dropped, kind}
	if !dropped {
		key.cause = d.action
		for len(d.recent) > 0 && now.Sub(d.recent[0]) > window {
			d.recent = d.recent[1:]
		}
		d.recent = append(d.recent, now)
		d.peak = max(d.peak, len(d.recent))
	}
	if d.rows[key] == nil {
		d.rows[key] = new(row)
	}
	d.rows[key].count++
	return key.cause
}

// returned records that a client has subscribed after being offline for the given time. The cause
// is the one that the "left" method returned, or empty for a first connection.
func (d *disconnects) returned(kind subscriber.Kind, cause Cause, offline time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.account(time.Now())
	d.online[kind]++
	if cause != "" {
		d.rows[rowKey{cause, kind}].reconnect.Add(offline, 1)
	}
}

// resumed records that an SDK has connected again, the given time after a disconnect.
func (d *disconnects) resumed(offline time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.resumes.Add(offline, 1)
}

// observe makes a client report to d.
func (d *disconnects) observe(c *subscriber.Config) {
	var cause Cause // why the client is offline; the client serializes the callbacks
	var since time.Time
	kind, isResuming := c.Kind, false
	c.OnOnline = func() { d.returned(kind, cause, time.Since(since)) }
	c.OnOffline = func(dropped bool) {
		cause, since = d.left(kind, dropped), time.Now()
		isResuming = kind.IsSDK() && cause != "" && cause != Dropped
	}
	c.OnConnected = func() {
		if isResuming {
			isResuming = false
			d.resumed(time.Since(since))
		}
	}
}
