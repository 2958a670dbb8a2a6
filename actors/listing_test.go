package actors

import (
	"fmt"
	"iter"
	"slices"
	"testing"
)

// TestListingsAreLinear reads all pages of the channels and of the sessions, and counts what they visit.
func TestListingsAreLinear(t *testing.T) {
	const clients, limit = 1000, 100
	w := newWorld(t, nil)
	var wantChannels, wantSessions []string
	for i := range clients {
		channel := fmt.Sprintf("room.%d", i)
		c := w.dial(fmt.Sprint("user", i)).subscribe(channel, "other."+channel, "z."+channel)
		wantChannels, wantSessions = append(wantChannels, channel), append(wantSessions, c.conn.listingKey())
	}
	slices.Sort(wantChannels)
	slices.Sort(wantSessions)

	visits := 0
	topics := func(start channelKey) iter.Seq[*topic] {
		return func(yield func(*topic) bool) {
			w.system.topics.mu.RLock()
			defer w.system.topics.mu.RUnlock()
			w.system.topics.byKey.from(start)(func(t *topic) bool { visits++; return yield(t) })
		}
	}
	var got []string
	for after, more := "", true; more; after = got[len(got)-1] {
		var page []ChannelCount
		page, more = listChannels(topics, "acme", "room.*", after, limit)
		for _, c := range page {
			got = append(got, c.Channel)
		}
	}
	if most := clients + 2*clients/limit; !slices.Equal(got, wantChannels) || visits > most {
		t.Errorf("got %d channels after %d visits, want %d in order after at most %d", len(got), visits, clients, most)
	}

	visits, got = 0, nil
	conns := func(key string, n int) []*Conn {
		found := w.system.directory.connsAfter(key, n)
		visits += len(found)
		return found
	}
	for q, more := (SessionQuery{Tenant: "acme", Limit: limit}), true; more; q.After = got[len(got)-1] {
		var page []SessionInfo
		page, more = w.system.listSessions(conns, q)
		for _, s := range page {
			got = append(got, s.Key())
		}
	}
	if most := clients / limit * listingStep; !slices.Equal(got, wantSessions) || visits > most {
		t.Errorf("got %d sessions after %d visits, want %d in order after at most %d", len(got), visits, clients, most)
	}

	for _, tenant := range []string{"acm", "acme-2", "rival"} {
		channels, _ := w.system.Channels(tenant, ">", "", limit)
		sessions, _ := w.system.Sessions(SessionQuery{Tenant: tenant, Limit: limit})
		if len(channels)+len(sessions) > 0 {
			t.Errorf("%s: got %d channels and %d sessions of another tenant", tenant, len(channels), len(sessions))
		}
	}
}
