//go:build slow

package stack

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/history"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
	"hawser/sim/stack/network"
	"hawser/tests/testkit"
)

// storeSeedVariable makes the test binary run storeWorld with the given seed.
const storeSeedVariable = "HAWSER_TEST_STORE_SEED"

// TestStateStore runs the store of state channels on a faulty network, and then for longer
// than its retention. It starts a new process, because NATS can run in only one bubble.
func TestStateStore(t *testing.T) {
	seed, err := strconv.ParseUint(os.Getenv(storeSeedVariable), 10, 64)
	if err != nil {
		cmd := exec.Command(os.Args[0], "-test.run=^TestStateStore$")
		cmd.Env = append(os.Environ(), fmt.Sprint(storeSeedVariable, "=", testkit.Seed(t)))
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return
	}
	var result error
	dir := t.TempDir()
	if err := errors.Join(inBubble(func() { result = new(storeWorld).run(seed, dir) }), result); err != nil {
		t.Fatal(err)
	}
}

const storeAge = 2 * time.Minute

// passTime lets virtual time pass.
func passTime(d time.Duration) { <-time.After(d) }

type storeWorld struct {
	network *network.Network
	broker  *broker
	nodes   [3]storeNode
}

// A storeNode appends increasing numbers to its own key, and follows all keys as a client does.
type storeNode struct {
	id        string
	fabric    *fabric.Fabric
	confirmed []int

	mu   sync.Mutex
	seen map[string]string
}

func (w *storeWorld) run(seed uint64, dir string) error {
	w.network = network.New(seed)
	w.broker = &broker{host: w.network.Host("nats"), dir: dir}
	if err := w.broker.start(); err != nil {
		return err
	}
	defer func() { w.broker.stop(); passTime(time.Minute) }() // lets the timers of NATS expire
	for i := range w.nodes {
		n := &w.nodes[i]
		n.id, n.seen = fmt.Sprint("n", i), map[string]string{}
		w.network.SetLink(n.id, "nats", network.Link{Latency: time.Duration(1+4*i) * time.Millisecond})
		host, cfg := w.network.Host(n.id), fabric.DefaultConfig()
		cfg.NodeID = n.id
		cfg.URL = w.broker.url()
		cfg.Dialer = hostDialer{host}
		cfg.DataConns = 1
		cfg.OnStateChange = n.handleChange
		cfg.CanaryInterval, cfg.CanaryTimeout, cfg.Reconcile = time.Minute, 2*time.Minute, func() bool { return i == 0 }
		cfg.Classes = history.Classes{{Rule: channelrule.Rule{
			Pattern:    ">",
			Class:      channelrule.State,
			StateAge:   storeAge,
			StateBytes: 8 << 20,
			StateLease: time.Hour,
		}}}
		host.SetPrompt(true) // see broker.start
		var err error
		if n.fabric, err = fabric.Open(context.Background(), cfg, nil); err != nil {
			return err
		}
		defer func() { _ = n.fabric.Close(context.Background()) }()
		ready := make(chan error, 1)
		n.fabric.States().Watch("t", "c", func(err error) { ready <- err })
		if err := <-ready; err != nil {
			return fmt.Errorf("%s cannot watch the channel", n.id)
		}
	}
	if err := w.writeWithFaults(rand.New(rand.NewPCG(seed, 0))); err != nil {
		return err
	}
	passTime(2*storeAge + time.Minute) // the channel is idle but has subscribers
	if err := w.checkCopies(); err != nil {
		return err
	}
	for i := range w.nodes {
		w.nodes[i].fabric.States().Unwatch("t", "c")
	}
	passTime(storeAge + 3*time.Minute)
	return w.checkReclaimed()
}

// checkReclaimed verifies that only the floor of the abandoned channel is left, and that the channel reads as empty.
func (w *storeWorld) checkReclaimed() error {
	const maxFloorBytes = 256
	f := w.nodes[1].fabric
	if stream := f.Streams()[0]; f.States().Stats().MemoryBytes != 0 || stream.Messages != 1 || stream.Bytes > maxFloorBytes {
		return fmt.Errorf("the abandoned channel has more or less than its floor: %+v, %+v", f.States().Stats(), stream)
	}
	if ops, _, err := f.States().Read(context.Background(), "t", "c", nil); err != nil || len(ops) != 0 {
		return fmt.Errorf("the abandoned channel has %d keys, want none: %v", len(ops), err)
	}
	return nil
}

func (w *storeWorld) writeWithFaults(random *rand.Rand) error {
	var writers sync.WaitGroup
	defer writers.Wait()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	for i := range w.nodes {
		writers.Go(func() { w.nodes[i].write(ctx) })
	}
	for range 16 {
		passTime(time.Duration(1000+random.IntN(1500)) * time.Millisecond)
		id, outage := w.nodes[random.IntN(len(w.nodes))].id, time.Duration(random.IntN(9000))*time.Millisecond
		match := func(from, to string) bool { return from == id || to == id }
		switch random.IntN(4) {
		case 0:
			w.network.Reset(match)
		case 1:
			w.network.Truncate(match)
		case 2: // requests arrive, but their responses are delayed and then lost
			w.network.Cut("nats", id)
			passTime(outage)
			w.network.Reset(match)
			w.network.Join("nats", id)
		case 3:
			w.broker.stop()
			passTime(outage)
			if err := w.broker.start(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (n *storeNode) write(ctx context.Context) {
	for i := 0; ctx.Err() == nil; i++ {
		done := make(chan error, 1)
		n.fabric.States().Update("t", &clientv1.Update{
			Channel: "c",
			Ops:     []*clientv1.Operation{{Op: "append", Key: n.id, Text: fmt.Sprint(i, ",")}},
		},
			"", "", false, func(_ *clientv1.Position, err error) { done <- err })
		if <-done == nil {
			n.confirmed = append(n.confirmed, i)
		}
		passTime(40 * time.Millisecond)
	}
}

func (n *storeNode) handleChange(_ string, change *clientv1.State) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if change.Snapshot {
		clear(n.seen)
	}
	for _, op := range change.Ops {
		n.seen[op.Key] += op.Text + strings.Trim(string(op.Data), `"`) // only snapshots contain data
	}
}

// checkCopies verifies that each confirmed number is stored once and in order, and that all
// clients have the stored state.
func (w *storeWorld) checkCopies() error {
	for i := range w.nodes {
		writer := &w.nodes[i]
		ops, _, err := writer.fabric.States().Read(context.Background(), "t", "c", []string{writer.id})
		if err != nil || len(ops) != 1 || len(writer.confirmed) < 50 {
			return fmt.Errorf("%s: read %d keys after %d writes: %v", writer.id, len(ops), len(writer.confirmed), err)
		}
		stored, missing, last := strings.Trim(string(ops[0].Data), `"`), writer.confirmed, -1
		for text := range strings.SplitSeq(strings.TrimSuffix(stored, ","), ",") {
			number, _ := strconv.Atoi(text)
			if number <= last {
				return fmt.Errorf("%s: %d follows %d", writer.id, number, last)
			}
			last = number
			if len(missing) > 0 && missing[0] == number {
				missing = missing[1:]
			}
		}
		if len(missing) > 0 {
			return fmt.Errorf("%s: the confirmed write %d is missing", writer.id, missing[0])
		}
		for j := range w.nodes {
			reader := &w.nodes[j]
			reader.mu.Lock()
			seen := reader.seen[writer.id]
			reader.mu.Unlock()
			if seen != stored {
				return fmt.Errorf("the client of %s has %d bytes of key %s, but %d are stored",
					reader.id, len(seen), writer.id, len(stored))
			}
		}
	}
	return nil
}
