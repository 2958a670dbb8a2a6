//go:build slow

package releases

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"hawser/edge/client"
	"hawser/proto/cause"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// pipelinedChannels exceeds both the commands that a node queues before "connected" and its rate burst.
const pipelinedChannels = 300

// pipeliner is an SDK client whose socket a test controls.
type pipeliner struct {
	*client.Client
	address   atomic.Pointer[string] // replaces the URL's address in the next dial
	written   atomic.Int64           // bytes on the newest socket
	recovered atomic.Int64           // subscriptions that were restored without a gap
	received  atomic.Int64
	socket    atomic.Pointer[countedConn]
}

type countedConn struct {
	net.Conn
	written *atomic.Int64
}

func (c *countedConn) Write(p []byte) (int, error) {
	c.written.Add(int64(len(p)))
	return c.Conn.Write(p)
}

func (p *pipeliner) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if other := p.address.Swap(nil); other != nil {
		address = *other
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	p.written.Store(0)
	counted := &countedConn{conn, &p.written}
	p.socket.Store(counted)
	return counted, nil
}

func (p *pipeliner) handle(context.Context, client.Publication) { p.received.Add(1) }

// TestPipelinedSubscriptions reconnects the Go SDK, which sends its subscriptions immediately after connect,
// to nodes of this version and of the previous release.
func TestPipelinedSubscriptions(t *testing.T) {
	t.Parallel()
	_, previous := harness.Previous.Build(t)
	for name, binary := range map[string]string{"current": harness.HawserBinary(t), "previous": previous} {
		for _, placement := range []string{"relay", "redirect"} {
			t.Run(name+"/"+placement, func(t *testing.T) {
				t.Parallel()
				checkPipelining(t, binary, placement)
			})
		}
	}
}

// checkExpiredToken verifies that a node discards the commands behind a connect command that it rejects.
func checkExpiredToken(t *testing.T, node *harness.Process) {
	claims := jwt.MapClaims{"sub": "ann", "exp": time.Now().Add(-time.Hour).Unix()}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(harness.Secret))
	must(t, err)
	raw := harness.DialRaw(t, node)
	raw.Send(`[{"id":1,"connect":{"token":%q}},{"id":2,"subscribe":{"channel":"news.0"}}]`, token)
	if r := raw.Next(); r.ID != 1 || r.Error == nil || !strings.Contains(r.Text, "expired") {
		t.Errorf("got %s, want the error of an expired token", r.Text)
	}
	if r := raw.Next(); r.Disconnect == nil {
		t.Errorf("got %s, want a disconnect message", r.Text)
	}
	if code, _ := raw.Closed(); code != cause.BadToken {
		t.Errorf("got the close code %v, want %v", code, cause.BadToken)
	}
}

func checkPipelining(t *testing.T, binary, placement string) {
	var p pipeliner
	var holdsHook, rejectsOnce atomic.Bool
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		const subscribeBytes = 2000 // more than the handshake and connect, and less than 100 subscribe commands
		if holdsHook.Swap(false) && !testkit.Poll(func() bool { return p.written.Load() > subscribeBytes }) {
			t.Error("the client has waited for the response to connect")
		}
		if rejectsOnce.Swap(false) {
			_, _ = io.WriteString(w, `{"error":{"code":401,"message":"log in again"}}`)
			return
		}
		_, _ = io.WriteString(w, `{"channels":["given"]}`)
	}))
	t.Cleanup(hook.Close)
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  3,
		Args:   []string{"--cluster.placement=" + placement},
		Binary: func(*harness.Node) string { return binary },
		Config: fmt.Sprintf(`
auth: {hmac_secret: %[1]q, resume_secret: %[1]q}
edge: {max_channels: 400}
hooks: {url: %[2]q, connect: true}
channels:
  - {pattern: given, subscribe: refuse, class: history}
  - {pattern: ">", subscribe: allow, class: history}
`, harness.Secret, hook.URL),
	})
	checkExpiredToken(t, c.Nodes[0].Process)
	valid := harness.MintToken(t, "--user=ann")
	p.Client = harness.DialSDK(t, nil, client.Config{
		URL:    "ws://" + c.Nodes[0].Edge + "/ws/demo",
		Dial:   p.dial,
		Token:  harness.TokenFunc(valid),
		Accept: func(context.Context, *client.Subscription) client.Handler { return p.handle },
		OnResubscribed: func(_ context.Context, r client.Resubscribed) {
			if r.Recovered {
				p.recovered.Add(1)
			}
		},
	})
	var subscribing sync.WaitGroup
	for i := range pipelinedChannels {
		subscribing.Go(func() {
			if _, err := p.Subscribe(testkit.Context(t), fmt.Sprint("news.", i), p.handle); err != nil {
				t.Error(err)
			}
		})
	}
	subscribing.Wait()
	session, nc, published := p.Session().ID, harness.ConnectApp(t, c.Nodes[0].NATS), int64(0)
	publish := func() {
		t.Helper()
		for _, channel := range []string{"given", "news.0", fmt.Sprint("news.", pipelinedChannels-1)} {
			harness.Request(t, nc, "hw.pub.demo."+channel, "1")
			published++
		}
		testkit.Eventually(t, "the publications arrive", func() bool { return p.received.Load() >= published })
	}
	reconnect := func(what string) {
		t.Helper()
		p.recovered.Store(0)
		must(t, p.socket.Load().Close())
		publish()
		testkit.Eventually(t, what+": all subscriptions recover", func() bool { return p.recovered.Load() >= pipelinedChannels+1 })
		if s := p.Session(); s.ID != session || p.Stats().Gaps != 0 || p.received.Load() != published {
			t.Fatalf("%s: got %+v, %+v and %d publications, want session %s, no gap and %d publications",
				what, s, p.Stats(), p.received.Load(), session, published)
		}
	}
	publish()

	holdsHook.Store(true)
	reconnect("a slow hook")
	holdsHook.Store(true)
	rejectsOnce.Store(true)
	reconnect("a rejected login")

	// A drained node passes its clients on to other nodes.
	drained := c.Nodes[1]
	if p.Session().Node == drained.ID {
		drained = c.Nodes[2]
	}
	_, err := c.Admin().Drain(t.Context(), drained.ID)
	must(t, err)
	testkit.Eventually(t, "the drained node passes a client on", func() bool {
		p.address.Store(&drained.Edge)
		reconnect("a " + placement)
		return p.Session().Node != drained.ID
	})
}
