package machine

import (
	"context"
	"net"
	"net/netip"
	"time"

	"hawser/cluster/fabric/diskprobe"
	"hawser/cluster/fabric/leaf"
	"hawser/edge/node/config"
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
	// SyncDisk stands for a write to the disk of a simulated machine. If it is nil, that disk always works.
	SyncDisk func() error
}

// IsReal reports whether h is the real machine rather than a simulated one.
func (h Host) IsReal() bool { return h.Listen == nil && h.Dial == nil }

// NewDiskProbe returns the probe for the disk that holds a data directory.
func (h Host) NewDiskProbe(dataDir string) *diskprobe.Probe {
	switch {
	case h.IsReal():
		return diskprobe.ForDirectory(dataDir)
	case h.SyncDisk != nil:
		return diskprobe.New(h.SyncDisk)
	}
	return diskprobe.New(func() error { return nil })
}

// Dialer adapts a dial function to the interface that package fabric expects.
type Dialer func(ctx context.Context, network, address string) (net.Conn, error)

// natsDialTimeout matches the timeout that package fabric uses for its default dialer.
const natsDialTimeout = 2 * time.Second

// Dial implements fabric.Config.Dialer.
func (d Dialer) Dial(network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), natsDialTimeout)
	defer cancel()
	return d(ctx, network, address)
}

// ParseNetworks parses a list of networks that Validate has already checked.
func ParseNetworks(all []string) (parsed []netip.Prefix) {
	for _, network := range all {
		p, err := config.ParseNetwork(network)
		if err != nil {
			panic("node: " + err.Error())
		}
		parsed = append(parsed, p)
	}
	return parsed
}

// Addrs holds the addresses that a node listens on. A configured port of 0 is replaced by
// the actual port.
type Addrs struct {
	Edge  string // host:port for clients
	Admin string // host:port for health checks, metrics and the admin API
	Peer  string // host:port for other nodes
	NATS  string // NATS URL for backends
	App   string // host:port of the backend API; empty if applications.listen is not set
}

// WebSocket returns the URL that a tenant's clients connect to.
func (a Addrs) WebSocket(tenant string) string { return "ws://" + a.Edge + "/ws/" + tenant }
