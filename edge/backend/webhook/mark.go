package webhook

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"
)

const (
	// maxOwed is how many positions a mark names of events that are owed from before its
	// Next. With more, Next is lower.
	maxOwed = 1000
	// maxOwedWithBacklogs leaves room for the backlogs within the size limit of a mark.
	maxOwedWithBacklogs = 750
	// maxDead is how many ranges of dead letters a mark has.
	maxDead = 200
)

// mark is what is saved of a receiver, as JSON.
type mark struct {
	// Stream is that of the journal: positions are good there only.
	Stream string `json:"stream"`
	// Next is where nothing was sent yet.
	Next place `json:"next"`
	// Owed are events from before Next that were not sent.
	Owed []place `json:"owed,omitempty"`
	// Exact replaces Next and Owed if there are backlogs. Next is then the first undelivered
	// event, so an earlier release, which ignores Exact, repeats events but loses none.
	Exact *progress `json:"exact,omitempty"`
	// Dead are events that were given up, Replay those of them that are to be sent
	// after all.
	Dead   []letters `json:"dead,omitempty"`
	Replay []letters `json:"replay,omitempty"`

	// Of people. Node sends.
	Node      string    `json:"node"`
	Saved     time.Time `json:"saved"`
	Waiting   int       `json:"waiting"`
	Oldest    time.Time `json:"oldest,omitzero"`
	Down      string    `json:"down,omitempty"` // why the receiver takes nothing
	DownSince time.Time `json:"down_since,omitzero"`
	Failing   string    `json:"failing,omitempty"`  // whose events fail while the receiver is not down
	Deferred  int       `json:"deferred,omitempty"` // number of backlogs
}

// progress says which events are undelivered: all from Next on, those in Owed, and those
// of each backlog from its position on.
type progress struct {
	Next     place            `json:"next"`
	Owed     []place          `json:"owed,omitempty"`
	Backlogs map[string]place `json:"backlogs"` // by origin.idOf
}

// getProgress returns the most exact progress that the mark has.
func (m *mark) getProgress() progress {
	if m.Exact != nil {
		return *m.Exact
	}
	return progress{Next: m.Next, Owed: m.Owed}
}

func (m *mark) setProgress(p progress) {
	if m.Next, m.Owed, m.Exact = p.Next, p.Owed, nil; len(p.Backlogs) == 0 {
		return
	}
	undelivered := slices.Concat([]place{p.Next}, p.Owed, slices.Collect(maps.Values(p.Backlogs)))
	m.Next = slices.MinFunc(undelivered, func(a, b place) int { return a.position().compare(b.position()) })
	m.Owed, m.Exact = nil, &p
}

// place is a position as JSON: [batch, index].
type place [2]uint64

func placeOf(p position) place     { return place{p.batch, uint64(p.index)} }
func (p place) position() position { return position{p[0], int(p[1])} }
func (l letters) has(p position) bool {
	return p.compare(l.From.position()) >= 0 && p.compare(l.To.position()) <= 0
}

// letters are dead letters that follow each other, from the first to the last.
type letters struct {
	From   place     `json:"from"`
	To     place     `json:"to"`
	Events int       `json:"events"`
	First  time.Time `json:"first"`          // when the oldest happened
	Asked  time.Time `json:"asked,omitzero"` // when they were to be sent after all

	last uint64 // event.number of To, in the term that made it
}

func parseMark(text []byte) (*mark, error) {
	m := new(mark)
	if err := json.Unmarshal(text, m); err != nil {
		return nil, fmt.Errorf("webhook: a mark cannot be read: %w", err)
	}
	return m, nil
}

func (m *mark) text() []byte {
	text, err := json.Marshal(m)
	if err != nil {
		panic("webhook: mark: " + err.Error()) // numbers and strings always marshal
	}
	return text
}

// bury adds a dead letter. One that follows the last one is of its range. When there
// are too many ranges the two oldest become one, with what is between.
func (m *mark) bury(e *event) {
	if n := len(m.Dead); n > 0 && m.Dead[n-1].last != 0 && m.Dead[n-1].last+1 == e.number {
		last := &m.Dead[n-1]
		last.To, last.last, last.Events = placeOf(e.at), e.number, last.Events+1
		return
	}
	m.Dead = append(m.Dead, letters{From: placeOf(e.at), To: placeOf(e.at), Events: 1, First: e.time, last: e.number})
	if len(m.Dead) > maxDead {
		slices.SortFunc(m.Dead, func(a, b letters) int { return a.From.position().compare(b.From.position()) })
		a, b := m.Dead[0], m.Dead[1]
		if b.To.position().compare(a.To.position()) < 0 {
			b.To = a.To
		}
		b.From, b.First, b.Events = a.From, a.First, a.Events+b.Events
		m.Dead = slices.Delete(m.Dead, 0, 1)
		m.Dead[0] = b
	}
}

// replayed returns since when the event at p is to be sent though it was given up.
func (m *mark) replayed(p position) (asked time.Time, ok bool) {
	i := slices.IndexFunc(m.Replay, func(l letters) bool { return l.has(p) })
	if i < 0 {
		return time.Time{}, false
	}
	return m.Replay[i].Asked, true
}

// replay has all dead letters sent.
func (m *mark) replay(now time.Time) (events int) {
	for _, l := range m.Dead {
		l.Asked = now
		m.Replay = append(m.Replay, l)
		events += l.Events
	}
	m.Dead = nil
	return events
}

func eventsIn(all []letters) (n int) {
	for _, l := range all {
		n += l.Events
	}
	return n
}
