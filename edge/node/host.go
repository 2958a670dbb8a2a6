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

// Host is the machine as a node sees it. The zero value is the real one; the
// simulator brings its own. Name resolution is the dialer's, and TLS runs on
// top of either.
type Host struct {
	// Listen opens a TCP listener. Nil: the system's.
	Listen func(network, address string) (net.Listener, error)
	// Dial opens a TCP connection. Nil: net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// real reports whether the process has this machine to itself.
func (h Host) real() bool { return h.Listen == nil && h.Dial == nil }

// withinFiles lowers edge.max_connections to what the limit of open files leaves
// room for. Placement goes by it as well: a node that promises more gets sessions
// that it has to refuse.
func (h Host) withinFiles(c config.Config, log *slog.Logger) config.Config {
	files := admission.FileLimit()
	if files == 0 || !h.real() {
		return c
	}
	most := admission.ConnsWithin(files)
	if c.Edge.MaxConnections > most {
		level := slog.LevelWarn
		if c.Edge.MaxConnections == config.Default().Edge.MaxConnections {
			level = slog.LevelInfo // this is the default, which no operator chose
		}
		log.Log(context.Background(), level, "edge.max_connections is more than the limit of open files allows: raise that (ulimit -n, LimitNOFILE), or lower the setting",
			"max_connections", c.Edge.MaxConnections, "open_files", files, "connections", most)
	}
	if c.Edge.MaxConnections == 0 || c.Edge.MaxConnections > most {
		c.Edge.MaxConnections = most
	}
	return c
}

// listeners are the open ports of a node, but for those of NATS and of other
// nodes, which their packages open.
type listeners struct {
	edge, admin   net.Listener
	balancer, app net.Listener // nil: not configured
	http3         net.PacketConn
}

// listenAll opens the ports that cfg names, or none of them.
func (h Host) listenAll(cfg config.Config) (l listeners, err error) {
	defer func() {
		if err != nil {
			l.close()
		}
	}()
	if l.edge, err = h.listen(cfg, "edge.listen", cfg.Edge.Listen, true); err != nil {
		return l, err
	}
	if cfg.Edge.HTTP3 == "on" && h.real() {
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
	l.app, err = h.listenIfSet(cfg, "applications.listen", cfg.Applications.Listen)
	return l, err
}

// close closes those that are open. A second one does nothing.
func (l listeners) close() {
	for _, one := range []net.Listener{l.edge, l.admin, l.balancer, l.app} {
		if one != nil {
			_ = one.Close()
		}
	}
	if l.http3 != nil {
		_ = l.http3.Close()
	}
}

// listen opens the listener of a key; clients is for sockets of clients, whose
// options are the edge's.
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

// listenIfSet is listen for a key that may be empty; the listener is then nil.
func (h Host) listenIfSet(cfg config.Config, key, address string) (net.Listener, error) {
	if address == "" {
		return nil, nil
	}
	return h.listen(cfg, key, address, false)
}

// dialer is what package fabric wants to have instead of a function.
type dialer func(ctx context.Context, network, address string) (net.Conn, error)

// natsDialTimeout is that of package fabric for the system's dialer.
const natsDialTimeout = 2 * time.Second

// Dial implements fabric.Config.Dialer.
func (d dialer) Dial(network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), natsDialTimeout)
	defer cancel()
	return d(ctx, network, address)
}

// transport is trust.AdminTransport over this machine's network.
func (h Host) transport(c config.Cluster) *http.Transport {
	transport := adminTransport(c)
	if h.Dial != nil {
		transport.Proxy, transport.DialContext = nil, h.Dial
	}
	return transport
}

// listen opens a TCP listener for a key. The error names the key, the address
// and what to do.
func listen(lc *net.ListenConfig, key, address string) (net.Listener, error) {
	l, err := lc.Listen(context.Background(), "tcp", address)
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("%s %s: another process has this port: stop it, or start with --%s and another one", key, address, key)
	}
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", key, address, err)
	}
	return l, nil
}
