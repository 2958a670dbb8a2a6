package presence

import (
	"fmt"
	"time"

	"hawser/cluster/ring"
)

// Default values for Config.
const (
	DefaultGrace         = 5 * time.Second
	DefaultBatch         = 20 * time.Millisecond
	DefaultRefresh       = 10 * time.Second
	DefaultSettle        = 3 * time.Second
	DefaultAnswer        = 2 * time.Second
	DefaultRegionTimeout = ring.MaxPause
)

// Config configures a Service. Use DefaultConfig as a starting point.
type Config struct {
	// NodeID identifies this node and is required.
	NodeID string
	// Grace is how long a session remains a member after its connection is lost. If the
	// session reconnects to any node during the grace period, no leave event is reported.
	// The default is 5s. A longer period tolerates longer network outages, and a shorter
	// period reports departures sooner.
	Grace time.Duration
	// Batch is how long changes are collected before they are sent. The default is 20ms. A
	// join is reported within two such intervals, plus the latency of two NATS messages. A
	// node that has changes for many other nodes waits up to five times as long.
	Batch time.Duration
	// Refresh is how often a node sends a checksum of its sessions to the nodes that
	// maintain their member lists, even when nothing has changed. The default is 10s. A
	// node is considered lost if it does not send any messages for three intervals.
	Refresh time.Duration
	// Settle is how long a node that has taken over a member list may wait for all nodes to
	// report their sessions before it starts responding. The default is 3s.
	Settle time.Duration
	// RequestTimeout is the timeout for a Members request. The default is 2s.
	RequestTimeout time.Duration
	// MaxSessionsPerUser is the maximum number of sessions per user across the cluster.
	// When a user exceeds the limit, the user's oldest sessions are ended. The default of 0
	// disables the limit. All nodes must use the same value.
	MaxSessionsPerUser int
	// Shared reports whether a channel's members include those of linked regions. It requires
	// Deps.Links, and RecheckTenants must be called when its results change. If it is nil, no channel is
	// shared.
	Shared func(channel string) bool
	// Withholds reports whether a tenant's members must not be exchanged with a linked region. It must
	// not block. Call Service.RecheckTenants when its results change. If it is nil, all tenants are
	// exchanged.
	Withholds func(region, tenant string) bool
	// RegionTimeout is how long a node of another region may be silent before its members start their
	// grace period. The default is 15s, the longest pause for an in-place upgrade.
	RegionTimeout time.Duration
}

// DefaultConfig returns the default configuration. The caller must set NodeID.
func DefaultConfig() Config {
	return Config{
		Grace:          DefaultGrace,
		Batch:          DefaultBatch,
		Refresh:        DefaultRefresh,
		Settle:         DefaultSettle,
		RequestTimeout: DefaultAnswer,
		RegionTimeout:  DefaultRegionTimeout,
	}
}

// Validate returns an error for the first invalid field. The error includes the value and
// the accepted range.
func (c Config) Validate() error {
	if c.NodeID == "" {
		return fmt.Errorf("presence: NodeID is required")
	}
	for _, f := range []struct {
		name        string
		value       time.Duration
		least, most time.Duration
	}{
		{"Grace", c.Grace, 0, time.Hour},
		{"Batch", c.Batch, time.Millisecond, time.Second},
		{"Refresh", c.Refresh, 100 * time.Millisecond, time.Hour},
		{"Settle", c.Settle, time.Millisecond, time.Minute},
		{"Answer", c.RequestTimeout, time.Millisecond, time.Minute},
		{"RegionTimeout", c.RegionTimeout, 2 * regionRefresh, time.Hour},
	} {
		if f.value < f.least || f.value > f.most {
			return fmt.Errorf("presence: %s %v: must be between %v and %v", f.name, f.value, f.least, f.most)
		}
	}
	if c.MaxSessionsPerUser < 0 || c.MaxSessionsPerUser > 1_000_000 {
		return fmt.Errorf("presence: MaxSessionsPerUser %d: must be between 0 and 1000000", c.MaxSessionsPerUser)
	}
	return nil
}

// lease returns how long a node may go without sending a message before it is considered
// lost.
func (c Config) lease(node string) time.Duration {
	if isRemote(node) {
		return c.RegionTimeout
	}
	return 3 * c.Refresh
}

func (c Config) withholds(region, tenant string) bool {
	return c.Withholds != nil && c.Withholds(region, tenant)
}

func (c Config) isShared(channel string) bool {
	return c.Shared != nil && channel != "" && c.Shared(channel)
}

// retryInterval is how long to wait before repeating a request.
const retryInterval = 500 * time.Millisecond // allows for a few round trips under load
