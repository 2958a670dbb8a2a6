package admin_test

import (
	"context"
	"encoding/json"
	"io"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin/api"
)

// fakeChannels reports that every channel has history.
type fakeChannels struct{}

func (fakeChannels) Channel(_ context.Context, tenant, channel string) (*api.Channel, error) {
	at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	return &api.Channel{
		Tenant:      tenant,
		Channel:     channel,
		Subject:     "hw.pub." + tenant + "." + channel,
		Subscribers: 2,
		Rule: &api.ChannelRule{
			Number:    1,
			Pattern:   ">",
			Subscribe: "allow",
			Publish:   "refuse",
			PublishTo: "app",
			Class:     "history",
			Slow:      "disconnect",
		},
		Nodes: []api.ChannelNode{{Node: "n1", Subscribers: 2, ReadSeq: 7}},
		History: &api.ChannelHistory{
			Stream:    "HW_hw_all",
			Messages:  1,
			FirstSeq:  7,
			LastSeq:   7,
			FirstTime: &at,
			LastTime:  &at,
		},
		Notes: []string{"a note"},
	}, nil
}

func (fakeChannels) RetiredStreams(context.Context) (*api.RetiredStreams, error) {
	return &api.RetiredStreams{
		Streams: []api.RetiredStream{{Name: "HW_hw_old", Pattern: "old", Messages: 1, Bytes: 90}},
	}, nil
}

func (fakeChannels) DeleteRetiredStream(context.Context, string) error { return nil }

func TestChannel(t *testing.T) {
	g := newRig(t, nil, "n1")
	c := into[api.Channel](t, g.ask("n1", "GET", "/v1/channels/acme/news.sport", nil))
	if c.Tenant != "acme" || c.Channel != "news.sport" {
		t.Errorf("got %+v, want the channel of the path", c)
	}
	for _, path := range []string{
		"/v1/channels/a%20b/news",
		"/v1/channels/acme/news*x",
		"/v1/channels/acme/news.*",
		"/v1/channels/acme/" + strings.Repeat("x", 300),
	} {
		wantReason(t, g.ask("n1", "GET", path, nil), api.ReasonBadRequest)
	}
}

// TestTraceQueries verifies that a trace query is rejected unless it selects exactly one
// valid target.
func TestTraceQueries(t *testing.T) {
	g := newRig(t, nil, "n1")
	for _, path := range []string{
		"/v1/trace?tenant=acme",
		"/v1/trace?tenant=acme&user=ann&channel=news",
		"/v1/trace?tenant=a%20b&user=ann",
		"/v1/trace?tenant=acme&session=a%20b",
		"/v1/channels/acme/news/trace",
		"/v1/channels/acme/news/trace?seq=0",
		"/v1/channels/acme/news/trace?seq=1&message_id=x",
	} {
		wantReason(t, g.ask("n1", "GET", path, nil), api.ReasonBadRequest)
	}
	// Reported before the stream starts.
	wantReason(t, g.ask("n1", "GET", "/v1/trace?tenant=other&user=ann", nil), api.ReasonNotFound)
	wantReason(t, g.ask("n1", "POST", "/v1/channels/acme/news/messages", api.Note{}), api.ReasonInvalid)
}

// TestLive verifies that a publication reaches a channel watcher and that Close ends the
// stream.
func TestLive(t *testing.T) {
	g := newRig(t, nil, "n1")
	watched := g.stream(g.request("n1", "GET", "/v1/channels/acme/news/watch", nil))
	followed := g.stream(g.request("n1", "GET", "/v1/trace?tenant=acme&user=ann", nil))
	into[api.Published](t,
		g.ask("n1", "POST", "/v1/channels/acme/news/messages", api.PublishMessage{Data: []byte(`"hello"`)}))
	if m := data[api.Message](watched); m.Text != `"hello"` || m.Seq != 1 {
		t.Errorf("got %+v, want the publication", m)
	}
	first, second := data[api.TraceEvent](followed), data[api.TraceEvent](followed)
	if first.What != "following" || second.Missed != 1 {
		t.Errorf("got %+v and %+v, want that it follows, and a delivery", first, second)
	}
	if err := g.servers["n1"].Close(); err != nil {
		t.Fatal(err)
	}
	for _, s := range []*eventStream{watched, followed} {
		if rest, err := io.ReadAll(s.lines); err != nil {
			t.Errorf("got %v behind %q, want the end", err, rest)
		}
	}
}

// data reads the next event of a live stream.
func data[E any](s *eventStream) (event E) {
	s.t.Helper()
	for {
		line, err := s.lines.ReadString('\n')
		if err != nil {
			s.t.Fatalf("the stream ended: %v", err)
		}
		if text, ok := strings.CutPrefix(line, "data: "); ok {
			if err := json.Unmarshal([]byte(text), &event); err != nil {
				s.t.Fatal(err)
			}
			return event
		}
	}
}
