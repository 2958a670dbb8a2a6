package messaging

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"hawser/cluster/fabric"
	"hawser/cluster/health"
	"hawser/proto/support/ticks"
)

// Each core node sends probes on subjectLagProbe, and receives the responses on subjectLagEcho followed by its ID. They
// pass through the NATS routes, so they wait wherever publications do.
const subjectLagProbe, subjectLagEcho = "lag.probe", "lag.echo."

// A lagMessage is a probe or its response.
type lagMessage struct {
	Node   string           `json:"node"` // the sender of this message
	Sent   time.Duration    `json:"sent"` // the time of the probe since lagProber.start
	Report health.LagReport `json:"report,omitzero"`
}

// A lagProber measures the round trips between this core node and the others, and finds the one that is slow.
type lagProber struct {
	// Immutable.
	node   string
	fabric *fabric.Fabric
	cores  func() []string // returns nil unless this node takes part
	// ping probes the peer port of a node, and returns the round-trip time.
	ping  func(ctx context.Context, node string) (time.Duration, error)
	start time.Time

	pinging sync.Map // the nodes with a ping in progress

	mu    sync.Mutex
	meter health.LagMeter  // guarded by mu
	judge health.SlowJudge // guarded by mu
}

// run probes the other core nodes whenever this node is a core node, until ctx is done.
func (p *lagProber) run(ctx context.Context) {
	for range ticks.Each(ctx, time.Second) {
		if p.cores() != nil {
			p.probeWhileCore(ctx)
		}
	}
}

func (p *lagProber) probeWhileCore(ctx context.Context) {
	for subject, handle := range map[string]func(lagMessage){
		subjectLagProbe:         p.handleProbe,
		subjectLagEcho + p.node: p.handleEcho,
	} {
		stop, err := p.fabric.Listen(subject, "", func(_ string, data []byte, _ func([]byte)) {
			var m lagMessage
			if json.Unmarshal(data, &m) == nil && m.Node != p.node && slices.Contains(p.cores(), m.Node) {
				handle(m)
			}
		})
		if err != nil {
			return // the NATS connection has been closed
		}
		defer stop()
	}
	var pings sync.WaitGroup
	defer pings.Wait()
	for due := time.Now(); p.cores() != nil; {
		p.startPings(ctx, &pings)
		wait := ticks.Within(p.sendProbe(due))
		due = time.Now().Add(wait)
		if !ticks.Sleep(ctx, wait) {
			return
		}
	}
}

// startPings pings each core node that has a working route and no ping in progress.
func (p *lagProber) startPings(ctx context.Context, pings *sync.WaitGroup) {
	for _, node := range p.cores() {
		if node == p.node || p.fabric.IsSilent(node) {
			continue
		}
		if _, isBusy := p.pinging.LoadOrStore(node, true); isBusy {
			continue
		}
		pings.Go(func() {
			defer p.pinging.Delete(node)
			if trip, err := p.ping(ctx, node); err == nil {
				p.mu.Lock()
				defer p.mu.Unlock()
				p.meter.RecordPing(time.Now(), node, trip)
			}
		})
	}
}

// sendProbe sends the probe that was due at the given time, and returns the time to wait before the next one.
func (p *lagProber) sendProbe(due time.Time) time.Duration {
	isFit := p.fabric.Ready() == nil && p.fabric.Halted() == nil && !p.fabric.Role().TurnsAway()
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	p.meter.RecordStall(now, now.Sub(due))
	report, next := p.meter.Report(now)
	report.IsFit = isFit
	p.judge.RecordReport(now, p.node, report)
	p.send(subjectLagProbe, lagMessage{Node: p.node, Sent: now.Sub(p.start), Report: report})
	return next
}

func (p *lagProber) handleProbe(m lagMessage) {
	p.send(subjectLagEcho+m.Node, lagMessage{Node: p.node, Sent: m.Sent})
	p.mu.Lock()
	defer p.mu.Unlock()
	p.judge.RecordReport(time.Now(), m.Node, m.Report)
}

func (p *lagProber) handleEcho(m lagMessage) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	p.meter.RecordTrip(now, m.Node, now.Sub(p.start)-m.Sent)
}

func (p *lagProber) send(subject string, m lagMessage) {
	data, _ := json.Marshal(m)       // the type contains nothing that can fail
	_ = p.fabric.Tell(subject, data) // a node that cannot send counts as absent
}

// findSlowCore returns this node's verdict.
func (p *lagProber) findSlowCore(isOverloadShared bool) health.SlowCore {
	cores := p.cores()
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.judge.Step(time.Now(), cores, isOverloadShared)
}

// isStalling calls health.SlowJudge.IsStalling.
func (p *lagProber) isStalling(node string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.judge.IsStalling(node, p.node)
}
