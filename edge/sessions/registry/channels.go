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
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/names"
	"hawser/proto/support/channelrule"
)

// handleChannel returns the state of a channel on this node.
func (r *Registry) handleChannel(ask *clusterv1.ChannelAsk) *clusterv1.ChannelAnswer {
	listeners, at := r.System.Listeners(ask.GetTenant(), ask.GetChannel())
	answer := &clusterv1.ChannelAnswer{Node: r.Node, Subscribers: uint64(listeners), ReadSeq: at.GetSeq()}
	if rule, known := r.Rule(ask.GetTenant(), ask.GetChannel()); known {
		answer.Rule = ruleText(summarizeRule(rule))
	}
	return answer
}

// stateOf returns the state of a session's connection on this node, or nil if the client
// has disconnected.
func (r *Registry) stateOf(tenant, session string) *clusterv1.SessionState {
	s, ok := r.System.Inspect(tenant, session)
	if !ok {
		return nil
	}
	state := &clusterv1.SessionState{Channels: s.Channels, CatchingUp: s.CatchingUp, OutboxBytes: uint64(s.OutboxBytes), Dropped: uint64(s.Dropped)}
	for _, f := range s.Refusals {
		state.Refusals = append(state.Refusals, &clusterv1.RefusedCommand{TimeMs: f.Time.UnixMilli(), Command: f.Command, Channel: f.Channel,
			Code: f.Code, Message: f.Message, Count: uint64(f.Count)})
	}
	return state
}

func sessionStateOf(s *clusterv1.SessionState) *api.SessionState {
	if s == nil {
		return nil
	}
	state := &api.SessionState{Channels: append([]string{}, s.GetChannels()...), CatchingUp: s.GetCatchingUp(),
		OutboxBytes: s.GetOutboxBytes(), Dropped: s.GetDropped()}
	for _, f := range s.GetRefusals() {
		state.Refusals = append(state.Refusals, api.RefusedCommand{Time: time.UnixMilli(f.GetTimeMs()).UTC(), Command: f.GetCommand(), Channel: f.GetChannel(),
			Code: int(f.GetCode()), Message: f.GetMessage(), Count: f.GetCount()})
	}
	return state
}

// summarizeRule returns the fixed fields of a rule in the admin API. New options need no field,
// because they appear in api.Channel.RuleOptions.
func summarizeRule(r channelrule.Rule) *api.ChannelRule {
	return &api.ChannelRule{
		Number:          r.Number,
		Implied:         r.Scope != nil,
		Pattern:         r.Pattern,
		Subscribe:       string(r.Subscribe),
		Publish:         string(r.Publish),
		PublishTo:       string(r.PublishTo),
		Class:           string(r.Class),
		Slow:            string(r.Slow),
		Presence:        r.Presence,
		HistoryMessages: r.HistoryMessages,
		HistorySeconds:  uint64(r.HistoryAge / time.Second),
		Shared:          r.Shared,
		Home:            r.Home,
	}
}

// ruleText formats the main settings of a channel rule. Nodes compare this text to detect
// configuration differences, so the format must be the same in all releases.
func ruleText(r *api.ChannelRule) string {
	return fmt.Sprintf("%s: subscribe %s, publish %s to %s, class %s", r.Pattern, r.Subscribe, r.Publish, r.PublishTo, r.Class)
}

var _ admin.Channels = (*Registry)(nil)

// Channel implements admin.Channels.
func (r *Registry) Channel(ctx context.Context, tenant, channel string) (*api.Channel, error) {
	c := &api.Channel{Tenant: tenant, Channel: channel, Subject: r.Subject(tenant, channel), Nodes: []api.ChannelNode{}, Notes: []string{}}
	rule, known := r.Rule(tenant, channel)
	if known {
		c.Rule = summarizeRule(rule)
		for key, value := range rule.Options {
			c.RuleOptions = append(c.RuleOptions, api.RuleOption{Key: key, Value: value})
		}
	}
	byNode, unanswered := requestAll(ctx, r, r.sessionNodeIDs(), channelCall, &clusterv1.ChannelAsk{Tenant: tenant, Channel: channel})
	c.Unanswered = unanswered
	answers := slices.SortedFunc(maps.Values(byNode), func(a, b *clusterv1.ChannelAnswer) int { return cmp.Compare(a.GetNode(), b.GetNode()) })
	for _, a := range answers {
		c.Nodes = append(c.Nodes, api.ChannelNode{Node: a.GetNode(), Subscribers: a.GetSubscribers(), ReadSeq: a.GetReadSeq()})
		c.Subscribers += a.GetSubscribers()
	}
	var lost error
	switch home := r.homeOf(channel); {
	case !known:
	case home != "":
		c.Notes = append(c.Notes, fmt.Sprintf("the channel is stored in region %s; run this command in that region to see its history or state", home))
		lost = r.checkHome(ctx, c)
	case rule.IsHistory():
		c.History, lost = r.readHistoryInfo(ctx, tenant, channel)
	case rule.IsState():
		c.State, lost = r.readStateInfo(ctx, tenant, channel)
	}
	if rule.IsState() {
		c.Subject = ""
	}
	c.Notes = append(c.Notes, channelNotes(c, answers, lost, r.Fabric.Forwards(channel))...)
	if rule.Presence {
		var err error
		if c.Presence, err = r.countMembers(ctx, tenant, channel); err != nil {
			c.Notes = append(c.Notes, fmt.Sprintf("presence cannot be read at the moment: %v", err))
		}
	}
	return c, nil
}

// checkHome returns an error if a channel cannot be read from the region that stores it.
func (r *Registry) checkHome(ctx context.Context, c *api.Channel) (err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if c.Rule.Class == string(channelrule.State) {
		_, _, err = r.States.Read(ctx, c.Tenant, c.Channel, []string{"any"}) // the key does not have to exist
		return err
	}
	_, err = await(ctx, func(done func(*clientv1.History, error)) {
		r.Broker.History(c.Tenant, &clientv1.GetHistory{Channel: c.Channel, Limit: 1, Newest: true}, done)
	})
	return err
}

// countMembers returns the number of sessions and users that are present in a channel.
func (r *Registry) countMembers(ctx context.Context, tenant, channel string) (*api.ChannelPresence, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return await(ctx, func(done func(*api.ChannelPresence, error)) {
		r.Presence.Members(tenant, channel, func(_ []*clientv1.Member, total, users int, err error) {
			if err != nil {
				done(nil, err)
				return
			}
			done(&api.ChannelPresence{Sessions: total, Users: users}, nil)
		})
	})
}

// readHistoryInfo returns a summary of the history that is stored for a channel.
func (r *Registry) readHistoryInfo(ctx context.Context, tenant, channel string) (*api.ChannelHistory, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	k, err := r.Fabric.Retained(ctx, tenant, channel)
	if err != nil {
		return nil, err
	}
	h := &api.ChannelHistory{Stream: k.Stream, Messages: k.Messages, FirstSeq: k.FirstSeq, LastSeq: k.LastSeq}
	if k.Messages > 0 {
		h.FirstTime, h.LastTime = &k.FirstTime, &k.LastTime
	}
	return h, nil
}

// readStateInfo returns a summary of the keys of a state channel.
func (r *Registry) readStateInfo(ctx context.Context, tenant, channel string) (*api.ChannelState, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	d, err := r.Fabric.States().Describe(ctx, tenant, channel)
	if err != nil {
		return nil, err
	}
	s := &api.ChannelState{Stream: d.Stream, Keys: d.Keys, Streaming: d.Streaming, Bytes: d.Bytes, MaxBytes: d.MaxBytes, Incarnation: d.Position.Incarnation, Seq: d.Position.Seq}
	if !d.Written.IsZero() {
		s.LastTime = &d.Written
	}
	return s, nil
}

// channelNotes returns the possible reasons why a client might not receive messages on
// channel c. The "lost" argument is the error, if any, from reading the channel's history
// or state. The "forwarded" argument is true if the cluster forwards messages from the wrong NATS
// subject (see otherSubject) to the correct subject.
func channelNotes(c *api.Channel, answers []*clusterv1.ChannelAnswer, lost error, forwarded bool) (notes []string) {
	note := func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) }
	if c.Rule == nil {
		note("no channel rule matches, so clients receive an \"unknown channel\" error; add a rule to the configuration of every node")
		return notes
	}
	switch channelrule.Access(c.Rule.Subscribe) {
	case channelrule.Refuse:
		note("the channel rule does not allow clients to subscribe")
	case channelrule.ByApp:
		note("clients can subscribe only if the backend allows it; see hooks.url, or centrifugo.proxies and centrifugo.namespaces")
	case channelrule.ByUser:
		note("only the user %q can subscribe", names.Owner(c.Rule.Pattern, c.Channel))
	case channelrule.ByToken:
		note("clients can subscribe only if their token grants access to the channel; run hawser token check to see which channels a token allows")
		if c.Rule.Implied {
			note("a Pusher client needs a signature from the backend instead of a token")
		}
	}
	if c.Rule.Publish == string(channelrule.ByUser) {
		note("only the user %q and backends can publish", names.Owner(c.Rule.Pattern, c.Channel))
	}
	var status *status.Error
	switch {
	case lost != nil && c.Rule.Class == string(channelrule.State):
		note("the state cannot be read at the moment; run hawser doctor, and check the log of this node: %v", lost)
	case errors.As(lost, &status):
		note("publications cannot be stored or delivered at the moment: %s", status.Message)
	case c.State != nil && c.State.Bytes > c.State.MaxBytes/10*9:
		note("the state takes %d of %d bytes; updates that exceed the limit fail with error 413", c.State.Bytes, c.State.MaxBytes)
	}
	for _, a := range answers {
		if own := ruleText(c.Rule); a.GetRule() != own {
			note("%s uses a different channel rule (%s); use the same configuration on all nodes", a.GetNode(), cmp.Or(a.GetRule(), "no rule matches"))
		}
		if c.History != nil && a.GetReadSeq() > 0 && a.GetReadSeq() < c.History.LastSeq {
			note("%s has read only up to offset %d of %d; check the node's log if it does not catch up", a.GetNode(), a.GetReadSeq(), c.History.LastSeq)
		}
	}
	if c.Subscribers == 0 && len(c.Unanswered) == 0 {
		note("no client is subscribed")
	}
	if !forwarded && c.Rule.Class != string(channelrule.State) {
		note("messages published to %s are not delivered; publish to %s instead", otherSubject(c), c.Subject)
	}
	return notes
}

// otherSubject returns the NATS subject that the channel would use if history were disabled
// instead of enabled, or vice versa. Backends sometimes publish to this subject by mistake.
func otherSubject(c *api.Channel) string {
	was, is := ".fire.", ".pub."
	if c.Rule.Class == string(channelrule.History) {
		was, is = is, was
	}
	return strings.Replace(c.Subject, was, is, 1)
}
