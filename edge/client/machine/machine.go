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
	CanRenew      bool // the client can get a new token
	MaxRejections int  // consecutive token rejections after which the client fails

	state    State
	newest   int         // number of the most recent attempt
	attempt  int         // number of the current attempt; events from older ones are ignored
	failures int         // consecutive failed rounds and unstable connections
	planned  int         // planned closes since the last stable connection
	rejected int         // consecutive token rejections
	reason   TokenReason // why the next attempt needs a new token, if it does
	url      string      // the server's redirect for the next attempt, if any
	strays   int         // abandoned attempts whose connect command a node may still process

	// These fields describe a move in progress. They are zero at other times.
	moving int         // number of the move's attempt
	goal   Destination // destination of the move
	fenced bool        // the new connection was accepted, so the old one can only receive
	orphan bool        // the old connection ended during the move
	after  Destination // next move, requested on the new connection; zero if there is none
}

// State returns the current state.
func (m Machine) State() State { return m.state }

// ForgivesReplaced reports whether the client would reconnect after being closed with
// cause.Replaced.
func (m Machine) ForgivesReplaced() bool { return m.strays > 0 }

// Step applies an event and returns the new machine and the effects to perform. Events that
// do not apply to the current state, such as late events, are ignored.
func (m Machine) Step(ev Event) (Machine, []Effect) {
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
			return m.stray(ev)
		}
		return m.end(ev)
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
	m.reason, m.url = "", "" // the caller tracks the reason from here on, and a redirect is used only once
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

// end handles a Lost event for the current attempt or for a move's attempt.
func (m Machine) end(ev Lost) (Machine, []Effect) {
	if m.state != Connecting && m.state != Connected {
		return m, nil
	}
	switch {
	case m.moving != 0 && ev.Attempt == m.moving:
		return m.failMove(ev.End)
	case ev.Attempt != m.attempt:
		return m, nil
	case m.moving == 0:
		return m.lose(ev.End)
	case ev.End.Advice == cause.Stop && !((m.fenced || m.goal.Continued) && ev.End.Code == cause.Replaced):
		m, effects := m.cancelMove()
		m, rest := m.lose(ev.End)
		return m, append(effects, rest...)
	}
	// The move in progress is the fastest way to get a connection again, so let it
	// continue. A Replaced close is expected once the move's new connection has been
	// accepted, because that connection causes it. If the client continued the move without
	// a request from the node, Replaced can arrive before Established.
	m.orphan = true
	return m, nil
}

// maxStrays limits how many times a client reconnects after being replaced. Without a
// limit, two clients that share a session could replace each other forever.
const maxStrays = 3

// stray handles an abandoned attempt whose connect command a node may still process. Even a
// very late connect command would replace the current connection. The attempt is therefore
// counted until the connection has been stable for another full period. A canceled move can
// report its end late and in any state.
func (m Machine) stray(ev Lost) (Machine, []Effect) {
	m.strays = min(m.strays+1, maxStrays)
	m, effects := m.end(ev)
	if m.state == Connected {
		effects = append(effects, StartStableTimer{})
	}
	return m, effects
}

// lose applies the reconnect advice for a lost connection or failed attempt.
//
// Replaced normally stops the client, but the client's own abandoned attempt can also cause
// it. A frozen or partitioned node may process a connect command long after the client has
// connected elsewhere. Each abandoned attempt therefore allows one reconnect. If another
// client really is using the session, it replaces this client again.
func (m Machine) lose(end End) (Machine, []Effect) {
	stop := end.Advice == cause.Stop
	if stop && m.strays > 0 && end.Code == cause.Replaced {
		stop = false
		m.strays--
	}
	if end.Advice == cause.Token {
		m.reason = TokenRejected
		if end.Code == cause.TokenExpired {
			m.reason = TokenExpired
		}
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

// freePlannedCloses is the number of consecutive planned closes that reset the backoff. If
// there are more without a stable connection in between, the server is probably flapping.
const freePlannedCloses = 3

// backOff counts a failure and returns the delay before the next attempt.
func (m Machine) backOff(end End) (Machine, StartRetryTimer) {
	if m.state == Connecting && end.MoreURLs {
		return m, StartRetryTimer{end.RetryAfter, AtOnce}
	}
	if m.state == Connected && (end.Code == cause.Shutdown || end.Code == cause.Moved) {
		if m.planned++; m.planned <= freePlannedCloses {
			m.failures = 0
		}
	}
	ceiling := Backoff(m.failures)
	retry := StartRetryTimer{end.RetryAfter, max(ceiling-end.Spent, ceiling/2)}
	if m.state == Connected && m.failures == 0 && end.RetryAfter == 0 {
		retry.Jitter = AtOnce
	}
	m.failures++
	return m, retry
}
