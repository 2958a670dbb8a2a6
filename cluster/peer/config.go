package peer

import (
	"fmt"
	"net"
	"net/netip"
	"time"

	"hawser/proto/names"
)

// Default values for the fields of Config.
const (
	DefaultHandshakeTimeout = 20 * time.Second
	DefaultMaxGreetings     = 128
	DefaultMaxWaiting       = 256
	DefaultMaxProbers       = 512
)

// maxNodeIDBytes is the maximum length of a node ID, as in clusterv1.Node.
const maxNodeIDBytes = 64

// Config configures a Port. Start from DefaultConfig.
type Config struct {
	// NodeID identifies this node. With TLS, it must match the certificate.
	NodeID string
	// ClusterID is the cluster name used in certificates and hello messages. The operator
	// chooses the name, so it is known before the node joins. Nodes with a different
	// cluster name are rejected. The name consists of 1 to 64 characters from
	// [A-Za-z0-9_-].
	ClusterID string
	// Incarnation is the initial incarnation number reported in probe responses. See
	// SetIncarnation.
	Incarnation uint64
	// Listen is the host:port address to listen on. Port 0 selects a free port.
	Listen string
	// TLS specifies this node's certificate files. If it is nil, the Port uses plaintext.
	TLS *Files
	// Plaintext allows plaintext mode on a non-loopback address. Any machine that can reach
	// the address can then impersonate any node. The default is false.
	Plaintext bool
	// HandshakeTimeout limits the duration of the handshake on an incoming connection. A
	// legitimate node completes it in a few milliseconds, but a starved one needs seconds, and
	// a repeated handshake would add to its load. The default is 20s.
	HandshakeTimeout time.Duration
	// MaxGreetings limits the number of concurrent incoming handshakes. When the limit is
	// reached, the connection with the oldest handshake is closed, so that idle connections
	// cannot prevent nodes from connecting. The default is 128.
	MaxGreetings int
	// MaxWaiting limits the number of connections per Layer that are waiting for Accept.
	// The default is 256.
	MaxWaiting int
	// MaxProbers limits the number of incoming probe connections. The default is 512.
	MaxProbers int
}

// DefaultConfig returns a Config with the default limits. The caller must set the IDs and
// the listen address.
func DefaultConfig() Config {
	return Config{HandshakeTimeout: DefaultHandshakeTimeout, MaxGreetings: DefaultMaxGreetings,
		MaxWaiting: DefaultMaxWaiting, MaxProbers: DefaultMaxProbers}
}

// Validate returns an error that describes the first invalid field.
func (c Config) Validate() error {
	bad := func(field string, value any, want string) error {
		return fmt.Errorf("peer: invalid %s %v: must be %s", field, value, want)
	}
	switch {
	case !isID(c.NodeID):
		return bad("NodeID", fmt.Sprintf("%q", c.NodeID), "1 to 64 letters, digits, underscores or hyphens")
	case !isID(c.ClusterID):
		return bad("ClusterID", fmt.Sprintf("%q", c.ClusterID), "1 to 64 letters, digits, underscores or hyphens")
	case c.TLS == nil && !c.Plaintext && !isLoopback(c.Listen):
		return bad("Listen", c.Listen, "a loopback address when TLS is off; configure node certificates, or allow plaintext")
	case c.HandshakeTimeout <= 0:
		return bad("HandshakeTimeout", c.HandshakeTimeout, "positive")
	case c.MaxGreetings < 1:
		return bad("MaxGreetings", c.MaxGreetings, "at least 1")
	case c.MaxWaiting < 1:
		return bad("MaxWaiting", c.MaxWaiting, "at least 1")
	case c.MaxProbers < 1:
		return bad("MaxProbers", c.MaxProbers, "at least 1")
	}
	if c.TLS != nil {
		return c.TLS.validate()
	}
	return nil
}

func isID(s string) bool { return len(s) <= maxNodeIDBytes && names.IsToken(s) }

// isLoopback reports whether the given address is reachable only from this machine.
func isLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}

// Files holds the paths of PEM files. The files may be replaced while the node is running.
// New connections then use the new files, and existing connections stay open.
type Files struct {
	// CA contains the certificates of the trusted CAs. During a CA rotation, it contains
	// both the old and the new CA.
	CA string
	// Cert and Key are this node's certificate and private key. Any intermediate
	// certificates follow the node's certificate in Cert.
	Cert, Key string
}

func (f Files) validate() error {
	for field, name := range map[string]string{"CA": f.CA, "Cert": f.Cert, "Key": f.Key} {
		if name == "" {
			return fmt.Errorf("peer: TLS.%s is empty; set the file name or disable TLS", field)
		}
	}
	return nil
}
