package machine

// changeUser closes every connection and attempt, and connects again at once with a new session.
func (m Machine) changeUser() (Machine, []Effect) {
	if m.state != Connecting && m.state != Connected && m.state != Suspended {
		return m, nil
	}
	m, canceled := m.cancelMove()
	effects := append([]Effect{EndSession{}}, canceled...)
	effects = append(effects, StopStableTimer{}, Disconnect{})
	m.state, m.url = Suspended, ""
	return m, append(effects, Enter{Suspended}, StartRetryTimer{})
}
