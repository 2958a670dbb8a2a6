package embedded

import (
	"context"
	"fmt"
	"net"
	"slices"

	"hawser/cluster/fabric/status"
)

// Once a server has connected over a route, JetStream counts it toward the
// quorum. The embedded server is therefore not started until the hawser cluster has
// admitted the node.

// reservePort binds the address for NATS clients before Admit starts the server. Binding
// early detects a port conflict at startup and lets the URL method report an automatically
// chosen port.
func (e *Server) reservePort(ctx context.Context) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	l, err := e.cfg.Network.Bind(ctx, e.cfg.Listen)
	if err != nil {
		return startError(e.cfg.Config, "Error listening on port: "+err.Error())
	}
	e.reservedPort = l
	return nil
}

// InProcessConn implements nats.InProcessConnProvider.
func (e *Server) InProcessConn() (net.Conn, error) {
	if !e.running.Load() {
		return nil, status.ErrHeld
	}
	return e.server.InProcessConn()
}

// addRoutes adds the routes that are not already configured.
func (e *Server) addRoutes(routes []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, route := range routes {
		if !slices.Contains(e.cfg.Cluster.Routes, route) {
			e.cfg.Cluster.Routes = append(slices.Clone(e.cfg.Cluster.Routes), route)
		}
	}
}

// URL returns the URL that backends connect to. The URL is valid even before Admit has
// started the server.
func (e *Server) URL() string {
	if e.running.Load() && e.gates.clients == nil {
		return e.server.ClientURL()
	}
	return e.cfg.TLS.Scheme() + e.Listen()
}

// Listen returns the address of the NATS port, with the port that is in use.
func (e *Server) Listen() string {
	if e.running.Load() {
		return e.clientAddr().String()
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.reservedPort == nil {
		return e.cfg.Listen
	}
	return e.reservedPort.Addr().String()
}

// IsHeld reports whether the start of the server is being delayed until Admit is called.
func (e *Server) IsHeld() bool { return e != nil && !e.running.Load() }

// Admit starts a server whose start was delayed by Config.Held, and adds the given routes.
// It may be called again after an error.
func (e *Server) Admit(ctx context.Context, routes []string) error {
	e.addRoutes(routes)
	if err := e.start(ctx); err != nil {
		return fmt.Errorf("fabric: cannot start embedded NATS after joining the cluster: %w", err)
	}
	return nil
}

// DialAsBackend opens a network connection to the server itself, without passing the gate. The server
// treats it like the connection of any backend.
func (e *Server) DialAsBackend(ctx context.Context) (net.Conn, error) {
	if !e.running.Load() {
		return nil, status.ErrHeld
	}
	address, ok := e.server.Addr().(*net.TCPAddr)
	if !ok || e.refusing.Load() { // another process may have bound the port since
		return nil, net.ErrClosed
	}
	return e.cfg.Network.Dialer(reachableAddress(address, ""))(ctx)
}
