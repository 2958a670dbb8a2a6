package fabric

import (
	"bytes"
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/core"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/proto/support/lateness"
	"hawser/proto/support/ticks"
	"hawser/proto/support/wakeup"
)

// canaryLoop publishes a test message (a canary) every CanaryInterval. Every lane
// subscribes to the canary, so a single message tests the publish queue, the control connection,
// the server, and each data connection and dispatcher. A blocked Receiver delays the canary too.
func (f *Fabric) canaryLoop(ctx context.Context) {
	ticker := ticks.New(f.cfg.CanaryInterval)
	defer ticker.Stop()
	for number := uint64(1); ; number++ {
		f.sendCanary(number)
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// CatchUp waits until every lane has received a new canary and the core nodes have answered a barrier, or until ctx
// is done. The messages that were queued on the way have then been processed. CatchUp returns at once if NATS is down or
// has been silent for CanaryTimeout, because no canary is expected then. Only one goroutine may call it at a time.
func (f *Fabric) CatchUp(ctx context.Context) {
	now := time.Now()
	for _, n := range f.endpoint.Lanes {
		if n.Link.Ready(now) != nil || f.canaryError(n, now) != nil {
			return
		}
	}
	sent := int64(now.Sub(f.endpoint.Start))
	if !f.sendCanary(extraCanary) {
		return
	}
	for _, n := range f.endpoint.Lanes {
		for n.LastCanarySent.Load() < sent {
			select {
			case <-f.canaryKick:
			case <-ctx.Done():
				return
			}
		}
	}
	f.endpoint.Barrier.Probe(ctx, f.endpoint.Control)
}

// extraCanary is the number of the canaries that CatchUp sends. They are not reported to Config.OnCanary, whose
// samples must be evenly spaced.
const extraCanary = 0

// sendCanary publishes "<nonce> <number> <nanoseconds since start>", and reports whether the
// message was queued. Ready detects missing canaries.
func (f *Fabric) sendCanary(number uint64) bool {
	b := append(make([]byte, 0, 64), f.endpoint.Process...)
	b = append(b, ' ')
	b = strconv.AppendUint(b, number, 10)
	b = append(b, ' ')
	b = strconv.AppendInt(b, int64(time.Since(f.endpoint.Start)), 10)
	return f.endpoint.Publisher.Push(bus.Outgoing{Subject: f.endpoint.Subjects.Canary, Data: b}) == nil
}

// receiveCanary records that this node's test message (canary) has arrived on lane n.
func (f *Fabric) receiveCanary(n *bus.Lane, m *nats.Msg) {
	fields := bytes.Fields(m.Data)
	if len(fields) != 3 {
		f.endpoint.Foreign.Add(1)
		return
	}
	if string(fields[0]) != f.endpoint.Process {
		f.endpoint.Foreign.Add(1)
		f.endpoint.Log.Error("another process is using this node ID; give each node a unique ID, or wait for the old process to stop",
			"node", f.cfg.NodeID)
		return
	}
	sent, err := strconv.ParseInt(string(fields[2]), 10, 64)
	if err != nil {
		f.endpoint.Foreign.Add(1)
		return
	}
	now := time.Since(f.endpoint.Start)
	n.LastCanary.Store(int64(now))
	n.LastCanarySent.Store(sent)
	wakeup.Send(f.canaryKick)
	if string(fields[1]) == strconv.Itoa(extraCanary) {
		return
	}
	rtt := now - time.Duration(sent)
	f.rtt.Store(int64(rtt))
	if f.role.UsesOwnServer() {
		f.cfg.Lateness.Record(rtt)
	}
	if f.cfg.OnCanary != nil {
		f.cfg.OnCanary(rtt)
	}
}

// Ready returns nil if the node can deliver messages, and otherwise an error that describes
// the problem. It is safe to call from any goroutine at any time.
//
// The node is ready if all of the following are true:
//
//   - The embedded server, if there is one, is healthy and can reach a majority of its
//     cluster.
//   - Every NATS connection is up.
//   - Every lane has received a canary within CanaryTimeout.
//   - The node accepts publications without history. See package peers.
//
// History streams affect readiness only if Config.HistoryReadiness is set. See also
// HistoryFaults.
func (f *Fabric) Ready() error {
	if f.ctx.Err() != nil {
		return status.ErrStopping
	}
	now := time.Now()
	// While the role is changing, the server is joining or leaving.
	if err := core.ServerOf(f.role).Ready(now); err != nil && !f.role.IsChanging() {
		return err
	}
	for _, l := range f.allLinks() {
		if err := l.Ready(now); err != nil {
			return err
		}
	}
	for _, n := range f.endpoint.Lanes {
		if err := f.canaryError(n, now); err != nil {
			return err
		}
	}
	if err := f.peers.Err(); err != nil {
		return err
	}
	if f.cfg.HistoryReadiness {
		return f.history.Ready()
	}
	return nil
}

// HistoryReady returns nil if all history streams are usable. Otherwise it returns an error
// that identifies an unusable stream and the cause.
func (f *Fabric) HistoryReady() error { return f.history.Ready() }

func (f *Fabric) canaryError(n *bus.Lane, now time.Time) error {
	back := time.Duration(n.LastCanary.Load())
	if back == 0 {
		return fmt.Errorf("NATS link %s: no test message (canary) has been received yet", n.Link.Name)
	}
	limit := lateness.Extend(f.cfg.CanaryTimeout, f.cfg.Lateness.IsLate() && f.role.IsClient()) // as in package peers
	if age := now.Sub(f.endpoint.Start) - back; age > limit {
		return fmt.Errorf("NATS link %s: the last test message (canary) was received %s ago, and the limit is %s; "+
			"NATS or this node may be overloaded",
			n.Link.Name, age.Round(100*time.Millisecond), limit)
	}
	return nil
}
