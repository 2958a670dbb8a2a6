package monitors

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"hawser/actors"
	"hawser/cluster/fabric"
	"hawser/cluster/membership"
	"hawser/edge/node/component"
	"hawser/edge/node/machine"
	"hawser/edge/observe/host"
	"hawser/edge/transport"
	clusterv1 "hawser/proto/cluster/v1"
)

// DiagnosisDeps holds the dependencies of a Diagnosis.
type DiagnosisDeps struct {
	Listeners machine.Listeners
	Member    *membership.Member
	Fabric    *fabric.Fabric
	System    *actors.System
	Edge      *transport.Server
	// APIArrivals returns the number of connections from other machines to the API port.
	APIArrivals func() uint64
}

// Diagnosis detects problems that prevent clients or backends from using this node. On a simulated
// machine, it only reports that the node is full.
type Diagnosis struct {
	env        component.Env
	deps       DiagnosisDeps
	rejections host.Rejections
	ports      host.Ports
}

var (
	_ component.Runner          = (*Diagnosis)(nil)
	_ component.ServingRunner   = (*Diagnosis)(nil)
	_ component.PeerListener    = (*Diagnosis)(nil)
	_ component.TroubleReporter = (*Diagnosis)(nil)
)

// NewDiagnosis returns the monitor.
func NewDiagnosis(env component.Env, deps DiagnosisDeps) *Diagnosis {
	dg, l, m := &Diagnosis{env: env, deps: deps}, deps.Listeners, env.Metrics
	counter := func(name, help string, value func() uint64) {
		env.Registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(value()) }))
	}
	counter(
		"hawser_edge_accept_overflows_total",
		"Number of client connection attempts that the kernel dropped because the accept queue was full. Linux only.",
		deps.Edge.AcceptOverflows(),
	)
	counter(
		"hawser_fabric_history_purges_total",
		"Number of channel histories that this node has deleted at the request of a backend or an operator.",
		func() uint64 { return deps.Fabric.Stats().Purges },
	)
	counter(
		"hawser_fabric_history_channels_refused_total",
		"Number of client publications rejected because they would have created a channel beyond the history_channels limit.",
		func() uint64 { return deps.Fabric.Stats().HistoryChannelsRefused },
	)
	if env.IsSimulated {
		return dg
	}
	dg.watchRejections(&dg.rejections, m)
	p := &dg.ports
	p.Self, p.Request, p.Log = env.Node, deps.Fabric.Ask, env.Conditions
	p.Nodes = func() []*clusterv1.Node { return deps.Member.View().State.GetNodes() }
	p.Ports = []*host.Port{{Key: "edge.listen", Name: "client port", Address: l.Edge.Addr().(*net.TCPAddr).AddrPort(), Arrivals: m.HandshakeCount}}
	if l.App != nil {
		p.Ports = append(p.Ports, &host.Port{
			Key:      "applications.listen",
			Name:     "API port",
			Address:  l.App.Addr().(*net.TCPAddr).AddrPort(),
			Arrivals: deps.APIArrivals,
		})
	}
	return dg
}

// Run implements component.Runner.
func (dg *Diagnosis) Run(ctx context.Context) {
	if !dg.env.IsSimulated {
		dg.rejections.Run(ctx)
	}
}

// RunUntilStop implements component.ServingRunner.
func (dg *Diagnosis) RunUntilStop(ctx context.Context) {
	if !dg.env.IsSimulated {
		dg.ports.Run(ctx)
	}
}

// ListenToPeers handles requests to probe the ports of other nodes, until stop is
// called.
func (dg *Diagnosis) ListenToPeers() (stop func(), err error) {
	if dg.env.IsSimulated {
		return func() {}, nil
	}
	return dg.deps.Fabric.Listen(host.ProbeSubject(dg.env.Node), "", dg.ports.Serve)
}

// Troubles returns the problems that prevent clients from using this node.
func (dg *Diagnosis) Troubles(time.Time) []*clusterv1.Trouble {
	var full []*clusterv1.Trouble
	// Load balancers stop sending clients to a full node, so counting rejections is not
	// enough to detect that the node is full.
	if limit := dg.env.Config().Edge.MaxConnections; limit > 0 && dg.deps.Edge.Sockets() >= limit {
		full = append(full, &clusterv1.Trouble{
			What:    fmt.Sprintf("the node is not accepting new clients because it has reached edge.max_connections (%d)", limit),
			Runbook: rejectedRunbook,
		})
	}
	return slices.Concat(full, dg.ports.Troubles(), dg.rejections.Troubles())
}

// countFileShortages returns a counter function. Each call to the counter tries to open a
// file and returns how many such attempts have failed so far for lack of a file descriptor.
func countFileShortages() func() uint64 {
	var shortages uint64
	return func() uint64 {
		file, err := os.Open(os.DevNull)
		if err == nil {
			_ = file.Close() // the file was not written to, so the error can be ignored
		} else if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) {
			shortages++
		}
		return shortages
	}
}
