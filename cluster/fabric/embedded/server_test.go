package embedded

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/proto/support/conditions"
)

// TestEmbeddedClusterSignsIn verifies that only this process can use the system account,
// and that NATS connections still need the configured credentials.
func TestEmbeddedClusterSignsIn(t *testing.T) {
	for name, c := range map[string]struct {
		change    func(*Options)
		good, bad nats.Option
	}{
		"nobody":   {func(*Options) {}, nats.Name("app"), nil},
		"password": {func(c *Options) { c.User, c.Password = "ann", "secret" }, nats.UserInfo("ann", "secret"), nats.UserInfo("ann", "wrong")},
		"token":    {func(c *Options) { c.Token = "secret" }, nats.Token("secret"), nats.Token("")},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := Options{NodeID: "n1", Config: Config{Listen: "127.0.0.1:0", Cluster: Cluster{Name: "c", Listen: "127.0.0.1:0"}}}
			c.change(&cfg)
			e, err := Start(t.Context(), cfg, conditions.NewLog(slog.New(slog.DiscardHandler)))
			if err != nil {
				t.Fatal(err)
			}
			defer e.Close()
			connect := func(how nats.Option) error {
				nc, err := nats.Connect(e.URL(), how)
				if err == nil {
					nc.Close()
				}
				return err
			}
			if err := connect(c.good); err != nil {
				t.Errorf("as configured: %v", err)
			}
			if c.bad != nil && connect(c.bad) == nil {
				t.Error("with a wrong secret: want a refusal")
			}
			if connect(nats.UserInfo(systemUser, e.secret)) == nil {
				t.Error("the system user came over the network")
			}
			inside, err := e.connectSystem()
			if err != nil {
				t.Fatalf("the system user inside: %v", err)
			}
			inside.Close()
		})
	}
}

func TestSyncOfEachWrite(t *testing.T) {
	cfg := Options{Config: Config{Listen: "127.0.0.1:0"}}
	for interval, always := range map[time.Duration]bool{0: true, time.Second: false, 5 * time.Minute: false} {
		cfg.SyncInterval = interval
		options, err := serverOptions(cfg, &store{dir: t.TempDir()})
		if err != nil || options.SyncAlways != always || options.SyncInterval != max(interval, serverSyncInterval) {
			t.Errorf("%v: got always %v, every %v, %v", interval, options.SyncAlways, options.SyncInterval, err)
		}
	}
}

// TestSurvives verifies when a stream keeps its data after a server is removed. Any half of
// the replicas includes every message that a majority acknowledged.
func TestSurvives(t *testing.T) {
	group := &Group{}
	for node, up := range map[string]bool{"a": true, "b": true, "x": false, "y": false} {
		group.Servers = append(group.Servers, GroupServer{Node: node, Peer: PeerID(node), Up: up})
	}
	for _, c := range []struct {
		leader, copies string
		want           bool // whether the data survives the removal of x
	}{
		{"a", "bx", true},
		{"a", "xy", true}, // the leader has every message
		{"", "xa", true},  // with two replicas, both have every message
		{"", "xya", false},
		{"", "xab", true},
		{"x", "ay", false}, // x was the leader until it failed
		{"", "x", false},
		{"", "y", true},
		{"", "", false}, // the location of the replicas is unknown
	} {
		var s listedStream
		s.Cluster.Leader = c.leader
		for _, node := range strings.Split(c.copies, "") {
			s.Cluster.Replicas = append(s.Cluster.Replicas, struct {
				Peer string `json:"peer"`
			}{PeerID(node)})
		}
		if got := s.canSurviveRemoval(PeerID("x"), group); got != c.want {
			t.Errorf("leader %q, copies %q: got %v, want %v", c.leader, c.copies, got, c.want)
		}
	}
}
