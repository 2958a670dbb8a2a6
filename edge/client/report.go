package client

import "log/slog"

// If the application sets neither a Logger nor a callback, errors that stop the client from
// working would go unnoticed. Each such error is logged once to slog.Default.

// warningLogger returns Config.Logger if it was set, and slog.Default otherwise.
func (c *Client) warningLogger() *slog.Logger {
	if c.hasLogger {
		return c.cfg.Logger
	}
	return slog.Default()
}

// reportEnd logs that a subscription has ended, either because the server ended it or
// because its Recover callback returned an error. The caller must not hold c.mu.
func (c *Client) reportEnd(sub *Subscription, err error) {
	c.mu.Lock()
	granted, watched := sub.granted, sub.watched
	c.mu.Unlock()
	switch {
	case !granted:
		c.warningLogger().Warn("client subscription rejected", "channel", sub.channel, "err", err)
	case c.hasLogger || !watched:
		c.warningLogger().Warn("client subscription ended", "channel", sub.channel, "err", err)
	}
}

// logState logs a state change. If the "unreported" argument is true, no callback or
// pending call will report the connection failure, so logState also logs a warning.
func (c *Client) logState(state State, err *DisconnectError, unreported bool) {
	if err == nil {
		c.cfg.Logger.Info("client state changed", "state", state.String())
		return
	}
	c.cfg.Logger.Info("client state changed", "state", state.String(), "code", int(err.Code), "err", err)
	switch {
	case c.hasLogger || !unreported:
	case state == Failed:
		slog.Warn("client connection failed permanently; call Connect to retry", "err", err)
	default:
		slog.Warn("client cannot connect; retrying", "err", err)
	}
}

// needsWarning reports whether the application would otherwise not notice a change to the
// given state. The caller must hold c.mu.
func (c *Client) needsWarning(state State) bool {
	switch {
	case c.hasOnState:
		return false
	case state == Failed:
		return c.pendingConnects == 0
	case state == Suspended && c.openEndedConnects > 0 && c.session == (Session{}) && !c.warned:
		c.warned = true
		return true
	}
	return false
}

// trackConnect registers a Connect call as pending until the returned function is called.
// The parameter "patient" is true if the call does not have a deadline.
func (c *Client) trackConnect(patient bool) (done func()) {
	count := func(n int) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.pendingConnects += n
		if patient {
			c.openEndedConnects += n
		}
	}
	count(1)
	return func() { count(-1) }
}
