package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
	"hawser/cluster/fabric/status"
	"hawser/edge/node/config"
	clusterv1 "hawser/proto/cluster/v1"
)

// channelTopic is a ChannelAsk, answered with a ChannelAnswer.
const channelTopic = ".channel"

// ownChannel returns what this node has of a channel.
func (r *Registry) ownChannel(ask *clusterv1.ChannelAsk) *clusterv1.ChannelAnswer {
	listeners, at := r.System.Listeners(ask.GetTenant(), ask.GetChannel())
	answer := &clusterv1.ChannelAnswer{Node: r.Node, Subscribers: uint64(listeners), ReadSeq: at.GetSeq()}
	if rule := ruleOf(r.Config(), ask.GetChannel()); rule != nil {
		answer.Rule = ruleText(rule)
	}
	return answer
}

// stateOf returns what the connection of a session here has; nil when it has gone.
func (r *Registry) stateOf(tenant, session string) *clusterv1.SessionState {
	s, ok := r.System.Inspect(tenant, session)
	if !ok {
		return nil
	}
	return &clusterv1.SessionState{Channels: s.Channels, CatchingUp: s.CatchingUp, OutboxBytes: uint64(s.OutboxBytes), Dropped: uint64(s.Dropped)}
}

func sessionStateOf(s *clusterv1.SessionState) *api.SessionState {
	if s == nil {
		return nil
	}
	return &api.SessionState{Channels: append([]string{}, s.GetChannels()...), CatchingUp: s.GetCatchingUp(),
		OutboxBytes: s.GetOutboxBytes(), Dropped: s.GetDropped()}
}

// ruleOf returns the rule that decides about a channel; nil when none matches.
func ruleOf(c config.Config, channel string) *api.ChannelRule {
	r, number := c.RuleOf(channel)
	if number == 0 {
		return nil
	}
	return &api.ChannelRule{Number: number, Pattern: r.Pattern, Subscribe: string(r.Subscribe), Publish: string(r.Publish),
		PublishTo: string(r.PublishTo), Class: string(r.Class), Slow: string(r.Slow), Presence: r.Presence,
		HistoryMessages: r.HistoryMessages, HistorySeconds: uint64(r.HistoryAge / time.Second)}
}

// ruleText returns what decides in a rule, to compare those of two nodes.
func ruleText(r *api.ChannelRule) string {
	return fmt.Sprintf("%s: subscribe %s, publish %s to %s, class %s", r.Pattern, r.Subscribe, r.Publish, r.PublishTo, r.Class)
}

var _ admin.Channels = (*Registry)(nil)

// Channel implements admin.Channels.
func (r *Registry) Channel(ctx context.Context, tenant, channel string) (*api.Channel, error) {
	cfg := r.Config()
	c := &api.Channel{Tenant: tenant, Channel: channel, Subject: cfg.Subject(tenant, channel), Rule: ruleOf(cfg, channel),
		Nodes: []api.ChannelNode{}, Notes: []string{}}
	byNode, unanswered := askAll(ctx, r, r.nodes(), channelTopic, &clusterv1.ChannelAsk{Tenant: tenant, Channel: channel}, decode[*clusterv1.ChannelAnswer])
	c.Unanswered = unanswered
	answers := slices.SortedFunc(maps.Values(byNode), func(a, b *clusterv1.ChannelAnswer) int { return cmp.Compare(a.GetNode(), b.GetNode()) })
	for _, a := range answers {
		c.Nodes = append(c.Nodes, api.ChannelNode{Node: a.GetNode(), Subscribers: a.GetSubscribers(), ReadSeq: a.GetReadSeq()})
		c.Subscribers += a.GetSubscribers()
	}
	var lost error
	if c.Rule != nil && c.Rule.Class == string(config.History) {
		c.History, lost = r.kept(ctx, tenant, channel)
	}
	c.Notes = append(c.Notes, notesOn(c, answers, lost, r.Fabric.Forwards(channel))...)
	return c, nil
}

// kept returns what the stream has of a channel.
func (r *Registry) kept(ctx context.Context, tenant, channel string) (*api.ChannelHistory, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	k, err := r.Fabric.Kept(ctx, tenant, channel)
	if err != nil {
		return nil, err
	}
	h := &api.ChannelHistory{Stream: k.Stream, Messages: k.Messages, FirstSeq: k.FirstSeq, LastSeq: k.LastSeq}
	if k.Messages > 0 {
		h.FirstTime, h.LastTime = &k.FirstTime, &k.LastTime
	}
	return h, nil
}

// notesOn returns reasons why a client may get nothing of c. lost is why its stream
// did not answer; forwarded is set where its other subject works too.
func notesOn(c *api.Channel, answers []*clusterv1.ChannelAnswer, lost error, forwarded bool) (notes []string) {
	note := func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) }
	if c.Rule == nil {
		note("no rule of channels matches it: clients are told unknown channel; add a rule to the configuration of every node")
		return notes
	}
	switch c.Rule.Subscribe {
	case string(config.Refuse):
		note("its rule lets no client subscribe")
	case string(config.ByApp):
		note("only clients that the application allows may subscribe: see hooks.url")
	case string(config.ByToken):
		note("only clients whose token grants it may subscribe: hawser token check shows what a token grants")
	}
	var status *status.Error
	if errors.As(lost, &status) {
		note("nothing can be kept or delivered now: %s", status.Message)
	}
	for _, a := range answers {
		if own := ruleText(c.Rule); a.GetRule() != own {
			note("%s goes by another rule (%s): give all nodes one configuration", a.GetNode(), cmp.Or(a.GetRule(), "none matches"))
		}
		if c.History != nil && a.GetReadSeq() > 0 && a.GetReadSeq() < c.History.LastSeq {
			note("%s has read up to %d of %d: if that stays so, see its log", a.GetNode(), a.GetReadSeq(), c.History.LastSeq)
		}
	}
	if c.Subscribers == 0 && len(c.Unanswered) == 0 {
		note("no client is subscribed")
	}
	if !forwarded {
		note("what is published to %s reaches nobody: %s is the subject", otherSubject(c), c.Subject)
	}
	return notes
}

// otherSubject is the one that applications take by mistake.
func otherSubject(c *api.Channel) string {
	was, is := ".fire.", ".pub."
	if c.Rule.Class == string(config.History) {
		was, is = is, was
	}
	return strings.Replace(c.Subject, was, is, 1)
}
