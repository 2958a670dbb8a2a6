package machine

import "hawser/proto/cause"

// A connection is stalled if the response to its ping is late. Its node may be dead or merely
// overloaded, so the client keeps the connection and reconnects at the same time. The attempts
// follow the usual rules and the usual backoff, but the reported state remains Connected:
//
//   - If the stalled connection responds first, the client cancels the attempt and uses that
//     connection again. An attempt that has sent its connect command cannot be canceled,
//     because the command takes the session over. The outcome of that attempt then decides.
//   - If an attempt resumes the session, its connection replaces the stalled one, as in a move.
//   - If the stalled connection ends, or no node can be reached, the client reports the loss
//     and continues to reconnect.

// stall describes a stalled connection. It is zero if there is none.
type stall struct {
	attempt  int  // sequence number of the attempt that opened the connection
	failures int  // Machine.failures before the stall
	asking   bool // the current attempt has sent its connect command
	heard    bool // the connection has responded since that command was sent
	ended    bool // the connection has ended since that command was sent
}

// beginStall starts to reconnect beside the current connection. It does nothing during a move,
// which already provides another connection.
func (m Machine) beginStall(ev Stalled) (Machine, []Effect) {
	if m.state != Connected || ev.Attempt != m.attempt || m.moving != 0 {
		return m, nil
	}
	m.stall = stall{attempt: m.attempt, failures: m.failures}
	m, retry := m.backOff(End{Code: cause.PeerLost, Worked: ev.Worked})
	m.state = Suspended
	return m, []Effect{StopStableTimer{}, KeepStalled{}, retry}
}

// stepStalled is Step for a machine that has a stalled connection.
func (m Machine) stepStalled(ev Event) (Machine, []Effect) {
	switch ev := ev.(type) {
	case Stalled:
		m.stall.heard = m.stall.heard && ev.Attempt != m.stall.attempt
	case Heard:
		if ev.Attempt == m.stall.attempt && !m.stall.asking {
			return m.resumeStalled()
		}
		m.stall.heard = m.stall.heard || ev.Attempt == m.stall.attempt
	case Opened:
		m.stall.asking = m.stall.asking || m.isDialing(ev.Attempt)
	case Established:
		if m.isDialing(ev.Attempt) {
			return m.replaceStalled(ev)
		}
	case Lost:
		return m.handleLostInStall(ev)
	case CloseCalled, UserChanged:
		m.stall = stall{}
		m, effects := m.step(ev)
		return m, append([]Effect{ResumeStalled{}}, effects...) // Disconnect then closes it with a close frame
	}
	m, effects := m.step(ev)
	return m, withoutStateChanges(effects)
}

func (m Machine) isDialing(attempt int) bool { return m.state == Connecting && attempt == m.attempt }

// resumeStalled makes the stalled connection the current connection again.
func (m Machine) resumeStalled() (Machine, []Effect) {
	m.state, m.attempt, m.failures, m.url = Connected, m.stall.attempt, m.stall.failures, ""
	m.stall = stall{}
	return m, []Effect{ResumeStalled{}, StartStableTimer{}}
}

// replaceStalled switches to the new connection. The application must learn of a new session, so
// that case is reported as a reconnect.
func (m Machine) replaceStalled(ev Established) (Machine, []Effect) {
	m.stall = stall{}
	m, effects := m.step(ev)
	if ev.Resumed {
		return m, append([]Effect{DropStalled{Replaced: true}}, withoutStateChanges(effects)...)
	}
	return m, append([]Effect{DropStalled{}, Enter{Suspended}, Enter{Connecting}}, effects...)
}

// handleLostInStall handles the end of the stalled connection or of an attempt.
func (m Machine) handleLostInStall(ev Lost) (Machine, []Effect) {
	old := m.stall
	switch {
	case ev.Attempt == old.attempt && old.asking: // the new connection has probably taken the session over
		m.stall.ended = true
		return m, nil
	case ev.Attempt == old.attempt:
		m.stall = stall{}
		if m.state == Connecting {
			return m, []Effect{DropStalled{}, Enter{Suspended}, Enter{Connecting}}
		}
		return m, []Effect{DropStalled{}, Enter{Suspended}}
	case !m.isDialing(ev.Attempt):
		return m.step(ev)
	}
	m, effects := m.step(ev)
	m.stall.asking = false
	isOffline := ev.End.Unreachable && !ev.End.MoreURLs
	switch {
	case m.state == Failed || old.ended || isOffline:
		m.stall = stall{}
		return m, append([]Effect{DropStalled{}}, effects...)
	case old.heard:
		return m.resumeStalled()
	}
	return m, withoutStateChanges(effects)
}

func withoutStateChanges(effects []Effect) (kept []Effect) {
	for _, e := range effects {
		if _, isChange := e.(Enter); !isChange {
			kept = append(kept, e)
		}
	}
	return kept
}
