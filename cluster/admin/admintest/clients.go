package admintest

import (
	"context"
	"sync"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
)

// clients is a fake data source. It has one session (ID s1, user ann, tenant acme) and one
// channel (news), which has history.
type clients struct {
	mu        sync.Mutex
	history   []api.Message
	published chan struct{} // closed when the next message is published
	kicked    bool
}

var (
	_ admin.Sessions = (*clients)(nil)
	_ admin.Channels = (*clients)(nil)
	_ admin.Messages = (*clients)(nil)
	_ admin.Tracer   = (*clients)(nil)
)

var longAgo = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// List implements admin.Sessions.
func (c *clients) List(ctx context.Context, q api.SessionQuery) (*api.Sessions, error) {
	list := &api.Sessions{Sessions: []api.Session{}}
	if one, err := c.Get(ctx, "acme", "s1"); err == nil && (q.Tenant == "" || q.Tenant == "acme") && (q.User == "" || q.User == "ann") {
		list.Sessions = append(list.Sessions, *one)
	}
	return list, nil
}

// Get implements admin.Sessions.
func (c *clients) Get(_ context.Context, tenant, session string) (*api.Session, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if tenant != "acme" || session != "s1" || c.kicked {
		return nil, api.Errorf(api.ReasonNotFound, "session %s of tenant %s is not connected to any node", session, tenant)
	}
	return &api.Session{Tenant: tenant, Session: session, User: "ann", Node: "n1", Generation: 3, Opened: longAgo, Protocol: "json",
		State: &api.SessionState{Channels: []string{"news"}, OutboxBytes: 4096}}, nil
}

// Kick implements admin.Sessions.
func (c *clients) Kick(context.Context, string, string) (*api.Kicked, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kicked = true
	return &api.Kicked{Node: "n1", Refusing: []string{"n1", "n2", "n3"}}, nil
}

// Autopsy implements admin.Sessions.
func (c *clients) Autopsy(_ context.Context, tenant, session string) (*api.Autopsy, error) {
	return &api.Autopsy{Tenant: tenant, Session: session, Verdict: "the session is connected to n1", Entries: []api.AutopsyEntry{
		{Time: longAgo.Add(-time.Hour), Event: "opened", Node: "n3", Generation: 1, Text: "opened on n3 from 203.0.113.7 by hawser-js 1.2.0"},
		{Time: longAgo.Add(-time.Minute), Event: "closed", Node: "n3", Generation: 1, Cause: "peer_lost", EndedBy: "unacked", Text: "lost: sent data was not acknowledged"},
		{Time: longAgo, Event: "moved", Node: "n1", Generation: 3, From: "n3", Text: "resumed on n1"}}}, nil
}

// UserAutopsy implements admin.Sessions.
func (c *clients) UserAutopsy(ctx context.Context, tenant, user string, _ time.Duration) (*api.UserAutopsy, error) {
	a := &api.UserAutopsy{Tenant: tenant, User: user, Since: longAgo.Add(-2 * time.Hour), Sessions: []api.Autopsy{},
		Verdict: "The journal has no record of this user in the searched period."}
	if tenant != "acme" || user != "ann" {
		return a, nil
	}
	session, err := c.Autopsy(ctx, tenant, "s1")
	a.Sessions = append(a.Sessions, *session)
	a.Verdict = "The last connection that ended (peer_lost, at 2025-12-31T23:59:00Z) was closed on n3."
	return a, err
}

// Disconnects implements admin.Sessions.
func (c *clients) Disconnects(context.Context) (*api.Disconnects, error) {
	hour := api.DisconnectPeriod{Since: longAgo.Add(-time.Hour), RatePercent: 0.05, Count: 600,
		Causes: map[string]int{"node_lost": 600}, MeanConnections: 100_000,
		Reconnects: 580, ReconnectP50MS: 260, ReconnectP99MS: 1200}
	day := hour
	day.Since, day.RatePercent = longAgo.Add(-24*time.Hour), hour.RatePercent/24
	return &api.Disconnects{Hour: hour, Day: day}, nil
}

// Audit implements admin.Sessions.
func (c *clients) Audit(context.Context) (*api.Audit, error) {
	return &api.Audit{Exact: true, Causes: map[string]uint64{}, Accounts: []api.Account{}}, nil
}

// Losses implements admin.Sessions.
func (c *clients) Losses(_ context.Context, since time.Duration) (*api.Losses, error) {
	now := time.Now().UTC()
	return &api.Losses{Since: now.Add(-since), Lost: 450, Compared: 450, Groups: []api.LossGroup{
		{Text: "412 clients in 203.0.113.0/24 lost after data went unacknowledged since 2026-01-01 14:02:07 UTC, all on n2", Count: 412, Cause: "peer_lost", EndedBy: "unacked",
			Network: "203.0.113.0/24", Nodes: map[string]int{"n2": 412}, First: now.Add(-since / 2), Last: now}}}, nil
}

// Channel implements admin.Channels.
func (c *clients) Channel(_ context.Context, tenant, channel string) (*api.Channel, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := uint64(len(c.history))
	return &api.Channel{Tenant: tenant, Channel: channel, Subject: "hw.pub." + tenant + "." + channel, Subscribers: 2,
		Rule:  &api.ChannelRule{Number: 1, Pattern: ">", Subscribe: "allow", Publish: "refuse", PublishTo: "app", Class: "history", Slow: "disconnect", HistoryMessages: 100},
		Nodes: []api.ChannelNode{{Node: "n1", Subscribers: 2, ReadSeq: last}, {Node: "n2"}}, Notes: []string{},
		History: &api.ChannelHistory{Stream: "HW_hw_all", Messages: last, FirstSeq: min(1, last), LastSeq: last}}, nil
}

// Newest implements admin.Messages.
func (c *clients) Newest(_ context.Context, _, _ string, limit int) (*api.Messages, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return &api.Messages{Messages: append([]api.Message{}, c.history[max(0, len(c.history)-limit):]...)}, nil
}

// Publish implements admin.Messages.
func (c *clients) Publish(_ context.Context, _, _, _ string, m api.PublishMessage) (*api.Published, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.history = append(c.history, api.Message{Seq: uint64(len(c.history)) + 1, Event: m.Event, Text: string(m.Data), Bytes: len(m.Data)})
	if c.published != nil {
		close(c.published)
		c.published = nil
	}
	return &api.Published{Stored: true}, nil
}

// Keys implements admin.Messages.
func (c *clients) Keys(_ context.Context, _, _, prefix string, _ int) (*api.StateKeys, error) {
	return &api.StateKeys{Keys: []api.StateKey{{Key: prefix + "1", Value: `"so far"`, Bytes: 8, Status: "streaming"}}, Total: 1}, nil
}

// Purge implements admin.Messages.
func (c *clients) Purge(context.Context, string, string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.history = nil
	return nil
}

// Watch implements admin.Messages.
func (c *clients) Watch(ctx context.Context, _, _ string, show func(api.Message)) error {
	c.mu.Lock()
	next := len(c.history)
	c.mu.Unlock()
	for {
		c.mu.Lock()
		for _, m := range c.history[next:] {
			now := time.Now().UTC()
			m.Time = &now
			show(m)
		}
		next = len(c.history)
		if c.published == nil {
			c.published = make(chan struct{})
		}
		published := c.published
		c.mu.Unlock()
		select {
		case <-published:
		case <-ctx.Done():
			return nil
		}
	}
}

// Follow implements admin.Tracer.
func (c *clients) Follow(ctx context.Context, q api.TraceQuery, show func(api.TraceEvent)) error {
	if q.Tenant != "acme" {
		return api.Errorf(api.ReasonNotFound, "tenant %s not found", q.Tenant)
	}
	show(api.TraceEvent{Time: time.Now().UTC(), What: "following", Detail: "on n1, n2, n3"})
	show(api.TraceEvent{Time: time.Now().UTC(), Node: "n1", What: "delivered", Channel: "news", Seq: 7, Reached: 2, Missed: 1})
	<-ctx.Done()
	return nil
}

// Message implements admin.Tracer.
func (c *clients) Message(_ context.Context, tenant, channel string, seq uint64, id string) (*api.MessageTrace, error) {
	return &api.MessageTrace{Tenant: tenant, Channel: channel, Seq: max(seq, 7), Stored: longAgo, Stream: "HW_hw_all", Bytes: 17, Sender: "ann", MessageID: id,
		Nodes: []api.MessageNode{{Node: "n1", State: "delivered", Subscribers: 7, Reached: 2, Missed: 1, Filtered: 4}, {Node: "n2", State: "idle"}},
		Notes: []string{"an idle node currently has no subscribers"}}, nil
}
