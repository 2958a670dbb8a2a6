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

	"hawser/edge/node/config"
	"hawser/edge/transport/admission"
	"hawser/edge/transport/tcp"
)

// Host provides a node's access to the network. The zero value uses the real machine's
// network. The simulator supplies its own Listen and Dial functions. Dial is responsible
// for name resolution. The node adds TLS on top of both real and simulated connections.
type Host struct {
	// Listen opens a TCP listener. If it is nil, the operating system's network is used.
	Listen func(network, address string) (net.Listener, error)
	// Dial opens a TCP connection. If it is nil, a net.Dialer is used.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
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
	http3         net.PacketConn
}

// listenAll opens all of the listeners that are configured in cfg. If a listener cannot be
// opened, listenAll closes those that are already open.
func (h Host) listenAll(cfg config.Config) (l listeners, err error) {
	defer func() {
		if err != nil {
			l.close()
		}
	}()
	if l.edge, err = h.listen(cfg, "edge.listen", cfg.Edge.Listen, true); err != nil {
		return l, err
	}
	if cfg.Edge.HTTP3 == "on" && h.isReal() {
		if l.http3, err = net.ListenPacket("udp", l.edge.Addr().String()); err != nil {
			return l, fmt.Errorf("edge.http3: %w", err)
		}
	}
	if l.admin, err = h.listen(cfg, "admin.listen", cfg.Admin.Listen, false); err != nil {
		return l, err
	}
	if l.balancer, err = h.listenIfSet(cfg, "edge.balancer_listen", cfg.Edge.BalancerListen); err != nil {
		return l, err
	}
	if l.challenges, err = h.listenIfSet(cfg, "acme.http_listen", cfg.ACME.HTTPListen); err != nil {
		return l, err
	}
	l.app, err = h.listenIfSet(cfg, "applications.listen", cfg.Applications.Listen)
	return l, err
}

// close closes the open listeners. It is safe to call more than once.
func (l listeners) close() {
	for _, one := range []net.Listener{l.edge, l.admin, l.balancer, l.app, l.challenges} {
		if one != nil {
			_ = one.Close()
		}
	}
	if l.http3 != nil {
		_ = l.http3.Close()
	}
}

// listen opens the listener for the given configuration key. If the "clients" argument is
// true, it applies the socket options for client connections.
func (h Host) listen(cfg config.Config, key, address string, clients bool) (net.Listener, error) {
	if h.Listen != nil {
		return h.Listen("tcp", address)
	}
	lc := new(net.ListenConfig)
	if clients {
		lc = tcp.ListenConfig(cfg.Edge.PingInterval + cfg.Edge.PongTimeout)
	}
	return listen(lc, key, address)
}

// listenIfSet is like listen, but returns a nil listener if address is empty.
func (h Host) listenIfSet(cfg config.Config, key, address string) (net.Listener, error) {
	if address == "" {
		return nil, nil
	}
	return h.listen(cfg, key, address, false)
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
