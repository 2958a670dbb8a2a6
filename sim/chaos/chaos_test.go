//go:build slow

package chaos

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"hawser/sim/event"
	"hawser/sim/report"
)

// chaosClients is the whole scenario except for the server faults. The client group with
// keep=2 retains so little history that even a brief disconnect can cause a gap.
const chaosClients = `
scenario chaos
proves I1 I2 I3 I4 I10 I12 L2
tier S3
nodes 3
clients %[1]d channels=%[3]d each=%[2]d history keep=1000
clients %[1]d kind=json channels=%[4]d each=%[2]d history keep=2
app rate=%[5]d/s size=2500 channels=history
set edge.accept_rate 0
set edge.ping_interval 6s
set edge.pong_timeout 4s
set edge.outbox_bytes 8KiB
set edge.max_message_bytes 8KiB
set node.drain_rate 150
set node.drain_timeout 1m
set cluster.move_within 10s
every %[6]d3ms drop-clients 1
every %[6]d4ms drop-clients 1 how=silent
every %[6]d5ms stall 1 for 5s
every %[6]d6ms offline 1 for 4s
settle 40s
`

// serverFaults lists faults that do not overlap, because the guarantee applies to each
// fault separately.
const serverFaults = `
at 1s every 50s crash random for 2s
at 6s every 50s nats-stop servers=leader for 2s
at 11s every 50s pause random for 3s
at 16s every 50s nats-stop servers=one for 2s
at 20s every 50s restart random
at 28s every 50s nats-stop for 2s
at 34s every 50s nats-pause for 3s
at 39s every 50s pause random for 9s
length 50s
`

const nodeFaults = `
at 1s every 30s crash random for 2s
at 7s every 30s pause random for 3s
at 12s every 30s restart random
at 20s every 30s pause random for 9s
length 30s
`

// TestChaos injects failures into every component of a cluster with 3 nodes, 3 NATS servers
// and many clients. On channels with history, each client must receive every publication
// once and in order, or be notified of a gap. Set HAWSER_SCALE=full to run with 2,000
// clients for three minutes. Use go test -artifacts to keep the trace.
func TestChaos(t *testing.T) {
	t.Parallel()
	playChaos(t, programs(t), chaosClients+serverFaults, "cluster event",
		"evicted while running; the node keeps its connections and registers again", "nats error")
}

// TestChaosEmbedded is like TestChaos, but uses embedded NATS servers, which crash together
// with their nodes.
func TestChaosEmbedded(t *testing.T) {
	t.Parallel()
	p := programs(t)
	p.Embedded = true
	playChaos(t, p, chaosClients+nodeFaults, "cluster event",
		"evicted while running; the node keeps its connections and registers again", "nats error", "nats server")
}

// playChaos runs a scenario and checks the invariants that it lists. The provoked parameter
// lists the errors that nodes are allowed to log.
func playChaos(t *testing.T, p Programs, text string, provoked ...string) {
	t.Helper()
	// A client takes 10 s to detect a dead network path and then backs off for up to 20 s.
	full := os.Getenv("HAWSER_SCALE") == "full"
	if full {
		text = strings.NewReplacer("length 50s", "length 3m", "length 30s", "length 3m").
			Replace(fmt.Sprintf(text, 1000, 50, 400, 100, 100, 33))
	} else {
		// Same number of faults and messages per client as at full scale.
		text = fmt.Sprintf(text, 25, 10, 15, 10, 25, 133)
	}
	s := parse(t, text)
	gaps := newGapJudge(t, s)
	settled := make(chan struct{})
	p.Settled = settled
	file, err := os.Create(filepath.Join(t.ArtifactDir(), "trace.txt"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	trace := report.NewTrace(file, t.Name())
	healed, late := false, 0 // late counts the publications stored after the last fault
	wanted := 2 * len(gaps.ledgers)
	r := p.play(t, text, gaps.take, trace.Observe, func(e *event.Event) {
		switch e.Kind {
		case event.HealedAll:
			healed = true
		case event.Acked:
			if healed {
				late++
			}
		case event.Delivered:
			if settled != nil && late >= wanted && gaps.caughtUp() {
				close(settled)
				settled = nil
			}
		case event.Note:
			var line struct{ Level, Msg string }
			if json.Unmarshal([]byte(e.Text), &line) == nil && line.Level == "ERROR" &&
				!slices.Contains(provoked, line.Msg) {
				t.Errorf("%s logged an error that no fault explains: %s", e.Node, e.Text)
			}
		}
	})
	if err := trace.Flush(); err != nil {
		t.Error(err)
	}
	// The other invariants have deadlines.
	r.Checks = slices.DeleteFunc(r.Checks, func(c report.Check) bool { return !slices.Contains(s.Proves, c.ID) })
	wantUnbroken(t, r, s.Proves...)
	t.Logf("%d subscriptions were resumed, %d of them recovered; gaps: %d of what was trimmed, "+
		"%d of what the stream still held",
		gaps.resumed, gaps.whole, gaps.trimmed, gaps.owed)
	if most := gaps.whole / 10_000; gaps.owed > most {
		t.Errorf("%d gaps were reported of what the stream still held: want at most %d, one in ten thousand resumes",
			gaps.owed, most)
	}
	// Nodes serve most recoveries from memory, so few clients miss publications that were
	// trimmed from the stream. In a short run, there may be no such clients.
	lacksGaps := full && gaps.trimmed == 0
	if gaps.resumed == 0 || lacksGaps {
		t.Errorf("%d subscriptions were resumed and %d gaps reported: the faults had no effect",
			gaps.resumed, gaps.trimmed)
	}
	if late < wanted {
		t.Errorf("%d publications were stored after the faults, want %d at least", late, wanted)
	}
}
