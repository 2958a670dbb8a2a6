package embedded

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"strconv"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric/gate"
)

// TLS configures the encryption of the server's ports. The zero value disables TLS.
type TLS struct {
	// Routes configures both ends of a route, and must verify the other end's certificate. If it
	// is nil, routes use clear text.
	Routes *tls.Config
	// RequireRoutes makes the server use TLS for all routes. A certificate is then the only way
	// to open a route. Otherwise, the server accepts routes with a certificate or with the
	// password, and opens its own routes in clear text.
	RequireRoutes bool
	// Clients configures the gate on the NATS port. If Clients.TLS is nil, there is no gate, and
	// so neither TLS nor credentials for tenants. The server fills in its own credentials.
	Clients gate.ClientConfig
}

const loopback = "127.0.0.1"

// gates holds the gates in front of the server's ports. A gate that is not needed is nil.
type gates struct {
	clients *gate.Clients
	routes  *gate.Routes
}

// openGates binds the ports that need a gate, and moves the server's listeners for these ports
// to loopback. The caller must hold e.mu, and must close e.gates after an error.
func (e *Server) openGates(ctx context.Context, options *server.Options) error {
	cfg := e.cfg
	if clients := cfg.TLS.Clients; clients.TLS != nil {
		socket, err := cfg.Network.Bind(ctx, cfg.Listen)
		if err != nil {
			return startError(cfg.Config, "Error listening on port: "+err.Error())
		}
		clients.User, clients.Password, clients.Token = cfg.User, cfg.Password, cfg.Token
		e.gates.clients = gate.NewClients(socket, clients, e.log)
		options.Host, options.Port = loopback, server.RANDOM_PORT
		options.ClientAdvertise = reachableAddress(e.gates.clients.Addr(), cfg.Advertise)
	}
	if e.clustered && cfg.TLS.Routes != nil && !cfg.TLS.RequireRoutes {
		socket, err := cfg.Network.Bind(ctx, cfg.Cluster.Listen)
		if err != nil {
			return startError(cfg.Config, "Error listening on router port: "+err.Error())
		}
		e.gates.routes = gate.NewRoutes(socket, cfg.TLS.Routes, e.log)
		options.Cluster.Host, options.Cluster.Port = loopback, server.RANDOM_PORT
		options.Cluster.Advertise = cmp.Or(cfg.Cluster.Advertise,
			reachableAddress(e.gates.routes.Addr(), cfg.Advertise))
		options.CustomRouterAuthentication = routeAuthentication{
			e.gates.routes, options.Cluster.Username, options.Cluster.Password,
		}
	}
	return nil
}

// reachableAddress returns the address of a listener for use by others. It replaces a wildcard
// with the given host, or with loopback if that host is empty.
func reachableAddress(listener *net.TCPAddr, host string) string {
	if !listener.IP.IsUnspecified() {
		return listener.String()
	}
	return net.JoinHostPort(cmp.Or(host, loopback), strconv.Itoa(listener.Port))
}

func (g gates) refuseClients() {
	if g.clients != nil {
		g.clients.StopAccepting()
	}
}

// serve connects the gates to a server that has started.
func (g gates) serve(s *server.Server, network gate.Network) {
	if g.clients != nil {
		g.clients.Serve(network.Dialer(s.Addr().String()))
	}
	if g.routes != nil {
		g.routes.Serve(network.Dialer(s.ClusterAddr().String()))
	}
}

func (g gates) close() {
	if g.clients != nil {
		g.clients.Close()
	}
	if g.routes != nil {
		g.routes.Close()
	}
}

// requireOn makes a server use TLS for all of its routes, if t requires that.
func (t TLS) requireOn(cluster *server.ClusterOpts) {
	if t.RequireRoutes {
		cluster.TLSConfig, cluster.TLSTimeout = t.Routes, gate.HandshakeTimeout.Seconds()
		cluster.Username, cluster.Password = "", ""
	}
}

// routeAuthentication accepts a route that has shown either a certificate to the gate, or the
// password.
type routeAuthentication struct {
	gate           *gate.Routes
	user, password string
}

// Check implements server.Authentication.
func (a routeAuthentication) Check(c server.ClientAuthentication) bool {
	given := c.GetOpts()
	if a.user == "" || a.gate.IsVerified(c.RemoteAddress()) {
		return true
	}
	return given.Username == a.user && secretsEqual(given.Password, a.password)
}

// clientAddr returns the address that backends connect to. The server must be running.
func (e *Server) clientAddr() net.Addr {
	if e.gates.clients != nil {
		return e.gates.clients.Addr()
	}
	return e.addr
}

// Scheme returns the start of the URL that backends connect to.
func (t TLS) Scheme() string {
	if t.Clients.RequireTLS {
		return "tls://"
	}
	return "nats://"
}

// GateStats describes the connections of backends. It is zero unless the NATS port offers TLS.
func (e *Server) GateStats() gate.Stats {
	if e == nil || !e.running.Load() || e.gates.clients == nil {
		return gate.Stats{}
	}
	return e.gates.clients.Stats()
}
