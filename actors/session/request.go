package session

import (
	"cmp"
	"fmt"
	"slices"
	"unicode/utf8"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/names"
	"hawser/proto/support/channelrule"
	"hawser/proto/tags"
	"hawser/proto/trace"
)

func (s *Session) publish(m *clientv1.ClientMessage, out []Effect) []Effect {
	id, p := m.Id, m.GetPublish()
	channel := p.GetChannel()
	if err := names.CheckChannel(channel); err != nil {
		return append(out, errorReply(id, 400, err.Error(), false))
	}
	rule, known := s.config.rule(channel)
	switch {
	case !known:
		return append(out, s.rejectUnknownChannel(id, channel))
	case rule.IsState():
		return append(out, rejectOnState(id, `"publish"`, `use "update"`))
	case rule.Publish != channelrule.ByApp && !s.mayPublish(rule, channel) && !(rule.Publish == channelrule.ByToken && s.PermitOf(channel).Publish):
		return append(out, s.denyPublish(rule, id, "publishing to", channel))
	case len(p.GetTags()) > 0 && !rule.Tags:
		return append(out, errorReply(id, 403, "the channel's rule does not allow clients to set tags", false))
	case rule.Data != channelrule.TextData && codec.IsTooDeep(p.GetData()):
		return append(out, tooDeep(id))
	case rule.Data == channelrule.TextData && !utf8.Valid(p.GetData()):
		return append(out, errorReply(id, 400, "\"data\" must be valid UTF-8, because the channel's rule declares text payloads", false))
	}
	if err := cmp.Or(tags.Check(p.GetTags()), names.CheckEvent(p.GetEvent())); err != nil {
		return append(out, errorReply(id, 400, err.Error(), false))
	}
	if reply, rejected := s.rejectIfDegraded(id, rule); rejected {
		return append(out, reply)
	}
	publish := Publish{ID: id, Destination: rule.PublishTo, Channel: channel, Tags: p.GetTags(), Trace: trace.Join(m.Traceparent, m.Tracestate),
		Event: p.GetEvent(), ExcludeSelf: p.GetExcludeSelf(), Text: rule.Data == channelrule.TextData}
	publish.setData(p.GetData())
	if rule.Sender || rule.PublishTo == channelrule.ToApp {
		publish.From = s.senderIn(channel)
	}
	if byApp := rule.Publish == channelrule.ByApp; byApp || s.isFiltered(false, channel) {
		return s.requestDecision(pendingDecision{id: id, channel: channel, command: m, publish: publish, byApp: byApp, permitted: !byApp}, out)
	}
	return s.writeDirectly(pendingDecision{id: id, channel: channel, command: m, publish: publish}, publish, out)
}

// setData sets the payload that a client or the publish hook has sent.
func (p *Publish) setData(data []byte) {
	if p.Data = data; p.Text {
		p.Data = codec.DecodeText(data)
	}
}

// hookData returns the payload in the form in which the publish hook receives it.
func (p *Publish) hookData() []byte {
	if p.Text {
		return codec.EncodeText(p.Data)
	}
	return p.Data
}

// tooDeep rejects data that is nested too deeply for some JSON parsers.
func tooDeep(id uint32) Reply {
	return errorReply(id, 400, fmt.Sprintf("\"data\" must not be nested more than %d levels deep", codec.MaxDataDepth), false)
}

func (s *Session) handlePublished(e Published, out []Effect) []Effect {
	switch {
	case e.Err != nil:
		return append(out, errorReplyFor(e.ID, e.Err))
	case e.ID == 0:
		return out // the client did not request a reply
	}
	return append(out, Reply{&clientv1.ServerMessage{Id: e.ID, Body: &clientv1.ServerMessage_Published{Published: &clientv1.Published{Position: e.Position}}}})
}

func (s *Session) handleRPC(m *clientv1.ClientMessage, out []Effect) []Effect {
	id, r := m.Id, m.GetRpc()
	if err := names.CheckMethod(r.GetMethod()); err != nil {
		return append(out, errorReply(id, 400, err.Error(), false))
	}
	if s.isBusy() && s.phase != phaseEnded { // see runLastWrites
		return append(out, s.rejectBusy(id))
	}
	if codec.IsTooDeep(r.GetData()) {
		return append(out, tooDeep(id))
	}
	request := Request{ID: id, Method: r.GetMethod(), Path: s.path(), Trace: trace.Join(m.Traceparent, m.Tracestate), Data: r.GetData(), Stream: r.GetStream(),
		Unauthenticated: s.awaitsLogin()}
	if request.Stream == 0 && s.isPaused() {
		return s.delayWrite(pendingDecision{id: id, command: m, start: request, isDirect: true}, out)
	}
	return s.startWrite(request, out)
}

func (s *Session) handleResponded(e Responded, out []Effect) []Effect {
	if s.inFlight == 0 {
		return out // ignore a duplicate result
	}
	reply := &clientv1.ServerMessage{Id: e.ID, Body: &clientv1.ServerMessage_Rpc{Rpc: &clientv1.RpcResult{Data: e.Data, More: e.More}}}
	if e.More {
		return append(out, LargeReply{reply})
	}
	s.inFlight--
	if e.Err != nil {
		return append(out, errorReplyFor(e.ID, e.Err))
	}
	return append(out, Reply{reply})
}

// isBusy reports whether the connection has reached MaxRPCInFlight. RPCs and history
// requests both count toward MaxRPCInFlight, because both wait for another process.
func (s *Session) isBusy() bool {
	n := int(s.inFlight)
	for i := range s.pending() {
		if s.transient.decisions[i].command.GetRpc() != nil {
			n++
		}
	}
	return n >= s.config.MaxRPCInFlight
}

func (s *Session) rejectBusy(id uint32) Reply {
	return errorReply(id, 429, fmt.Sprintf("too many RPC and history requests in flight (limit %d)", s.config.MaxRPCInFlight), true)
}

// Page sizes for history requests, in publications.
const (
	defaultPage = 100 // used if the client specifies no limit
	maxPage     = 1000
)

// handleHistory handles a history command. The client must be subscribed to the channel or be
// allowed to subscribe to it.
func (s *Session) handleHistory(id uint32, q *clientv1.GetHistory, out []Effect) []Effect {
	channel := q.GetChannel()
	if err := names.CheckChannel(channel); err != nil {
		return append(out, errorReply(id, 400, err.Error(), false))
	}
	filter, err := tags.Compile(q.GetFilter())
	if err != nil {
		return append(out, errorReply(id, 400, err.Error(), false))
	}
	rule, known := s.config.rule(channel)
	switch {
	case len(q.GetSince().GetIncarnation()) > maxEpoch:
		return append(out, errorReply(id, 400, "\"since.incarnation\" must be at most 64 bytes long", false))
	case len(q.GetBefore().GetIncarnation()) > maxEpoch:
		return append(out, errorReply(id, 400, "\"before.incarnation\" must be at most 64 bytes long", false))
	case q.GetSince() != nil && q.GetBefore() != nil:
		return append(out, errorReply(id, 400, "\"since\" and \"before\" cannot be used together", false))
	case q.GetSince() != nil && q.GetNewest():
		return append(out, errorReply(id, 400, "\"since\" and \"newest\" cannot be used together", false))
	case !known:
		return append(out, s.rejectUnknownChannel(id, channel))
	case rule.IsState():
		return append(out, rejectOnState(id, `"history"`, "subscribe to receive its keys"))
	case s.withheld(rule, channel).History:
		return append(out, rejectWithheld(id, "history"))
	case !s.mayRead(rule, channel):
		return append(out, s.rejectRead(id, "reading the history of", rule, channel))
	case s.isBusy():
		return append(out, s.rejectBusy(id))
	}
	if reply, rejected := s.rejectIfDegraded(id, rule); rejected {
		return append(out, reply)
	}
	s.inFlight++
	limit := min(q.GetLimit(), maxPage)
	if limit == 0 {
		limit = defaultPage
	}
	return append(out, ReadHistory{ID: id, Filter: filter, Query: &clientv1.GetHistory{Channel: channel, Since: q.GetSince(), Before: q.GetBefore(), Limit: limit,
		Newest: q.GetNewest() || q.GetBefore() != nil}})
}

func (s *Session) handleHistoryRead(e HistoryRead, out []Effect) []Effect {
	if s.inFlight == 0 {
		return out // ignore a duplicate result
	}
	s.inFlight--
	if e.Err != nil {
		return append(out, errorReplyFor(e.ID, e.Err))
	}
	h := e.History
	rule, _ := s.config.rule(h.GetChannel())
	if s.flags&flagAccessEnded != 0 && !s.mayRead(rule, h.GetChannel()) { // the page may be newer than the removal
		return append(out, s.rejectRead(e.ID, "reading the history of", rule, h.GetChannel()))
	}
	if !rule.Sender {
		h = withoutSenders(h)
	}
	if e.Filter != nil {
		h = codec.WithPublications(h, e.Filter.Pick(h.GetPublications()))
	}
	return append(out, LargeReply{&clientv1.ServerMessage{Id: e.ID, Body: &clientv1.ServerMessage_History{History: h}}})
}

// withoutSenders returns h with the sender removed from each publication. It does not
// modify h.
func withoutSenders(h *clientv1.History) *clientv1.History {
	if !slices.ContainsFunc(h.GetPublications(), func(p *clientv1.Publication) bool { return p.GetSender() != nil }) {
		return h
	}
	bare := codec.WithPublications(h, nil)
	for _, p := range h.Publications {
		p = codec.CopyPublication(p)
		p.Sender = nil
		bare.Publications = append(bare.Publications, p)
	}
	return bare
}
