package session

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
)

// FuzzSession sends a session an arbitrary sequence of events. These include commands,
// results in any order, unsolicited results, disconnects and a socket close at any time.
// The session must not panic. It must emit Ended exactly once, followed only by writes, emit
// Close at most once, and release exactly the channels that it acquired. It must execute every
// approved publication, unless the backend has removed the client. A client without
// permission to publish must only be able to cancel keys.
func FuzzSession(f *testing.F) {
	f.Add([]byte{0, 20, 21, 2, 22, 10, 6, 22, 30})
	f.Add([]byte{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 20, 20, 20, 20})
	f.Add([]byte{0, 20, 20, 2, 3, 18, 2, 18, 20, 20, 20, 20, 30, 2})
	f.Add([]byte{0, 20, 20, 2, 2, 2, 19, 25, 18, 24, 20, 31, 0, 20, 24})
	f.Add([]byte{0, 20, 20, 4, 36, 20, 32, 20, 33, 34, 3, 10, 34, 33, 6, 31})
	f.Add([]byte{0, 20, 20, 39, 20, 40, 42, 20, 41, 43, 20, 20, 44, 31}) // updates and member data
	f.Fuzz(func(t *testing.T, script []byte) {
		newSessionFuzz(t).run(script)
	})
}

// sessionFuzz simulates the connection's actor and tracks the session's effects.
type sessionFuzz struct {
	story
	answers []Event        // results not yet delivered to the session, in request order
	holding map[string]int // number of unreleased acquisitions, by channel
	joined  map[string]bool
	asked   map[uint32]*clientv1.Operation // the operation that the publish hook has received, by ticket
	denied  map[*clientv1.Operation]bool   // the operations that the publish hook has denied
	decided map[*clientv1.Operation]bool   // the operations whose decision the session has received
	waiting map[uint32]bool                // the tickets of the publications that have no decision
	owes    int                            // number of approved publications that have not been executed
	removed bool
	opened  int
	ended   int
	closed  int
	wanted  int // number of backend changes that have not completed
}

func newSessionFuzz(t *testing.T) *sessionFuzz {
	s := &sessionFuzz{
		story:   story{t: t, config: DefaultConfig(), now: time.Unix(1_800_000_000, 0)},
		holding: make(map[string]int),
		joined:  make(map[string]bool),
		waiting: make(map[uint32]bool),
		asked:   make(map[uint32]*clientv1.Operation),
		denied:  make(map[*clientv1.Operation]bool),
		decided: make(map[*clientv1.Operation]bool),
	}
	s.config.Node = "n1"
	s.config.MaxChannels = 3
	s.config.MaxRPCInFlight = 2
	s.config.RateMessages = 50
	s.config.RateBurst = 20
	s.rules = []Rule{
		{Pattern: "c0", Subscribe: ByToken},
		{Pattern: "c4", Subscribe: ByApp, Publish: ByApp, Presence: true},
		{Pattern: "s0", Class: channelrule.State, Subscribe: ByApp, Publish: ByApp, Presence: true},
		{Pattern: "s1", Class: channelrule.State, Subscribe: Allow, Publish: Refuse, Presence: true},
		{Pattern: "s2", Class: channelrule.State, Subscribe: Allow, Publish: Allow},
		{Pattern: ">", Subscribe: Allow, Publish: Allow},
	}
	s.begin()
	return s
}

func (s *sessionFuzz) run(script []byte) {
	for _, b := range script {
		if e := s.event(b%45, int(b/45)); e != nil {
			s.step(e)
		}
	}
	s.step(SocketClosed{Code: cause.PeerLost})
	s.step(SocketClosed{Code: cause.PeerLost})
	for len(s.answers) > 0 {
		s.step(s.owed(0, false))
	}
	if s.wanted != 0 {
		s.t.Errorf("%d wishes of the application are not settled, want none", s.wanted)
	}
	if s.owes < 0 || s.owes > 0 && !s.removed {
		s.t.Errorf("%d approved publications were not executed", s.owes)
	}
	if s.ended != 1 {
		s.t.Errorf("ended %d times, want 1", s.ended)
	}
	if len(s.holding) != 0 {
		s.t.Errorf("still holding %v", s.holding)
	}
}

func (s *sessionFuzz) event(kind byte, arg int) Event {
	channel := fmt.Sprint("c", arg%5)
	switch kind {
	case 0:
		return s.frame("connect#1 token=t resume=r")
	case 1:
		return s.frame("connect#1 token=t + subscribe#2 " + channel + " + ping#3")
	case 2, 3:
		return s.frame("subscribe#4 " + channel)
	case 4, 5:
		return s.frame(fmt.Sprintf("subscribe#4 %s since=a1/%d", channel, arg))
	case 6, 7, 8:
		return s.frame("unsubscribe#5 " + channel)
	case 9:
		return s.frame("subscribe#6 " + channel + " + unsubscribe#7 " + channel + " + subscribe#8 " + channel)
	case 10:
		return s.frame(fmt.Sprintf("publish#%d %s data=1", arg, channel))
	case 11:
		return s.frame("rpc#9 svc.op data=1 + rpc#10 svc.op data=1")
	case 12:
		return s.frame("refresh#11 token=t")
	case 13:
		return s.frame("ping#12 + unknown#13")
	case 14:
		return s.frame("empty-frame")
	case 15:
		if arg%2 == 1 {
			return PongFrame{Now: s.now}
		}
		return PingFrame{Now: s.now}
	case 16:
		s.now = s.now.Add(time.Duration(arg) * time.Second)
		return nil
	case 17, 18, 19, 20, 21, 22, 23:
		if len(s.answers) > 0 {
			return s.owed(arg%len(s.answers), kind == 19)
		}
		return nil
	case 24: // an unsolicited or outdated result
		return Acquired{Channel: channel, Attempt: uint32(arg + 100), Err: statusError(503)}
	case 25:
		return Responded{ID: 1}
	case 26:
		return Verified{ID: 1, Identity: Identity{User: "eve"}}
	case 27:
		return Opened{ID: 1, Session: "other"}
	case 28:
		return Published{ID: uint32(arg)}
	case 29:
		return Verified{ID: 1, Refresh: true, Err: statusError(401)}
	case 30:
		if arg == 0 {
			return Disconnect{Code: cause.Kicked}
		}
	case 31:
		if arg == 0 {
			return SocketClosed{Code: cause.ClientGone}
		}
	case 32:
		return s.refusal(channel, arg)
	case 33:
		return Fenced{}
	case 34:
		return Move{Move: &clientv1.Move{Url: "wss://n2", WithinMs: uint32(arg)}, Stay: arg%2 == 0}
	case 35:
		return JoinFailed{ID: 9, Channel: channel, Attempt: uint32(arg + 100), Err: statusError(503)}
	case 36:
		s.wanted++
		return ServerSubscribe{Ticket: 1, Channel: channel}
	case 37:
		s.wanted++
		return ServerUnsubscribe{Ticket: 2, Channel: channel}
	case 38:
		s.wanted++
		return ServerRefresh{Ticket: 3, Claims: []byte(`{"a":1}`), Now: s.now}
	case 39, 40, 41, 42, 43:
		return Received{Now: s.now, Bytes: 10, Messages: []*clientv1.ClientMessage{stateCommand(kind-39, arg)}}
	case 44:
		return Updated{ID: uint32(arg)}
	}
	return nil
}

// stateCommand returns a command that involves a state channel or member data.
func stateCommand(kind byte, arg int) *clientv1.ClientMessage {
	m, channel := &clientv1.ClientMessage{Id: uint32(arg)}, []string{"s0", "s1", "s2", "s0", "s1", "c4"}[arg]
	update := func(op *clientv1.Operation) {
		m.Body = &clientv1.ClientMessage_Update{
			Update: &clientv1.Update{Channel: channel, Ops: []*clientv1.Operation{op}},
		}
	}
	switch kind {
	case 0:
		m.Id = 14
		m.Body = &clientv1.ClientMessage_Subscribe{Subscribe: &clientv1.Subscribe{Channel: channel, Data: []byte("1")}}
	case 1:
		update(&clientv1.Operation{Op: "set", Key: "k", Data: []byte("1"), Ephemeral: arg > 2})
	case 2:
		update(&clientv1.Operation{Op: "end", Key: "k", Status: "cancelled"})
	case 3:
		m.Body = &clientv1.ClientMessage_Member{
			Member: &clientv1.SetMember{Channel: channel, Data: []byte([]string{"2", "null"}[arg%2])},
		}
	case 4:
		m.Id, m.Body = 15, &clientv1.ClientMessage_Unsubscribe{Unsubscribe: &clientv1.Unsubscribe{Channel: channel}}
	}
	return m
}

// refusal may return a JoinFailed event if the session has joined the channel. Otherwise it
// returns nil.
func (s *sessionFuzz) refusal(channel string, arg int) Event {
	i := s.session.findSubscription(channel)
	if i < 0 || !s.session.subs[i].joined || arg%2 == 0 {
		return nil
	}
	return JoinFailed{
		ID:      s.session.subs[i].id,
		Channel: channel,
		Attempt: s.session.subs[i].attempt,
		Err:     statusError(503),
	}
}

// owed removes and returns the pending result at index i. If fail is true, the result
// carries an error.
func (s *sessionFuzz) owed(i int, fail bool) Event {
	e := s.answers[i]
	s.answers = slices.Delete(s.answers, i, i+1)
	if !fail {
		return e
	}
	switch e := e.(type) {
	case Decided:
		e.Err, s.denied[s.asked[e.Ticket]] = statusError(403), true
		return e
	case Acquired:
		e.Err = statusError(503)
		return e
	case Verified:
		e.Err = statusError(401)
		return e
	case Opened:
		e.Err = statusError(503)
		return e
	case Responded:
		e.Err = statusError(503)
		return e
	case Updated:
		e.Err = statusError(503)
		return e
	}
	return e
}

func (s *sessionFuzz) step(e Event) {
	before, superseded := s.session.phase, s.session.superseded
	switch e := e.(type) {
	case Decided:
		s.decided[s.asked[e.Ticket]] = true
		if s.waiting[e.Ticket] && e.Err == nil {
			s.owes++
		}
	case Disconnect, ServerUnsubscribe:
		s.removed = true
	}
	for _, effect := range s.session.Step(e, nil) {
		if _, ok := effect.(ChangeDone); ok {
			s.wanted--
			continue
		}
		_, isCommand := e.(Received)
		isLate := isCommand && (superseded || before >= phaseClosing)
		switch effect := effect.(type) {
		case Publish:
			if isLate {
				s.t.Errorf("%v by a session that has moved or closed", effect)
			}
			if effect.Approved {
				s.owes--
			}
		case Update:
			s.checkUpdate(effect, isLate)
		case Ended:
		default:
			if before >= phaseClosing {
				s.t.Errorf("%T after the close frame or the end", effect)
			}
		}
		s.note(effect)
	}
	if s.session.phase < before {
		s.t.Errorf("phase went back from %d to %d", before, s.session.phase)
	}
	if t := s.session.transient; t != nil && s.session.phase == phaseOpen {
		for channel := range t.memberData {
			if i := s.session.findSubscription(channel); i < 0 || s.session.subs[i].joined {
				s.t.Errorf("member data of %s is kept without a subscription that is starting", channel)
			}
		}
	}
}

// checkUpdate checks the authorization of an update.
func (s *sessionFuzz) checkUpdate(e Update, isLate bool) {
	rule, _ := s.session.config.rule(e.Update.Channel)
	isRefused := func() bool { return rule.Publish == Refuse || s.denied[e.Update.Ops[0]] }
	switch {
	case isLate || !rule.IsState():
		s.t.Errorf("%v by a session that has moved, or on a channel without state", e)
	case rule.Publish == ByApp && !s.decided[e.Update.Ops[0]]:
		s.t.Errorf("%v without a decision of the backend", e)
	case e.CancelOnly && e.Update.Ops[0].Status != "cancelled", !e.CancelOnly && isRefused():
		s.t.Errorf("%v without permission to publish", e)
	}
}

func (s *sessionFuzz) release(channel string) {
	s.holding[channel]--
	if s.holding[channel] < 0 {
		s.t.Errorf("%s released without being held", channel)
	}
	if s.holding[channel] == 0 {
		delete(s.holding, channel)
	}
}

func (s *sessionFuzz) note(effect Effect) {
	switch e := effect.(type) {
	case Authenticate:
		s.answers = append(s.answers, Verified{
			ID:       e.ID,
			Refresh:  e.Refresh,
			Now:      s.now,
			Identity: Identity{Subscribe: []string{"c0"}},
		})
	case Open:
		s.opened++
		if s.opened > 1 {
			s.t.Error("opened twice")
		}
		s.answers = append(s.answers, Opened{ID: e.ID, Session: "s"})
	case RequestDecision:
		if len(e.Ops) > 0 {
			s.asked[e.Ticket] = e.Ops[0]
		}
		s.waiting[e.Ticket] = !e.Subscribe && len(e.Ops) == 0
		s.answers = append(s.answers, Decided{Ticket: e.Ticket})
	case Update:
		s.answers = append(s.answers, Updated{ID: e.ID})
	case EnterPresence:
		if !s.joined[e.Channel] {
			s.t.Errorf("member of %s without a subscription", e.Channel)
		}
	case Acquire:
		s.holding[e.Channel]++
		if s.holding[e.Channel] > 1 {
			s.t.Errorf("%s acquired twice", e.Channel)
		}
		s.answers = append(s.answers, Acquired{
			Channel:   e.Channel,
			Attempt:   e.Attempt,
			Since:     e.Since,
			Selection: e.Selection,
		})
	case Release:
		s.release(e.Channel)
		delete(s.joined, e.Channel)
	case AwaitMove:
		if !s.session.moving {
			s.t.Error("a deadline for a session that does not move")
		}
	case Join:
		if s.joined[e.Channel] || s.holding[e.Channel] != 1 {
			s.t.Errorf("%s joined twice, or without interest", e.Channel)
		}
		s.joined[e.Channel] = true
	case Leave:
		delete(s.joined, e.Channel)
	case Publish:
		s.answers = append(s.answers, Published{ID: e.ID})
	case Request:
		s.answers = append(s.answers, Responded{ID: e.ID})
	case Close:
		s.closed++
		if s.closed > 1 {
			s.t.Error("closed twice")
		}
	case Ended:
		s.ended++
		for _, channel := range e.Channels {
			s.release(channel)
		}
	}
	if n := len(s.holding); n > s.session.config.MaxChannels {
		s.t.Errorf("holding %d channels", n)
	}
}
