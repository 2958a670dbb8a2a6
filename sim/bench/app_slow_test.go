//go:build slow

package bench

import (
	"runtime"
	"strings"
	"testing"

	"github.com/centrifugal/protocol"
)

func TestAppRefusals(t *testing.T) {
	cases := map[string][]string{
		"--conns 2":     {"--conns", "2"},
		"--rate 0":      {"--rate", "0"},
		"--room-rate":   {"--room-rate", "NaN"},
		"--duration":    {"--duration", "0s"},
		"--after-crash": {"--after-crash", "0s"},
		"--protocol":    {"--protocol", "json"},
		"--core-memory": {"--core-memory", "512"},
		"used together": {"--centrifugo", "centrifugo"},
	}
	if runtime.GOOS == "linux" {
		cases["--redis: "] = []string{"--centrifugo", "sh", "--redis", t.TempDir() + "/missing"}
	}
	for want, args := range cases {
		_, err := runBench(t, append([]string{"app", "--conns", "30"}, args...)...)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want an error about %s", args, err, want)
		}
	}
}

// TestPersonalFaults verifies that the publications in Centrifugo's subscribe result count as delivered,
// and that a missing last publication counts as lost although no later one reveals the gap.
func TestPersonalFaults(t *testing.T) {
	r, a := newAudited(t)
	p := r.dialed(1, "127.0.0.1:1")
	a.isCentrifugo = true
	feed := a.personal.Feed()
	feed.BeginMany(3)
	feed.Confirm("")
	result := &protocol.SubscribeResult{Epoch: "e", Recovered: true}
	for _, n := range []uint64{1, 2, 2} {
		result.Publications = append(result.Publications, &protocol.Publication{Offset: n, Data: feed.Payload(n)})
	}
	reply, err := protocol.NewProtobufReplyEncoder().Encode(&protocol.Reply{Id: firstSubscribeID, Subscribe: result})
	if err != nil {
		t.Fatal(err)
	}
	r.loop.mu.Lock()
	err = centrifugal{}.handleReply(p, reply)
	r.loop.mu.Unlock()
	if lost, repeated := a.population.countPersonalFaults(); err != nil || lost != 1 || repeated != 1 {
		t.Errorf("got %d lost, %d repeated and the error %v, want 1 lost and 1 repeated", lost, repeated, err)
	}
}
