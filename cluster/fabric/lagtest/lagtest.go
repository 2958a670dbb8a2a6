// Package lagtest lets tests make the leader of a stream lag behind its followers. It does not import package fabric,
// so that the tests of the packages below fabric need not compile it again.
package lagtest

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/proto/support/freeport"
	"hawser/tests/testkit"
)

// A Trio is three NATS servers with JetStream, for one node each.
type Trio struct {
	// URLs has the address of each server, unless the nodes embed them.
	URLs [3]string
	// Clusters has the configuration with which each node embeds its server.
	Clusters [3]embedded.Cluster

	t       *testing.T
	servers []*server.Server // nil if they are embedded
}

// NewTrio starts the servers, unless the nodes embed them.
func NewTrio(t *testing.T, isEmbedded bool) *Trio {
	trio, name := &Trio{t: t}, "c-"+rand.Text()
	addresses := []string{freeAddress(t), freeAddress(t), freeAddress(t)}
	routes := make([]string, len(addresses))
	for i, address := range addresses {
		routes[i] = "nats://" + address
	}
	for i, address := range addresses {
		if isEmbedded {
			trio.Clusters[i] = embedded.Cluster{Name: name, Listen: address, Routes: routes}
			continue
		}
		trio.servers = append(trio.servers, natstest.RunServer(t, server.RANDOM_PORT, func(o *server.Options) {
			o.ServerName, o.JetStream, o.StoreDir = fmt.Sprint("n", i), true, t.TempDir()
			o.Routes = server.RoutesFromStr(strings.Join(routes, ","))
			o.Cluster = server.ClusterOpts{Name: name, Host: o.Routes[i].Hostname()}
			_, _ = fmt.Sscan(o.Routes[i].Port(), &o.Cluster.Port) // freeAddress returns a valid port
		}))
		trio.URLs[i] = trio.servers[i].ClientURL()
	}
	return trio
}

func freeAddress(t *testing.T) string {
	l, err := freeport.Hold(testkit.Host(t))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

// A Node uses one server of a Trio. fabric.Fabric implements it.
type Node interface {
	RefreshStreams()
	Streams() []history.StreamState
	URL() string
}

// A Lag is a stream's leader that stores its committed messages long after its followers.
type Lag struct {
	Leader int    // the index of its node
	End    uint64 // the sequence number of the last message of the burst

	leader server.StreamStore
	isOver atomic.Bool
}

// Start publishes a burst on the given subject, followed by one more message, and returns when only the followers have stored
// them. The leader needs two minutes, unless CatchUp is called. The serverOf function returns a node's embedded server.
func Start[N Node](trio *Trio, nodes []N, serverOf func(N) *embedded.Server, stream, subject string, last *nats.Msg) *Lag {
	const burst, storeTime = 2400, 50 * time.Millisecond
	t, lag := trio.t, &Lag{}
	t.Helper()
	t.Cleanup(lag.CatchUp)
	stores, groups := make([]server.StreamStore, len(nodes)), make([]server.RaftNode, len(nodes))
	for i, f := range nodes {
		f.RefreshStreams()
		natstest.Eventually(t, "the stream has all of its replicas", func() bool {
			set := f.Streams()[0].Replicas
			return len(set.Replicas) == len(nodes) && set.Missing() == 0
		})
		if trio.servers == nil {
			stores[i], groups[i] = embedded.InspectReplica(serverOf(f).NATS(), stream)
		} else {
			stores[i], groups[i] = embedded.InspectReplica(trio.servers[i], stream)
		}
	}
	natstest.Eventually(t, "the stream has a leader", func() bool {
		lag.Leader = slices.IndexFunc(groups, server.RaftNode.Leader)
		return lag.Leader >= 0
	})
	lag.leader = stores[lag.Leader]
	lag.End = lag.leader.State().LastSeq + burst + 1
	lag.leader.RegisterStorageUpdates(func(messages, _ int64, _ uint64, _ string) {
		if messages > 0 && !lag.isOver.Load() {
			<-time.After(storeTime)
		}
	})
	followers := slices.Delete(slices.Clone(groups), lag.Leader, lag.Leader+1)
	proposeAtOnce(t, natstest.Connect(t, nodes[lag.Leader].URL()), followers,
		append(slices.Repeat([]*nats.Msg{{Subject: subject, Data: []byte("burst")}}, burst), last))
	natstest.Eventually(t, "the followers have the burst", func() bool {
		return !slices.ContainsFunc(stores, func(s server.StreamStore) bool { return s != lag.leader && s.State().LastSeq < lag.End })
	})
	return lag
}

// proposeAtOnce keeps the leader from committing until it has proposed all messages. It would otherwise alternate between
// proposing and storing, which need the same lock.
func proposeAtOnce(t *testing.T, connection *nats.Conn, followers []server.RaftNode, messages []*nats.Msg) {
	t.Helper()
	for _, group := range followers {
		group.(sync.Locker).Lock()
		defer group.(sync.Locker).Unlock()
	}
	for _, m := range messages {
		if err := connection.PublishMsg(m); err != nil {
			t.Fatal(err)
		}
	}
	refused := &nats.Msg{Subject: messages[0].Subject, Header: nats.Header{nats.ExpectedStreamHdr: {"another"}}}
	if _, err := connection.RequestMsg(refused, natstest.Patience); err != nil {
		t.Fatal(err)
	}
}

// Remaining returns the number of messages that the leader has yet to store.
func (l *Lag) Remaining() uint64 { return l.End - min(l.End, l.leader.State().LastSeq) }

// CatchUp lets the leader work at its normal speed.
func (l *Lag) CatchUp() { l.isOver.Store(true) }
