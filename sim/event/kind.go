package event

import "fmt"

// kinds holds a name and a description for each event kind. The name appears in traces and
// reports, and the description appears in the trace legend.
var kinds = [...]struct{ name, means string }{
	FaultBegan:       {"fault", "a fault began"},
	FaultEnded:       {"mended", "a fault ended"},
	HealedAll:        {"healed", "all faults have ended"},
	Settled:          {"settled", "the recovery period is over"},
	NodeStarted:      {"started", "a node started serving"},
	NodeCrashed:      {"crashed", "a node crashed and lost its in-memory state"},
	NodeStopped:      {"stopped", "a node drained and exited"},
	NodePaused:       {"paused", "a node was suspended"},
	NodeResumed:      {"woke", "a suspended node resumed"},
	NodePanicked:     {"panicked", "a goroutine on a node panicked"},
	RingSeen:         {"ring", "a node installed a new version of the placement ring"},
	LeaderSeen:       {"leader", "a node became the Raft leader"},
	LeaderLost:       {"headless", "a node does not know of a Raft leader"},
	Ready:            {"ready", "a node's readiness changed"},
	NodeEvicted:      {"evicted", "a node's copy of the ring marks another node as down"},
	Dialed:           {"dial", "a client started opening a socket"},
	Connected:        {"connect", "a client connected"},
	Disconnected:     {"lost", "a client reported a disconnect to its application"},
	SocketClosed:     {"socket", "a client's socket closed"},
	Moved:            {"moved", "a session moved to another node without a disconnect"},
	Subscribed:       {"join", "a client subscribed or resubscribed"},
	Unsubscribed:     {"leave", "a client unsubscribed"},
	Delivered:        {"got", "a client delivered a publication to its application"},
	Gap:              {"gap", "a client was notified of lost publications"},
	DegradedNotified: {"degraded", "a client was notified that its node's degraded status changed"},
	ClientEnded:      {"bye", "an application closed its client"},
	Published:        {"send", "a publication was sent"},
	Confirmed:        {"confirm", "a node confirmed a publication on a channel without history"},
	Acked:            {"stored", "a publication was stored"},
	Refused:          {"refused", "a publication was rejected"},
	Unknown:          {"unsure", "a publication may or may not have been stored"},
	JournalOpened:    {"open", "the journal recorded that a connection opened"},
	JournalClosed:    {"close", "the journal recorded that a connection closed"},
	Accounts:         {"accounts", "a node's counts of opened, closed and currently open connections"},
	Queue:            {"queue", "the length and capacity of a queue"},
	AdminInvoked:     {"ask", "an admin request was sent"},
	AdminAnswered:    {"answer", "an admin response was received"},
	Left:             {"left", "the increase in a resource count since the start of the run"},
	KeysSeen:         {"keys", "a client's copy of a state channel changed"},
	KeysStored:       {"map", "the keys of a state channel were read from its stream"},
	UpdateSent:       {"update", "an update of a state channel was sent"},
	UpdateConfirmed:  {"updated", "an update was confirmed"},
	UpdateFailed:     {"failed", "an update was rejected, or its outcome is unknown"},
	Note:             {"note", "an informational message"},
}

// String returns the short, lowercase name used in traces. These names never change.
func (k Kind) String() string {
	if int(k) < len(kinds) && kinds[k].name != "" {
		return kinds[k].name
	}
	return fmt.Sprintf("kind(%d)", uint8(k))
}

// Description returns the kind's description for the trace legend.
func (k Kind) Description() string {
	if int(k) < len(kinds) {
		return kinds[k].means
	}
	return ""
}

// Kinds returns all event kinds in declaration order.
func Kinds() (all []Kind) {
	for k := range kinds {
		if k > 0 {
			all = append(all, Kind(k))
		}
	}
	return all
}
