//go:build slow

package bench

import (
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/centrifugal/protocol"

	"hawser/sim/testbed/ledger"
)

func TestScaleRefusals(t *testing.T) {
	for want, args := range map[string][]string{
		"--nodes 2":      {"--nodes", "2"},
		"--conns 0":      {"--conns", "0"},
		"--channels 101": {"--channels", "101"},
		"--publish-rate": {"--publish-rate", "NaN"},
		"--duration":     {"--duration", "0s"},
		"--phases":       {"--phases", "soak"},
		"KEY=VALUE":      {"--set", "edge.ping_interval"},
		"--protocol":     {"--protocol", "json"},

		"--fill 2TiB":           {"--fill", "2TiB"},
		"must be a size":        {"--fill", "2GB"},
		"--core-memory 512B":    {"--core-memory", "512"},
		"--centrifugo-share 33": {"--centrifugo-share", "33"},
		"--centrifugo-share -1": {"--centrifugo-share", "-1"},
	} {
		_, err := runBench(t, append([]string{"scale"}, args...)...)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want an error about %s", args, err, want)
		}
	}
}

func TestCentrifugoShareReachesEveryNode(t *testing.T) {
	const each = 3000
	for share, want := range map[float64]int{0: 0, 0.3334: each / 3, 1: each} {
		for _, nodes := range []int{3, 4, 6, 31} {
			counts := make([]int, nodes)
			for number := range nodes * each {
				if usesCentrifugo(number, share) {
					counts[number%nodes]++
				}
			}
			if slack := want / 50; slices.Min(counts) < want-slack || slices.Max(counts) > want+slack {
				t.Errorf("share %v: got %v clients per node, want about %d", share, counts, want)
			}
		}
	}
}

// TestCentrifugoAudit checks the client's encoding against Centrifugo's own, through a reconnect that skips
// a publication.
func TestCentrifugoAudit(t *testing.T) {
	r, a := newAudited(t)
	first := r.dialed(1, "127.0.0.1:1")
	a.isCentrifugo = true
	feed := a.personal.Feed()
	says := func(p *peer, replies ...*protocol.Reply) {
		r.loop.mu.Lock()
		defer r.loop.mu.Unlock()
		for _, reply := range replies {
			b, err := protocol.NewProtobufReplyEncoder().Encode(reply)
			if err != nil {
				t.Fatal(err)
			}
			if err := (centrifugal{}).handleReply(p, b); err != nil {
				r.loop.fail(p, err)
			}
		}
	}
	personal := func(offset uint64) *protocol.Reply {
		result := &protocol.SubscribeResult{Epoch: "e", Offset: offset, Recovered: offset > 0}
		return &protocol.Reply{Id: firstSubscribeID, Subscribe: result}
	}
	room := &protocol.Reply{Id: firstSubscribeID + 1, Subscribe: new(protocol.SubscribeResult)}
	publication := func(n uint64) *protocol.Reply {
		return &protocol.Reply{
			Push: &protocol.Push{Channel: "c", Pub: &protocol.Publication{Offset: 10 * n, Data: feed.Payload(n)}},
		}
	}
	a.beginSubscriptions(first)
	says(first, personal(0), room)
	r.used(first)
	feed.BeginMany(4)
	feed.Confirm("")
	says(first, publication(1))
	says(first, &protocol.Reply{Push: &protocol.Push{Channel: "c", Unsubscribe: &protocol.Unsubscribe{Code: 2500}}})

	second := r.dialed(2, "127.0.0.1:2")
	commands := protocol.NewProtobufCommandDecoder(encodeCentrifugoHello(hello{"token", a.beginSubscriptions(second)}))
	connect, _ := commands.Decode()
	subscribe, _ := commands.Decode()
	s := subscribe.GetSubscribe()
	if connect.GetConnect().GetToken() != "token" || !s.GetRecover() || s.GetEpoch() != "e" || s.GetOffset() != 10 {
		t.Errorf("got the commands %v and %v, want a token and recovery from offset 10 of epoch e", connect, subscribe)
	}
	says(second, personal(10), room, publication(2), publication(4))
	if got, want := a.personal.Deliveries(), (ledger.Deliveries{Received: 3, Lost: 1}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	want := []cutGroup{{
		Node:         first.visit.to,
		IsCentrifugo: true,
		Count:        1,
		FirstError:   "unsubscribed from c by the server: code 2500",
	}}
	if got := a.population.counts.Cuts; !slices.Equal(got, want) {
		t.Errorf("got the disconnects %+v, want %+v", got, want)
	}
}

func TestSurvivorsAreCountedByProtocol(t *testing.T) {
	killed, other := netip.MustParseAddrPort("127.0.0.1:1"), netip.MustParseAddrPort("127.0.0.1:2")
	var sum scaleCounts
	for range 2 {
		sum.add(scaleCounts{Cuts: []cutGroup{
			{Node: killed, Count: 100},
			{Node: killed, IsCentrifugo: true, Count: 50},
			{Node: other, Count: 1},
			{Node: other, IsCentrifugo: true, Count: 2},
		}})
	}
	var r Run
	s := &scaleRun{trial: &trial{output: io.Discard}, killed: killed.String()}
	s.addCuts(&r, sum)
	for name, want := range map[string]float64{
		"disconnected_count":                      306,
		"survivors_disconnected_hawser_count":     2,
		"survivors_disconnected_centrifugo_count": 4,
	} {
		if got, _ := r.value(name); got != want {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}

func TestDisconnectedSurvivorsFailTheRun(t *testing.T) {
	const node = "127.0.0.1:1"
	for _, c := range []struct {
		killed        string
		relays, fails bool
	}{
		{killed: node},
		{killed: "127.0.0.1:2", fails: true},
		{killed: "127.0.0.1:2", relays: true},
		{relays: true, fails: true},
	} {
		s := &scaleRun{trial: &trial{output: io.Discard}, killed: c.killed, relays: c.relays}
		s.addCuts(new(Run), scaleCounts{Cuts: []cutGroup{{Node: netip.MustParseAddrPort(node), Count: 1}}})
		if (s.broken != nil) != c.fails {
			t.Errorf("%+v: got the error %v", c, s.broken)
		}
	}
}

func TestNewEpochFailsTheRun(t *testing.T) {
	s := &scaleRun{trial: new(trial)}
	for i, epoch := range []string{"a", "a"} {
		if got := s.recordEpoch("steady", epoch); got.Value != 0 || s.broken != nil {
			t.Errorf("reading %d: got %v and the error %v, want no ended epoch", i, got, s.broken)
		}
	}
	if got := s.recordEpoch("kill core", "b"); got.Value != 1 || s.broken == nil {
		t.Errorf("got %v and the error %v, want an ended epoch and an error", got, s.broken)
	}
}

// TestReactionsAreCounted reads the code that logs each reaction, so that a reworded message cannot turn its
// count into a constant 0.
func TestReactionsAreCounted(t *testing.T) {
	var m reactionMeter
	for _, dir := range []string{"edge/sessions/evacuate", "cluster/detector"} {
		files, _ := filepath.Glob("../../" + dir + "/*.go") // the pattern is valid
		for _, file := range slices.DeleteFunc(files, func(f string) bool { return strings.HasSuffix(f, "_test.go") }) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			m.record(text)
		}
	}
	for _, want := range []float64{1, 0} {
		for _, got := range m.take() {
			if got.Value != want {
				t.Errorf("got %v, want %v", got, want)
			}
		}
	}
}

func TestParseMachineTimes(t *testing.T) {
	busy, idle, err := parseMachineTimes("cpu  100 200 400 5000 1000 800 1600 3200 7 9\ncpu0 1 2 3 4 5 6 7 8 9 10\n")
	if err != nil || busy != 63*time.Second || idle != time.Minute {
		t.Errorf("got %v busy, %v idle and the error %v, want 63s and 1m", busy, idle, err)
	}
	if _, _, err := parseMachineTimes("cpu  1 2\n"); err == nil {
		t.Error("an incomplete line was accepted")
	}
}
