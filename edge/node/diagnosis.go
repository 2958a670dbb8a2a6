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

// silentAfter is the time without a heartbeat after which requests stop waiting for a node.
const silentAfter = 2500 * time.Millisecond

// diagnosis finds out why clients or applications cannot use this node. On a simulated machine it
// does not run.
type diagnosis struct {
	rejections host.Rejections
	ports      host.Ports
}

// openDiagnosis registers the metrics of the diagnosis and prepares it. It replaces l.app with a listener that counts its callers.
func (n *Node) openDiagnosis(l *listeners, registry prometheus.Registerer, m *metrics.Metrics) {
	counter := func(name, help string, value func() uint64) {
		registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(value()) }))
	}
	counter("hawser_edge_accept_overflows_total", "Connection attempts that the kernel dropped because the accept queue of the client listener was full; Linux only.", n.edge.AcceptOverflows())
	counter("hawser_fabric_history_channels_refused_total", "Publications of clients to new channels that were rejected at history_channels.", func() uint64 { return n.fabric.Stats().HistoryChannelsRefused })
	if !n.host.real() {
		return
	}
	n.watchRejections(&n.diagnosis.rejections, m)
	p := &n.diagnosis.ports
	p.Self, p.Ask, p.Log = n.member.Self, n.fabric.Ask, n.lasting
	p.Nodes = func() []*clusterv1.Node { return n.member.View().State.GetNodes() }
	p.Ports = []*host.Port{{Key: "edge.listen", Name: "client port", Address: l.edge.Addr().(*net.TCPAddr).AddrPort(), Arrivals: m.HandshakeCount}}
	if l.app != nil {
		counted := &countingListener{Listener: l.app}
		l.app = counted
		p.Ports = append(p.Ports, &host.Port{Key: "applications.listen", Name: "API port", Address: l.app.Addr().(*net.TCPAddr).AddrPort(), Arrivals: counted.remote.Load})
	}
}

// listenToProbes takes the requests of other nodes to probe their ports, until stop.
func (n *Node) listenToProbes() (stop func(), err error) {
	if !n.host.real() {
		return func() {}, nil
	}
	return n.fabric.Listen(host.ProbeSubject(n.member.Self), "", n.diagnosis.ports.Serve)
}

// clientTroubles returns the reasons for which clients cannot use this node.
func (n *Node) clientTroubles() []*clusterv1.Trouble {
	var full []*clusterv1.Trouble
	// A balancer sends no clients to a full node, so the node may have no rejections to count.
	if limit := n.current().Edge.MaxConnections; limit > 0 && n.edge.Sockets() >= limit {
		full = append(full, &clusterv1.Trouble{What: fmt.Sprintf("it accepts no more clients, because it has reached edge.max_connections (%d)", limit), Runbook: rejectedRunbook})
	}
	return slices.Concat(full, n.diagnosis.ports.Troubles(), n.diagnosis.rejections.Troubles())
}

// isSilent reports whether the heartbeats of a node have stopped. Only voters receive heartbeats.
func (n *Node) isSilent(node string) bool {
	select {
	case <-n.started:
	default:
		return false
	}
	return slices.ContainsFunc(n.control.Fleet(), func(s health.Status) bool { return s.Node == node && s.Heartbeat != nil && s.Silence > silentAfter })
}

// countFileShortages returns a counter that increases at each reading at which the process cannot open a file.
func countFileShortages() func() uint64 {
	var shortages uint64
	return func() uint64 {
		file, err := os.Open(os.DevNull)
		if err == nil {
			_ = file.Close() // it was only read
		} else if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) {
			shortages++
		}
		return shortages
	}
}

// countingListener counts the connections from other machines.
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
