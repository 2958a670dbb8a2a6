//go:build slow

package machines

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/tenants"
	"hawser/edge/client"
)

// floodOneTenant registers 1,000 tenants. One of them then exceeds its limits on connections,
// messages and history, while the clients of another tenant connect and receive publications.
func (c *cluster) floodOneTenant(t *testing.T) {
	c.addIdleTenants(t, 998)
	first := c.members[0]
	first.on(t, "hawser tenant add "+tenant+" --no-keys")
	const maxConnections = 20
	first.on(t, fmt.Sprintf(
		"hawser tenant add noisy --no-keys --max-connections %d --max-messages 100 --max-history 256KiB",
		maxConnections))
	quiet := c.gatherAt(t, first)
	quiet.awaitNews(t)
	stored := readHistory(t, first)

	f := &flood{
		token: strings.TrimSpace(run(t, c.hawser, "token", "gen", "--secret-file", c.file("secrets/hmac.secret"),
			"--tenant", "noisy", "--user", "bob", "--sub", ">", "--pub", ">")),
	}
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	// A node can admit up to maxConnections clients before it receives the other nodes' connection
	// counts. To guarantee a refusal, send more than maxConnections clients to each node.
	for _, m := range c.members {
		for range maxConnections + 5 {
			clients.Go(func() { f.run(ctx, "ws://"+m.address()+":8080/ws/noisy") })
		}
	}
	eventually(t, "the flood has reached the connection limit", func() bool { return f.refusedConnections.Load() > 0 })
	eventually(t, "the flood has reached the message rate limit", func() bool { return f.refusedMessages.Load() > 0 })
	eventually(t, "the flood has published much more than its history limit", func() bool {
		return f.publishedBytes.Load() > 4<<20
	})
	for _, m := range c.members {
		late := &listener{way: "node"}
		token := c.clientToken(t)
		late.connect(t, client.Config{
			URL:   direct(m.address()),
			Token: func(context.Context, client.TokenReason) (string, error) { return token, nil },
		})
		quiet.clients = append(quiet.clients, late)
	}
	quiet.awaitNews(t)
	quiet.report(t)
	if n := quiet.cut(); n > 0 {
		t.Errorf("%d clients of the other tenant lost their connection", n)
	}
	after, _ := json.Marshal(readHistory(t, first))
	if oldest, _ := json.Marshal(stored[0]); !strings.Contains(string(after), string(oldest)) {
		t.Errorf("the other tenant's history has lost %s", oldest)
	}
	t.Logf("the flood stored %d bytes; %d connections and %d messages were refused",
		f.publishedBytes.Load(), f.refusedConnections.Load(), f.refusedMessages.Load())
}

func (c *cluster) addIdleTenants(t *testing.T, count int64) {
	transport := &http.Transport{TLSClientConfig: c.trust(t), MaxIdleConnsPerHost: 8}
	defer transport.CloseIdleConnections()
	admin, err := adminclient.New(adminclient.Config{
		URLs:  strings.Split(c.urls("https://", ":8090"), ","),
		Token: strings.TrimSpace(c.members[0].on(t, "cat /etc/hawser/secrets/admin.token")),
		HTTP:  &http.Client{Transport: transport},
	})
	must(t, err)
	var calls sync.WaitGroup
	var next atomic.Int64
	for range transport.MaxIdleConnsPerHost {
		calls.Go(func() {
			for i := next.Add(1); i <= count; i = next.Add(1) {
				_, err := admin.PutTenant(t.Context(), fmt.Sprint("idle-", i), tenants.Settings{
					Limits: tenants.Limits{Connections: 10},
				})
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	calls.Wait()
}

// flood is a tenant whose clients connect and publish as fast as they can.
type flood struct {
	token                                               string
	refusedConnections, refusedMessages, publishedBytes atomic.Int64
}

func (f *flood) run(ctx context.Context, url string) {
	count := func(refusals *atomic.Int64, limit string, err error) {
		if err != nil && strings.Contains(err.Error(), "("+limit+")") {
			refusals.Add(1)
		}
	}
	c, err := client.New(client.Config{
		URL:   url,
		Token: func(context.Context, client.TokenReason) (string, error) { return f.token, nil },
		OnState: func(_ context.Context, change client.StateChange) {
			if change.Err != nil {
				count(&f.refusedConnections, tenants.LimitConnections, change.Err)
			}
		},
	})
	if err != nil {
		panic(err) // the configuration is constant
	}
	defer c.Close(ctx)
	if c.Connect(ctx) != nil {
		return
	}
	data := []byte(`"` + strings.Repeat("x", 16<<10) + `"`)
	for ctx.Err() == nil {
		err := c.Publish(ctx, channel, data)
		count(&f.refusedMessages, tenants.LimitMessages, err)
		if err == nil {
			f.publishedBytes.Add(int64(len(data)))
		}
	}
}
