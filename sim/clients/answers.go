package clients

import (
	"encoding/json"

	"hawser/cluster/admin/api"
	"hawser/cluster/fabric/journal"
	"hawser/sim/event"
)

// SessionEvent converts a message from the subject hw.event.<tenant>.session.<what> to a
// simulator event.
func SessionEvent(data []byte) event.Event {
	var s journal.SessionEvent
	if err := json.Unmarshal(data, &s); err != nil {
		return event.Event{Kind: event.Note, Text: "a session event is not JSON: " + err.Error()}
	}
	e := event.Event{Kind: event.JournalOpened, Node: s.Node, Session: s.Session, N: int64(s.Generation), OK: s.Restored}
	if s.Event == "closed" {
		e.Kind, e.Cause, e.Code = event.JournalClosed, s.Cause, int(s.Code)
	}
	return e
}

// AdminAnswer converts the result of the admin operation with the given ID to an event. If
// both the outcome and the error are nil, the operation had nothing to do.
func AdminAnswer(id string, outcome *api.Outcome, err error) event.Event {
	e := event.Event{Kind: event.AdminAnswered, ID: id, OK: err == nil}
	switch {
	case err != nil:
		e.Text = err.Error()
	case outcome == nil:
		e.Text = "nothing to do"
	case outcome.Outcome == "unchanged":
		e.Text = outcome.Outcome
	default:
		e.Text, e.Seq = outcome.Outcome, outcome.Version
	}
	return e
}
