package conditions

import (
	"log/slog"
	"time"
)

// Kind has the log lines of a condition, and when they are written.
type Kind struct {
	// Began is the message of the warning.
	Began string
	// Over is the message when the condition ends. Default "over: " and Began.
	Over string
	// Brief is the message for a condition that was over before its grace, where
	// that is worth a line. Default none.
	Brief string
	// Level is that of Began. Default slog.LevelWarn.
	Level slog.Level
	// Grace is how long the condition may last before there is a warning. 0: at
	// once, also while Log.Hold lasts.
	Grace time.Duration
	// Quiet is how long a condition has to stay unreported before it is over,
	// for reporters that never report nil. 0: it is over when nil is reported.
	Quiet time.Duration
}

// DefaultGrace suits what heals by itself when another node or NATS restarts.
const DefaultGrace = 10 * time.Second

const (
	// repeatAfter is how long a cause is not logged again.
	repeatAfter = time.Hour
	// maxCauses bounds the lines of one condition in that time.
	maxCauses = 8
	// maxFlaps is how often a condition may come and go within repeatAfter until
	// it has to stay away for calmAfterFlaps to be over.
	maxFlaps       = 3
	calmAfterFlaps = 20 * time.Minute
)

// Condition is one thing that is wrong now and then. See Log.New.
type Condition struct {
	// Immutable after New.
	log   *Log
	kind  Kind
	attrs []any
	event bool // a line of its own, see Log.Warn

	// Guarded by log.mu.
	wrong  bool      // as last reported
	since  time.Time // when it began; zero: nothing is wrong, and nothing to be logged
	last   time.Time // the last report, or that of nil
	err    error     // of the last report
	more   []any     // attributes of the last report
	times  int       // reports since it began
	told   bool      // the log has a warning that is not over
	causes map[string]time.Time
	flaps  []time.Time // when the log had a line that it began, or was brief; at most maxFlaps
	timer  *time.Timer // nil: none is running
	due    time.Time   // of timer
}

// New makes a condition that is well. attrs are in each of its lines.
func (l *Log) New(k Kind, attrs ...any) *Condition {
	if k.Over == "" {
		k.Over = "over: " + k.Began
	}
	if k.Level == 0 {
		k.Level = slog.LevelWarn
	}
	return &Condition{log: l, kind: k, attrs: attrs, causes: make(map[string]time.Time)}
}

// Report sets what is wrong now; nil: all is well. attrs are in the line that comes of
// it, if any. A nil Condition ignores it.
func (c *Condition) Report(err error, attrs ...any) {
	if c == nil {
		return
	}
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	if now := time.Now(); err != nil {
		c.report(now, err, attrs)
	} else if c.wrong {
		c.wrong, c.last = false, now
		c.look(now)
	}
}

// report notes one report of an error or event.
func (c *Condition) report(now time.Time, err error, attrs []any) {
	if c.since.IsZero() {
		c.since, c.times = now, 0
	}
	c.wrong, c.last, c.err, c.more = true, now, err, attrs
	c.times++
	if c.told {
		c.tell(now)
	}
	if c.look(now); !c.told {
		c.log.write(slog.LevelDebug, c.kind.Began, c.lines(now))
	}
}

// look writes what is due, and sees to it that it is called again in time.
func (c *Condition) look(now time.Time) {
	if c.wrong && c.kind.Quiet > 0 && now.Sub(c.last) >= c.kind.Quiet {
		c.wrong = false
	}
	switch {
	case c.since.IsZero():
	case c.wrong && !c.told && !c.graceEnds(now).After(c.seen(now)):
		c.begin(now)
	case !c.wrong && (!c.told || !c.calmEnds(now).After(now)):
		c.end(now)
	}
	c.wake(now)
}

// seen is until when the condition is known to have lasted.
func (c *Condition) seen(now time.Time) time.Time {
	if c.kind.Quiet > 0 {
		return c.last
	}
	return now
}

// graceEnds is when the condition is worth a warning.
func (c *Condition) graceEnds(now time.Time) time.Time {
	if c.kind.Grace == 0 || isPermanent(c.err) || c.kind.Brief != "" && c.recent(now) >= maxFlaps {
		return c.since
	}
	if ends := c.since.Add(c.kind.Grace); ends.After(c.log.held) {
		return ends
	}
	return c.log.held
}

// calmEnds is when a condition that went away is over.
func (c *Condition) calmEnds(now time.Time) time.Time {
	if c.recent(now) > maxFlaps {
		return c.last.Add(calmAfterFlaps)
	}
	return c.last
}

// recent is how often the condition has begun lately, as far as the log has it.
func (c *Condition) recent(now time.Time) int {
	for len(c.flaps) > 0 && now.Sub(c.flaps[0]) >= repeatAfter {
		c.flaps = c.flaps[1:]
	}
	return len(c.flaps)
}

func (c *Condition) begin(now time.Time) {
	c.told = true
	c.flaps = append(c.flaps, now)
	clear(c.causes)
	c.tell(now)
}

// tell writes the cause, unless the log has it already.
func (c *Condition) tell(now time.Time) {
	cause := causeOf(textOf(c.err, c.more))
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
	attrs := c.lines(now)
	if level > slog.LevelDebug && len(c.causes) == maxCauses {
		attrs = append(attrs, "note", "further causes within the hour are at level debug")
	}
	c.log.write(level, c.kind.Began, attrs)
}

// lines are the attributes of a warning.
func (c *Condition) lines(now time.Time) []any {
	attrs := append(c.attrs[:len(c.attrs):len(c.attrs)], c.more...)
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

// end writes that it is over, where the log has that it began.
func (c *Condition) end(now time.Time) {
	lasted := c.last.Sub(c.since)
	attrs := append(c.attrs[:len(c.attrs):len(c.attrs)], "lasted", lasted.Round(time.Millisecond).String())
	switch {
	case c.told && c.event && lasted < DefaultGrace: // no more than a few lines
	case c.told:
		if c.event {
			attrs = append(attrs, "times", c.times)
		}
		c.log.write(slog.LevelInfo, c.kind.Over, attrs)
	case c.kind.Brief != "" && now.After(c.log.held):
		c.flaps = append(c.flaps, now)
		c.log.write(slog.LevelInfo, c.kind.Brief, append(attrs, "err", c.err))
	}
	c.since, c.told, c.err, c.more = time.Time{}, false, nil, nil
}

// wake has look called when the next line may be due.
func (c *Condition) wake(now time.Time) {
	var next time.Time
	switch {
	case c.since.IsZero():
		return
	case !c.wrong:
		next = c.calmEnds(now)
	case c.kind.Quiet > 0:
		next = c.last.Add(c.kind.Quiet)
	case !c.told:
		next = c.graceEnds(now)
	default:
		return // until something is reported
	}
	if c.timer != nil && !c.due.After(next) {
		return // the timer that runs looks further
	}
	if c.timer != nil {
		c.timer.Stop()
	}
	var timer *time.Timer
	timer = time.AfterFunc(next.Sub(now), func() {
		c.log.mu.Lock()
		defer c.log.mu.Unlock()
		if c.timer == timer { // else it was stopped too late
			c.timer = nil
			c.look(time.Now())
		}
	})
	c.timer, c.due = timer, next
}
