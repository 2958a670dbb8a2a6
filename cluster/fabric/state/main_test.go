package state_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/actors/ports"
	"hawser/cluster/fabric"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/state"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
	"hawser/proto/support/mergepatch"
	"hawser/tests/testkit"
)

var _ ports.States = (*state.Store)(nil)

func TestMain(m *testing.M) { os.Exit(natstest.RunTests(m)) }

const (
	tenant  = "acme"
	board   = "s.board"
	stream  = "HW_hw_STATE_s_all"
	subject = "_hw.state.STATE_s_all.acme.s.board"
)

type op = clientv1.Operation

func set(key, data string) *op { return &op{Op: "set", Key: key, Data: []byte(data)} }
func add(key, text string) *op { return &op{Op: "append", Key: key, Text: text} }
func del(key string) *op       { return &op{Op: "delete", Key: key} }
func filler(bytes int) string  { return `"` + strings.Repeat("x", bytes-2) + `"` }

func codeOf(err error) (code uint32) {
	if e := ports.StatusError(nil); errors.As(err, &e) {
		code, _, _ = e.Status()
	}
	return code
}

func runServer(t *testing.T, port int, dir string) *server.Server {
	return natstest.RunServer(t, port, func(o *server.Options) { o.JetStream, o.StoreDir = true, dir })
}

// A node is a Store and one client of the channel "s.board", which follows the rules of the
// SDKs.
type node struct {
	*state.Store
	t      *testing.T
	fabric *fabric.Fabric

	mu                 sync.Mutex
	keys               map[string]string // nil until the client has subscribed
	position           *clientv1.Position
	changes, snapshots int
}

// openNode opens a node. If url is empty, the change function must configure the embedded
// server.
func openNode(t *testing.T, id, url string, change func(*fabric.Config)) *node {
	t.Helper()
	n, cfg := &node{t: t}, fabric.DefaultConfig()
	cfg.NodeID, cfg.URL, cfg.PendingMessages, cfg.OnStateChange = id, url, 1024, n.handleChange
	cfg.Classes = history.Classes{{Rule: channelrule.Rule{
		Pattern:    "s.>",
		Class:      channelrule.State,
		StateAge:   time.Hour,
		StateBytes: 64 << 20,
		StateLease: time.Hour,
	}}}
	if change != nil {
		change(&cfg)
	}
	f, err := fabric.Open(t.Context(), cfg, nil)
	if err != nil {
		t.Fatal(err)
	}
	n.fabric, n.Store = f, f.States()
	t.Cleanup(n.close)
	return n
}

// openPair returns two nodes that share one NATS server, and makes the test parallel.
func openPair(t *testing.T, change func(*fabric.Config)) (a, b *node) {
	t.Parallel()
	url := runServer(t, -1, t.TempDir()).ClientURL()
	return openNode(t, "a", url, change).waitReady(), openNode(t, "b", url, change).waitReady()
}

func (n *node) waitReady() *node {
	n.t.Helper()
	natstest.Eventually(n.t, "the stream is usable", func() bool { return n.fabric.HistoryReady() == nil })
	return n
}

func (n *node) close() {
	ctx, cancel := context.WithTimeout(context.Background(), natstest.Patience)
	defer cancel()
	if err := n.fabric.Close(ctx); err != nil {
		n.t.Log(err)
	}
}

func (n *node) watch() *node {
	n.t.Helper()
	n.wait(func(done func(error)) { n.Watch(tenant, board, done) })
	n.mu.Lock()
	defer n.mu.Unlock()
	n.apply(n.ChangesSince(tenant, board, nil))
	return n
}

// wait fails the test unless an asynchronous call succeeds.
func (n *node) wait(call func(done func(error))) {
	n.t.Helper()
	done := make(chan error, 1)
	call(func(err error) { done <- err })
	if err := natstest.Take(n.t, "the result", done); err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) handleChange(_ string, change *clientv1.State) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.keys != nil && change.Channel == board {
		n.apply(change)
	}
}

func (n *node) apply(change *clientv1.State) {
	if change.Snapshot {
		n.keys = map[string]string{}
		n.snapshots++
	} else {
		n.changes++
		if change.Seq <= n.position.Seq {
			return
		}
	}
	n.position = &clientv1.Position{Incarnation: change.Incarnation, Seq: change.Seq}
	applyOps(n.keys, change.Ops)
}

// applyOps represents a key as its JSON, or as its text followed by "/" and a final status.
func applyOps(keys map[string]string, ops []*op) {
	for _, o := range ops {
		switch o.Op {
		case "set":
			value := string(o.Data)
			if o.Status != "" {
				_ = json.Unmarshal(o.Data, &value)
				value = strings.TrimSuffix(value+"/"+o.Status, "/streaming")
			}
			keys[o.Key] = value
		case "patch":
			value, _ := mergepatch.Apply([]byte(keys[o.Key]), o.Data)
			keys[o.Key] = string(value)
		case "append":
			keys[o.Key] += o.Text
		case "end":
			keys[o.Key] += "/" + o.Status
		case "delete":
			delete(keys, o.Key)
		}
	}
}

func format(keys map[string]string) string {
	var all []string
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		all = append(all, key+"="+keys[key])
	}
	return strings.Join(all, " ")
}

// String returns the client's keys.
func (n *node) String() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return format(n.keys)
}

func (n *node) counts() (changes, snapshots int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.changes, n.snapshots
}

// expect waits until the client has the given keys.
func (n *node) expect(want string) {
	n.t.Helper()
	if !natstest.Poll(func() bool { return n.String() == want }) {
		n.t.Fatalf("got %.300s, want %.300s", n, want)
	}
}

func (n *node) read(channel string) (map[string]string, *clientv1.Position) {
	n.t.Helper()
	ops, p, err := n.Read(n.t.Context(), tenant, channel, nil)
	if err != nil {
		n.t.Fatal(err)
	}
	keys := map[string]string{}
	applyOps(keys, ops)
	return keys, p
}

func (n *node) expectRead(want string) {
	n.t.Helper()
	if keys, _ := n.read(board); format(keys) != want {
		n.t.Fatalf("read %.300s, want %.300s", format(keys), want)
	}
}

func (n *node) try(session string, u *clientv1.Update) (p *clientv1.Position, err error) {
	done := make(chan struct{})
	n.Update(tenant, u, session, "", false, func(at *clientv1.Position, e error) { p, err = at, e; close(done) })
	<-done
	return p, err
}

func updateOf(ops ...*op) *clientv1.Update { return &clientv1.Update{Channel: board, Ops: ops} }

func (n *node) write(ops ...*op) *clientv1.Position {
	n.t.Helper()
	p, err := n.try("", updateOf(ops...))
	if err != nil {
		n.t.Fatal(err)
	}
	return p
}

func (n *node) expectCode(want uint32, u *clientv1.Update) {
	n.t.Helper()
	if _, err := n.try("", u); codeOf(err) != want {
		n.t.Fatalf("got %v, want code %d", err, want)
	}
}

func channelNumber(i int) string { return fmt.Sprint("s.", i) }

// skipIfRace skips a test that writes megabytes. With the race detector on a busy machine, such
// writes exceed the store's timeouts.
func skipIfRace(t *testing.T) {
	t.Helper()
	if testkit.RaceEnabled {
		t.Skip("large records are too slow with the race detector")
	}
}
