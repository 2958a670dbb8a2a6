//go:build slow

package bench

import (
	"io"
	"runtime"
	"strings"
	"testing"
	"time"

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
		"--stored":      {"--stored", "257"},
		"--idle":        {"--idle", "-1s"},
		"--step":        {"--step", "0s"},
		"--sweep 0":     {"--sweep", "0,100"},
		"higher than":   {"--sweep", "100,100"},
		"requires --c":  {"--durable-redis"},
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
	a.beginSubscriptions(p)
	err = centrifugal{}.handleReply(p, reply)
	r.loop.mu.Unlock()
	if lost, repeated := a.population.countPersonalFaults(); err != nil || lost != 1 || repeated != 1 {
		t.Errorf("got %d lost, %d repeated and the error %v, want 1 lost and 1 repeated", lost, repeated, err)
	}
}

// TestTotalsExcludeOverload verifies that a step's faults and delays count for the whole run unless the step
// has overloaded the servers.
func TestTotalsExcludeOverload(t *testing.T) {
	_, a := newAudited(t)
	p, feed := a.population, a.personal.Feed()
	p.swarm = p.clients.swarm
	run := &appRun{trial: &trial{output: io.Discard}, population: p}
	for _, step := range []struct {
		isOverloaded bool
		delay        time.Duration
	}{{false, time.Second}, {true, time.Minute}, {false, time.Millisecond}} {
		earlier := run.countFaults()
		feed.Begin()
		feed.Confirm("")
		a.personal.Gap() // the publication is lost, and the check need not wait for it
		p.count(func(c *scaleCounts) { c.Delays = append(c.Delays, step.delay) })
		var r Run
		run.checkStep(t.Context(), &r, earlier, step.isOverloaded)
		if lost, _ := r.value("personal_lost_count"); lost != 1 {
			t.Errorf("%+v: got %v lost publications, want 1", step, lost)
		}
	}
	if got := run.countFaults(); got != (appFaults{lost: 2}) || run.totals.longest != time.Second {
		t.Errorf("got %+v and a longest delay of %v, want 2 lost and 1s", got, run.totals.longest)
	}
}
