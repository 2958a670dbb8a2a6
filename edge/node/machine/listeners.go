package machine

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"

	"hawser/edge/node/config"
	"hawser/edge/transport/handover"
	"hawser/edge/transport/tcp"
	handoverv1 "hawser/proto/support/handover/v1"
)

// Listeners holds a node's open ports. The NATS ports and the peer port are not included,
// because their own packages open them.
type Listeners struct {
	Edge, Admin   net.Listener
	Balancer, App net.Listener // nil if not configured
	Challenges    net.Listener // for ACME HTTP-01 challenges; nil if not configured
	Region        net.Listener // for links from other regions; nil if not configured
	HTTP3         net.PacketConn

	ByKey map[string]net.Listener // the TCP listeners as they were opened, by configuration key
}

// KeyEdgeListen is the configuration key of the client port.
const KeyEdgeListen = "edge.listen"

// ListenAll opens all of the listeners that are configured in cfg, using the inherited ones where
// possible. If a listener cannot be opened, ListenAll closes those that are already open.
func (h Host) ListenAll(cfg config.Config, inherited []*handoverv1.Listener) (l Listeners, err error) {
	defer func() {
		if err != nil {
			l.Close()
		}
	}()
	l.ByKey = make(map[string]net.Listener)
	addresses := cfg.ListenAddresses()
	for _, port := range []struct {
		key      string
		listener *net.Listener
	}{
		{KeyEdgeListen, &l.Edge},
		{"admin.listen", &l.Admin},
		{"edge.balancer_listen", &l.Balancer},
		{"acme.http_listen", &l.Challenges},
		{"applications.listen", &l.App},
		{"region.listen", &l.Region},
	} {
		if addresses[port.key] == "" {
			continue
		}
		if *port.listener, err = h.listen(cfg, port.key, addresses[port.key], inherited); err != nil {
			return l, err
		}
		l.ByKey[port.key] = *port.listener
	}
	if cfg.Edge.HTTP3 == "on" && h.IsReal() {
		if l.HTTP3, err = net.ListenPacket("udp", l.Edge.Addr().String()); err != nil {
			return l, fmt.Errorf("edge.http3: %w", err)
		}
	}
	return l, nil
}

// Close closes the open listeners. It is safe to call more than once.
func (l Listeners) Close() {
	for _, one := range []net.Listener{l.Edge, l.Admin, l.Balancer, l.App, l.Challenges, l.Region} {
		if one != nil {
			_ = one.Close()
		}
	}
	if l.HTTP3 != nil {
		_ = l.HTTP3.Close()
	}
}

// listen opens the listener for the given configuration key, unless it is inherited.
func (h Host) listen(cfg config.Config, key, address string, inherited []*handoverv1.Listener) (net.Listener, error) {
	if h.Listen != nil {
		return h.Listen("tcp", address)
	}
	lc := new(net.ListenConfig)
	if key == KeyEdgeListen {
		lc = tcp.ListenConfig(cfg.Edge.PingInterval + cfg.Edge.PongTimeout)
	}
	l, err := inheritedListener(inherited, key, address, lc)
	isInherited := l != nil
	if err == nil && !isInherited {
		l, err = listen(lc, key, address)
	}
	if socket, ok := l.(*net.TCPListener); ok && key == KeyEdgeListen && cfg.ServesTLS() {
		return &tcp.PausableListener{TCPListener: socket, Inherited: isInherited}, nil // without TLS, the poll engine accepts by itself
	}
	return l, err
}

// listen opens a TCP listener for the given configuration key. Its errors include the key
// and the address.
func listen(lc *net.ListenConfig, key, address string) (net.Listener, error) {
	l, err := lc.Listen(context.Background(), "tcp", address)
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("%s %s: address already in use; stop the process that is using it, or choose another port with --%s", key, address, key)
	}
	if errors.Is(err, syscall.EACCES) {
		return nil, fmt.Errorf("%s %s: %w; a port below 1024 needs the capability CAP_NET_BIND_SERVICE; see deploy/manual/operate/tls.md#listen-on-port-443", key, address, err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", key, address, err)
	}
	return l, nil
}

// inheritedListener returns the previous binary's listener for a configuration key and an address,
// or nil if there is none. It applies the socket options of lc.
func inheritedListener(inherited []*handoverv1.Listener, key, address string, lc *net.ListenConfig) (net.Listener, error) {
	i := slices.IndexFunc(inherited, func(l *handoverv1.Listener) bool { return l.GetKey() == key && l.GetAddress() == address })
	if i < 0 {
		return nil, nil
	}
	l, err := handover.Listen(inherited[i].GetFd(), lc.Control)
	if err != nil {
		return nil, fmt.Errorf("%s: cannot use the listener of the previous binary: %w", key, err)
	}
	return l, nil
}
