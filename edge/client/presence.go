package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	clientv1 "hawser/proto/client/v1"

	"hawser/proto/names"
)

// Member is a session that is subscribed to a channel.
type Member struct {
	Session string
	User    string     // user ID; empty for an anonymous client
	Claims  Claims     // public claims from the member's token, if any
	Data    MemberData // data that the member has set for the channel, if any
}

// Presence lists the members of a channel.
type Presence struct {
	Members []Member // the first 1000 members, sorted by session ID
	Total   int      // number of members, including those not listed
	Users   int      // number of distinct users, with each anonymous session counted as one
}

// Presence returns the members of a channel. The client must be allowed to subscribe to the
// channel. It needs an active subscription only if a hook authorizes the channel.
//
// Presence returns an *Error with code 403 if presence is disabled for the channel. The
// code is 503 if presence is temporarily unavailable. Other errors are the same as for
// Publish. A failed request is safe to retry.
func (c *Client) Presence(ctx context.Context, channel string) (Presence, error) {
	if err := names.CheckChannel(channel); err != nil {
		return Presence{}, fmt.Errorf("client: presence: %w", err)
	}
	m, err := c.call(ctx, presenceOf(channel))
	if err != nil {
		return Presence{}, err
	}
	p := Presence{Total: int(m.GetPresence().GetTotal()), Users: int(m.GetPresence().GetUsers())}
	for _, member := range m.GetPresence().GetMembers() {
		p.Members = append(p.Members, memberOf(member))
	}
	return p, nil
}

func presenceOf(channel string) *clientv1.ClientMessage {
	return &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Presence{Presence: &clientv1.GetPresence{Channel: channel}}}
}

func memberOf(m *clientv1.Member) Member {
	return Member{m.GetSession(), m.GetUser(), Claims(m.GetClaims()), MemberData(m.GetData())}
}

// wantsPresence reports whether the subscription has a callback for its members.
func (s *Subscription) wantsPresence() bool {
	return s.onJoin != nil || s.onLeave != nil || s.onChange != nil
}

// handleMemberList handles the response to an internal presence request. It runs on
// readLoop. The server preserves the order of this response relative to join and leave
// events, so later events can be applied to the list. After a permanent error, the
// subscription continues without join and leave events.
func (c *Client) handleMemberList(s *socket, sub *Subscription, p *clientv1.Presence, err error) {
	if err == nil {
		c.queue.push(func() func() { return c.diffMembers(s, sub, p) })
		return
	}
	var refused *Error
	if !errors.As(err, &refused) {
		return // the connection ended
	}
	c.mu.Lock()
	if refused.Temporary {
		s.presencePhases[sub] = rests
	}
	report := !refused.Temporary && !sub.presenceDisabled
	sub.presenceDisabled = sub.presenceDisabled || report
	c.mu.Unlock()
	if report {
		c.warningLogger().Warn("server rejected the client's presence request; join and leave events will not be reported", "channel", sub.channel, "err", refused)
	}
}

// diffMembers compares a member list with the members already reported to the application,
// and returns a callback that reports the differences. If the list is truncated, members
// that are missing from it are not reported as having left.
func (c *Client) diffMembers(s *socket, sub *Subscription, p *clientv1.Presence) func() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if sub.ended || sub.source != s {
		return nil
	}
	s.presencePhases[sub] = live
	there := make(map[string]bool, len(p.GetMembers()))
	var joined, left, changed []Member
	for _, m := range p.GetMembers() {
		there[m.GetSession()] = true
		if old, told := sub.members[m.GetSession()]; !told {
			joined = append(joined, memberOf(m))
		} else if string(old.Data) != string(m.GetData()) {
			changed = append(changed, memberOf(m))
		}
	}
	for session, member := range sub.members {
		if !there[session] && int(p.GetTotal()) == len(there) {
			left = append(left, member)
		}
	}
	slices.SortFunc(left, func(a, b Member) int { return cmp.Compare(a.Session, b.Session) })
	return sub.updateMembers(left, joined, changed)
}

// handleJoinLeave handles a join or leave event. Events that arrive before the member list
// are ignored, because the list already reflects those changes.
func (c *Client) handleJoinLeave(s *socket, channel string, m *clientv1.Member, joined bool) func() {
	c.mu.Lock()
	defer c.mu.Unlock()
	sub := c.subs[channel]
	if sub == nil || sub.source != s || s.presencePhases[sub] != live {
		return nil
	}
	switch member, told := sub.members[m.GetSession()]; {
	case told == joined:
		return nil
	case joined:
		return sub.updateMembers(nil, []Member{memberOf(m)}, nil)
	default:
		return sub.updateMembers([]Member{member}, nil, nil)
	}
}

// updateMembers applies changes to the subscription's member set and returns a callback
// that reports them, or nil. If too many events are waiting, the changes are merged until the
// handlers have caught up. The caller must hold client.mu.
func (s *Subscription) updateMembers(left, joined, changed []Member) func() {
	c := s.client
	if s.members == nil {
		s.members = make(map[string]Member)
	}
	var run func()
	switch {
	case s.reportedMembers != nil:
	case c.isFull(&s.memberEvents):
		c.stats.Stalls++
		s.reportedMembers, run = maps.Clone(s.members), s.reportMergedMembers
	default:
		run = c.charge(&s.memberEvents, 0, func() { s.reportMembers(left, joined, changed) })
	}
	for _, m := range left {
		delete(s.members, m.Session)
	}
	for _, m := range slices.Concat(joined, changed) {
		s.members[m.Session] = m
	}
	return run
}

// reportMergedMembers reports how the members differ from the reported ones. It runs on the dispatch goroutine.
func (s *Subscription) reportMergedMembers() {
	var left, joined, changed []Member
	s.client.mu.Lock()
	for _, session := range slices.Sorted(maps.Keys(s.reportedMembers)) {
		if _, stays := s.members[session]; !stays {
			left = append(left, s.reportedMembers[session])
		}
	}
	for _, session := range slices.Sorted(maps.Keys(s.members)) {
		m := s.members[session]
		if old, told := s.reportedMembers[session]; !told {
			joined = append(joined, m)
		} else if old.Data != m.Data {
			changed = append(changed, m)
		}
	}
	s.reportedMembers = nil
	s.client.mu.Unlock()
	s.reportMembers(left, joined, changed)
}

// reportMembers calls the member callbacks. It runs on the dispatch goroutine.
func (s *Subscription) reportMembers(left, joined, changed []Member) {
	report := func(callback func(context.Context, Member), members []Member) {
		for _, m := range members {
			if callback != nil && !s.client.closeCalled.Load() {
				callback(s.client.life, m)
			}
		}
	}
	report(s.onLeave, left)
	report(s.onJoin, joined)
	report(s.onChange, changed)
}
