package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"time"

	"github.com/spf13/cobra"

	"hawser/sim/bench/server"
	"hawser/sim/testbed"
	"hawser/sim/testbed/ledger"
)

// order is an instruction for a worker process. The worker responds to each with a scaleCounts.
type order string

const (
	orderStatus  order = "status"  // report only the number of connected clients
	orderPublish order = "publish" // start the traffic, and use the spare node
	orderCheck   order = "check"   // check the ledger, and report the events since the previous check
)

// maxExamples is the number of violations that the report quotes for one step.
const maxExamples = 5

// scaleCounts describes the clients of one or more workers.
type scaleCounts struct {
	Up         int // clients that are connected now
	Failed     int // connections that ended or never subscribed
	FirstError string
	Moves      int
	Cuts       []cutGroup // at most one for each node and protocol
	Gaps       int        // notices that publications with history cannot be recovered
	Degraded   int        // "degraded" notices

	LongestReconnect time.Duration
	LongestDegraded  time.Duration
	// Delays holds the time from the first attempt to publish on a personal channel until the delivery, for
	// the clients that stayed connected.
	Delays []time.Duration

	Confirmed  int
	Deliveries ledger.Deliveries
	Violations int
	Examples   []string

	// The remaining fields are for the app benchmark, which has no workers.
	RoomDelays        []time.Duration `json:"-"` // like Delays, for each member of a room
	PresenceEvents    int             `json:"-"` // joins and leaves that clients have received
	LongestMemberList time.Duration   `json:"-"` // from a subscription until its member list
	FailedCalls       int             `json:"-"` // attempts to publish that failed or timed out
	FirstCallError    string          `json:"-"`
}

// cutGroup counts the established connections of one node and one protocol that ended.
type cutGroup struct {
	Node         netip.AddrPort // the address that the clients had dialed
	IsCentrifugo bool
	Count        int
	FirstError   string
}

// addCuts merges a group into c.Cuts.
func (c *scaleCounts) addCuts(group cutGroup) {
	for i, known := range c.Cuts {
		if known.Node == group.Node && known.IsCentrifugo == group.IsCentrifugo {
			c.Cuts[i].Count += group.Count
			return
		}
	}
	c.Cuts = append(c.Cuts, group)
}

// add merges the counts of another worker into c.
func (c *scaleCounts) add(other scaleCounts) {
	c.Up += other.Up
	c.Failed += other.Failed
	c.FirstError = cmp.Or(c.FirstError, other.FirstError)
	c.Moves += other.Moves
	for _, group := range other.Cuts {
		c.addCuts(group)
	}
	c.Gaps += other.Gaps
	c.Degraded += other.Degraded
	c.LongestReconnect = max(c.LongestReconnect, other.LongestReconnect)
	c.LongestDegraded = max(c.LongestDegraded, other.LongestDegraded)
	c.Delays = append(c.Delays, other.Delays...)
	c.Confirmed += other.Confirmed
	c.Deliveries.Add(other.Deliveries)
	c.Violations += other.Violations
	c.Examples = append(c.Examples, other.Examples...)
	c.Examples = c.Examples[:min(len(c.Examples), maxExamples)]
}

// newScaleWorkerCommand returns the hidden command that `hawser bench scale` runs as a child process.
func newScaleWorkerCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "scale-worker",
		Short:  "Helper process of \"hawser bench scale\" that runs some of the clients",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return serveScaleWorker(cmd.Context(), json.NewDecoder(cmd.InOrStdin()), json.NewEncoder(cmd.OutOrStdout()))
		},
	}
}

// serveScaleWorker reads a populationPlan, connects its clients, and then follows orders until its input ends.
func serveScaleWorker(ctx context.Context, in *json.Decoder, out *json.Encoder) error {
	var plan populationPlan
	if err := in.Decode(&plan); err != nil {
		return fmt.Errorf("read the plan: %w", err)
	}
	p, err := newPopulation(plan)
	if err != nil {
		return err
	}
	defer p.close()
	for {
		var o order
		if err := in.Decode(&o); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("read an order: %w", err)
		}
		if err := out.Encode(p.follow(ctx, o)); err != nil {
			return err
		}
	}
}

// scaleWorker is the handle through which the parent controls a worker process.
type scaleWorker struct {
	process   *testbed.Process
	log       *testbed.Tail
	orders    *json.Encoder
	responses *json.Decoder
}

// scaleWorkers holds all worker processes of a run.
type scaleWorkers []*scaleWorker

// start adds a worker. The caller must call close even after an error.
func (all *scaleWorkers) start(launch server.Launcher, plan populationPlan) error {
	command, err := launch("bench", "scale-worker")
	if err != nil {
		return err
	}
	in, inErr := command.StdinPipe()
	out, outErr := command.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return err
	}
	w := &scaleWorker{log: testbed.NewTail(nil), orders: json.NewEncoder(in), responses: json.NewDecoder(out)}
	if w.process, err = testbed.Start(command, w.log); err != nil {
		return fmt.Errorf("start a worker: %w", err)
	}
	*all = append(*all, w)
	if err := w.orders.Encode(plan); err != nil {
		return w.explain(err)
	}
	return nil
}

// call sends an order to all workers and returns their combined responses. If ctx ends first, it kills them.
func (all scaleWorkers) call(ctx context.Context, o order) (sum scaleCounts, err error) {
	defer context.AfterFunc(ctx, all.close)()
	for _, w := range all {
		if err := w.orders.Encode(o); err != nil {
			return sum, cmp.Or(context.Cause(ctx), w.explain(err))
		}
	}
	for _, w := range all {
		var counts scaleCounts
		if err := w.responses.Decode(&counts); err != nil {
			return sum, cmp.Or(context.Cause(ctx), w.explain(err))
		}
		sum.add(counts)
	}
	return sum, nil
}

// explain stops a worker that cannot be reached, and adds its output to the error.
func (w *scaleWorker) explain(err error) error {
	w.process.Kill()
	return fmt.Errorf("a worker process has failed: %w\n%s", errors.Join(err, w.process.Wait()), w.log)
}

// close kills the workers and waits for them to exit.
func (all scaleWorkers) close() {
	for _, w := range all {
		w.process.Kill()
	}
}
