package placement

import (
	"fmt"
	"time"

	"hawser/proto/names"
)

// Defaults of Config. The Raft timeouts suit a cluster within one region. With these
// timeouts, BenchmarkFailover replaces a failed leader in about 0.9 seconds, or 1.8 seconds
// at worst.
const (
	DefaultHeartbeatTimeout  = 500 * time.Millisecond
	DefaultElectionTimeout   = 500 * time.Millisecond
	DefaultLeaseTimeout      = 250 * time.Millisecond
	DefaultCommitTimeout     = 50 * time.Millisecond
	DefaultTransportTimeout  = 3 * time.Second
	DefaultRequestTimeout    = 10 * time.Second
	DefaultSnapshotInterval  = 60 * time.Second
	DefaultSnapshotThreshold = 2048
	DefaultTrailingLogs      = 4096
)

const (
	// maxBatch is the maximum number of Raft log entries in one transaction, one message or
	// one call to the state machine. It is also the capacity of the leader's command queue.
	maxBatch = 256
	// keepSnapshots is the number of snapshots retained on disk.
	keepSnapshots = 3
	// maxCommandBytes limits the size of a command. The largest possible command is a
	// rebalance of 10,000 nodes, which contains 20,000 transfers of at most about 150 bytes
	// each.
	maxCommandBytes = 4 << 20
	// maxNodeID is the maximum length of a node ID, in bytes.
	maxNodeID = 64
)

// Config configures a Group. Start from DefaultConfig.
type Config struct {
	// NodeID identifies this node and is required. It consists of 1 to 64 characters from
	// [A-Za-z0-9_-] and must never change for a given DataDir.
	NodeID string
	// DataDir is the directory for raft.db and the snapshots. It is required. The directory
	// is created if it does not exist. Only one process may use it at a time.
	DataDir string
	// ClusterID restricts this node to the cluster with that ID. If ClusterID is empty, the
	// node belongs to the first cluster that it bootstraps or joins. The node then stores
	// that cluster's ID with its log.
	ClusterID string
	// Peers optionally lists the addresses of other voters. The addresses are needed only
	// until those voters have registered, because the cluster state contains the addresses
	// from then on.
	Peers []Voter
	// BootstrapExpect is the number of voters that Bootstrap requires. Zero allows any
	// number.
	BootstrapExpect int

	// HeartbeatTimeout is how long a follower waits without contact from the leader before
	// it starts an election. A shorter timeout replaces a failed leader sooner, but may
	// also replace a leader that is merely slow. The default is 500ms. Use 1s for a cluster
	// that spans regions.
	HeartbeatTimeout time.Duration
	// ElectionTimeout is how long a candidate waits for votes. The default is 500ms.
	ElectionTimeout time.Duration
	// LeaseTimeout is how long a leader may be out of contact with a majority before it
	// steps down. It must not exceed HeartbeatTimeout. The default is 250ms.
	LeaseTimeout time.Duration
	// CommitTimeout is how long the leader waits for new entries before it sends followers
	// a separate commit notification. The default is 50ms.
	CommitTimeout time.Duration
	// TransportTimeout is the timeout for one RPC between voters. A large batch of entries or a
	// snapshot is allowed more time for as long as it makes progress. The default is 3s.
	TransportTimeout time.Duration
	// RequestTimeout is the timeout for a request whose context has no deadline. The
	// default is 10s.
	RequestTimeout time.Duration

	// SnapshotInterval is how often raft checks whether to take a snapshot. The default is
	// 60s. SnapshotThreshold is the number of new entries that triggers a snapshot. The
	// default is 2048.
	SnapshotInterval  time.Duration
	SnapshotThreshold uint64
	// TrailingLogs is the number of log entries retained after a snapshot, so that a member
	// that was briefly offline does not need the whole snapshot. The default is 4096.
	TrailingLogs uint64

	// Autopilot configures the automatic selection of voters and standbys.
	Autopilot AutopilotConfig
}

// Voter is the ID and address of a voter.
type Voter struct {
	ID   string `json:"id"`
	Addr string `json:"addr"` // host:port of the voter's peer port
}

// DefaultConfig returns a configuration for a cluster within one region. The caller must
// set NodeID and DataDir.
func DefaultConfig() Config {
	return Config{
		HeartbeatTimeout:  DefaultHeartbeatTimeout,
		ElectionTimeout:   DefaultElectionTimeout,
		LeaseTimeout:      DefaultLeaseTimeout,
		CommitTimeout:     DefaultCommitTimeout,
		TransportTimeout:  DefaultTransportTimeout,
		RequestTimeout:    DefaultRequestTimeout,
		SnapshotInterval:  DefaultSnapshotInterval,
		SnapshotThreshold: DefaultSnapshotThreshold,
		TrailingLogs:      DefaultTrailingLogs,
		Autopilot:         DefaultAutopilotConfig(),
	}
}

// Validate returns an error that describes the first invalid field.
func (c Config) Validate() error {
	if err := checkID("NodeID", c.NodeID); err != nil {
		return err
	}
	if c.DataDir == "" {
		return fmt.Errorf("placement: DataDir must be set")
	}
	if c.ClusterID != "" {
		if err := checkID("ClusterID", c.ClusterID); err != nil {
			return err
		}
	}
	if err := c.validateTimes(); err != nil {
		return err
	}
	if c.BootstrapExpect < 0 || c.BootstrapExpect > MaxVoters {
		return fmt.Errorf("placement: invalid BootstrapExpect %d: must be between 0 and %d",
			c.BootstrapExpect, MaxVoters)
	}
	for _, v := range c.Peers {
		if err := checkVoter(v); err != nil {
			return err
		}
	}
	return c.Autopilot.Validate()
}

func (c Config) validateTimes() error {
	for _, d := range []struct {
		field             string
		value, least, max time.Duration
	}{
		{"HeartbeatTimeout", c.HeartbeatTimeout, 5 * time.Millisecond, time.Minute},
		{"ElectionTimeout", c.ElectionTimeout, c.HeartbeatTimeout, time.Minute},
		{"LeaseTimeout", c.LeaseTimeout, 5 * time.Millisecond, c.HeartbeatTimeout},
		{"CommitTimeout", c.CommitTimeout, time.Millisecond, c.HeartbeatTimeout},
		{"TransportTimeout", c.TransportTimeout, 100 * time.Millisecond, 5 * time.Minute},
		{"RequestTimeout", c.RequestTimeout, 10 * time.Millisecond, 10 * time.Minute},
		{"SnapshotInterval", c.SnapshotInterval, 10 * time.Millisecond, 24 * time.Hour},
	} {
		if d.value < d.least || d.value > d.max {
			return fmt.Errorf("placement: invalid %s %v: must be between %v and %v", d.field, d.value, d.least, d.max)
		}
	}
	const mostLogs = 1 << 20 // log entries are about 200 bytes each
	if c.SnapshotThreshold < 1 || c.SnapshotThreshold > mostLogs {
		return fmt.Errorf("placement: invalid SnapshotThreshold %d: must be between 1 and %d",
			c.SnapshotThreshold, mostLogs)
	}
	if c.TrailingLogs > mostLogs {
		return fmt.Errorf("placement: invalid TrailingLogs %d: must be between 0 and %d", c.TrailingLogs, mostLogs)
	}
	return nil
}

func checkID(field, id string) error {
	if len(id) > maxNodeID || !names.IsToken(id) {
		return fmt.Errorf("placement: invalid %s %q: must be 1 to %d letters, digits, underscores or hyphens",
			field, names.Clip(id), maxNodeID)
	}
	return nil
}

func checkVoter(v Voter) error {
	if err := checkID("voter ID", v.ID); err != nil {
		return err
	}
	return checkAddr(v.ID, v.Addr)
}
