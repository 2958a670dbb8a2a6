//go:build slow

package node

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"hawser/edge/auth"
	"hawser/edge/client"
	"hawser/edge/node/config"
	"hawser/edge/node/directory"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

// TestBlockHolds verifies that every node rejects a blocked user until the block is lifted.
// This includes a restarted node and a node that joins later.
func TestBlockHolds(t *testing.T) {
	cfg := config.Dev()
	cfg.Edge.Listen = "127.0.0.1:0"
	cfg.Admin.Listen = "127.0.0.1:0"
	cfg.Cluster.Listen = "127.0.0.1:0"
	cfg.NATS.Listen = "127.0.0.1:0"
	cfg.Applications.Listen, cfg.Auth.HMACSecret = "", devSecret
	cfg.Node.ID, cfg.Node.DataDir, cfg.Auth.ResumeSecret = "first", t.TempDir(), "a secret that both nodes of this know"
	keepsOut := func(n *Node) bool {
		c, err := client.New(client.Config{
			URL: n.Addrs().WebSocket("demo"),
			Token: func(context.Context, client.TokenReason) (string, error) {
				return auth.Mint(auth.MintOptions{Secret: devSecret, Tenant: "demo", User: "ann"})
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close(t.Context())
		err = c.Connect(t.Context())
		var end *client.DisconnectError
		if err != nil && !(errors.As(err, &end) && end.Code == cause.Forbidden) {
			t.Errorf("got %v, want 4403", err)
		}
		return err != nil
	}
	first, stop := start(t, cfg)
	if keepsOut(first) {
		t.Fatal("ann may not connect at first")
	}
	_, err := (find[*directory.Directory](first).Cluster()).Block(t.Context(), "demo", "ann", time.Now().Add(time.Hour))
	if err != nil || !keepsOut(first) {
		t.Errorf("after the block ann may connect, or %v", err)
	}
	stop()

	first, stop = start(t, cfg)
	defer stop()
	if !keepsOut(first) {
		t.Error("after a restart ann may connect")
	}
	cfg.Node.ID = "second"
	cfg.Node.DataDir = t.TempDir()
	cfg.Cluster.Join = []string{"http://" + first.Addrs().Admin}
	cfg.Cluster.Voter = false
	cfg.NATS.URL = first.Addrs().NATS
	second, leave := start(t, cfg)
	defer leave()
	testkit.Eventually(t, "the second node knows of the block", func() bool {
		users, _ := find[*directory.Directory](second).Cluster().Blocked("demo", "")
		return len(users) == 1 && users[0].User == "ann"
	})
	if !keepsOut(second) {
		t.Error("ann may connect to the second node")
	}
	if blocked, err := (find[*directory.Directory](second).Cluster()).Unblock(t.Context(), "demo", "ann"); !blocked ||
		err != nil || keepsOut(first) || keepsOut(second) {
		t.Errorf("after unblock: got %v, %v, want ann to be let in", blocked, err)
	}
}

// TestEndedWhileAway verifies that a backend-initiated subscription is not restored if the
// backend ended it while the client was offline, even after a node restart. The client's
// other subscriptions are restored.
func TestEndedWhileAway(t *testing.T) {
	cfg := config.Dev()
	cfg.Edge.Listen = "127.0.0.1:0"
	cfg.Admin.Listen = "127.0.0.1:0"
	cfg.Cluster.Listen = "127.0.0.1:0"
	cfg.NATS.Listen = "127.0.0.1:0"
	cfg.Applications.Listen = ""
	cfg.Auth.HMACSecret = devSecret
	cfg.Auth.ResumeSecret = "a secret that outlives this one node"
	cfg.Node.ID, cfg.Node.DataDir = "one", t.TempDir()
	cfg.Channels = []config.ChannelRule{{Pattern: ">", Subscribe: config.Refuse, Publish: config.Refuse}}
	n, stop := start(t, cfg)
	var at atomic.Value // the node's address; empty makes the node unreachable
	at.Store(n.Addrs().Edge)
	var last atomic.Value // the most recent connection
	given := make(chan *client.Subscription, 2)
	c, err := client.New(client.Config{URL: n.Addrs().WebSocket("demo"),
		Token: func(context.Context, client.TokenReason) (string, error) {
			return auth.Mint(auth.MintOptions{Secret: devSecret, Tenant: "demo", User: "ann"})
		},
		Accept: func(_ context.Context, s *client.Subscription) client.Handler {
			given <- s
			return func(context.Context, client.Publication) {}
		},
		Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			address := at.Load().(string)
			if address == "" {
				return nil, errors.New("no network")
			}
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			if err == nil {
				last.Store(conn)
			}
			return conn, err
		}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(context.Background())
	if err := c.Connect(t.Context()); err != nil {
		t.Fatal(err)
	}
	if done, err := (find[*directory.Directory](n).Cluster()).Change(t.Context(), &clusterv1.ChangeAsk{
		Tenant:    "demo",
		User:      "ann",
		Subscribe: []string{"ended", "kept"},
	}); done.Sessions != 1 || err != nil {
		t.Fatalf("subscribe: got %+v, %v", done, err)
	}
	subscriptions := map[string]*client.Subscription{}
	for range 2 {
		s := <-given
		subscriptions[s.Channel()] = s
	}
	session := c.Session().ID
	leave := func() {
		t.Helper()
		at.Store("")
		_ = last.Load().(net.Conn).Close()
		testkit.Eventually(t, "the client is away", func() bool { return !n.system().HasSession("demo", session) })
	}
	leave()
	if done, err := (find[*directory.Directory](n).Cluster()).Change(t.Context(), &clusterv1.ChangeAsk{
		Tenant:      "demo",
		User:        "ann",
		Unsubscribe: []string{"ended"},
	}); done.Sessions != 0 || err != nil {
		t.Errorf("unsubscribe: got %+v, %v", done, err)
	}
	stop()
	n, stop = start(t, cfg)
	defer stop()
	at.Store(n.Addrs().Edge)
	<-subscriptions["ended"].Done()
	var refused *client.Error
	if err := subscriptions["ended"].Err(); !errors.As(err, &refused) || refused.Code != 403 {
		t.Errorf("got %v, want code 403", err)
	}
	testkit.Eventually(t, "the other subscription is there again", func() bool {
		page, err := find[*directory.Directory](n).Cluster().Channels(t.Context(), &clusterv1.ChannelsAsk{
			Tenant: "demo",
			Limit:  10,
		})
		return err == nil && len(page.GetChannels()) == 1 && page.GetChannels()[0].GetChannel() == "kept"
	})
	if now := c.Session(); !now.Resumed || now.ID != session {
		t.Errorf("got session %+v, want %s to go on", now, session)
	}

	// The backend can create the subscription again, and the new subscription persists.
	if done, err := (find[*directory.Directory](n).Cluster()).Change(t.Context(), &clusterv1.ChangeAsk{
		Tenant:    "demo",
		User:      "ann",
		Subscribe: []string{"ended"},
	}); done.Sessions != 1 || err != nil {
		t.Fatalf("subscribe again: got %+v, %v", done, err)
	}
	<-given
	leave()
	at.Store(n.Addrs().Edge)
	testkit.Eventually(t, "both are there", func() bool {
		page, err := find[*directory.Directory](n).Cluster().Channels(t.Context(), &clusterv1.ChannelsAsk{
			Tenant: "demo",
			Limit:  10,
		})
		return err == nil && len(page.GetChannels()) == 2
	})
}
