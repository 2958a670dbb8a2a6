package check

import (
	"fmt"
	"strings"
	"time"

	"hawser/proto/cause"
	"hawser/sim/event"
)

// codes checks invariant I8: close codes are valid and accurate.
type codes struct {
	*runState
	*verdict
	stopped map[string]event.Event // clients that were instructed not to reconnect and are still disconnected
	kicked  bool                   // an administrator has kicked sessions
}

func newCodes(s *runState, v *verdict) Checker {
	return &codes{runState: s, verdict: v, stopped: make(map[string]event.Event)}
}

func (c *codes) Observe(e *event.Event) {
	switch e.Kind {
	case event.AdminInvoked:
		c.kicked = c.kicked || strings.Contains(e.Text, "kick")
	case event.Connected:
		delete(c.stopped, e.Client) // the client's old connection was replaced by its own new connection
	case event.ClientEnded:
		c.checkStopped(e.Client)
	case event.JournalClosed:
		if e.Code != 0 {
			c.countChecks(1)
			c.checkCode(e, fmt.Sprintf("session %s on %s was closed", e.Session, e.Node))
		}
	case event.Disconnected:
		if e.Code == 0 || c.hostile[e.Client] {
			return
		}
		c.countChecks(1)
		row, ok := c.checkCode(e, fmt.Sprintf("%s was disconnected from %s", e.Client, e.Node))
		if ok && row.Advice == cause.Stop && row.Who != cause.Client && !(c.kicked && row.Code == cause.Kicked) {
			c.stopped[e.Client] = *e
		}
	}
}

// checkCode validates the close code of an event. The close codes of hostile clients'
// connections are validated too.
func (c *codes) checkCode(e *event.Event, what string) (row cause.Cause, ok bool) {
	row = cause.Of(cause.Code(e.Code))
	switch {
	case int(row.Code) != e.Code:
		c.recordViolation("%s with unknown code %d", what, e.Code)
	case e.Cause != "" && e.Cause != row.Name:
		c.recordViolation("%s with code %d and cause %s; expected cause %s", what, e.Code, e.Cause, row.Name)
	case row.Code == cause.Internal:
		c.recordViolation("%s with cause %s, which indicates an unexpected server error", what, row.Name)
	default:
		return row, true
	}
	return row, false
}

// Finish implements Checker.
func (c *codes) Finish(time.Duration) {
	for _, client := range sortedKeys(c.stopped) {
		c.checkStopped(client)
	}
}

// checkStopped reports a violation if the client was instructed not to reconnect and has
// stayed disconnected past the reconnect deadline.
func (c *codes) checkStopped(client string) {
	e, told := c.stopped[client]
	delete(c.stopped, client)
	if told && c.Now-e.At >= reconnectWithin {
		c.recordViolation("well-behaved client %s was disconnected by %s at %.3fs with a close code that forbids reconnecting (%d %s)", client, e.Node, e.At.Seconds(), e.Code, e.Cause)
	}
}
