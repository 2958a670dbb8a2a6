package hooks

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	appv1 "hawser/proto/app/v1"
)

func subscribeRequest(tenant, user, session, channel string) *request {
	return &request{hook: "subscribe", tenant: tenant, requester: requester{tenant: tenant, user: user}, session: session,
		message: &appv1.SubscribeHook{Tenant: tenant, User: user, Session: session, Channel: channel}}
}

func connectRequest(tenant, remote string) *request {
	return &request{hook: "connect", tenant: tenant, message: &appv1.ConnectHook{Tenant: tenant, Remote: remote}}
}

func (c *cache) put(r *request, d decision) {
	_, slot := c.find(r, time.Now())
	c.store(slot, r, d, time.Now())
}

func (c *cache) has(r *request) bool {
	d, _ := c.find(r, time.Now())
	return d != nil
}

const anHour = 3600_000

func TestCacheIsSharedFairly(t *testing.T) {
	c := newCache(func(requester, time.Time) {})
	approval := &appv1.SubscribeDecision{CacheMs: anHour}
	neighbour, stranger := subscribeRequest("evil", "ann", "s", "doc"), subscribeRequest("demo", "ann", "s", "doc")
	c.put(neighbour, approval)
	c.put(stranger, approval)
	for i := range 2 * maxOwnerEntries {
		c.put(subscribeRequest("evil", "eve", "s", fmt.Sprint(i)), approval)
	}
	if len(c.entries) != maxOwnerEntries+2 || !c.has(neighbour) {
		t.Errorf("one user has filled the cache to %d entries", len(c.entries))
	}
	claims := []byte(strings.Repeat("x", 16<<10))
	for i := range 2 * maxCacheBytes / len(claims) {
		c.put(connectRequest("evil", fmt.Sprint(i)), &appv1.ConnectDecision{User: fmt.Sprint(i), Claims: claims, CacheMs: anHour})
	}
	if c.bytes > maxCacheBytes || c.bytes < maxCacheBytes/2 || !c.has(stranger) {
		t.Errorf("the cache has %d bytes; the entry of the other tenant is there: %v", c.bytes, c.has(stranger))
	}
}

func TestEvictedRefusalIsNotApprovedByAnOutage(t *testing.T) {
	withModel(t, func(t *testing.T, start func(modelApp) *Client) {
		down := false
		c := start(func(ctx context.Context, channel string) result {
			switch {
			case down:
				return result{failure: newFailure(Unreachable, "connection refused")}
			case channel == "secret":
				return work(ctx, time.Millisecond, readSuccess("subscribe", []byte(`{"error":{},"cache_ms":3600000}`)))
			}
			return work(ctx, time.Millisecond, readSuccess("subscribe", []byte(`{"cache_ms":3600000}`)))
		})
		_ = subscribe(c, "eve", "secret")
		for i := range maxOwnerEntries {
			_ = subscribe(c, "eve", fmt.Sprint(i))
		}
		down = true
		if eve, ann := subscribe(c, "eve", "secret"), subscribe(c, "ann", "doc"); codeOf(eve) != 503 || ann != nil {
			t.Errorf("eve got %v and ann got %v, want code 503 and nil", eve, ann)
		}
	})
}

func TestForget(t *testing.T) {
	requests := map[string]*request{
		"cookie": connectRequest("demo", "1"), "visitor": connectRequest("demo", "2"), "anonymous": subscribeRequest("demo", "", "a", "doc"),
		"ann": subscribeRequest("demo", "ann", "s", "doc"), "bob": subscribeRequest("demo", "bob", "t", "doc"), "acme": subscribeRequest("acme", "ann", "u", "doc"),
	}
	for _, test := range []struct{ user, session, forgotten string }{
		{"ann", "", "ann cookie"}, {"ann", "s", "ann cookie"}, {"", "a", "anonymous visitor"}, {"", "unknown", "cookie visitor anonymous ann bob"},
	} {
		c := newCache(nil)
		c.put(requests["cookie"], &appv1.ConnectDecision{User: "ann", CacheMs: anHour})
		c.put(requests["visitor"], &appv1.ConnectDecision{CacheMs: anHour})
		for _, name := range []string{"anonymous", "ann", "bob", "acme"} {
			c.put(requests[name], &appv1.SubscribeDecision{CacheMs: anHour})
		}
		late := subscribeRequest("demo", "ann", "s", "late")
		_, slot := c.find(late, time.Now())
		c.invalidate("demo", test.user, test.session)
		if c.store(slot, late, &appv1.SubscribeDecision{CacheMs: anHour}, time.Now()); c.has(late) {
			t.Error("a decision that was in flight was cached")
		}
		for name, r := range requests {
			if want := !strings.Contains(test.forgotten, name); c.has(r) != want {
				t.Errorf("user %q, session %q: %s is cached: %v", test.user, test.session, name, !want)
			}
		}
	}
}

func TestRenewalBypassesTheCache(t *testing.T) {
	c, r := newCache(nil), connectRequest("demo", "1")
	c.put(r, &appv1.ConnectDecision{CacheMs: anHour})
	if r.fresh = true; c.has(r) {
		t.Error("a renewal was answered from the cache")
	}
}
