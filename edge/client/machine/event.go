package machine

import "time"

// Event is an input to Step.
type Event interface{ isEvent() }

// The events that Step accepts.
type (
	// ConnectCalled reports that the application called Connect.
	ConnectCalled struct{}
	// CloseCalled reports that the application called Close.
	CloseCalled struct{}
	// UserChanged reports that the client's token does not belong to its session's user.
	UserChanged struct{}
	// Opened reports that an attempt is about to send its connect command. It matters only
	// while a connection is stalled.
	Opened struct{ Attempt int }
	// Established reports that the server accepted an attempt's connect command.
	Established struct {
		Attempt int
		Resumed bool // the server has resumed the previous connection's session
	}
	// Stalled reports that the response to a ping is late on the connection of the given
	// attempt. The caller must close that connection unless it is kept; see KeepStalled.
	Stalled struct {
		Attempt int
		Worked  bool // see End.Worked
	}
	// Heard reports that a stalled connection has responded.
	Heard struct{ Attempt int }
	// Lost reports that an attempt failed or its connection ended.
	Lost struct {
		Attempt int
		End     End
	}
	// MoveRequested reports that the server asked the client to move to another node. The
	// request arrived on the connection of the given attempt.
	MoveRequested struct {
		Attempt int
		To      Destination
	}
	// MoveReady reports that all subscriptions have been restored on the connection to the
	// node that the client is moving to.
	MoveReady struct{ Attempt int }
	// RetryDue reports that the retry timer has fired.
	RetryDue struct{}
	// StableDue reports that the stability timer has fired.
	StableDue struct{}
)

// Destination describes where the client should connect when it moves to another node.
type Destination struct {
	URL    string        // empty to use the configured URLs
	Within time.Duration // time until the server closes the old connection
	Node   string        // the server's preferred node; may be empty

	// Continued is true if the client is trying the URLs that remain from its previous
	// attempt to move to another node.
	Continued bool
	// Renewed is true if the client repeats the move with a new token, because a node has rejected the previous one.
	Renewed bool
	// Failback is true if the client returns to a preferred priority group without a request
	// from the server. Group is the number of that group.
	Failback bool
	Group    int
	// Upgrade is true if the client replaces its HTTP stream with a WebSocket.
	Upgrade bool
}

// isUnrequested reports whether the client has started the move without a request from the server.
func (d Destination) isUnrequested() bool { return d.Failback || d.Upgrade }

func (ConnectCalled) isEvent() {}
func (CloseCalled) isEvent()   {}
func (UserChanged) isEvent()   {}
func (Opened) isEvent()        {}
func (Established) isEvent()   {}
func (Stalled) isEvent()       {}
func (Heard) isEvent()         {}
func (Lost) isEvent()          {}
func (MoveRequested) isEvent() {}
func (MoveReady) isEvent()     {}
func (RetryDue) isEvent()      {}
func (StableDue) isEvent()     {}
