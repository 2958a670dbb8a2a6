package client

import (
	"cmp"
	"errors"
	"slices"
	"time"

	clientv1 "hawser/proto/client/v1"
)

// commands holds the application's unfinished commands, and sends those of each channel in the order of
// their calls. See "Waiting commands" in PROTOCOL.md. Every command has a caller that is blocked on
// it, which bounds their number. Client.mu guards the fields, and the caller of every function in this
// file must hold it.
type commands struct {
	waiting []*command       // not on a socket; sorted by order
	lanes   map[string]*lane // by channel; RPCs share the lane "", which keeps no order
	order   uint64           // of the latest command
	pass    uint64           // counts the calls to sendCommands
	timer   *time.Timer      // calls sendCommands when a delay has passed; may be nil
	due     time.Time        // when the timer fires

	awaitedTokens int // calls of RefreshToken that began offline; the commands wait for them

	writer string // identifies the client's numbered updates; empty until the first one
	number uint32 // of the writer's latest update

	awaited  int           // commands that Close waits for
	finished chan struct{} // nil until Close is called; closed once Close has nothing to wait for
}

// A lane exists while a channel has unfinished commands.
type lane struct {
	size      int
	sent      []*command          // unanswered; on a channel, they share a socket and are sorted by order
	heldIn    uint64              // the last pass in which a command of the lane had to wait
	window    int                 // how many commands may be in flight when a numbered update is sent
	streak    int                 // numbered updates that have succeeded since one was rejected
	ephemeral map[string]*command // by key, the ephemeral sets that have never been sent
	urgent    uint64              // order of the latest command that is not an ephemeral set
}

// command is one call of the application.
type command struct {
	// These fields do not change once the command is queued.
	m       *clientv1.ClientMessage
	channel string
	order   uint64
	lane    *lane
	answers *answers // nil unless the command is a streaming RPC
	outcome *outcome

	socket     *socket // nil unless the command is in flight
	id         uint32
	before     renewalMark // from when the command was last sent
	notBefore  time.Time
	refusal    *Error // error 403, after which the command has one more attempt
	isRenewing bool   // the command waits for a new token
	isFinal    bool   // error 403 ends the command
	isBegun    bool   // a streaming RPC has had a response
	isOver     bool   // the command has left the queue

	// These fields serve a numbered update.
	since    *clientv1.Position // the value for retry_since
	lost     error              // set if a transmission may have been applied
	isFenced bool               // its node applies no later update ahead of it
	repeats  int
}

// outcome is the result of a command. Ephemeral sets that replace each other share one.
type outcome struct {
	done   chan struct{} // closed after the other fields have been set
	answer *clientv1.ServerMessage
	err    error
}

func (cmd *command) isWrite() bool { return cmd.m.GetPublish() != nil || cmd.m.GetUpdate() != nil }

// isAwaited reports whether Close waits for the command.
func (cmd *command) isAwaited() bool { return cmd.answers == nil && !cmd.isEphemeral() }

// add appends a new command.
func (q *commands) add(cmd *command) {
	l := q.lanes[cmd.channel]
	if l == nil {
		l = &lane{window: maxUpdates}
		q.lanes[cmd.channel] = l
	}
	q.order++
	l.size++
	cmd.order, cmd.lane = q.order, l
	if cmd.isAwaited() {
		q.awaited++
	}
	if cmd.isEphemeral() {
		q.replaceSet(cmd)
	} else {
		l.urgent = cmd.order
	}
	q.waiting = append(q.waiting, cmd)
}

// withdraw takes a command off its socket or out of the waiting commands.
func (q *commands) withdraw(cmd *command) {
	list := &q.waiting
	if cmd.socket != nil {
		list, cmd.socket = &cmd.lane.sent, nil
	}
	i := slices.Index(*list, cmd)
	*list = slices.Delete(*list, i, i+1)
}

// requeue returns a command that is in flight to its place among the waiting commands.
func (q *commands) requeue(cmd *command) {
	q.withdraw(cmd)
	i, _ := slices.BinarySearchFunc(q.waiting, cmd, func(a, b *command) int { return cmp.Compare(a.order, b.order) })
	q.waiting = slices.Insert(q.waiting, i, cmd)
}

// release forgets a command that is neither waiting nor in flight.
func (q *commands) release(cmd *command) {
	cmd.isOver = true
	cmd.lane.forgetSet(cmd)
	if cmd.lane.size--; cmd.lane.size == 0 {
		delete(q.lanes, cmd.channel)
	}
	if !cmd.isAwaited() {
		return
	}
	if q.awaited--; q.awaited == 0 && q.finished != nil {
		close(q.finished)
	}
}

// report releases a command and gives its caller the result.
func (q *commands) report(cmd *command, answer *clientv1.ServerMessage, err error) {
	q.release(cmd)
	cmd.outcome.answer, cmd.outcome.err = answer, err
	close(cmd.outcome.done)
	if cmd.answers != nil {
		cmd.answers.add(answer, err)
	}
}

// finish ends a command that is waiting or in flight.
func (q *commands) finish(cmd *command, answer *clientv1.ServerMessage, err error) {
	refused, _ := err.(*Error)
	mayHaveRun := cmd.socket != nil && (refused == nil || refused.Code >= 500)
	q.withdraw(cmd)
	q.report(cmd, answer, err)
	if mayHaveRun && cmd.isWrite() {
		q.overtake(cmd)
	}
}

// overtake denies the earlier writes of a channel a second attempt, because cmd may have taken effect.
func (q *commands) overtake(cmd *command) {
	isOvertaken := func(earlier *command) bool {
		return earlier.lane == cmd.lane && earlier.isWrite() && !earlier.isFenced
	}
	var refused []*command
	for _, list := range [][]*command{cmd.lane.sent, q.waiting} {
		for _, earlier := range list {
			if earlier.order > cmd.order {
				break
			}
			if !isOvertaken(earlier) {
				continue
			}
			earlier.isFinal = true
			if earlier.refusal != nil && earlier.socket == nil {
				refused = append(refused, earlier)
			}
		}
	}
	for _, earlier := range refused {
		q.finish(earlier, nil, cmp.Or(earlier.lost, error(earlier.refusal)))
	}
}

// failWaiting ends the commands that are not in flight. The error "sent" is for updates that may have
// been applied, and nil selects the error with which their response was lost.
func (q *commands) failWaiting(unsent, sent error) {
	for _, cmd := range q.waiting {
		if cmd.lost != nil {
			q.report(cmd, nil, cmp.Or(sent, cmd.lost))
		} else {
			q.report(cmd, nil, markUnsent(unsent))
		}
	}
	q.waiting = nil
}

// failAll ends every command, with the error "sent" if it may have been executed.
func (q *commands) failAll(unsent, sent error) {
	q.failWaiting(unsent, sent)
	for _, l := range q.lanes {
		for _, cmd := range l.sent {
			cmd.socket.cancelPending(cmd.id)
			cmd.socket = nil
			q.report(cmd, nil, sent)
		}
	}
}

// sendCommands sends the commands that no longer have to wait. It never blocks.
func (c *Client) sendCommands() {
	q, s := &c.commands, c.readySocket()
	if len(q.waiting) == 0 || s == nil || s.isRefreshing || q.awaitedTokens > 0 || s.congested.Load() {
		return
	}
	q.pass++
	isStopped := false
	q.waiting = slices.DeleteFunc(q.waiting, func(cmd *command) bool {
		if isStopped || cmd.lane.heldIn == q.pass {
			return false
		}
		if cmd.channel != "" && c.mustWait(cmd, s) {
			cmd.lane.heldIn = q.pass
			return false
		}
		err := c.transmit(cmd, s)
		if isStopped = errors.Is(err, errUnsent); err != nil && !isStopped {
			q.report(cmd, nil, cmp.Or(cmd.lost, err))
		}
		return !isStopped
	})
}

// sendCommandsAfter calls sendCommands after the delay, or earlier.
func (c *Client) sendCommandsAfter(delay time.Duration) {
	q, now := &c.commands, time.Now()
	if q.due.After(now) && !q.due.After(now.Add(delay)) {
		return
	}
	q.due = now.Add(delay)
	if q.timer == nil {
		q.timer = time.AfterFunc(delay, c.resumeCommands)
		return
	}
	q.timer.Reset(delay)
}

// mustWait reports whether the first waiting command of a channel cannot be sent on s yet.
func (c *Client) mustWait(cmd *command, s *socket) bool {
	if sent := cmd.lane.sent; len(sent) > 0 {
		if last := sent[len(sent)-1]; last.socket != s || last.order > cmd.order {
			return true
		}
	}
	sub := c.subs[cmd.channel]
	switch {
	case cmd.isRenewing:
		return true
	case cmd.m.GetUpdate() == nil:
		return sub != nil && sub.isStartingOn(s)
	case sub != nil && sub.state != nil && sub.broken:
		return true // ephemeral keys and cancellations require the subscription
	}
	delay := time.Until(cmd.notBefore)
	if cmd.isEphemeral() {
		delay = s.spareDelay(time.Now(), cmd.lane.urgent > cmd.order)
	} else if len(cmd.lane.sent) >= cmd.lane.window {
		return true
	}
	if delay > 0 {
		c.sendCommandsAfter(delay)
	}
	return delay > 0
}

// isStartingOn reports whether a subscribe command is under way that the channel's commands must follow.
// A subscription that loads history starts at a position, so it includes what is published meanwhile.
func (s *Subscription) isStartingOn(on *socket) bool {
	loadsHistory := s.history > 0 && !s.granted
	return !loadsHistory && (on.phases[s] == idle || on.phases[s].isPending())
}

// transmit passes a waiting command to s. After errUnsent, the command has to keep waiting.
func (c *Client) transmit(cmd *command, s *socket) error {
	if cmd.m.GetUpdate() != nil && !cmd.isEphemeral() {
		if err := c.numberUpdate(cmd, s); err != nil {
			return err
		}
	}
	cmd.before = c.renewals.mark()
	id, err := s.trySend(cmd.m, func(m *clientv1.ServerMessage, err error) { c.handleResponse(cmd, s, m, err) })
	if err != nil {
		return err
	}
	cmd.socket, cmd.id = s, id
	cmd.lane.sent = append(cmd.lane.sent, cmd)
	cmd.lane.forgetSet(cmd)
	return nil
}
