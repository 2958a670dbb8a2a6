package fabric

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/proto/support/ticks"
)

// canaryLoop publishes a canary every CanaryInterval. Each lane subscribes to
// it, so one message proves the publish queue, the control link, the server,
// each data link and each dispatcher with the Receiver behind it.
func (f *Fabric) canaryLoop(ctx context.Context) {
	ticker := ticks.New(f.cfg.CanaryInterval)
	defer ticker.Stop()
	for number := uint64(1); ; number++ {
		f.sendCanary(number)
		f.tellServers()
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// sendCanary publishes "<nonce> <number> <nanoseconds since start>". While
// NATS is down it fails, and Ready sees the silence.
func (f *Fabric) sendCanary(number uint64) {
	b := append(make([]byte, 0, 64), f.nonce...)
	b = append(b, ' ')
	b = strconv.AppendUint(b, number, 10)
	b = append(b, ' ')
	b = strconv.AppendInt(b, int64(time.Since(f.start)), 10)
	_ = f.publisher.Push(bus.Outgoing{Subject: f.subjects.Canary, Data: b})
}

// takeCanary records a canary that came back on lane n.
func (f *Fabric) takeCanary(n *bus.Lane, m *nats.Msg) {
	fields := bytes.Fields(m.Data)
	if len(fields) != 3 {
		f.foreign.Add(1)
		return
	}
	if string(fields[0]) != f.nonce {
		f.foreign.Add(1)
		f.limit.Error("another process uses this node id: give each node its own, or wait for the old one to stop",
			"node", f.cfg.NodeID)
		return
	}
	sent, err := strconv.ParseInt(string(fields[2]), 10, 64)
	if err != nil {
		f.foreign.Add(1)
		return
	}
	now := time.Since(f.start)
	n.LastCanary.Store(int64(now))
	rtt := now - time.Duration(sent)
	f.rtt.Store(int64(rtt))
	if f.cfg.OnCanary != nil {
		f.cfg.OnCanary(rtt)
	}
}

// Ready is nil while the node delivers: the embedded server, if any, works and
// hears a majority of its cluster, every link is up, and the last canary came back
// on every lane within CanaryTimeout. Otherwise the error says what is wrong. Streams
// count only with Config.HistoryReadiness: see HistoryFaults. Ready may be called from
// any goroutine at any time.
func (f *Fabric) Ready() error {
	if f.ctx.Err() != nil {
		return status.ErrStopping
	}
	now := time.Now()
	if err := f.server.Ready(now); err != nil {
		return err
	}
	for _, l := range f.links() {
		if err := l.Ready(now); err != nil {
			return err
		}
	}
	for _, n := range f.lanes {
		if err := f.canaryError(n, now); err != nil {
			return err
		}
	}
	if f.cfg.HistoryReadiness {
		return f.history.Ready()
	}
	return nil
}

// HistoryReady is nil while every class with history has its stream; else the
// error says which has not, and why.
func (f *Fabric) HistoryReady() error { return f.history.Ready() }

func (f *Fabric) canaryError(n *bus.Lane, now time.Time) error {
	back := time.Duration(n.LastCanary.Load())
	if back == 0 {
		return fmt.Errorf("NATS link %s: no canary has come back yet", n.Link.Name)
	}
	if age := now.Sub(f.start) - back; age > f.cfg.CanaryTimeout {
		return fmt.Errorf("NATS link %s: last canary came back %s ago, limit %s: NATS or this node is overloaded",
			n.Link.Name, age.Round(100*time.Millisecond), f.cfg.CanaryTimeout)
	}
	return nil
}

// Halted is nil unless channels with history do not work as the disk is full, or
// was until just now. In a cluster other servers may have their streams.
func (f *Fabric) Halted() error {
	if !f.server.IsHalted() || f.history.Verified() {
		return nil
	}
	return embedded.ErrDiskFull
}

// explain returns the error of a publication, or the full disk that is behind it.
func (f *Fabric) explain(err error) error {
	if errors.Is(err, status.ErrNoStream) && f.Halted() != nil {
		return embedded.ErrDiskFull
	}
	return err
}
