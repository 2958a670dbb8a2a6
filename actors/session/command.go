package session

import clientv1 "hawser/proto/client/v1"

// KindOf returns the name of a command for use in metrics and logs.
func KindOf(m *clientv1.ClientMessage) string {
	switch m.Body.(type) {
	case *clientv1.ClientMessage_Connect:
		return "connect"
	case *clientv1.ClientMessage_Subscribe:
		return "subscribe"
	case *clientv1.ClientMessage_Unsubscribe:
		return "unsubscribe"
	case *clientv1.ClientMessage_Publish:
		return "publish"
	case *clientv1.ClientMessage_Rpc:
		return "rpc"
	case *clientv1.ClientMessage_Refresh:
		return "refresh"
	case *clientv1.ClientMessage_Presence:
		return "presence"
	case *clientv1.ClientMessage_Member:
		return "member"
	case *clientv1.ClientMessage_Ping:
		return "ping"
	case *clientv1.ClientMessage_History:
		return "history"
	case *clientv1.ClientMessage_Stream:
		return "stream"
	case *clientv1.ClientMessage_Update:
		return "update"
	}
	return "unknown"
}

// DescribeCommand returns the name and channel of a failed command, given the command's id
// and the event e that caused the failure. The results are empty if e does not identify the
// command.
func DescribeCommand(e Event, id uint32) (command, channel string) {
	switch e := e.(type) {
	case Received:
		for _, m := range e.Messages {
			if m.Id == id {
				return KindOf(m), channelOf(m)
			}
		}
	case Acquired:
		return "subscribe", e.Channel
	case JoinFailed:
		return "subscribe", e.Channel
	case Opened:
		return "connect", ""
	case Published:
		return "publish", e.Channel
	case Updated:
		return "update", e.Channel
	case Responded:
		return "rpc", ""
	case HistoryRead:
		return "history", ""
	}
	return "", ""
}

// DescribeDecision is like DescribeCommand for the command that waits for the decision with the given ticket.
func (s *Session) DescribeDecision(ticket uint32) (command, channel string) {
	if s.transient == nil {
		return "", ""
	}
	for _, q := range s.transient.decisions {
		switch {
		case q.ticket != ticket:
		case q.subscribe != nil:
			return "subscribe", q.channel
		case q.update != nil:
			return "update", q.channel
		default:
			return "publish", q.channel
		}
	}
	return "", ""
}

// PendingDecisions returns the commands that are waiting for the backend to authorize them.
// Only the id, the kind and the channel of each command are guaranteed to be set.
func (s *Session) PendingDecisions() (commands []*clientv1.ClientMessage) {
	if s.transient == nil {
		return nil
	}
	for _, q := range s.transient.decisions {
		m := &clientv1.ClientMessage{Id: q.id, Body: &clientv1.ClientMessage_Publish{Publish: &clientv1.Publish{Channel: q.channel}}}
		if q.subscribe != nil {
			m.Body = &clientv1.ClientMessage_Subscribe{Subscribe: q.subscribe}
		}
		if q.update != nil {
			m.Body = &clientv1.ClientMessage_Update{Update: q.update}
		}
		commands = append(commands, m)
	}
	return commands
}

// channelOf returns the channel that a command refers to, or "" if there is none.
func channelOf(m *clientv1.ClientMessage) string {
	switch body := m.Body.(type) {
	case *clientv1.ClientMessage_Subscribe:
		return body.Subscribe.GetChannel()
	case *clientv1.ClientMessage_Unsubscribe:
		return body.Unsubscribe.GetChannel()
	case *clientv1.ClientMessage_Publish:
		return body.Publish.GetChannel()
	case *clientv1.ClientMessage_Update:
		return body.Update.GetChannel()
	case *clientv1.ClientMessage_History:
		return body.History.GetChannel()
	case *clientv1.ClientMessage_Presence:
		return body.Presence.GetChannel()
	case *clientv1.ClientMessage_Member:
		return body.Member.GetChannel()
	}
	return ""
}
