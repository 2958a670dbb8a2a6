package node

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"hawser/cluster/health"
	"hawser/edge/observe/host"
	"hawser/edge/observe/metrics"
	clusterv1 "hawser/proto/cluster/v1"
)

// silentAfter is how long a node can go without sending a heartbeat before other nodes stop
// waiting for its responses.
const silentAfter = 2500 * time.Millisecond

// diagnosis detects problems that prevent clients or backends from using this node. It does
// not run in simulations.
type diagnosis struct {
	rejections host.Rejections
	ports      host.Ports
}

// openDiagnosis sets up n.diagnosis and registers its metrics. It wraps l.app in a listener
// that counts incoming connections.
func (n *Node) openDiagnosis(l *listeners, registry prometheus.Registerer, m *metrics.Metrics) {
	counter := func(name, help string, value func() uint64) {
		registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(value()) }))
	}
	counter("hawser_edge_accept_overflows_total", "Number of client connection attempts that the kernel dropped because the accept queue was full. Linux only.", n.edge.AcceptOverflows())
	counter("hawser_fabric_history_purges_total", "Number of channel histories that this node has deleted at the request of a backend or an operator.", func() uint64 { return n.fabric.Stats().Purges })
	counter("hawser_fabric_history_channels_refused_total", "Number of client publications rejected because they would have created a channel beyond the history_channels limit.", func() uint64 { return n.fabric.Stats().HistoryChannelsRefused })
	if !n.host.isReal() {
		return
	}
	n.watchRejections(&n.diagnosis.rejections, m)
	p := &n.diagnosis.ports
	p.Self, p.Request, p.Log = n.member.Self, n.fabric.Ask, n.conditions
	p.Nodes = func() []*clusterv1.Node { return n.member.View().State.GetNodes() }
	p.Ports = []*host.Port{{Key: "edge.listen", Name: "client port", Address: l.edge.Addr().(*net.TCPAddr).AddrPort(), Arrivals: m.HandshakeCount}}
	if l.app != nil {
		counted := &countingListener{Listener: l.app}
		l.app = counted
		p.Ports = append(p.Ports, &host.Port{Key: "applications.listen", Name: "API port", Address: l.app.Addr().(*net.TCPAddr).AddrPort(), Arrivals: counted.remote.Load})
	}
}

// subscribeToProbes handles requests to probe the ports of other nodes, until stop is
// called.
func (n *Node) subscribeToProbes() (stop func(), err error) {
	if !n.host.isReal() {
		return func() {}, nil
	}
	return n.fabric.Listen(host.ProbeSubject(n.member.Self), "", n.diagnosis.ports.Serve)
}

// clientTroubles returns the problems that prevent clients from using this node.
func (n *Node) clientTroubles() []*clusterv1.Trouble {
	var full []*clusterv1.Trouble
	// Load balancers stop sending clients to a full node, so counting rejections is not
	// enough to detect that the node is full.
	if limit := n.currentConfig().Edge.MaxConnections; limit > 0 && n.edge.Sockets() >= limit {
		full = append(full, &clusterv1.Trouble{What: fmt.Sprintf("the node is not accepting new clients because it has reached edge.max_connections (%d)", limit), Runbook: rejectedRunbook})
	}
	return slices.Concat(full, n.diagnosis.ports.Troubles(), n.diagnosis.rejections.Troubles())
}

// isSilent reports whether the given node has stopped sending heartbeats. Only voters
// receive heartbeats, so isSilent always returns false on a node that is not a voter.
func (n *Node) isSilent(node string) bool {
	select {
	case <-n.started:
	default:
		return false
	}
	return slices.ContainsFunc(n.control.Fleet(), func(s health.Status) bool { return s.Node == node && s.Heartbeat != nil && s.Silence > silentAfter })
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

// countingListener counts the connections that come from other machines.
type countingListener struct {
	net.Listener
	remote atomic.Uint64
}

// Accept implements net.Listener.
func (l *countingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil && !conn.RemoteAddr().(*net.TCPAddr).IP.Equal(conn.LocalAddr().(*net.TCPAddr).IP) {
		l.remote.Add(1)
	}
	return conn, err
}
