//go:build slow

package tenants

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/admin/api"
	"hawser/cluster/tenants"
	"hawser/edge/client"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const storageConfig = `
auth: {allow_anonymous: true, resume_secret: "` + harness.Secret + `"}
cluster: {placement: accept}
channels:
  - {pattern: "board.*", subscribe: allow, publish: allow, class: state}
  - {pattern: "room.*", subscribe: allow, publish: allow, publish_to: channel, class: history, history_bytes: 2MiB}
`

// storageSite is a cluster of three nodes with embedded NATS.
type storageSite struct {
	*harness.Cluster
}

func startStorageSite(t *testing.T) storageSite {
	return storageSite{harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  3,
		Config: storageConfig,
		Errors: append(slices.Clone(harness.EvictionErrors), "nats server", "nats error"),
	})}
}

// retry repeats a call until it succeeds, because a stream may be electing its leader.
func (s storageSite) retry(what string, call func(context.Context) error) {
	s.T.Helper()
	var err error
	for range 3 {
		if testkit.Poll(func() bool { err = call(testkit.Context(s.T)); return err == nil }) {
			return
		}
	}
	s.T.Fatalf("%s: %v", what, err)
}

// register adds a tenant and returns a backend that uses NATS on the node n.
func (s storageSite) register(name string, limits tenants.Limits, n *harness.Node) jetstream.JetStream {
	s.T.Helper()
	settings := tenants.Settings{Limits: limits}
	if _, err := s.Admin().PutTenant(testkit.Context(s.T), name, settings); err != nil {
		s.T.Fatal(err)
	}
	var js jetstream.JetStream
	s.retry("connect to NATS", func(context.Context) error {
		connection, err := nats.Connect(n.NATS, nats.CustomInboxPrefix("_INBOX."+name))
		if err == nil {
			s.T.Cleanup(connection.Close)
			js, err = jetstream.New(connection)
		}
		return err
	})
	return js
}

func (s storageSite) dial(tenant string, n *harness.Node) *client.Client {
	s.T.Helper()
	c := harness.NewSDK(s.T, n.Process, client.Config{URL: "ws://" + n.Edge + "/ws/" + tenant})
	s.retry("connect", c.Connect)
	return c
}

// wantData verifies the history of the channel "room.a" and the key "k" of the channel "board.a".
func (s storageSite) wantData(tenant string, n *harness.Node, history, key string) {
	s.T.Helper()
	c := s.dial(tenant, n)
	defer c.Close(testkit.Context(s.T))
	s.retry("read the history of "+tenant+" on "+n.ID, func(ctx context.Context) error {
		page, err := c.History(ctx, "room.a", client.HistoryQuery{})
		if err != nil {
			return err
		}
		var texts []string
		for _, p := range page.Publications {
			texts = append(texts, string(p.Data))
		}
		got := strings.Join(texts, " ")
		if !strings.HasPrefix(history, got) {
			s.T.Fatalf("%s on %s: got history %q, want %q", tenant, n.ID, got, history)
		}
		if got != history { // a lagging replica may omit the latest publications
			return fmt.Errorf("got %q, want %q", got, history)
		}
		return nil
	})
	var board *client.SharedState
	s.retry("read the state", func(ctx context.Context) (err error) {
		board, err = c.Watch(ctx, "board.a")
		return err
	})
	if value, _ := board.Get("k"); string(value.Data()) != key {
		s.T.Fatalf("%s on %s: got key %q, want %q", tenant, n.ID, value.Data(), key)
	}
}

// tenantStreams returns the streams of a tenant in the cluster's status.
func (s storageSite) tenantStreams(tenant string) []api.NATSStream {
	status, err := s.Admin().Cluster(testkit.Context(s.T))
	if err != nil || status.NATS == nil {
		return nil
	}
	return slices.DeleteFunc(status.NATS.Streams, func(s api.NATSStream) bool {
		return !strings.Contains(s.Name, "+"+tenant+"+")
	})
}

// TestStorage follows a tenant's history and state through its registration, another tenant's
// flood, the loss of the leader node, and its removal.
func TestStorage(t *testing.T) {
	s := startStorageSite(t)
	leader := s.Leader()
	others := harness.Without(s.Nodes, leader)

	early := s.dial("quiet", others[0])
	s.retry("update", func(ctx context.Context) error {
		_, err := early.Update(ctx, "board.a", client.Set("k", []byte("1")))
		return err
	})
	s.retry("read", func(ctx context.Context) error {
		_, err := early.History(ctx, "room.a", client.HistoryQuery{})
		return err
	})
	if err := early.Publish(testkit.Context(t), "room.a", []byte("0")); err != nil {
		t.Fatal(err)
	}
	early.Close(testkit.Context(t))
	quiet := s.register("quiet", tenants.Limits{}, others[0])
	noisy := s.register("noisy", tenants.Limits{HistoryBytes: 256 << 10}, others[1])
	s.wantData("quiet", others[1], "0", "1")

	publish := func(js jetstream.JetStream, tenant, text string) func(context.Context) error {
		return func(ctx context.Context) error {
			_, err := js.Publish(ctx, "hw.pub."+tenant+".room.a", []byte(text), jetstream.WithMsgID(text))
			return err
		}
	}
	s.retry("the first publication", publish(noisy, "noisy", "first"))
	payload := make([]byte, 16<<10)
	for i := range 8 { // twice the rule's history_bytes
		for j := range 32 {
			if err := noisy.Conn().Publish(fmt.Sprint("hw.pub.noisy.room.", j), payload); err != nil {
				t.Fatal(err)
			}
		}
		if err := publish(quiet, "quiet", fmt.Sprint(i+1))(testkit.Context(t)); err != nil {
			t.Fatalf("during the flood: %v", err)
		}
	}
	s.retry("the end of the flood", publish(noisy, "noisy", "last"))
	s.wantData("noisy", leader, "last", "")
	s.wantData("quiet", leader, "0 1 2 3 4 5 6 7 8", "1")
	testkit.Eventually(t, "the tenant's streams have three current replicas", func() bool {
		all := s.tenantStreams("quiet")
		return len(all) == 2 &&
			!slices.ContainsFunc(all, func(s api.NATSStream) bool { return s.Replicas != 3 || s.Missing > 0 })
	})
	testkit.Eventually(t, "another node knows the usage", func() bool {
		got, err := others[0].AdminClient().Tenant(t.Context(), "quiet", harness.Stale)
		return err == nil && got.Usage.HistoryBytes > 0 && got.Usage.StateBytes > 0
	})

	s.Crash(leader)
	s.retry("publish after the crash", publish(quiet, "quiet", "9"))
	s.wantData("quiet", others[1], "0 1 2 3 4 5 6 7 8 9", "1")
	s.Start(leader)

	s.retry("remove", func(ctx context.Context) error { _, err := s.Admin().DeleteTenant(ctx, "quiet"); return err })
	operator, err := jetstream.New(harness.ConnectApp(t, others[0].NATS))
	if err != nil {
		t.Fatal(err)
	}
	s.retry("the tenant's streams are deleted", func(ctx context.Context) (err error) {
		names := operator.StreamNames(ctx)
		for name := range names.Name() {
			if strings.Contains(name, "+quiet+") {
				err = fmt.Errorf("%s still exists", name)
			}
		}
		return errors.Join(err, names.Err())
	})
	s.register("quiet", tenants.Limits{}, others[0])
	s.wantData("quiet", others[0], "", "")
}
