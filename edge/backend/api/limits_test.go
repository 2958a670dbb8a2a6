package api

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"

	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
	"hawser/tests/testkit"
)

// rawConn is one HTTP/1.1 connection that a test controls.
type rawConn struct {
	net.Conn
	reader *bufio.Reader
}

func dial(t *testing.T, url string) rawConn {
	t.Helper()
	conn, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(testkit.Patience))
	return rawConn{conn, bufio.NewReader(conn)}
}

func (c rawConn) send(bearer, method, body string) {
	_, _ = fmt.Fprintf(c,
		"POST /v1/%s HTTP/1.1\r\nHost: api\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s",
		method, bearer, len(body), body)
}

// status returns the status of the next response, or 0 if the connection was closed.
func (c rawConn) status() int {
	response, err := http.ReadResponse(c.reader, nil)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, response.Body)
	return response.StatusCode
}

func (c rawConn) call(bearer string) int {
	c.send(bearer, "blocked", "{}")
	return c.status()
}

func TestConnectionsWithoutAKeyCannotDisplaceApplications(t *testing.T) {
	c := &cluster{}
	url, _, key := serve(t, Config{MaxCalls: 16}, c)
	pooled := dial(t, url)
	if status := pooled.call(key); status != 200 {
		t.Fatalf("got %d", status)
	}
	for range 2 * minConnections {
		dial(t, url)
	}
	if status := dial(t, url).call(key); status != 200 {
		t.Errorf("a new connection got %d", status)
	}
	if status := pooled.call(key); status != 200 {
		t.Errorf("an established connection got %d", status)
	}
	if !slices.Contains(c.noted(&c.events), "evicted unauthenticated") || len(c.noted(&c.reports)) == 0 {
		t.Errorf("counted %q and reported %q, want evictions", c.noted(&c.events), c.noted(&c.reports))
	}
	wrong := dial(t, url)
	if first, second := wrong.call("wrong"), wrong.call("wrong"); first != 401 || second != 0 {
		t.Errorf("a wrong key got %d and then %d, want 401 and a closed connection", first, second)
	}
}

func TestLongestIdleConnectionIsEvicted(t *testing.T) {
	c := &cluster{held: make(chan func())}
	bearer, key := newKey(t, "demo")
	_, url := serveKeys(t, Config{MaxCalls: 16}, c, key)
	busy := dial(t, url)
	busy.send(bearer, "publish", `{"channel":"news"}`)
	release := <-c.held
	var idle []rawConn
	for range minConnections {
		idle = append(idle, dial(t, url))
		if status := idle[len(idle)-1].call(bearer); status != 200 {
			t.Errorf("connection %d got %d", len(idle), status)
		}
	}
	release()
	if got := [...]int{busy.status(), idle[0].call(bearer), idle[1].call(bearer)}; got != [...]int{200, 0, 200} {
		t.Errorf("the busy, the longest idle and the next connection got %v, want 200, closed and 200", got)
	}
	if !slices.Contains(c.noted(&c.events), "evicted idle") {
		t.Errorf("counted %q, want an eviction", c.noted(&c.events))
	}
}

// TestOneCallerLeavesSlotsForOthers verifies that other callers are still served when the
// tenant "greedy" has used up its share. It tests each transport.
func TestOneCallerLeavesSlotsForOthers(t *testing.T) {
	own, ownKey := newKey(t, "greedy")
	sibling, siblingKey := newKey(t, "greedy")
	all, allKey := newKey(t, AnyTenant)
	other, otherKey := newKey(t, "other")
	const body = `{"tenant":"greedy","channel":"news"}`
	for _, way := range []string{"HTTP", "HTTP/2", "NATS", "key for all tenants"} {
		t.Run(way, func(t *testing.T) {
			c := &cluster{held: make(chan func())}
			s, url := serveKeys(t, Config{MaxCalls: 16}, c, ownKey, siblingKey, allKey, otherKey)
			grpc := connect.NewClient[appv1.PublishRequest, appv1.PublishResponse](newHTTP2Client(t),
				url+longPath+"Publish", connect.WithGRPC(), withBearer(own))
			publish := func() string {
				switch way {
				case "HTTP/2":
					_, err := grpc.CallUnary(t.Context(), connect.NewRequest(&appv1.PublishRequest{Channel: "news"}))
					return fmt.Sprint(err)
				case "NATS":
					return <-requestOverNATS(s, "greedy", "publish", "", body)
				case "HTTP":
					_, text := post(t, url+"/v1/publish", own, body)
					return text
				}
				_, text := post(t, url+"/v1/publish", all, body)
				return text
			}
			var calls sync.WaitGroup
			defer calls.Wait()
			for range 12 {
				calls.Go(func() { publish() })
				defer (<-c.held)()
			}
			got := publish()
			if !strings.Contains(got, "a share of applications.max_calls") ||
				!slices.Contains(c.noted(&c.events), "rejected caller_share") {
				t.Errorf("the 13th call got %s; counted %q", got, c.noted(&c.events))
			}
			for bearer, tenant := range map[string]string{other: "other", all: "other", sibling: "greedy"} {
				if status, got := post(t, url+"/v1/blocked", bearer, `{"tenant":"`+tenant+`"}`); status != 200 {
					t.Errorf("another caller of %s got %d %s", tenant, status, got)
				}
			}
			if got := <-requestOverNATS(s, "other", "blocked", "", ""); !strings.Contains(got, "users") {
				t.Errorf("another tenant got %s by NATS", got)
			}
		})
	}
}

// TestSlotShares verifies how many slots can be held by several keys of one tenant, and by
// one key across several tenants.
func TestSlotShares(t *testing.T) {
	for name, keyOf := range map[string]func(byte) *Key{
		"one tenant": func(i byte) *Key { return &Key{Tenant: "demo", Hash: [32]byte{i}} },
		"one key":    func(i byte) *Key { return &Key{Tenant: fmt.Sprint(i)} },
	} {
		slots := newCallSlots(DefaultMaxCalls)
		var held []*callSlot
		for i := range byte(100) {
			for slot, err := slots.acquire(keyOf(i)); err == nil; slot, err = slots.acquire(keyOf(i)) {
				held = append(held, slot)
			}
		}
		if want := DefaultMaxCalls * 7 / 8; len(held) != want {
			t.Errorf("%s: got %d slots, want %d", name, len(held), want)
		}
		for _, slot := range held {
			slot.release()
		}
		if slots.held.Used() != 0 || slots.held.Keys() != 0 {
			t.Errorf("%s: after the release, %d slots and %d accounts remain",
				name, slots.held.Used(), slots.held.Keys())
		}
	}
}

// TestPendingBudgetPacesMessages measures the maximum number of messages that the server
// keeps pending. To do so, it completes messages only after new messages stop arriving.
func TestPendingBudgetPacesMessages(t *testing.T) {
	channels := `"channels":["news"` + strings.Repeat(`,"news"`, 99) + `]`
	for _, c := range []struct {
		method, body string
		most         int
	}{
		{"broadcast", `{` + channels + `,"data":1}`, 30},
		{"broadcast", `{` + channels + `,"data":"` + strings.Repeat("x", 998) + `"}`, 3},
		{"broadcast", `{` + channels + `,"data":"` + strings.Repeat("x", 9000) + `"}`, 1},
		{"batch", `{"commands":[{"send":{"user":"a"}}` + strings.Repeat(`,{"send":{"user":"a"}}`, 99) + `]}`, 15},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			broker := &slowBroker{cluster{held: make(chan func(), 100)}}
			s := New(Config{MaxPendingBytes: 4000, MaxPublications: 40, MaxSends: 20}, depsOf(broker),
				Access{Rules: []channelrule.Rule{{Pattern: "news"}}})
			response, most := requestOverNATS(s, "demo", c.method, "", c.body), 0
			for range 100 {
				synctest.Wait()
				most = max(most, len(broker.held))
				(<-broker.held)()
			}
			if got := <-response; most != c.most || !strings.HasSuffix(got, `"failed":0}`) {
				t.Errorf("%s of %d bytes: %d were pending, want %d; response %.80s",
					c.method, len(c.body), most, c.most, got)
			}
			err := s.Close(t.Context())
			if err != nil || s.pending.granted.Used() != 0 || s.pending.granted.Keys()+s.pending.waiting.Keys() != 0 {
				t.Errorf("Close: %v; %d bytes of %d tenants remain",
					err, s.pending.granted.Used(), s.pending.granted.Keys()+s.pending.waiting.Keys())
			}
		})
	}
}

// slowBroker is a cluster that also holds back direct messages and takes 7 seconds to block
// a user.
type slowBroker struct{ cluster }

func (b *slowBroker) SendUser(_, _ string, _ []byte, done func(bool, error)) {
	b.held <- func() { done(true, nil) }
}

func (b *slowBroker) Block(ctx context.Context, _, user string, _ time.Time) (int, error) {
	b.note(&b.kicked, user)
	select {
	case <-time.After(7 * time.Second):
		return 0, nil
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

func TestPendingBudgetIsFairBetweenTenants(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		b := newPendingBudget(400, 4, 4)
		ctx, cancel := context.WithCancel(t.Context())
		results := make(chan error, 10)
		for range 10 {
			go func() {
				_, err := b.reservePublication(ctx, "stalled", 1)
				results <- err
			}()
		}
		synctest.Wait()
		if len(results) != 3 {
			t.Errorf("one tenant got %d of 4 reservations, want 3", len(results))
		}
		for range 5 {
			release, err := b.reservePublication(ctx, "other", 1)
			if err != nil {
				t.Fatal(err)
			}
			release()
		}
		cancel()
		for i := range 10 {
			if err := <-results; errors.Is(err, errNotStarted) != (i >= 3) {
				t.Errorf("reservation %d: got %v", i, err)
			}
		}
		if b.granted.Used() != 300 || b.waiting.Keys() != 0 {
			t.Errorf("after the cancellation %d bytes are used and %d tenants wait, want 300 and 0",
				b.granted.Used(), b.waiting.Keys())
		}
	})
}

// TestBatchStopsAtItsDeadline verifies that the response distinguishes between finished,
// interrupted and skipped commands.
func TestBatchStopsAtItsDeadline(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		b := &slowBroker{}
		s := New(Config{}, depsOf(b), Access{Rules: []channelrule.Rule{{Pattern: "news"}}})
		body := `{"commands":[` + strings.Repeat(`{"block":{"user":"ann","for_ms":1}},`, 10) +
			`{"publish":{"channel":"news"}}]}`
		var response appv1.BatchResponse
		err := errors.Join(plainJSON.unmarshal([]byte(<-requestOverNATS(s, "demo", "batch", "", body)), &response),
			s.Close(t.Context()))
		if err != nil {
			t.Fatal(err)
		}
		if len(b.kicked) != 5 || len(b.published) != 0 || len(response.GetAnswers()) != 11 {
			t.Fatalf("%d blocks and %d publications started, want 5 and 0; response %v",
				len(b.kicked), len(b.published), &response)
		}
		for i, answer := range response.GetAnswers() {
			var want *clientv1.Error
			if i == 4 {
				want = statusOf(errTimeout)
			} else if i > 4 {
				want = statusOf(errNotStarted)
			}
			if answer.GetError().GetMessage() != want.GetMessage() {
				t.Errorf("command %d: got %v, want %v", i, answer, want)
			}
		}
	})
}
