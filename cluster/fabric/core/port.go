package core

import (
	"net"

	"github.com/nats-io/nats.go"

	natsgate "hawser/cluster/fabric/gate"
)

// This file describes the node's NATS port, which is that of its server or, on a client node, leads to the core node.

// URL returns the address of the NATS port, or "" if NATS is external.
func (m *Manager) URL() string {
	if server := ServerOf(m); server != nil {
		return server.URL()
	}
	if front := m.front.Load(); front != nil {
		return m.cfg.Server.TLS.Scheme() + front.Addr().String()
	}
	return ""
}

// ServerGoroutines estimates the number of goroutines that the embedded NATS server uses
// for its connections and streams. It returns 0 if NATS is external.
func (m *Manager) ServerGoroutines() int {
	passed := m.host.Load().Tunnels()
	if front := m.front.Load(); front != nil {
		passed += front.Conns()
	}
	return ServerOf(m).Goroutines() + 2*passed
}

// Backends describes the connections of backends to the embedded server. The result is zero
// unless that server offers TLS.
func (m *Manager) Backends() natsgate.Stats {
	if front := m.front.Load(); front != nil {
		return front.Stats()
	}
	return ServerOf(m).GateStats()
}

// ReleaseApplications closes the backends' connections to this node's NATS port, so that
// they fail over to another server. It returns the number of connections closed. It does
// nothing if NATS is external.
func (m *Manager) ReleaseApplications() (int, error) {
	if front := m.front.Load(); front != nil {
		return front.Release(), nil
	}
	return ServerOf(m).ReleaseClients()
}

// RouteResets counts the routes that the node's own server has replaced.
func (m *Manager) RouteResets() uint64 { return ServerOf(m).RouteResets() }

// IsAlone reports whether nothing but this node subscribes to the subject of a direct message.
func (m *Manager) IsAlone(subject string) bool { return ServerOf(m).IsAlone(subject) }

// Interest counts the subscriptions that match a subject on the node's own server.
func (m *Manager) Interest(subject string) int { return ServerOf(m).Interest(subject) }

// An OwnServer provides the node's own server, whichever server its NATS connections use.
type OwnServer struct{ manager *Manager }

// OwnServer returns a handle whose methods fail while the node has no server.
func (m *Manager) OwnServer() OwnServer { return OwnServer{m} }

// InProcessConn implements bus.Embedded.
func (s OwnServer) InProcessConn() (net.Conn, error) {
	if own := ServerOf(s.manager); own != nil {
		return own.InProcessConn()
	}
	return nil, errNotCore
}

// AddClient implements bus.Embedded.
func (OwnServer) AddClient(*nats.Conn) {}

// Map calls embedded.Server.Map.
func (s OwnServer) Map(from, to string) error {
	if own := ServerOf(s.manager); own != nil {
		return own.Map(from, to)
	}
	return errNotCore
}

// HasSubscribers calls embedded.Server.HasSubscribers.
func (s OwnServer) HasSubscribers(subject, exceptGroup string) bool {
	return ServerOf(s.manager).HasSubscribers(subject, exceptGroup)
}
