package api

import (
	"context"
	"slices"
	"testing"

	"hawser/proto/support/channelrule"
)

func (c *cluster) Purge(_ context.Context, tenant, channel string) error {
	if channel == "unknown" {
		return newError(404, "the channel has no history")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.published = append(c.published, "purge "+tenant+" "+channel)
	return nil
}

func (c *cluster) PurgeCopies(ctx context.Context, tenant, channel string) error {
	return c.Purge(ctx, tenant, "copies of "+channel)
}

// TestPurgeScope verifies that a key needs the purge scope, so that the keys that existed
// before this method cannot delete anything.
func TestPurgeScope(t *testing.T) {
	older, olderKey, _ := NewKey("older", "demo", []Scope{ScopePublish, ScopeRead, ScopeUsers})
	eraser, eraserKey, _ := NewKey("eraser", "demo", []Scope{ScopePurge})
	c := &cluster{}
	s, url := serveKeys(t, Config{}, c, olderKey, eraserKey)
	s.Reload(Access{Keys: []Key{olderKey, eraserKey}, Rules: []channelrule.Rule{{Pattern: "news"}}})
	for _, call := range []struct {
		bearer, body string
		want         int
	}{
		{older, `{"channel":"news"}`, 403},
		{eraser, `{"tenant":"other","channel":"news"}`, 403},
		{eraser, `{"channel":"unknown"}`, 404},
		{eraser, `{"channel":"*"}`, 400},
		{eraser, `{"channel":"news"}`, 200},
		{eraser, `{"channel":"retired"}`, 200}, // has data, but no rule
	} {
		if status, text := post(t, url+shortPath+"purge", call.bearer, call.body); status != call.want {
			t.Errorf("%s: got %d %s, want %d", call.body, status, text, call.want)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if want := []string{"purge demo news", "purge demo retired"}; !slices.Equal(c.published, want) {
		t.Errorf("got %q, want %q", c.published, want)
	}
}

func TestPurgeCommandCanSpareTheChannel(t *testing.T) {
	c := &cluster{}
	s, _ := serveKeys(t, Config{}, c)
	s.Reload(Access{Rules: []channelrule.Rule{{Pattern: "news"}}})
	for _, attempt := range []Attempt{{}, {CopiesOnly: true}} {
		command := Command{Tenant: "demo", Method: "purge", Params: []byte(`{"channel":"news"}`), Attempt: attempt}
		if _, failure := s.Execute(t.Context(), command); failure != nil {
			t.Fatal(failure)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if want := []string{"purge demo news", "purge demo copies of news"}; !slices.Equal(c.published, want) {
		t.Errorf("got %q, want %q", c.published, want)
	}
}
