package conditions

import (
	"log/slog"
	"time"
)

// Kind defines the log messages for a type of fault and when those messages are written.
type Kind struct {
	// Began is the warning message that is logged to report the fault.
	Began string
	// Over is the message that is logged when the fault is resolved. The default is
	// "resolved: " followed by the Began message.
	Over string
	// Brief is the message logged if the condition clears within its grace period. If Brief
	// is empty, nothing is logged.
	Brief string
	// Level is the log level of the Began message. The default is slog.LevelWarn.
	Level slog.Level
	// Grace is how long the fault may last before a warning is logged. If it is 0, the
	// warning is logged immediately, even while Log.Hold is delaying other warnings.
	Grace time.Duration
	// Quiet is the time without a report after which the fault is considered resolved. It
	// is intended for callers that never report a nil error. If Quiet is 0, the fault is
	// resolved only when the caller reports a nil error.
	Quiet time.Duration
}

// DefaultGrace is a suitable grace period for faults that clear on their own after another
// node or NATS restarts.
const DefaultGrace = 10 * time.Second

const (
	// repeatAfter is the minimum interval between warnings with the same cause.
	repeatAfter = time.Hour
	// maxCauses limits the number of distinct error causes that are logged for one
	// Condition during each repeatAfter interval.
	maxCauses = 8
	// A fault that begins more than maxFlaps times within the repeatAfter interval is
	// considered to be flapping. It must then stay clear for flapCooldown before it is
	// considered resolved.
	maxFlaps     = 3
	flapCooldown = 20 * time.Minute
)

// Condition tracks a fault that may occur repeatedly. Create one with Log.New.
type Condition struct {
	// Immutable after New.
	log   *Log
	kind  Kind
	attrs []any
	event bool // true if the Condition was created by Log.Event

	// Guarded by log.mu.
	failing     bool      // the last report was a failure
	since       time.Time // when the fault began; zero if there is no fault and no log message is pending
	last        time.Time // when the last failure was reported, or when the fault cleared
	err         error     // error from the last report
	reportAttrs []any     // log attributes from the last report
	times       int       // number of reports since the fault began
	warned      bool      // a warning was logged for the fault, and the "resolved" message has not been logged yet
	causes      map[string]time.Time
	flaps       []time.Time // when the recent Kind.Began and Kind.Brief messages were logged
	timer       *time.Timer // nil if no timer is running
	due         time.Time   // when c.timer fires
}

// New returns a Condition that initially has no fault. The given attributes are added to
// all of its log messages.
func (l *Log) New(k Kind, attrs ...any) *Condition {
	if k.Over == "" {
		k.Over = "resolved: " + k.Began
	}
	if k.Level == 0 {
		k.Level = slog.LevelWarn
	}
	return &Condition{log: l, kind: k, attrs: attrs, causes: make(map[string]time.Time)}
}

// Report records the current state of the condition. A nil err means that the fault has
// cleared. The attributes in attrs are added to any resulting warning. Report does nothing
// if c is nil.
func (c *Condition) Report(err error, attrs ...any) {
	if c == nil {
		return
	}
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	if now := time.Now(); err != nil {
		c.report(now, err, attrs)
	} else if c.failing {
		c.failing, c.last = false, now
		c.evaluate(now)
	}
}

// report records one occurrence of an error or a log event.
func (c *Condition) report(now time.Time, err error, attrs []any) {
	if c.since.IsZero() {
		c.since, c.times = now, 0
	}
	c.failing, c.last, c.err, c.reportAttrs = true, now, err, attrs
	c.times++
	if c.warned {
		c.logCause(now)
	}
	if c.evaluate(now); !c.warned {
		c.log.write(slog.LevelDebug, c.kind.Began, c.warningAttrs(now))
	}
}

// evaluate writes any log message that is due and schedules the next check for due
// messages.
func (c *Condition) evaluate(now time.Time) {
	if c.failing && c.kind.Quiet > 0 && now.Sub(c.last) >= c.kind.Quiet {
		c.failing = false
	}
	switch {
	case c.since.IsZero():
	case c.failing && !c.warned && !c.graceEnds(now).After(c.lastObserved(now)):
		c.begin(now)
	case !c.failing && (!c.warned || !c.resolvesAt(now).After(now)):
		c.end(now)
	}
	c.scheduleEvaluation(now)
}

// lastObserved returns the last time that the fault was known to be active.
func (c *Condition) lastObserved(now time.Time) time.Time {
	if c.kind.Quiet > 0 {
		return c.last
	}
	return now
}

// graceEnds returns the time when the grace period ends and the fault should be logged as a
// warning.
func (c *Condition) graceEnds(now time.Time) time.Time {
	if c.kind.Grace == 0 || isPermanent(c.err) || c.kind.Brief != "" && c.countRecentFlaps(now) >= maxFlaps {
		return c.since
	}
	if ends := c.since.Add(c.kind.Grace); ends.After(c.log.heldUntil) {
		return ends
	}
	return c.log.heldUntil
}

// resolvesAt returns the time when a cleared fault counts as resolved.
func (c *Condition) resolvesAt(now time.Time) time.Time {
	if c.countRecentFlaps(now) > maxFlaps {
		return c.last.Add(flapCooldown)
	}
	return c.last
}

// countRecentFlaps returns how many times the start of the fault was logged within the last
// repeatAfter period. It discards older entries.
func (c *Condition) countRecentFlaps(now time.Time) int {
	for len(c.flaps) > 0 && now.Sub(c.flaps[0]) >= repeatAfter {
		c.flaps = c.flaps[1:]
	}
	return len(c.flaps)
}

func (c *Condition) begin(now time.Time) {
	c.warned = true
	c.flaps = append(c.flaps, now)
	clear(c.causes)
	c.logCause(now)
}

// logCause logs the current cause of the fault. It uses debug level if the same cause was
// logged recently or if maxCauses different causes have already been logged.
func (c *Condition) logCause(now time.Time) {
	cause := causeOf(textOf(c.err, c.reportAttrs))
	for known, at := range c.causes {
		if now.Sub(at) >= repeatAfter {
			delete(c.causes, known)
		}
	}
	_, known := c.causes[cause]
	level := c.kind.Level
	if known || len(c.causes) >= maxCauses {
		level = slog.LevelDebug
	} else {
		c.causes[cause] = now
	}
	attrs := c.warningAttrs(now)
	if level > slog.LevelDebug && len(c.causes) == maxCauses {
		attrs = append(attrs, "note", "additional causes will be logged at debug level for the rest of this hour")
	}
	c.log.write(level, c.kind.Began, attrs)
}

// warningAttrs returns the log attributes for a warning.
func (c *Condition) warningAttrs(now time.Time) []any {
	attrs := append(c.attrs[:len(c.attrs):len(c.attrs)], c.reportAttrs...)
	if c.err != nil {
		attrs = append(attrs, "err", c.err)
	}
	if lasted := now.Sub(c.since); lasted >= time.Second {
		attrs = append(attrs, "lasted", lasted.Round(time.Second).String())
	}
	if c.event && c.times > 1 {
		attrs = append(attrs, "times", c.times)
	}
	return attrs
}

// end resets the Condition. If a warning was logged, it logs the Kind.Over message.
// Otherwise it logs the Kind.Brief message, if there is one.
func (c *Condition) end(now time.Time) {
	lasted := c.last.Sub(c.since)
	attrs := append(c.attrs[:len(c.attrs):len(c.attrs)], "lasted", lasted.Round(time.Millisecond).String())
	switch {
	case c.warned && c.event && lasted < DefaultGrace: // a short burst of events does not require a "resolved" message
	case c.warned:
		if c.event {
			attrs = append(attrs, "times", c.times)
		}
		c.log.write(slog.LevelInfo, c.kind.Over, attrs)
	case c.kind.Brief != "" && now.After(c.log.heldUntil):
		c.flaps = append(c.flaps, now)
		c.log.write(slog.LevelInfo, c.kind.Brief, append(attrs, "err", c.err))
	}
	c.since, c.warned, c.err, c.reportAttrs = time.Time{}, false, nil, nil
}

// scheduleEvaluation sets a timer to call evaluate when the next log message may be due.
func (c *Condition) scheduleEvaluation(now time.Time) {
	var next time.Time
	switch {
	case c.since.IsZero():
		return
	case !c.failing:
		next = c.resolvesAt(now)
	case c.kind.Quiet > 0:
		next = c.last.Add(c.kind.Quiet)
	case !c.warned:
		next = c.graceEnds(now)
	default:
		return // nothing changes until the next report
	}
	if c.timer != nil && !c.due.After(next) {
		return // the existing timer fires earlier and will schedule the next one
	}
	if c.timer != nil {
		c.timer.Stop()
	}
	var timer *time.Timer
	timer = time.AfterFunc(next.Sub(now), func() {
		c.log.mu.Lock()
		defer c.log.mu.Unlock()
		if c.timer == timer { // ignore a timer that fired just before it was stopped
			c.timer = nil
			c.evaluate(time.Now())
		}
	})
	c.timer, c.due = timer, next
}
