package event

import (
	"sync"
	"time"
)

// Kind identifies the type of an event. The zero Kind is invalid.
type Kind uint8

// Event kinds, grouped by where the events are observed. The comment on each kind describes
// the [Event] fields that it uses. All other fields are zero.
const (
	_ Kind = iota

	// Fault events. The ID field identifies this occurrence of the fault, and the Fault
	// field identifies the type of fault. Node or Client is the fault's target, and Text is
	// the step as written in a scenario file. N is the fault's start time in nanoseconds,
	// measured from when all clients were connected. If the fault is part of a composite
	// fault, its ID contains a dot.
	FaultBegan
	FaultEnded
	// HealedAll marks the end of all faults. Liveness deadlines are measured from this
	// event.
	HealedAll
	// Settled marks the end of the scenario's recovery period.
	Settled

	// Node events. The Node field identifies the node.
	NodeStarted // the node is serving; N identifies this start of the node
	NodeCrashed // the node lost its in-memory state
	NodeStopped // the node drained and exited; OK is true if it exited without an error
	NodePaused
	NodeResumed
	NodePanicked // a goroutine panicked; Text is the panic message
	RingSeen     // the node installed ring version Seq, whose hash is ID
	LeaderSeen   // the node is the Raft leader in term Seq
	LeaderLost   // the node does not know of a Raft leader
	Ready        // OK is the node's readiness; Text is the reason if it is not ready
	NodeEvicted  // Node's copy of the ring lists a peer as down; the Session field holds the peer's ID

	// Client events, as observed through the SDK. The Client field identifies the client.
	Dialed       // the client is opening a socket to Node
	Connected    // Session is connected on Node; N is the generation; OK is true if the session was resumed
	Disconnected // the application was notified of a disconnect with Code and Cause
	SocketClosed // a socket closed, whether or not the application was notified
	Moved        // the session moved to Node without a disconnect
	Subscribed   // delivery on Channel starts after Epoch and Seq; OK is true if missed publications were recovered
	Unsubscribed
	Delivered // the publication with this ID arrived on Channel; Epoch and Seq are zero if the channel has no history
	Gap       // publications on Channel up to Epoch and Seq were reported lost; ID and N are the previous position, if known
	DegradedNotified
	// ClientEnded indicates that the application closed the client.
	ClientEnded

	// Publisher events. The Client field identifies the backend application or client.
	Published // the publication with this ID was sent to Channel; OK is true if it has no history and a Confirmed event may follow
	Confirmed // Node confirmed a publication on a channel without history
	Acked     // the publication was stored at Epoch and Seq, which are zero if a client published it
	Refused   // the publication was not stored; Code and Text give the reason
	Unknown   // the publication may or may not have been stored

	// Session journal events, as received by backend applications.
	JournalOpened // Session was opened on Node; N is the generation; OK is true if this reopens a connection recorded as node_lost
	JournalClosed // same fields as JournalOpened, plus the close cause in Cause

	// Accounts reports a node's connection counters. N is the number of connections opened,
	// Seq is the number closed, and Size is the number currently open.
	Accounts
	// Queue reports the state of a bounded queue on Node. Text is the queue's name, N is
	// its length, and Size is its capacity.
	Queue

	// Admin events. ID identifies the operation, and Text describes it.
	AdminInvoked
	AdminAnswered // OK is true on success; Seq is the ring version read or created; Text is the response

	// Left reports a resource count at the end of the run. Text identifies the resource,
	// and N is the increase since the start of the run.
	Left

	// Events of state channels. The Client field identifies the client or backend application.
	KeysSeen        // the client's map of Channel is at Epoch and Seq; Text holds the [Keys] that changed, or all of them if OK is true
	KeysStored      // the stream holds the [Keys] in Text at Epoch and Seq; if OK is false, Text is the reason why it could not be read
	UpdateSent      // the update with this ID was sent to Channel; Text holds an [Update]
	UpdateConfirmed // the state at Epoch and Seq includes the update
	UpdateFailed    // Code and Text give the reason; OK is true if the update was certainly not stored

	// Note is an informational message.
	Note
)

// Skipped is the prefix of a Note event's text when a scenario step was skipped because it
// had no target. The prefix is followed by the step and the reason.
const Skipped = "skipped "

// Event is one observation of the cluster or its clients, made from outside the code under
// test.
type Event struct {
	At   time.Duration // time since the run began; virtual in tiers S0 and S1
	Step uint64        // position in the log, starting at 1
	Kind Kind

	Node    string
	Client  string
	Session string
	Channel string // includes the tenant, as in "acme/news"
	ID      string
	Epoch   string // history epoch
	Seq     uint64
	Fault   string // fault ID, such as "F20"
	Cause   string // close cause name
	Text    string
	Code    int
	N       int64
	Size    int64
	OK      bool
}

// A Sink receives events. Add must not block and must be safe for concurrent use.
type Sink interface{ Add(Event) }

// Log numbers events and passes them to its sinks one at a time. It does not retain events.
// It is safe for concurrent use.
type Log struct {
	mu    sync.Mutex
	now   func() time.Duration // immutable
	sinks []func(*Event)       // immutable
	step  uint64
}

// NewLog returns a Log. If an event's time is not set, the Log calls now() to timestamp it.
// A sink must not call Add or retain the event pointer.
func NewLog(now func() time.Duration, sinks ...func(*Event)) *Log {
	return &Log{now: now, sinks: sinks}
}

// Add implements Sink.
func (l *Log) Add(e Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e.At == 0 {
		e.At = l.now()
	}
	l.step++
	e.Step = l.step
	for _, sink := range l.sinks {
		sink(&e)
	}
}
