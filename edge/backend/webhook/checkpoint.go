package webhook

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"
)

const (
	// maxOwed is the maximum number of undelivered events that a checkpoint lists in its
	// Owed field. If there are more such events, the checkpoint's Next field is moved back.
	maxOwed = 1000
	// maxOwedWithBacklogs is used instead of maxOwed if a checkpoint also lists backlogs,
	// so that the checkpoint stays within its size limit.
	maxOwedWithBacklogs = 750
	// maxDead is the maximum number of dead-letter ranges in a checkpoint.
	maxDead = 200
)

// checkpoint is the saved delivery state of a webhook receiver. It is stored as JSON.
type checkpoint struct {
	// Stream identifies the journal's JetStream stream. Positions are valid only within
	// that stream.
	Stream string `json:"stream"`
	// Next is the journal position where delivery resumes.
	Next storedPosition `json:"next"`
	// Owed lists the undelivered events that precede the position in the Next field.
	Owed []storedPosition `json:"owed,omitempty"`
	// Exact supersedes the Next and Owed fields if there are backlogs. In that case, the
	// Next field holds the position of the first undelivered event. As a result, an earlier
	// release that ignores this field repeats some events but does not lose any.
	Exact *progress `json:"exact,omitempty"`
	// Dead lists the events whose delivery was abandoned. Replay lists the dead letters
	// that an operator has asked to resend.
	Dead   []deadRange `json:"dead,omitempty"`
	Replay []deadRange `json:"replay,omitempty"`

	// The remaining fields are status information for operators. The first is the ID of the
	// node that sends the webhooks.
	Node      string    `json:"node"`
	Saved     time.Time `json:"saved"`
	Waiting   int       `json:"waiting"`
	Oldest    time.Time `json:"oldest,omitzero"`
	Down      string    `json:"down,omitempty"` // why the receiver is not accepting any events
	DownSince time.Time `json:"down_since,omitzero"`
	// Describes the users whose events are failing, unless the receiver is down.
	Failing string `json:"failing,omitempty"`
	// Number of sessions, channels, users and tenants whose events were left in the journal.
	Deferred int `json:"deferred,omitempty"`
}

// progress identifies the undelivered events. There are three sets: the events from
// position Next onward, the events listed in Owed, and the events of each backlog, starting
// at the position stored in Backlogs.
type progress struct {
	Next storedPosition   `json:"next"`
	Owed []storedPosition `json:"owed,omitempty"`
	// Position of each backlog's first undelivered event, keyed by the result of origin.idOf.
	Backlogs map[string]storedPosition `json:"backlogs"`
}

// getProgress returns the delivery progress stored in the checkpoint, preferring the Exact
// field if it is set.
func (m *checkpoint) getProgress() progress {
	if m.Exact != nil {
		return *m.Exact
	}
	return progress{Next: m.Next, Owed: m.Owed}
}

func (m *checkpoint) setProgress(p progress) {
	m.Next, m.Owed, m.Exact = p.Next, p.Owed, nil
	if len(p.Backlogs) == 0 {
		return
	}
	undelivered := slices.Concat([]storedPosition{p.Next}, p.Owed, slices.Collect(maps.Values(p.Backlogs)))
	m.Next = slices.MinFunc(undelivered, func(a, b storedPosition) int { return a.position().compare(b.position()) })
	m.Owed, m.Exact = nil, &p
}

// storedPosition is the JSON form of a position: [batch, index].
type storedPosition [2]uint64

func storePosition(p position) storedPosition { return storedPosition{p.batch, uint64(p.index)} }
func (p storedPosition) position() position   { return position{p[0], int(p[1])} }
func (l deadRange) contains(p position) bool {
	return p.compare(l.From.position()) >= 0 && p.compare(l.To.position()) <= 0
}

// deadRange is a range of consecutive events whose delivery was abandoned (dead letters).
// Both ends are inclusive.
type deadRange struct {
	From   storedPosition `json:"from"`
	To     storedPosition `json:"to"`
	Events int            `json:"events"`
	First  time.Time      `json:"first"`          // when the oldest event occurred
	Asked  time.Time      `json:"asked,omitzero"` // when an operator requested a replay of these events

	last uint64 // sequence number of the range's last event; valid only until this node stops sending
}

// loadCheckpoint returns a receiver's checkpoint and its revision number. If the checkpoint does not
// exist, it returns an empty checkpoint and 0.
func loadCheckpoint(ctx context.Context, store CheckpointStore, name string) (*checkpoint, uint64, error) {
	text, number, err := store.Load(ctx, name)
	if err != nil || number == 0 {
		return new(checkpoint), 0, err
	}
	m, err := parseCheckpoint(text)
	return m, number, err
}

func parseCheckpoint(text []byte) (*checkpoint, error) {
	m := new(checkpoint)
	if err := json.Unmarshal(text, m); err != nil {
		return nil, fmt.Errorf("webhook: cannot parse the saved delivery progress: %w", err)
	}
	return m, nil
}

func (m *checkpoint) encode() []byte {
	text, err := json.Marshal(m)
	if err != nil {
		panic("webhook: cannot encode checkpoint: " + err.Error()) // cannot happen for numbers and strings
	}
	return text
}

// addDeadLetter records e as a dead letter. If e directly follows the last range, that
// range is extended. If there are too many ranges, the two oldest ranges are merged, and
// the merged range also covers the events between them.
func (m *checkpoint) addDeadLetter(e *event) {
	n := len(m.Dead)
	followsLast := n > 0 && m.Dead[n-1].last != 0 && m.Dead[n-1].last+1 == e.number
	if followsLast {
		last := &m.Dead[n-1]
		last.To, last.last, last.Events = storePosition(e.at), e.number, last.Events+1
		return
	}
	m.Dead = append(m.Dead, deadRange{
		From:   storePosition(e.at),
		To:     storePosition(e.at),
		Events: 1,
		First:  e.time,
		last:   e.number,
	})
	if len(m.Dead) > maxDead {
		slices.SortFunc(m.Dead, func(a, b deadRange) int { return a.From.position().compare(b.From.position()) })
		a, b := m.Dead[0], m.Dead[1]
		if b.To.position().compare(a.To.position()) < 0 {
			b.To = a.To
		}
		b.From, b.First, b.Events = a.From, a.First, a.Events+b.Events
		m.Dead = slices.Delete(m.Dead, 0, 1)
		m.Dead[0] = b
	}
}

// replayRequested reports whether the event at p is a dead letter that is marked for
// replay. If so, it also returns the time of the replay request.
func (m *checkpoint) replayRequested(p position) (requestedAt time.Time, ok bool) {
	i := slices.IndexFunc(m.Replay, func(l deadRange) bool { return l.contains(p) })
	if i < 0 {
		return time.Time{}, false
	}
	return m.Replay[i].Asked, true
}

// markForReplay marks all dead letters for replay and returns the number of events marked.
func (m *checkpoint) markForReplay(now time.Time) (events int) {
	for _, l := range m.Dead {
		l.Asked = now
		m.Replay = append(m.Replay, l)
		events += l.Events
	}
	m.Dead = nil
	return events
}

func eventsIn(all []deadRange) (n int) {
	for _, l := range all {
		n += l.Events
	}
	return n
}
