package outbound

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"hawser/tests/testkit"
)

// short is the timeout of requests that are expected to time out.
const short = 100 * time.Millisecond

func TestSilentConnectionIsReplacedAfterATimeout(t *testing.T) {
	for _, scheme := range schemes {
		t.Run(scheme, func(t *testing.T) {
			s := startServer(t, scheme, "127.0.0.1:0")
			transport := newTransport(t, scheme, s, "127.0.0.1")
			if scheme == "http" { // several idle connections go stale together
				for _, response := range []*http.Response{
					mustOpen(t, transport, "/"),
					mustOpen(t, transport, "/"),
					mustOpen(t, transport, "/"),
				} {
					_, _ = io.Copy(io.Discard, response.Body)
				}
			}
			mustPost(t, transport, "")
			s.mute()
			testkit.Eventually(t, "a request times out on a connection", func() bool {
				_, err := post(t.Context(), transport, "/", "", short)
				_, unreachable := errors.AsType[*UnreachableError](err)
				return errors.Is(err, context.DeadlineExceeded) && !unreachable
			})
			mustPost(t, transport, "")
			transport.Close()
			testkit.Eventually(t, "all connections are closed", func() bool { return s.open.Load() == 0 })
		})
	}
}

func TestTimeoutAndCloseSpareOtherStreams(t *testing.T) {
	for _, scheme := range schemes {
		t.Run(scheme, func(t *testing.T) {
			s := startServer(t, scheme, "127.0.0.1:0")
			transport := newTransport(t, scheme, s, "127.0.0.1")
			stream := mustOpen(t, transport, "/stream")
			if _, err := post(t.Context(), transport, "/slow", "", short); !errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("got %v, want a timeout", err)
			}
			transport.Close()
			s.ticks <- struct{}{}
			if _, err := io.ReadFull(stream.Body, make([]byte, 1)); err != nil {
				t.Fatalf("the stream ended: %v", err)
			}
			stream.Body.Close()
			testkit.Eventually(t, "all connections are closed", func() bool { return s.open.Load() == 0 })
		})
	}
}

func TestStalledStreamHoldsOneSmallWindow(t *testing.T) {
	s := startServer(t, "grpc", "127.0.0.1:0")
	transport := newTransport(t, "grpc", s, "127.0.0.1")
	mustOpen(t, transport, "/flood")
	testkit.Eventually(t, "the server fills the window", func() bool { return s.flooded.Load() >= streamWindowBytes/2 })
	for range 20 {
		mustPost(t, transport, "")
	}
	if got := s.flooded.Load(); got > 2*streamWindowBytes {
		t.Errorf("the server sent %d unread bytes, want about %d", got, streamWindowBytes)
	}
}

func TestRequestsSpreadAndFailOver(t *testing.T) {
	for _, scheme := range schemes {
		t.Run(scheme, func(t *testing.T) {
			first := startServer(t, scheme, testkit.Host(t)+":0")
			ip, port, _ := net.SplitHostPort(first.address())
			second := startServer(t, scheme, "127.0.0.1:"+port)
			transport := newTransport(t, scheme, first, ip, "127.0.0.1")
			testkit.Eventually(t, "two requests reach two servers", func() bool {
				previous := mustPost(t, transport, "")
				return mustPost(t, transport, "") != previous
			})

			healthy, err := transport.Check(t.Context(), func(ctx context.Context) error {
				if text, _ := post(ctx, transport, "/", "", testkit.Patience); text != first.address() {
					return errors.New("not serving")
				}
				return nil
			})
			if healthy != 1 || err == nil || err.Error() != "127.0.0.1: not serving" {
				t.Fatalf("Check: got %d, %v", healthy, err)
			}
			for range 4 {
				if got := mustPost(t, transport, ""); got != first.address() {
					t.Fatalf("a request reached the unhealthy server %s", got)
				}
			}

			first.Close()
			transport = newTransport(t, scheme, second, ip, "127.0.0.1")
			for range 4 {
				if got, want := mustPost(t, transport, " body"), second.address()+" body"; got != want {
					t.Fatalf("got %q, want %q", got, want)
				}
			}
			second.Close()
			_, err = post(t.Context(), newTransport(t, scheme, second, ip, "127.0.0.1"), "/", "", testkit.Patience)
			if _, unreachable := errors.AsType[*UnreachableError](err); !unreachable {
				t.Errorf("got %v, want an UnreachableError", err)
			}
		})
	}
}

func TestAddressesAreResolvedAgain(t *testing.T) {
	first := startServer(t, "http", testkit.Host(t)+":0")
	ip, port, _ := net.SplitHostPort(first.address())
	second := startServer(t, "http", "127.0.0.1:"+port)
	transport := newTransport(t, "http", first, ip)
	mustPost(t, transport, "")
	resolveTo := func(ips ...string) {
		transport.cfg.LookupHost = func(context.Context, string) ([]string, error) { return ips, nil }
		transport.resolvedAt = time.Now().Add(-refreshAfter)
		mustPost(t, transport, "")
		transport.resolving.Wait()
	}
	resolveTo()
	if got := mustPost(t, transport, ""); got != first.address() {
		t.Errorf("after a failed lookup the request reached %s", got)
	}
	resolveTo("127.0.0.1")
	if got := mustPost(t, transport, ""); got != second.address() {
		t.Errorf("after the address changed the request reached %s", got)
	}
	testkit.Eventually(t, "the old connection is closed", func() bool { return first.open.Load() == 0 })
}

func TestRedirectsAndLongHeaders(t *testing.T) {
	for _, scheme := range schemes {
		transport := newTransport(t, scheme, startServer(t, scheme, "127.0.0.1:0"), "127.0.0.1")
		if got := mustOpen(t, transport, "/redirect").StatusCode; got != http.StatusTemporaryRedirect {
			t.Errorf("%s: got status %d, want the redirect itself", scheme, got)
		}
		if _, err := post(t.Context(), transport, "/headers", "", testkit.Patience); err == nil {
			t.Errorf("%s: a response with headers over the limit was accepted", scheme)
		}
	}
}

func TestProxyResolvesTheHost(t *testing.T) {
	proxy := startServer(t, "http", "127.0.0.1:0")
	transport, err := New(Config{
		URL:        "http://app.invalid/hooks",
		Proxy:      http.ProxyURL(&url.URL{Scheme: "http", Host: proxy.address()}),
		LookupHost: func(context.Context, string) ([]string, error) { return nil, errors.New("resolved locally") },
	})
	if err != nil {
		t.Fatal(err)
	}
	defer transport.Close()
	if got := mustPost(t, transport, ""); !strings.HasPrefix(got, proxy.address()) {
		t.Errorf("got %q, want the response of the proxy", got)
	}
}

func TestPingsObeyGRPCKeepaliveRules(t *testing.T) {
	p := new(Transport).newPool(new(endpoint)).http
	if p.HTTP2.SendPingTimeout < 5*time.Minute || p.IdleConnTimeout <= 0 ||
		p.IdleConnTimeout >= p.HTTP2.SendPingTimeout {
		t.Errorf("pings after %v with an idle timeout of %v: want at least 5m, and idle connections closed before",
			p.HTTP2.SendPingTimeout, p.IdleConnTimeout)
	}
}
