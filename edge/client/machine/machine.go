package machine

import "hawser/proto/cause"

// State is the connection state of a client. The documentation of package client describes
// each state.
type State uint8

// The connection states.
const (
	Initialized State = iota
	Connecting
	Connected
	Suspended
	Failed
	Closed
)

// String returns the state's name in lower case.
func (s State) String() string {
	return [...]string{"initialized", "connecting", "connected", "suspended", "failed", "closed"}[s]
}

// Machine holds the state of a client's connection. To create one, set the exported fields.
// The initial state is Initialized.
type Machine struct {
	CanRenew      bool // true if the client can obtain a new token
	MaxRejections int  // the client fails after this many consecutive token rejections

	state    State
	newest   int         // sequence number of the most recent connection attempt
	attempt  int         // sequence number of the current connection attempt; events from older attempts are ignored
	failures int         // number of consecutive failures; each failed pass over the URLs and each unstable connection counts as one
	planned  int         // number of planned disconnects since the last stable connection
	rejected int         // number of consecutive token rejections
	reason   TokenReason // why the next attempt requires a new token; empty if it does not
	url      string      // redirect URL from the server for the next attempt, if any
	strays   int         // number of abandoned attempts whose connect command a node may still process

	// These fields describe a move to another node that is in progress. They are zero at
	// other times.
	moving int         // sequence number of the attempt that opens the new connection
	goal   Destination // where the client is moving to
	fenced bool        // the server accepted the new connection, so the old connection can only receive
	orphan bool        // the old connection ended during the move
	after  Destination // where to move next, if the server requested another move on the new connection

	stall stall
}

// State returns the current state. A client with a stalled connection is Connected.
func (m Machine) State() State {
	if m.stall.attempt != 0 {
		return Connected
	}
	return m.state
}

// ForgivesReplaced reports whether the client would reconnect after being closed with
// cause.Replaced.
func (m Machine) ForgivesReplaced() bool { return m.strays > 0 }

// Step applies an event and returns the new machine and the effects to perform. Events that
// do not apply to the current state, such as late events, are ignored.
func (m Machine) Step(ev Event) (Machine, []Effect) {
	if m.stall.attempt != 0 {
		return m.stepStalled(ev)
	}
	if ev, ok := ev.(Stalled); ok {
		return m.beginStall(ev)
	}
	return m.step(ev)
}

func (m Machine) step(ev Event) (Machine, []Effect) {
	switch ev := ev.(type) {
	case ConnectCalled:
		if m.state == Initialized || m.state == Failed {
			m.failures, m.planned, m.rejected = 0, 0, 0
			return m.dial()
		}
	case RetryDue:
		if m.state == Suspended {
			return m.dial()
		}
	case Established:
		return m.establish(ev.Attempt)
	case MoveRequested:
		return m.requestMove(ev)
	case MoveReady:
		if ev.Attempt == m.moving && m.moving != 0 {
			return m.finishMove()
		}
	case StableDue:
		if m.state == Connected {
			m.failures, m.planned, m.strays = 0, 0, 0
		}
	case Lost:
		if ev.End.Unanswered {
			return m.handleAbandonedAttempt(ev)
		}
		return m.handleLost(ev)
	case UserChanged:
		return m.changeUser()
	case CloseCalled:
		if m.state != Closed {
			m, effects := m.cancelMove()
			m.state = Closed
			return m, append(effects, StopStableTimer{}, Disconnect{}, Enter{Closed})
		}
	}
	return m, nil
}

func (m Machine) dial() (Machine, []Effect) {
	m.state = Connecting
	m.newest++
	m.attempt = m.newest
	start := Dial{m.attempt, m.reason, m.url}
	m.reason, m.url = "", "" // the caller now tracks the token reason, and a redirect URL is used only once
	return m, []Effect{Enter{Connecting}, start}
}

func (m Machine) establish(attempt int) (Machine, []Effect) {
	switch {
	case m.state == Connecting && attempt == m.attempt:
		m.state, m.rejected = Connected, 0
		return m, []Effect{StartStableTimer{}, Enter{Connected}}
	case m.moving != 0 && attempt == m.moving:
		m.fenced = true
	}
	return m, nil
}

// handleLost handles a Lost event for the current connection attempt or for an attempt to
// move to another node.
func (m Machine) handleLost(ev Lost) (Machine, []Effect) {
	if m.state != Connecting && m.state != Connected {
		return m, nil
	}
	switch {
	case m.moving != 0 && ev.Attempt == m.moving:
		return m.failMove(ev.End)
	case ev.Attempt != m.attempt:
		return m, nil
	case m.moving == 0:
		return m.applyReconnectAdvice(ev.End)
	case ev.End.Advice == cause.Stop && !((m.fenced || m.goal.Continued || m.goal.Upgrade) && ev.End.Code == cause.Replaced):
		m, effects := m.cancelMove()
		m, rest := m.applyReconnectAdvice(ev.End)
		return m, append(effects, rest...)
	}
	// The move to another node that is already in progress is the fastest way to reconnect,
	// so let it continue. The server is expected to close the old connection with Replaced
	// once it has accepted the new connection. If the client is moving without a
	// request from the node, the old connection can close before the Established event
	// arrives.
	m.orphan = true
	return m, nil
}

// maxStrays limits how many times a client reconnects after another connection has taken
// over its session. Without a limit, two clients that share a session could take it from
// each other forever.
const maxStrays = 3

// handleAbandonedAttempt handles an abandoned attempt whose connect command a node may
// still process. Even a very late connect command would replace the current connection, so
// the attempt is remembered until the connection has been stable for another full period.
// The Lost event for a canceled move can arrive late and in any state.
func (m Machine) handleAbandonedAttempt(ev Lost) (Machine, []Effect) {
	m.strays = min(m.strays+1, maxStrays)
	m, effects := m.handleLost(ev)
	if m.state == Connected {
		effects = append(effects, StartStableTimer{})
	}
	return m, effects
}

// applyReconnectAdvice applies the reconnect advice for a lost connection or failed attempt.
//
// A Replaced close normally stops the client, but it can also be caused by an attempt that
// this client abandoned. A frozen or partitioned node may process a connect command long
// after the client has connected elsewhere. The client therefore reconnects once for each
// abandoned attempt. If another client really is using the session, that client will
// replace this connection again.
func (m Machine) applyReconnectAdvice(end End) (Machine, []Effect) {
	stop := end.Advice == cause.Stop
	if stop && m.strays > 0 && end.Code == cause.Replaced {
		stop = false
		m.strays--
	}
	if end.Advice == cause.Token {
		m.reason = end.tokenReason()
		m.rejected++
		stop = !m.CanRenew || m.rejected >= m.MaxRejections
	}
	if stop {
		m.state = Failed
		return m, []Effect{StopStableTimer{}, Enter{Failed}}
	}
	m, retry := m.backOff(end)
	m.state, m.url = Suspended, end.URL
	return m, []Effect{StopStableTimer{}, Enter{Suspended}, retry}
}

// freePlannedCloses is the maximum number of consecutive planned disconnects that reset the
// backoff. If more occur without a stable connection in between, the server is probably
// flapping.
const freePlannedCloses = 3

// backOff records a failure and returns the delay before the next attempt.
func (m Machine) backOff(end End) (Machine, StartRetryTimer) {
	if m.state == Connecting && end.MoreURLs {
		return m, StartRetryTimer{Floor: end.RetryAfter}
	}
	if m.state == Connected && (end.Code == cause.Shutdown || end.Code == cause.Moved) {
		if m.planned++; m.planned <= freePlannedCloses {
			m.failures = 0
		}
	}
	// The codes up to PeerLost come from the network or a proxy, so they are no sign that the
	// server needs relief.
	if m.state == Connected && end.Worked && end.Code <= cause.PeerLost {
		m.failures = 0
	}
	ceiling := Backoff(m.failures)
	retry := StartRetryTimer{end.RetryAfter, max(ceiling-end.Spent, ceiling/2)}
	if m.state == Connected && m.failures == 0 && end.RetryAfter == 0 {
		retry.Jitter = 0 // usually only this connection has failed, and nodes pace a crowd themselves
	}
	m.failures++
	return m, retry
}
