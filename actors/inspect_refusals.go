package actors

import (
	"slices"
	"strings"
	"time"

	"hawser/actors/session"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/statemap"
)

const (
	maxRefusals     = 8   // per session
	maxRefusalBytes = 320 // of the channel and of the message
)

// A Refusal describes one or more equal commands of a session that failed with the same error.
type Refusal struct {
	Time             time.Time // of the last such command
	Command, Channel string
	Code             uint32
	Message          string
	Count            int
}

// queuedCommands returns the commands that the session has queued and may refuse when it handles e.
// The session discards them while it handles e, so they must be captured in advance.
func (c *Conn) queuedCommands(e session.Event) []*clientv1.ClientMessage {
	switch e := e.(type) {
	case session.Opened:
		if e.Err == nil {
			return c.session.QueuedCommands()
		}
	case session.Decided:
		if e.Err != nil || c.session.HasDenial() || c.system.isTracing() {
			return c.session.PendingDecisions()
		}
	}
	return nil
}

// reportRefusal traces, records and logs the error reply m. The command that failed is among the queued
// commands, or is identified by e. For isHidden, see logFailure.
func (c *Conn) reportRefusal(e session.Event, queued []*clientv1.ClientMessage, m *clientv1.ServerMessage, isHidden bool) {
	if queued != nil {
		e = session.Received{Messages: queued}
	}
	failed := m.GetError()
	command, channel := session.DescribeCommand(e, m.Id)
	if command == "update" && failed.Code == statemap.CodeTooEarly { // only a consequence of another refusal
		return
	}
	if _, isToken := e.(session.Verified); isToken { // see traceToken
		command = "refresh"
	} else if c.system.isTracing() {
		c.trace("command refused", "command", command, "channel", clipText(channel), "code", failed.Code, "err", failed.Message)
	}
	if !isHidden {
		c.logReply(command, channel, failed)
	}
	if !c.session.IsOpen() {
		return
	}
	c.recordRefusal(command, channel, failed)
}

func (c *Conn) recordRefusal(command, channel string, failed *clientv1.Error) {
	r := Refusal{Time: c.system.clock.Now(), Command: command, Channel: clipText(channel), Code: failed.Code, Message: clipText(failed.Message), Count: 1}
	c.system.refusals.Update(c.tenant, c.sessionID, func(all *[]Refusal) { *all = r.addTo(*all) })
}

// addTo puts r at the front of a list. Repeats are merged, so that they do not displace other refusals.
func (r Refusal) addTo(all []Refusal) []Refusal {
	if i := slices.IndexFunc(all, func(old Refusal) bool {
		return old.Command == r.Command && old.Channel == r.Channel && old.Code == r.Code && old.Message == r.Message
	}); i >= 0 {
		r.Count += all[i].Count
		all = slices.Delete(all, i, i+1)
	}
	return slices.Insert(all[:min(len(all), maxRefusals-1)], 0, r)
}

func (s *System) refusalsOf(tenant, sessionID string) (found []Refusal) {
	s.refusals.Each(tenant, func(_, id string, all *[]Refusal) {
		if id == sessionID {
			found = slices.Clone(*all)
		}
	})
	return found
}

// clipText returns a short, valid copy of text that a client or a backend has chosen.
func clipText(text string) string {
	return strings.Clone(strings.ToValidUTF8(text[:min(len(text), maxRefusalBytes)], ""))
}
