package actors

import (
	"hawser/actors/ports"
	"hawser/actors/session"
)

// rawAnswer is the event of rawConn.Answer. The session sees only its frame, which has no commands.
type rawAnswer struct {
	session.Received
	reply []byte
}

// Answer implements ports.RawConn.
func (c rawConn) Answer(messageBytes int, reply []byte) {
	c.sendFrame(rawAnswer{session.Received{Bytes: messageBytes, Now: c.system.clock.Now()}, reply})
}

func (c *Conn) sendAnswer(e rawAnswer) {
	c.step(e.Received) // closes a client that keeps exceeding its rate limit
	if len(e.reply) > 0 && c.session.IsOpen() {
		c.sendOutput(&ports.Translation{Messages: [][]byte{e.reply}})
	}
}

// checkRawTimers schedules the heartbeat and the login deadline of a raw connection. They are not
// part of checkTimeouts, where a short heartbeat interval would displace the pings.
func (s *shard) checkRawTimers(c *Conn, now uint32, millis int64) {
	d := c.raw()
	if d == nil || !c.established.Load() {
		return
	}
	t, timers := c.translated(), d.Timers(rawConn{c})
	interval, elapsed := int32(timers.Heartbeat.Milliseconds()), int32(now-t.lastBeat)
	switch {
	case interval == 0:
		t.lastBeat = now // a reload may add a heartbeat after the clock has wrapped around
	case elapsed >= interval && !c.out.Sealed():
		t.lastBeat = now - uint32(elapsed%interval) // a late sweep does not delay the next heartbeat
		s.actions = append(s.actions, sweepAction{conn: c, beat: true})
	}
	isLoginDue := timers.Login > 0 && millis-c.opened > timers.Login.Milliseconds()
	if isLoginDue && !t.isLoginChecked {
		t.isLoginChecked = true
		s.actions = append(s.actions, sweepAction{conn: c, login: true})
	}
}
