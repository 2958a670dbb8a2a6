package gate

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/natstest"
	"hawser/proto/support/secret"
	"hawser/proto/support/status"
	"hawser/tests/testkit"
)

// fakeKeys accepts every secret of the form hwk_METHOD+METHOD for the tenant a.
type fakeKeys struct {
	isOutdated atomic.Bool
	checks     atomic.Int64 // calls of IsCurrent
	revoked    sync.Map     // by secret
}

type fakeKey struct {
	keys   *fakeKeys
	secret string
}

func (k *fakeKeys) IsCurrent() bool {
	k.checks.Add(1)
	return !k.isOutdated.Load()
}

func (k *fakeKeys) Has(secret string) bool { return secret == "history" }

func (k *fakeKeys) LogIn(tenant, secret string) (Key, error) {
	switch tenant {
	case "a", "":
		return fakeKey{k, secret}, fakeKey{k, secret}.Verify()
	case "loading":
		return nil, status.Error{Code: status.Unavailable, Temporary: true}
	}
	return nil, status.Permanent(status.BadRequest, "the user name must be a")
}

func (fakeKey) Tenant() string { return "a" }

func (k fakeKey) Verify() error {
	if _, isRevoked := k.keys.revoked.Load(k.secret); isRevoked {
		return status.Permanent(status.Unauthorized, "no such key")
	}
	return nil
}

// Authorize takes the body of a batch for the name of its only command.
func (k fakeKey) Authorize(method string, body []byte) error {
	if method == batchMethod {
		method = string(body)
	}
	if !slices.Contains(strings.Split(strings.TrimPrefix(k.secret, secret.APIKeyPrefix), "+"), method) {
		return status.Permanent(status.Forbidden, "no scope for\r\n"+method)
	}
	return nil
}

const (
	readKey    = "hwk_history+presence+sessions"
	publishKey = "hwk_publish+send"
	serviceKey = "hwk_publish+send+history+sessions"
)

func TestKeyLimitsPublications(t *testing.T) {
	f := newFixture(t, true)
	everything := must(f.operator.SubscribeSync("hw.>"))
	natstest.Flush(t, f.operator)
	reader, publisher := must(f.dial("a", readKey)), must(f.dial("a", publishKey))
	const asAck, asCall = `{"error":{"code":403,"description":"no scope`, `","code":403}`
	for _, c := range []struct {
		allowed, refused    backend
		subject, body, want string
	}{
		{publisher, reader, "hw.pub.a.x", "1", asAck},
		{publisher, reader, "hw.fire.a.x", "1", asAck},
		{publisher, reader, "hw.user.a.ann", "1", asAck},
		{publisher, reader, "hw.session.a.s1", "1", asAck},
		{publisher, reader, "hw.app.a.publish", "1", asCall},
		{publisher, reader, "hw.app.a.batch", "send", asCall},
		{reader, publisher, "hw.app.a.history", "1", asCall},
		{reader, publisher, "hw.presence.a.x", "", asCall},
	} {
		got := must(c.refused.Request(c.subject, []byte(c.body), testkit.Patience)).Data
		if !strings.Contains(string(got), c.want) {
			t.Errorf("%s: got %s, want %s", c.subject, got, c.want)
		}
		c.refused.Publish(c.subject, []byte(c.body))
		c.refused.wantRefusal(t, "a plain publication to "+c.subject, "no scope")

		c.allowed.PublishMsg(&nats.Msg{Subject: c.subject, Data: []byte(c.body), Header: nats.Header{"Ok": {"1"}}})
		m := must(everything.NextMsg(testkit.Patience))
		if m.Subject != c.subject || string(m.Data) != c.body || m.Header.Get("Ok") != "1" {
			t.Errorf("%s: the server got %q on %s with %v", c.subject, m.Data, m.Subject, m.Header)
		}
	}
	for _, subject := range []string{"hw.app.b.publish", "$JS.API.STREAM.PURGE.S", "_hw.x", "hw.event.a.x"} {
		publisher.Publish(subject, nil)
		publisher.wantRefusal(t, "publishing to "+subject, "not available")
	}

	// The gate's response would not reach a client that does not receive its own publications.
	quiet := must(f.dial("a", readKey, nats.NoEcho()))
	quiet.PublishRequest("hw.app.a.purge", nats.NewInbox(), nil)
	quiet.wantRefusal(t, "a request without echo", "no scope")
}

func TestKeyLimitsSubscriptions(t *testing.T) {
	f := newFixture(t, true)
	reader, publisher := must(f.dial("a", readKey)), must(f.dial("a", publishKey))
	service := must(f.dial("a", serviceKey))
	for subject, allowed := range map[string][]backend{
		"hw.fire.a.x":  {reader, service},
		"hw.live.a.x":  {reader, service},
		"hw.event.a.x": {reader, service},
		"hw.in.a.x":    {service},
		"hw.rpc.a.x":   {service},
	} {
		for _, b := range []backend{reader, publisher, service} {
			sub := must(b.SubscribeSync(subject))
			if !slices.Contains(allowed, b) {
				b.wantRefusal(t, "subscribing to "+subject, "no scope")
				continue
			}
			natstest.Flush(t, b.Conn)
			f.operator.PublishRequest(subject, "_INBOX.n1.1", nil)
			canRespond, want := must(sub.NextMsg(testkit.Patience)).Reply != "", len(allowed) == 1
			if canRespond != want {
				t.Errorf("%s: the subscriber can respond: got %v, want %v", subject, canRespond, want)
			}
		}
	}
}

func TestReaderTakesNothingFromAQueueGroup(t *testing.T) {
	f := newFixture(t, true)
	var subs []*nats.Subscription
	for _, b := range []backend{must(f.dial("a", readKey)), must(f.dial("a", serviceKey))} {
		subs = append(subs, must(b.QueueSubscribeSync("hw.event.a.>", "workers")))
		natstest.Flush(t, b.Conn)
	}
	f.operator.Publish("hw.event.a.session.opened", nil)
	for _, sub := range subs {
		must(sub.NextMsg(testkit.Patience))
	}
}

func TestLoginWithKey(t *testing.T) {
	f := newFixture(t, true)
	for name, b := range map[string]backend{
		"as a token":         must(f.dial("", "", nats.Token(readKey))),
		"without the prefix": must(f.dial("a", "history")),
	} {
		b.Publish("hw.fire.a.x", nil)
		b.wantRefusal(t, name, "no scope")
	}
	if _, err := f.dial("b", readKey); err == nil || !strings.Contains(err.Error(), "the user name must be a") {
		t.Errorf("another tenant: got %v", err)
	}
	if _, err := f.dial("loading", readKey); err == nil || strings.Contains(err.Error(), "Violation") {
		t.Errorf("while loading: got %v, want a closed connection", err)
	}
}

func TestRevokedKeyDisconnects(t *testing.T) {
	f := newFixture(t, true)
	everything := must(f.operator.SubscribeSync("hw.fire.a.x"))
	natstest.Flush(t, f.operator)
	idle, busy := must(f.dial("a", serviceKey)), must(f.dial("a", serviceKey))
	listener, bystander := must(f.dial("a", serviceKey)), must(f.dial("a", publishKey))
	var heard atomic.Bool
	must(listener.Subscribe("hw.fire.a.x", func(*nats.Msg) { heard.Store(true) }))
	natstest.Flush(t, listener.Conn)

	f.keys.revoked.Store(serviceKey, true)
	busy.Publish("hw.fire.a.x", []byte("revoked"))
	natstest.Eventually(t, "the busy connection closes", busy.IsClosed)
	bystander.Publish("hw.fire.a.x", []byte("valid"))
	if m := must(everything.NextMsg(testkit.Patience)); string(m.Data) != "valid" {
		t.Errorf("the server got %q", m.Data)
	}
	for _, b := range []backend{idle, listener} {
		if err := natstest.Take(t, "the revocation", b.errs); !errors.Is(err, nats.ErrAuthRevoked) {
			t.Errorf("got %v", err)
		}
		natstest.Eventually(t, "the connection closes", b.IsClosed)
	}
	if heard.Load() {
		t.Error("a revoked key has received a message")
	}
	if _, err := f.dial("a", serviceKey); !errors.Is(err, nats.ErrAuthorization) {
		t.Errorf("logging in again: got %v", err)
	}
}

// A node that returns from a partition learns of a revocation only after the backend's messages have arrived.
func TestMessagesWaitForCurrentKeys(t *testing.T) {
	f := newFixture(t, true)
	everything := must(f.operator.SubscribeSync("hw.fire.a.x"))
	natstest.Flush(t, f.operator)
	b := must(f.dial("a", publishKey))
	f.keys.isOutdated.Store(true)
	before := f.keys.checks.Load()
	b.Publish("hw.fire.a.x", []byte("revoked"))
	natstest.Eventually(t, "the message waits", func() bool { return f.keys.checks.Load() > before+1 })
	f.keys.revoked.Store(publishKey, true)
	f.keys.isOutdated.Store(false)
	natstest.Eventually(t, "the connection closes", b.IsClosed)
	f.operator.Publish("hw.fire.a.x", []byte("valid"))
	if m := must(everything.NextMsg(testkit.Patience)); string(m.Data) != "valid" {
		t.Errorf("the server got %q", m.Data)
	}
}

func TestCustomInboxIsPrivate(t *testing.T) {
	f := newFixture(t, true)
	must(f.operator.Subscribe("hw.app.a.publish", func(m *nats.Msg) { m.Respond([]byte(m.Reply)) }))
	natstest.Flush(t, f.operator)
	for _, prefix := range []string{"orders.inbox", "_INBOX_orders", "_INBOX.orders"} {
		for _, oldStyle := range []bool{false, true} {
			b := must(f.dial("a", publishKey, nats.CustomInboxPrefix(prefix), func(o *nats.Options) error {
				o.UseOldRequestStyle = oldStyle
				return nil
			}))
			m := must(b.Request("hw.app.a.publish", nil, testkit.Patience))
			if !strings.HasPrefix(m.Subject, prefix+".") || !strings.HasPrefix(string(m.Data), "_INBOX.~") {
				t.Errorf("%s: the inbox %s is %s on the server", prefix, m.Subject, m.Data)
			}
		}
	}
	b := must(f.dial("a", publishKey, nats.CustomInboxPrefix("hw.fire.b")))
	b.PublishRequest("hw.pub.a.x", b.NewInbox(), nil)
	b.wantRefusal(t, "an inbox in another tenant's channels", "reply subject")
}
