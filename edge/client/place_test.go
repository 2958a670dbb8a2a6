package client

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	clientv1 "hawser/proto/client/v1"

	"hawser/edge/client/machine"
	"hawser/tests/testkit"
)

func TestTargetAt(t *testing.T) {
	for _, c := range []struct{ usual, place, want string }{
		{"ws://a/ws/demo?x=1", "ws://b:81", "ws://b:81/ws/demo?x=1"},
		{"ws://a:81/ws/demo", "ws://b", "ws://b/ws/demo"},
		{"ws://a/ws/demo", "wss://b/other", "wss://b/ws/demo"},
		{"wss://a/ws/demo", "wss://b:444", "wss://b:444/ws/demo"},
		{"wss://a/ws/demo", "ws://b", ""},
		{"ws://a/ws/demo", "http://b", ""},
		{"ws://a/ws/demo", "b:81", ""},
		{"ws://a/ws/demo", "", "ws://a/ws/demo"},
		{"ws://a/ws/demo", "ws://", ""},
	} {
		got, err := parseTargets(Config{URL: c.usual})[0].withEndpoint(c.place)
		if (err == nil) != (c.want != "") || err == nil && got.url.String() != c.want {
			t.Errorf("%s at %q: got %v and %v, want %q", c.usual, c.place, got.url.String(), err, c.want)
		}
	}
}

// comeBack connects a client with AskPlace set, cuts its connection and waits for it to
// reconnect. It returns the addresses that the client dialed.
func comeBack(t *testing.T, f *fake) []string {
	c := start(t, f, func(cfg *Config) { cfg.AskPlace = true })
	connect(t, c)
	f.kill()
	synctest.Wait()
	connect(t, c)
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.addrs)
}

func TestAskPlace(t *testing.T) {
	const here = "hawser.test:80"
	for name, c := range map[string]struct {
		answer string
		want   []string
	}{
		"home":                 {`{"node":"n2","url":"ws://b.test:81","version":7}`, []string{here, here, "b.test:81"}},
		"here":                 {`{"node":"n1","url":"ws://hawser.test","version":7}`, []string{here, here, here}},
		"home has no address":  {`{"node":"n2","version":7}`, []string{here, here, here}},
		"nonsense":             {`[`, []string{here, here, here}},
		"a url that cannot be": {`{"url":"gopher://b"}`, []string{here, here, here}},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				f, asked := newFake(t), ""
				f.onPlace = func(body string) string { asked = body; return c.answer }
				if got := comeBack(t, f); !slices.Equal(got, c.want) {
					t.Errorf("dialed %v, want %v", got, c.want)
				}
				if want := `{"resume_token":"r1","tenant":"demo"}`; asked != want {
					t.Errorf("asked %s, want %s", asked, want)
				}
			})
		})
	}
}

func TestSplitTenantPath(t *testing.T) {
	for p, want := range map[string][2]string{
		"/ws/demo":          {"", "demo"},
		"/ws/demo/room/1":   {"", "demo"},
		"/realtime/ws/demo": {"/realtime", "demo"},
		"/live/demo":        {"", "demo"},
	} {
		if prefix, tenant := splitTenantPath(p); [2]string{prefix, tenant} != want {
			t.Errorf("%s: got %q and %q, want %q", p, prefix, tenant, want)
		}
	}
}

func TestAskPlaceOfNobody(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		if got := comeBack(t, f); len(got) != 3 {
			t.Errorf("dialed %v, want the usual place after a 404", got)
		}
	})
}

// TestAskPlaceGivesUp verifies that an unresponsive home node lookup delays a reconnect by
// no more than the lookup's timeout.
func TestAskPlaceGivesUp(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		stuck := make(chan struct{})
		defer close(stuck)
		f.onPlace = func(string) string { <-stuck; return "" }
		begin := time.Now()
		comeBack(t, f)
		if got := time.Since(begin); got < placeTimeout || got > placeTimeout+machine.BackoffFirst {
			t.Errorf("came back after %v, want %v and at most %v", got, placeTimeout, machine.BackoffFirst)
		}
	})
}

// TestAskPlaceInVain verifies that the next attempt skips the lookup if the home node was
// unreachable.
func TestAskPlaceInVain(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		f.onPlace = func(string) string {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.refused = 1 // refuse the next dial
			return `{"url":"ws://b.test:81"}`
		}
		got := strings.Join(comeBack(t, f), " ")
		if want := "hawser.test:80 hawser.test:80 b.test:81 hawser.test:80"; got != want {
			t.Errorf("dialed %s, want %s", got, want)
		}
	})
}

// TestAskPlaceInTurn verifies that a client with several URLs uses the currently preferred
// URL for both the lookup and the connection.
func TestAskPlaceInTurn(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		c := start(t, f, func(cfg *Config) { cfg.MoreURLs, cfg.AskPlace = []string{"ws://b.test/ws/demo"}, true })
		connect(t, c)
		f.mu.Lock()
		f.refused = 2 // refuse the lookup and the connection attempt
		f.mu.Unlock()
		f.kill()
		synctest.Wait()
		connect(t, c)
		f.mu.Lock()
		defer f.mu.Unlock()
		got := strings.Join(f.addrs, " ")
		if want := "hawser.test:80 hawser.test:80 hawser.test:80 b.test:80 b.test:80"; got != want {
			t.Errorf("dialed %s, want %s", got, want)
		}
	})
}

// TestSilentHostIsLeft verifies that the client does not redial a vanished host if other
// hosts are available. Such a dial could take the whole ConnectTimeout.
func TestSilentHostIsLeft(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		f.onConnect = func(*clientv1.Connect) *clientv1.ServerMessage {
			m := connectedAnswer(0)
			m.GetConnected().PingMs, m.GetConnected().PongMs = 25_000, 10_000
			return m
		}
		c := start(t, f, func(cfg *Config) { cfg.MoreURLs = []string{"ws://b.test/ws/demo"} })
		connect(t, c)
		f.mu.Lock()
		f.gone = true
		f.mu.Unlock()
		pass(16 * time.Second)
		f.mu.Lock()
		defer f.mu.Unlock()
		if got, want := strings.Join(f.addrs, " "), "hawser.test:80 b.test:80"; got != want {
			t.Errorf("dialed %s, want %s", got, want)
		}
	})
}
