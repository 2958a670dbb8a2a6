package commandtest

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/admintest"
	"hawser/cluster/admin/api"
)

// Cluster is an in-memory cluster that is served by real admin endpoints.
type Cluster struct {
	*admintest.Cluster
	URLs []string // admin URLs of n1 and n2

	program Program
}

// Cluster starts a fake deployment of three nodes whose leader is n1. If the "change"
// callback is not nil, it is called to modify the configuration of each admin endpoint.
func (p Program) Cluster(t *testing.T, change func(*admin.Config)) *Cluster {
	t.Helper()
	f := &Cluster{Cluster: admintest.New("n1", "n2", "n3"), program: p}
	for _, id := range []string{"n1", "n2"} {
		f.URLs = append(f.URLs, f.serve(t, id, change))
	}
	return f
}

// Mesh starts a fake deployment of the nodes n1, n2 and so on, each of which runs a NATS server. The first
// three nodes are the voters, and n1 is the leader. URLs has an entry for every node.
func (p Program) Mesh(t *testing.T, nodes int) *Cluster {
	t.Helper()
	var ids []string
	for i := range nodes {
		ids = append(ids, fmt.Sprint("n", i+1))
	}
	f := &Cluster{Cluster: admintest.New(ids...), program: p}
	for i, id := range ids {
		f.URLs = append(f.URLs, f.serve(t, id, nil))
		if i >= 3 {
			_ = f.Member("n1").Demote(t.Context(), id, 0) // cannot fail on the leader
		}
	}
	f.EmbedNATS()
	return f
}

func (f *Cluster) serve(t *testing.T, id string, change func(*admin.Config)) string {
	t.Helper()
	cfg := admin.DefaultConfig()
	cfg.NodeID, cfg.Listen = id, "127.0.0.1:0"
	if change != nil {
		change(&cfg)
	}
	deps := f.Member(id).Deps()
	transport := &http.Transport{}
	deps.Forward, deps.Logger = transport, slog.New(slog.DiscardHandler)
	deps.Channels, deps.Sessions = inspected{}, inspected{}
	s, err := admin.Open(t.Context(), cfg, deps)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(s)
	f.SetAdminURL(id, server.URL)
	t.Cleanup(func() {
		_ = s.Close()
		server.CloseClientConnections()
		server.Close()
		transport.CloseIdleConnections()
	})
	return server.URL
}

// Run runs a command with HAWSER_ADMIN set to the cluster's URLs.
func (f *Cluster) Run(words ...string) Result {
	return f.program.Run(append([]string{"HAWSER_ADMIN=" + strings.Join(f.URLs, ",")}, words...)...)
}

// TickUntil simulates sessions moving between nodes until ctx is done.
func (f *Cluster) TickUntil(ctx context.Context) {
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			f.Tick()
		case <-ctx.Done():
			return
		}
	}
}

// inspected provides fixed channel and session data for the fake cluster. The channel
// "news" has history, and every session is a slow reader.
type inspected struct{ admin.Sessions }

func (inspected) Channel(_ context.Context, tenant, channel string) (*api.Channel, error) {
	c := &api.Channel{Tenant: tenant, Channel: channel, Subject: "hw.pub." + tenant + "." + channel, Nodes: []api.ChannelNode{{Node: "n1"}}}
	if channel != "news" {
		c.Notes = []string{"no channel rule matches this channel"}
		return c, nil
	}
	at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	c.Rule = &api.ChannelRule{Number: 2, Pattern: ">", Subscribe: "token", Publish: "allow", PublishTo: "app", Class: "history", Slow: "disconnect",
		HistoryMessages: 1000, HistorySeconds: 600}
	c.RuleOptions = []api.RuleOption{{Key: "home"}, {Key: "sender", Value: "true"}, {Key: "history_age", Value: "10m"}}
	c.History = &api.ChannelHistory{Stream: "HW_hw_all", Messages: 3, FirstSeq: 5, LastSeq: 9, FirstTime: &at, LastTime: &at}
	c.Subscribers, c.Nodes, c.Unanswered = 2, []api.ChannelNode{{Node: "n1", Subscribers: 2, ReadSeq: 9}, {Node: "n2"}}, []string{"n3"}
	c.Notes = []string{"only clients whose token grants this channel may subscribe"}
	return c, nil
}

func (inspected) Get(_ context.Context, tenant, session string) (*api.Session, error) {
	return &api.Session{Tenant: tenant, Session: session, User: "ann", Node: "n1", Generation: 1, Opened: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC),
		Protocol: "json", State: &api.SessionState{Channels: []string{"live", "news"}, OutboxBytes: 4096, Dropped: 7}}, nil
}

func (inspected) UserAutopsy(_ context.Context, tenant, user string, since time.Duration) (*api.UserAutopsy, error) {
	at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	a := &api.UserAutopsy{Tenant: tenant, User: user, Since: at, Verdict: "No connection of this user ended."}
	if since == 0 {
		a.Verdict = "The last connection that ended was closed on n1."
		a.Sessions = []api.Autopsy{{Tenant: tenant, Session: "s1", Verdict: "1 connection.", Entries: []api.AutopsyEntry{
			{Time: at, Generation: 1, Node: "n1", Text: "closed on n1: The node is shutting down."}}}}
	}
	return a, nil
}

func (inspected) Losses(_ context.Context, since time.Duration) (*api.Losses, error) {
	at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	l := &api.Losses{Since: at, Groups: []api.LossGroup{}}
	if since > time.Hour {
		l.Lost, l.Compared = 450, 450
		l.Disconnects = &api.Disconnects{Hour: api.DisconnectPeriod{Since: at}, Day: api.DisconnectPeriod{
			Since: at, RatePercent: 0.0027, Count: 600, Reconnects: 580, ReconnectP50MS: 260, ReconnectP99MS: 1200}}
		if since > 24*time.Hour {
			l.Lost = 100_000
		}
		l.Groups = append(l.Groups, api.LossGroup{Text: "412 clients in 203.0.113.0/24 lost after data went unacknowledged since 2026-01-01 14:02:07 UTC, all on n2", Count: 412,
			Cause: "pong_timeout", EndedBy: "unacked", Network: "203.0.113.0/24", Nodes: map[string]int{"n2": 412}, First: at, Last: at})
	}
	return l, nil
}
