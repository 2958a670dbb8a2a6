package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"syscall"
	"time"

	"hawser/cluster/fabric/leaf"
	"hawser/edge/node/config"
	"hawser/edge/transport/admission"
	"hawser/edge/transport/tcp"
	handoverv1 "hawser/proto/support/handover/v1"
)

// Host provides a node's access to the network. The zero value uses the real machine's
// network. The simulator supplies its own Listen and Dial functions. Dial is responsible
// for name resolution. The node adds TLS on top of both real and simulated connections.
type Host struct {
	// Listen opens a TCP listener. If it is nil, the operating system's network is used.
	Listen func(network, address string) (net.Listener, error)
	// Dial opens a TCP connection. If it is nil, a net.Dialer is used.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Links provides the sockets for the links to other regions. If it is nil, the operating system's
	// network is used.
	Links leaf.Sockets
	// RouteListen is the address on which the embedded NATS server accepts routes if a proxy owns
	// nats.cluster_listen. If it is empty, the server listens on nats.cluster_listen.
	RouteListen string
}

// isReal reports whether h is the real machine rather than a simulated one.
func (h Host) isReal() bool { return h.Listen == nil && h.Dial == nil }

// applyFileLimit lowers edge.max_connections to fit the open file limit. Session placement
// also uses the lowered value, so that the node is not assigned sessions that it would have
// to reject.
func (h Host) applyFileLimit(c config.Config, log *slog.Logger) config.Config {
	files := admission.FileLimit()
	if files == 0 || !h.isReal() {
		return c
	}
	most := admission.ConnsWithin(files)
	if c.Edge.MaxConnections > most {
		level := slog.LevelWarn
		if c.Edge.MaxConnections == config.Default().Edge.MaxConnections {
			level = slog.LevelInfo // the operator did not set edge.max_connections, so a warning is not needed
		}
		log.Log(context.Background(), level, "the open file limit is too low for edge.max_connections, so this node will accept fewer connections; raise the limit (ulimit -n or LimitNOFILE), or lower edge.max_connections",
			"max_connections", c.Edge.MaxConnections, "open_files", files, "connections", most)
	}
	if c.Edge.MaxConnections == 0 || c.Edge.MaxConnections > most {
		c.Edge.MaxConnections = most
	}
	return c
}

// listeners holds a node's open ports. The NATS ports and the peer port are not included,
// because their own packages open them.
type listeners struct {
	edge, admin   net.Listener
	balancer, app net.Listener // nil if not configured
	challenges    net.Listener // for ACME HTTP-01 challenges; nil if not configured
	region        net.Listener // for links from other regions; nil if not configured
	http3         net.PacketConn

	byKey map[string]net.Listener // the TCP listeners as they were opened, by configuration key
}

const keyEdgeListen = "edge.listen"

// listenAll opens all of the listeners that are configured in cfg, using the inherited ones where
// possible. If a listener cannot be opened, listenAll closes those that are already open.
func (h Host) listenAll(cfg config.Config, inherited []*handoverv1.Listener) (l listeners, err error) {
	defer func() {
		if err != nil {
			l.close()
		}
	}()
	l.byKey = make(map[string]net.Listener)
	addresses := cfg.ListenAddresses()
	for _, port := range []struct {
		key      string
		listener *net.Listener
	}{{keyEdgeListen, &l.edge}, {"admin.listen", &l.admin}, {"edge.balancer_listen", &l.balancer}, {"acme.http_listen", &l.challenges}, {"applications.listen", &l.app}, {"region.listen", &l.region}} {
		if addresses[port.key] == "" {
			continue
		}
		if *port.listener, err = h.listen(cfg, port.key, addresses[port.key], inherited); err != nil {
			return l, err
		}
		l.byKey[port.key] = *port.listener
	}
	if cfg.Edge.HTTP3 == "on" && h.isReal() {
		if l.http3, err = net.ListenPacket("udp", l.edge.Addr().String()); err != nil {
			return l, fmt.Errorf("edge.http3: %w", err)
		}
	}
	return l, nil
}

// close closes the open listeners. It is safe to call more than once.
func (l listeners) close() {
	for _, one := range []net.Listener{l.edge, l.admin, l.balancer, l.app, l.challenges, l.region} {
		if one != nil {
			_ = one.Close()
		}
	}
	if l.http3 != nil {
		_ = l.http3.Close()
	}
}

// listen opens the listener for the given configuration key, unless it is inherited.
func (h Host) listen(cfg config.Config, key, address string, inherited []*handoverv1.Listener) (net.Listener, error) {
	if h.Listen != nil {
		return h.Listen("tcp", address)
	}
	lc := new(net.ListenConfig)
	if key == keyEdgeListen {
		lc = tcp.ListenConfig(cfg.Edge.PingInterval + cfg.Edge.PongTimeout)
	}
	l, err := inheritedListener(inherited, key, address, lc)
	isInherited := l != nil
	if err == nil && !isInherited {
		l, err = listen(lc, key, address)
	}
	if socket, ok := l.(*net.TCPListener); ok && key == keyEdgeListen && cfg.ServesTLS() {
		return &tcp.PausableListener{TCPListener: socket, Inherited: isInherited}, nil // without TLS, the poll engine accepts by itself
	}
	return l, err
}

// dialer adapts a dial function to the interface that package fabric expects.
type dialer func(ctx context.Context, network, address string) (net.Conn, error)

// natsDialTimeout matches the timeout that package fabric uses for its default dialer.
const natsDialTimeout = 2 * time.Second

// Dial implements fabric.Config.Dialer.
func (d dialer) Dial(network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), natsDialTimeout)
	defer cancel()
	return d(ctx, network, address)
}

// transport is like adminTransport, but the returned transport connects through h.
func (h Host) transport(c config.Cluster) *http.Transport {
	transport := adminTransport(c)
	if h.Dial != nil {
		transport.Proxy, transport.DialContext = nil, h.Dial
	}
	return transport
}

// listen opens a TCP listener for the given configuration key. Its errors include the key
// and the address.
func listen(lc *net.ListenConfig, key, address string) (net.Listener, error) {
	l, err := lc.Listen(context.Background(), "tcp", address)
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("%s %s: address already in use; stop the process that is using it, or choose another port with --%s", key, address, key)
	}
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", key, address, err)
	}
	return l, nil
}
