package embedded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"hawser/cluster/fabric/gate"
	"hawser/proto/support/freeport"
)

// A sole server is a clustered server that is the only member of its JetStream cluster. The
// first node of a cluster runs one, and so does the last node that remains. Other servers can
// join it at any time without a restart, which is not true of a standalone server.

// IsSole reports whether this server is the only member of its JetStream cluster.
func (e *Server) IsSole() bool {
	meta := e.describeMeta()
	return meta != nil && meta.Size == 1 && len(meta.Peers) == 0 // Peers omits this server
}

// name returns the server's name in the NATS cluster.
func (o Options) name() string { return cmp.Or(o.ServerName, o.NodeID) }

// found makes this server the first member of a new JetStream cluster, if the store is new and
// there is no other server to wait for.
func (e *Server) found(ctx context.Context) error {
	startsAlone := e.store != nil && e.clustered && e.cfg.Alone && len(e.cfg.Cluster.Routes) == 0
	if !startsAlone || !e.store.isNew() {
		return nil
	}
	if from := awaitRouteAttempt(ctx, e.cfg.Network, e.cfg.Cluster.Listen); from != "" {
		return fmt.Errorf("fabric: this node is about to create a new cluster, "+
			"but a NATS server on %s is connecting to it, so a cluster already exists. "+
			"If this node has lost its data, remove it with \"hawser node remove\" and add it again with a join "+
			"token. Otherwise, stop the node on %[1]s first",
			from)
	}
	return e.store.setFirstMember(e.cfg.name())
}

// routeAttemptWait exceeds the interval at which nats-server retries a route, which is 1s.
const routeAttemptWait = 1300 * time.Millisecond

// awaitRouteAttempt listens on the route port briefly, and returns the host of a server that
// tries to connect, or "". Such a server belongs to a cluster that this node was a member of.
// A second JetStream cluster with the same name could overwrite that cluster's streams.
func awaitRouteAttempt(ctx context.Context, network gate.Network, address string) (host string) {
	if _, port, _ := SplitListen(address); port == 0 {
		return ""
	}
	l, err := network.Bind(ctx, address)
	if err != nil {
		return "" // the server reports the error when it starts
	}
	defer l.Close()
	end := time.Now().Add(routeAttemptWait)
	defer time.AfterFunc(routeAttemptWait, func() { _ = l.Close() }).Stop()
	for {
		c, err := l.Accept()
		if err != nil {
			return ""
		}
		_ = c.SetReadDeadline(end)
		n, _ := c.Read(make([]byte, 1)) // a server speaks first, whereas a port check sends nothing
		_ = c.Close()
		if n > 0 {
			host, _, _ = net.SplitHostPort(c.RemoteAddr().String())
			return host
		}
	}
}

// Follow tells a held server with a new store that the named server is a member of the
// JetStream cluster. The held server then does not stand for election until that cluster has
// added it. Otherwise two servers that join at the same time could elect each other, and
// replace the cluster's list of streams with their empty list.
func (e *Server) Follow(member string) error {
	if e == nil || e.store == nil {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.running.Load() || !e.store.isNew() || member == e.cfg.name() {
		return nil
	}
	return e.store.setFirstMember(member)
}

// errNoRoutes is returned if a server that must join other servers does not know any of them.
var errNoRoutes = errors.New("no other node has a NATS route address; set nats.cluster_listen on every node, " +
	"and set cluster.advertise if that is a wildcard address")

// ensureRoute adds a route to the server's own address if there is no other route, because
// nats-server requires at least one. It detects such a route and closes it.
func (e *Server) ensureRoute() error {
	cluster := &e.cfg.Cluster
	if !e.clustered || len(cluster.Routes) > 0 {
		return nil
	}
	if e.cfg.Held {
		return errNoRoutes
	}
	host, port, err := SplitListen(cluster.Listen)
	if err != nil {
		return fmt.Errorf("fabric: Embedded.Cluster.Listen: %w", err)
	}
	if port == 0 {
		l, err := freeport.Hold(host) // the server's other listeners could take an ephemeral port first
		if err != nil {
			return startError(e.cfg.Config, "Error listening on router port: "+err.Error())
		}
		port = l.Addr().(*net.TCPAddr).Port
		_ = l.Close()
		cluster.Listen = net.JoinHostPort(host, fmt.Sprint(port))
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "127.0.0.1"
	}
	cluster.Routes = []string{"nats://" + net.JoinHostPort(host, fmt.Sprint(port))}
	return nil
}

// needsNoRoute reports whether an unreachable route is not configured, and leads to a demoted or removed
// node. nats-server retries such a route until it restarts. If every member of JetStream is up, no route is missing.
func (e *Server) needsNoRoute(address string) bool {
	if !e.cfg.Cluster.Discovered {
		return false
	}
	if isRetired := e.cfg.Cluster.IsRetired; isRetired != nil && isRetired(address) {
		return true
	}
	group := e.Group(nil)
	return group != nil && group.Leader != "" && group.Up() == len(group.Servers)
}

// startSole waits until a sole server leads JetStream. It does nothing on other servers. A
// failure is only logged, because companionLoop tries again.
func (e *Server) startSole(ctx context.Context) {
	if !e.IsSole() {
		return
	}
	if err := e.electSelf(ctx); err != nil {
		e.log.Warn("the embedded NATS server has not elected itself JetStream leader yet", "err", err)
	}
}
