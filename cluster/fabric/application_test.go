package fabric_test

import (
	"testing"

	"hawser/cluster/fabric/fabrictest"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/writes"
	clientv1 "hawser/proto/client/v1"
)

// TestPublishOnce verifies that an idempotency key is scoped to its channel and tenant, and
// that a publication with a key keeps its sender.
func TestPublishOnce(t *testing.T) {
	s := fabrictest.NewStory(t)
	f := fabrictest.Open(t, fabrictest.StoredConfig(t), s)
	fabrictest.EventuallyStored(t, f)
	fabrictest.Follow(t, f, s, "h.news")
	fabrictest.Follow(t, f, s, "h.room")
	for _, p := range []struct{ tenant, channel, key, data string }{
		{"acme", "h.news", "1", "a"}, {"acme", "h.news", "1", "again"}, {"acme", "h.news", "2", "b"}, {"acme", "h.news", "", "c"}, {"acme", "h.news", "", "c"},
		{"acme", "h.room", "1", "a"}, {"other", "h.room", "1", "not for acme"}, {"acme", "h.room", "2", "b"},
	} {
		if err := fabrictest.PublishOnce(t, f, p.tenant, p.channel, p.key, p.data,
			&clientv1.Sender{User: "ann"}); err != nil {
			t.Fatalf("%v: %v", p, err)
		}
	}
	s.Wait("h.news", "a", "b", "c", "c")
	s.Wait("h.room", "a", "b")
}

// TestPublishKeysWithDots verifies that a key with a dot cannot collide with a key on a
// longer channel name. It also verifies that a retry with such a key is deduplicated.
func TestPublishKeysWithDots(t *testing.T) {
	s := fabrictest.NewStory(t)
	f := fabrictest.Open(t, fabrictest.StoredConfig(t), s)
	fabrictest.EventuallyStored(t, f)
	fabrictest.Follow(t, f, s, "h.order")
	fabrictest.Follow(t, f, s, "h.order.17")
	for _, p := range []struct{ channel, key, data string }{
		{"h.order", "17.paid", "a"}, {"h.order.17", "paid", "b"}, {"h.order", "17.paid", "retry"}, {"h.order.17", "paid", "retry"},
		{"h.order", "", "end"}, {"h.order.17", "", "end"},
	} {
		if err := fabrictest.PublishOnce(t, f, "acme", p.channel, p.key, p.data, nil); err != nil {
			t.Fatalf("%v: %v", p, err)
		}
	}
	s.Wait("h.order", "a", "end")
	s.Wait("h.order.17", "b", "end")
	if found, err := f.FindPublication(t.Context(), "acme", "h.order", 0, "17.paid"); err != nil || found.Seq == 0 {
		t.Errorf("lookup by key: got %+v, %v", found, err)
	}
}

// TestKeyIDIsUnique verifies that message IDs do not collide, using all keys of up to six
// characters from a small alphabet.
func TestKeyIDIsUnique(t *testing.T) {
	keys := []string{""}
	for i := 0; len(keys[i]) < 6; i++ {
		keys = append(keys, keys[i]+"a", keys[i]+".", keys[i]+":")
	}
	seen := map[string][3]string{}
	for _, tenant := range []string{"a", "aa"} {
		for _, channel := range []string{"a", "aa", "a.a", "a.aa", "a.a.a"} {
			for _, key := range keys[1:] {
				id, parts := writes.KeyID(tenant, channel, key), [3]string{tenant, channel, key}
				if other, taken := seen[id]; taken {
					t.Fatalf("%q and %q both have the id %q", parts, other, id)
				}
				seen[id] = parts
			}
		}
	}
}

// TestKeyIDMatchesEarlierReleases verifies the message IDs on which old and new nodes must
// agree.
func TestKeyIDMatchesEarlierReleases(t *testing.T) {
	for _, key := range []string{"post-17", "6f1c2a9e-0b7d-4c58-9d0e-3a1f5b7c9e2d", "order:17.paid", "2026-01-01T00:00:00.123Z", "ann@example.org"} {
		if got, want := writes.KeyID("acme", "room.1", key), "acme.room.1."+key; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestSend(t *testing.T) {
	got := fabrictest.NewRecorder()
	f := fabrictest.Open(t, fabrictest.Config(), got)
	got.Hold("acme", "ann b", 2)
	got.Hold("acme", "s1", 1)
	type result struct {
		delivered bool
		err       error
	}
	done := make(chan result, 1)
	end := func(delivered bool, err error) { done <- result{delivered, err} }
	for _, c := range []struct {
		send               func(tenant, name string, data []byte, done func(bool, error))
		tenant, name       string
		delivered, refused bool
	}{
		{f.SendUser, "acme", "ann b", true, false}, {f.SendUser, "acme", "bob", false, false}, {f.SendUser, "acme", "", false, true},
		{f.SendSession, "acme", "s1", true, false}, {f.SendSession, "acme", "s2", false, false}, {f.SendSession, "a.b", "s1", false, true},
	} {
		c.send(c.tenant, c.name, []byte("hi"), end)
		r := natstest.Take(t, "end of the send", done)
		refusal, _ := r.err.(*status.Error)
		if r.delivered != c.delivered || (refusal != nil && refusal.Code == status.CodeBadName) != c.refused {
			t.Errorf("%s %q: got %+v, want delivered %v, refused %v", c.tenant, c.name, r, c.delivered, c.refused)
		}
	}
}

func TestIdempotencyKeysOfUnusualNames(t *testing.T) {
	seen := make(map[string][2]string)
	for _, c := range [][2]string{
		{"a", "b:c.d"}, {"a.b:c", "d"}, {"a.", "b"}, {"a", ".b"}, {"a b", "c.d"}, {"a%20b", "c.d"},
	} {
		id := writes.KeyID("acme", c[0], c[1])
		if other, found := seen[id]; found {
			t.Errorf("%q and %q have the same message ID %q", other, c, id)
		}
		seen[id] = c
	}
}
