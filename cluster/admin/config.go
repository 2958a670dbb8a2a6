package admin

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"hawser/cluster/admin/access"
)

// Default values for Config.
const (
	DefaultMaxBodyBytes    = 4 << 20   // enough for a rebalance plan with 20,000 transfers (about 2 MB)
	DefaultMaxRestoreBytes = 256 << 20 // ample, because a snapshot needs about 200 bytes per node
	DefaultMaxAuditBytes   = 64 << 20  // enough for about 100,000 changes
	DefaultTimeout         = 15 * time.Second
	DefaultMaxWait         = time.Minute // at or below the idle timeout of most proxies
	DefaultMaxStreams      = 64
	DefaultMaxWaits        = 2048
	DefaultHistory         = 1024
)

// Config configures an admin server. Start with DefaultConfig.
type Config struct {
	// NodeID is the ID of this node.
	NodeID string
	// Listen is the address that the API is served on. It is used only by Validate, which
	// requires a loopback address unless tokens or certificates are configured.
	Listen string
	// Tokens lists the static bearer tokens. It is empty by default.
	Tokens []access.Token
	// TokensFile is the path of an optional file that contains additional tokens. Each line
	// consists of a name, a role and a SHA-256 hash. Reload rereads the file.
	TokensFile string
	// Certificates assigns roles to client certificates. The first matching entry applies.
	// It is empty by default.
	Certificates []access.Certificate
	// PeerCluster is the cluster name in the URI SAN of node certificates, which has the
	// form hawser://<cluster>/<node>. A node with such a certificate has the viewer role.
	// If the node is in the ring, it may also forward requests for other callers. The role
	// of those callers is capped at the highest role in Tokens and Certificates. If
	// PeerCluster is empty, no certificate is treated as a node certificate.
	PeerCluster string
	// Origins lists other web origins that may call the API, such as
	// https://ops.example.org. By default, only the built-in console may call it from a
	// browser.
	Origins []string
	// Runbook is the operator's runbook in Markdown. The web console links each problem
	// that it reports to a section of this text. If the field is empty, the console shows
	// that the section is unavailable.
	Runbook string
	// AuditFile is the path of an append-only file that records every change and its actor,
	// with one JSON object per line. Changes are rejected while the file cannot be written.
	// If AuditFile is empty, changes are recorded only in the node's log.
	AuditFile string
	// MaxAuditBytes limits the size of AuditFile. When the file reaches this size, it is
	// rotated to <AuditFile>.1. Four rotated files are kept. The default is 64 MiB.
	MaxAuditBytes int64
	// MaxBodyBytes limits the body of every request except a restore. The default is 4 MiB.
	MaxBodyBytes int64
	// MaxRestoreBytes limits the size of an uploaded snapshot. The default is 256 MiB.
	MaxRestoreBytes int64
	// Timeout limits the duration of a request. It does not apply to event streams,
	// snapshot transfers or the time that a long poll spends waiting. The default of 15s
	// allows for an election and a retry.
	Timeout time.Duration
	// MaxWait limits the duration of a long poll. The default is 1m. A higher value reduces
	// the number of requests, but proxies may close the idle connection.
	MaxWait time.Duration
	// MaxStreams limits the number of open event streams. The default is 64.
	MaxStreams int
	// MaxWaits limits the number of concurrent long polls. The default of 2048 allows every
	// node of a large cluster to poll the same node.
	MaxWaits int
	// History is the number of events retained for clients that reconnect. The default is
	// 1024.
	History int
}

// DefaultConfig returns a Config with default values. The caller must set NodeID and
// Listen.
func DefaultConfig() Config {
	return Config{
		MaxBodyBytes:    DefaultMaxBodyBytes,
		MaxRestoreBytes: DefaultMaxRestoreBytes,
		MaxAuditBytes:   DefaultMaxAuditBytes,
		Timeout:         DefaultTimeout,
		MaxWait:         DefaultMaxWait,
		MaxStreams:      DefaultMaxStreams,
		MaxWaits:        DefaultMaxWaits,
		History:         DefaultHistory,
	}
}

// Validate returns an error for the first invalid field. The error includes the value and
// the accepted range.
func (c Config) Validate() error {
	if c.NodeID == "" {
		return errors.New("admin: NodeID must not be empty")
	}
	if err := c.validateAccess(); err != nil {
		return err
	}
	return c.validateLimits()
}

// accessConfig returns the authentication settings of c.
func (c Config) accessConfig() access.Config {
	return access.Config{Tokens: c.Tokens, TokensFile: c.TokensFile, Certificates: c.Certificates, PeerCluster: c.PeerCluster}
}

func (c Config) validateAccess() error {
	if c.accessConfig().Open() && !isLoopback(c.Listen) {
		return fmt.Errorf("admin: Listen %q is not a loopback address, and authentication is not configured; configure tokens or client certificates, or listen on 127.0.0.1", c.Listen)
	}
	if err := c.accessConfig().Validate(); err != nil {
		return err
	}
	for _, o := range c.Origins {
		u, err := url.Parse(o)
		if err != nil || u.Scheme == "" || u.Host == "" || u.Path != "" {
			return fmt.Errorf("admin: Origins entry %q must have the form scheme://host[:port]", o)
		}
	}
	return nil
}

func (c Config) validateLimits() error {
	for _, f := range []struct {
		name             string
		value, low, high int64
	}{
		{"MaxBodyBytes", c.MaxBodyBytes, 1 << 10, 64 << 20},
		{"MaxRestoreBytes", c.MaxRestoreBytes, 1 << 10, 4 << 30},
		{"MaxAuditBytes", c.MaxAuditBytes, 1 << 10, 1 << 40},
		{"MaxStreams", int64(c.MaxStreams), 1, 100_000},
		{"MaxWaits", int64(c.MaxWaits), 1, 1_000_000},
		{"History", int64(c.History), 16, 1_000_000},
	} {
		if f.value < f.low || f.value > f.high {
			return fmt.Errorf("admin: %s is %d, but must be between %d and %d", f.name, f.value, f.low, f.high)
		}
	}
	for _, f := range []struct {
		name             string
		value, low, high time.Duration
	}{
		{"Timeout", c.Timeout, 100 * time.Millisecond, 5 * time.Minute},
		{"MaxWait", c.MaxWait, time.Second, 10 * time.Minute},
	} {
		if f.value < f.low || f.value > f.high {
			return fmt.Errorf("admin: %s is %v, but must be between %v and %v", f.name, f.value, f.low, f.high)
		}
	}
	return nil
}

// isLoopback reports whether the host in addr is localhost or a loopback IP address.
func isLoopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		host = addr
	}
	if host == "localhost" {
		return true
	}
	ip := net.ParseIP(strings.Trim(host, "[]"))
	return ip != nil && ip.IsLoopback()
}
