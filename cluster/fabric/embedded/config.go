package embedded

import (
	"fmt"
	"net"
	"strconv"
	"time"

	"hawser/cluster/fabric/diskprobe"
	"hawser/cluster/fabric/gate"
)

// Config configures the embedded NATS server.
type Config struct {
	// Listen is the TCP address for backends. The default is 127.0.0.1:4222. Port 0 selects
	// a free port, which Server.URL reports. A non-loopback address requires a user or a
	// token, because NATS clients have access to every tenant.
	Listen string
	// Advertise is the host that backends use to reach this server when Listen is a
	// wildcard address. NATS clients use it to discover the servers of the cluster. If
	// Advertise is empty, all addresses of the machine are advertised.
	Advertise string
	// ServerName is the server's name in the NATS cluster. The default is the node ID.
	ServerName string
	// JetStream enables JetStream, which requires StoreDir. The default is true.
	JetStream bool
	// StoreDir is the data directory. The server uses the subdirectory nats-standalone or
	// nats-cluster, depending on its mode. It converts a standalone store if Alone is set,
	// and otherwise refuses to use a store that was written in the other mode.
	StoreDir string
	// AcceptFreshStore allows the server to start with an empty store even though the other
	// mode's store contains streams. Those streams are then unavailable. The setting is
	// needed only once, because the choice is recorded in the store.
	AcceptFreshStore bool
	// MaxMemoryBytes and MaxStoreBytes limit the total size of streams in memory and on
	// disk. The defaults are 256 MiB and 10 GiB. A value of 0 selects the NATS default,
	// which is 75% of the machine's memory or free disk space.
	MaxMemoryBytes, MaxStoreBytes int64
	// SyncInterval is the maximum delay before an acknowledged message is synced to disk.
	// The default is 1 second. If it is 0, every write is synced before it is
	// acknowledged.
	SyncInterval time.Duration
	// Disk tells the server when the disk under StoreDir fails and works again. If it is nil, JetStream is restarted
	// a second after a failed write.
	Disk *diskprobe.Probe
	// Held delays the start of a clustered server until Admit is called. It is used for a
	// node that may not be a member of the hawser cluster yet. The default is false.
	Held bool
	// Alone is true if the node is the only member of its hawser cluster, or is about to
	// create a cluster by itself. A clustered server then converts a standalone store. If it
	// has neither a store nor routes, it creates a JetStream cluster that others can join.
	Alone bool
	// Cluster connects this server to other embedded servers. The zero value selects a
	// standalone server, which other servers cannot join.
	Cluster Cluster
	// TLS encrypts the routes and the connections of backends. The default is clear text.
	TLS TLS
	// Network opens the sockets that do not belong to nats-server itself, such as those of the gates.
	// The default is the operating system. The simulator sets this field.
	Network gate.Network
}

// Cluster configures the routes between embedded servers.
type Cluster struct {
	Name   string // name of the NATS cluster; empty for a standalone server
	Listen string // host:port for incoming routes
	// Advertise is the host:port that other servers connect to when they learn about this
	// server from a third server. If it is empty, they use the source address of this
	// server's route connections, with the port from Listen.
	Advertise string
	Routes    []string // route URLs of the peers, such as nats://10.0.0.2:6222
	// Discovered is true if no route comes from the operator's configuration. A route to a
	// removed node is then not reported, because the operator has nothing to correct.
	Discovered bool
	// IsRetired reports whether a host:port belongs to a node that no longer runs a server. It may be nil.
	IsRetired func(address string) bool
}

// SplitListen is like net.SplitHostPort, but returns the port as a number.
func SplitListen(address string) (host string, port int, err error) {
	host, service, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0, err
	}
	n, err := strconv.ParseUint(service, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("invalid port %q: must be between 0 and 65535", service)
	}
	return host, int(n), nil
}
