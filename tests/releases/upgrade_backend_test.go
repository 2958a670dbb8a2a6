//go:build slow

package releases

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"hawser/edge/backend/webhook"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// httpRoom is the channel that a siteBackend publishes to.
const httpRoom = "room.http"

// siteBackend is an application without NATS that runs during an upgrade. It publishes numbers
// through the HTTP API, blocks users, and receives webhooks.
type siteBackend struct {
	site      *site
	key       string
	urls      []string // API URL of each node
	events    *harness.WebhookReceiver
	blocked   []string
	published atomic.Uint64
	stop      func() // waits for the publisher
}

// addBackend enables the HTTP API and a webhook. Call it before the nodes start.
func (s *site) addBackend(binary string) *siteBackend {
	// Output: key K applications.keys ENTRY.
	key := strings.Fields(s.run(binary, "token", "app", "backend", "--tenant=demo", "--scope=publish,read,users"))
	b := &siteBackend{site: s, key: key[1], events: harness.NewWebhookReceiver()}
	receiver := httptest.NewServer(b.events)
	s.t.Cleanup(receiver.Close)
	s.config += fmt.Sprintf(
		"\napplications: {keys: [%q]}\nwebhooks: [{name: app, url: %q, secrets: [%s], batch: 20, channels: ['>']}]\n",
		key[3],
		receiver.URL,
		webhook.NewSecret(),
	)
	for _, n := range s.nodes {
		at := harness.FreeAddresses(s.t, 2)
		n.flags = append(n.flags, "--applications.listen="+at[0], "--edge.balancer_listen="+at[1])
		b.urls = append(b.urls, "http://"+at[0])
	}
	return b
}

// awaitWebhook waits until the webhook has started, so that new events reach the receiver.
func (b *siteBackend) awaitWebhook() {
	const releasedMessage = "webhook begins: it gets what happens from now on" // as logged by release 0.2.0
	testkit.Eventually(b.site.t, "the webhook begins", func() bool {
		return slices.ContainsFunc(b.site.nodes, func(n *machine) bool {
			return n.Log.Find(harness.WebhookBegins) != nil || n.Log.Find(releasedMessage) != nil
		})
	})
}

// startPublishing publishes in the background until finish is called.
func (b *siteBackend) startPublishing() {
	t := b.site.t
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	b.stop = func() { cancel(); running.Wait() }
	t.Cleanup(b.stop)
	running.Go(func() {
		pace := time.NewTicker(talkEvery)
		defer pace.Stop()
		// Each number is retried on the next node with the same idempotency key until it is
		// acknowledged.
		for node, acknowledged := 0, true; t.Context().Err() == nil; node++ {
			if ctx.Err() != nil && acknowledged {
				break
			}
			n := b.published.Load() + 1
			_, acknowledged = b.call(node, "publish",
				fmt.Sprintf(`{"channel":%q,"data":%d,"idempotency_key":"n.%d"}`, httpRoom, n, n))
			if acknowledged {
				b.published.Store(n)
			}
			<-pace.C
		}
	})
}

func (b *siteBackend) call(node int, method, body string) (response string, ok bool) {
	request, _ := http.NewRequestWithContext(b.site.t.Context(), http.MethodPost,
		b.urls[node%len(b.urls)]+"/v1/"+method, strings.NewReader(body))
	request.Header.Set("Authorization", "Bearer "+b.key)
	r, err := b.site.web.Do(request)
	if err != nil {
		return err.Error(), false
	}
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	return string(text), err == nil && r.StatusCode == http.StatusOK
}

// blockAndCheck blocks one more user, and checks that every node lists all users blocked so far.
func (b *siteBackend) blockAndCheck() {
	t := b.site.t
	t.Helper()
	user := fmt.Sprint("blocked-", len(b.blocked))
	testkit.Eventually(t, user+" is blocked", func() bool {
		_, ok := b.call(0, "block", fmt.Sprintf(`{"user":%q,"for_ms":3600000}`, user))
		return ok
	})
	b.blocked = append(b.blocked, user)
	for node := range b.urls {
		var list string
		if !testkit.Poll(func() bool {
			list, _ = b.call(node, "blocked", "{}")
			return !slices.ContainsFunc(b.blocked, func(user string) bool { return !strings.Contains(list, user) })
		}) {
			t.Errorf("node %d lists %s, want %v", node+1, list, b.blocked)
		}
	}
}

// finish stops publishing. It checks that the clients have every publication, and that the webhook
// receiver has every event of the journal in order.
func (b *siteBackend) finish(apps []*harness.SDKApp) {
	t := b.site.t
	t.Helper()
	b.stop()
	last := b.published.Load()
	for _, a := range apps {
		testkit.Within(t, harness.DrainTime, a.Name+" has the last HTTP publication", func() bool {
			return a.Least(httpRoom) >= last
		})
	}
	b.events.CheckAgainstJournal(t, b.site.nats(), []string{httpRoom})
	if last == 0 {
		t.Error("the backend has made no HTTP publications")
	}
	t.Logf("%d HTTP publications, %d webhook events", last, b.events.Count())
}
