package admin

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/health"
	"hawser/cluster/placement"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
)

// Feed provides this node's latest copy of the ring. Its methods read from memory.
type Feed interface {
	// View returns the current ring view. The view is empty, but not nil, until the first
	// ring arrives.
	View() *ring.View
	// Changed returns a channel that is closed the next time the ring changes. To avoid
	// missing a change, call Changed before View.
	Changed() <-chan struct{}
}

// Group is the interface that a Raft member uses to read and change the cluster state.
type Group interface {
	// Propose commits a command to the Raft log. If the ring's rules reject the command,
	// the Result describes the rejection and the error is nil. Propose returns the same
	// errors as placement.Group.
	Propose(ctx context.Context, c *clusterv1.Command) (*clusterv1.Result, error)
	// Read returns the state at the given consistency level. It returns the same errors as
	// Propose.
	Read(ctx context.Context, c placement.Consistency) (*ring.View, placement.ReadInfo, error)
	// Leader returns the ID of the current Raft leader. It returns false if the leader is
	// unknown.
	Leader() (id string, ok bool)
}

// Members manages the membership of the Raft group. Changes succeed only on the leader. If
// prevIndex is not 0, a change is applied only if prevIndex matches the index of the
// current Raft configuration.
type Members interface {
	// Servers returns the members and the index of the Raft configuration.
	Servers() (servers []placement.Server, index uint64, err error)
	// AddVoter adds a voter or promotes an existing member.
	AddVoter(ctx context.Context, id, addr string, prevIndex uint64) error
	// AddNonvoter adds a member that replicates the log but does not vote.
	AddNonvoter(ctx context.Context, id, addr string, prevIndex uint64) error
	// Demote turns a voter into a non-voter.
	Demote(ctx context.Context, id string, prevIndex uint64) error
	// Remove removes a member from the group.
	Remove(ctx context.Context, id string, prevIndex uint64) error
	// BeginRemoval keeps nodes from registering until end is called. See placement.Group.BeginRemoval.
	BeginRemoval(ctx context.Context) (end func(), err error)
}

// RaftNode exposes the status of this node's Raft instance and transfers leadership.
type RaftNode interface {
	// Stats returns human-readable Raft statistics.
	Stats() map[string]string
	// Autopilot returns the leader's assessment of each member's health. The result is
	// empty on other nodes.
	Autopilot() placement.Autopilot
	// Probe asks the given nodes for their status now, and returns the reason for each one that is unhealthy.
	Probe(ctx context.Context, ids []string) (problems map[string]string)
	// PendingVoterChange describes the leader's next change to the set of voters, or returns "".
	PendingVoterChange() string
	// TransferLeadership transfers leadership to the voter with the given ID. If the ID is
	// empty, a voter is chosen automatically.
	TransferLeadership(ctx context.Context, to string) error
	// HandOver makes another node the leader and returns that node's ID. If the chosen node
	// is not a voter, it is promoted first. A dry run chooses a node but changes nothing.
	// See placement.Group.HandOver.
	HandOver(ctx context.Context, dry bool) (leader string, err error)
}

// Snapshots creates and restores snapshots of the cluster state.
type Snapshots interface {
	// Snapshot writes a snapshot to this node's disk.
	Snapshot(ctx context.Context) error
	// OpenSnapshot creates a snapshot and returns a reader for it.
	OpenSnapshot(ctx context.Context) (io.ReadCloser, error)
	// Restore replaces the state of the whole cluster.
	Restore(ctx context.Context, r io.Reader) error
}

// Voter holds the interfaces that are available on a member of the Raft group. All fields
// must be set.
type Voter struct {
	Group     Group     // commands and reads
	Members   Members   // group membership
	RaftNode  RaftNode  // statistics and leadership
	Snapshots Snapshots // backup and restore
}

// Sessions provides access to the sessions on all nodes and to the session journal. Any
// error other than an *api.Error is reported to the caller as an internal error.
type Sessions interface {
	// List returns one page of connected sessions.
	List(ctx context.Context, q api.SessionQuery) (*api.Sessions, error)
	// Get returns a connected session.
	Get(ctx context.Context, tenant, session string) (*api.Session, error)
	// Kick ends a session and prevents it from being resumed.
	Kick(ctx context.Context, tenant, session string) (*api.Kicked, error)
	// Autopsy returns the connection history of a session, and Audit checks the journal for
	// consistency. Both methods may scan the whole journal.
	Autopsy(ctx context.Context, tenant, session string) (*api.Autopsy, error)
	Audit(ctx context.Context) (*api.Audit, error)
	// UserAutopsy returns the connection history of a user in the given period. If the period is
	// 0, it searches back to the user's last closed connection.
	UserAutopsy(ctx context.Context, tenant, user string, since time.Duration) (*api.UserAutopsy, error)
	// Disconnects returns the disconnect rate and the time to reconnect.
	Disconnects(ctx context.Context) (*api.Disconnects, error)
	// Losses returns the client connections that were lost during the given period, grouped
	// by common factors such as the network or the node.
	Losses(ctx context.Context, since time.Duration) (*api.Losses, error)
}

// Overview provides cluster-wide traffic statistics and the cluster topology. Any error
// other than an *api.Error is reported to the caller as an internal error.
type Overview interface {
	// Traffic returns the traffic samples that started after the given Unix time. The
	// sample interval (step) is either 5 seconds or 5 minutes.
	Traffic(ctx context.Context, step time.Duration, after int64) (*api.Traffic, error)
	// Busiest returns the channels with the highest publication rates. An empty tenant
	// selects all tenants.
	Busiest(ctx context.Context, tenant string, limit int) (*api.Channels, error)
	// Topology returns the cluster's current components, such as nodes and load balancers,
	// and the network connections between them.
	Topology(ctx context.Context) (*api.Topology, error)
}

// Servers manages the embedded NATS servers and the replicas of JetStream streams.
type Servers interface {
	// State returns this node's cached view of the servers and streams. It does not send
	// any requests.
	State() *api.NATS
	// Counts reports whether a node's NATS server is still included in the JetStream
	// quorum. The argument is a node ID or a NATS server ID.
	Counts(node string) bool
	// Free moves the stream replicas off the NATS server of a node that is about to be
	// removed. It gives up when ctx ends. A dry run only checks whether the server can be
	// removed. If "abandon" is true, data that exists only on this server is discarded.
	// Errors are of type *api.Error.
	Free(ctx context.Context, node string, abandon, dry bool) error
	// Expel removes a node's NATS server from JetStream after the node has left the
	// cluster. If ctx ends first, Expel returns the reason for the delay and keeps trying
	// in the background.
	Expel(ctx context.Context, node string, abandon bool) (pending string)
}

// Tickets manages the TLS session ticket keys that all nodes share.
type Tickets interface {
	// RotateCommand returns a Raft command that schedules a new key for issuing TLS session
	// tickets. RevokeCommand returns a Raft command that invalidates all issued tickets.
	// Neither method changes any state.
	RotateCommand(s *clusterv1.State) (*clusterv1.Command, error)
	RevokeCommand(s *clusterv1.State) *clusterv1.Command
	// Behind returns the nodes that are not yet using the keys in s.
	Behind(s *clusterv1.State) []string
}

// Deps holds the dependencies of a Server. Only Feed is required.
type Deps struct {
	// Feed provides this node's copy of the ring.
	Feed Feed
	// Voter returns this node's interfaces to the Raft group, or nil while the node is not
	// a member. A node can become a member at any time. Leave the field nil for a node that
	// never joins the group.
	Voter func() *Voter
	// Leader returns the ID of the leader. While this node is outside the Raft group, it
	// forwards requests to that leader. If the field is nil, the leader is considered
	// unknown.
	Leader func() (id string, ok bool)
	// Fleet returns the failure detector's status of each node, from memory. It returns nil
	// on a node that does not receive heartbeats. The field may be nil.
	Fleet func() []health.Status
	// Reachability has the nodes probe each other, and returns the reports of those that respond.
	// It takes a few seconds at most. The field may be nil.
	Reachability func(ctx context.Context) []api.NodeReport
	// Intermediary returns a node that can pass a request on to the given node if the link
	// to that node is broken, and "" otherwise. The field may be nil.
	Intermediary func(ctx context.Context, node string) string
	// Home returns the ID of the node that a session is currently connected to, or "" if
	// the node is unknown. The field may be nil.
	Home func(ctx context.Context, tenant, session string) string
	// Sessions handles the API requests that concern client sessions. If it is nil, those
	// requests fail as unsupported.
	Sessions Sessions
	// Channels provides information about pub/sub channels. If it is nil, requests for that
	// information fail as unsupported.
	Channels Channels
	// Messages reads and sends publications. If it is nil, those operations are
	// unsupported.
	Messages Messages
	// Retired manages the retired streams. If it is nil, those operations are unsupported.
	Retired RetiredStreams
	// Tracer follows the activity of clients and the delivery of publications. If it is
	// nil, tracing is unsupported.
	Tracer Tracer
	// Overview provides traffic statistics and the topology. If it is nil, those operations
	// are unsupported.
	Overview Overview
	// Forecast returns the expected load of the cluster. It is nil if the forecast is
	// disabled.
	Forecast func() *api.Forecast
	// Webhooks handles the API requests that list webhooks and resend their events. If it
	// is nil, those requests fail as unsupported.
	Webhooks Webhooks
	// TakeOverOutbox and LiftTokenDemand implement the operations with these names, which are
	// unsupported if the field is nil. Errors are of type *api.Error.
	TakeOverOutbox  func(ctx context.Context, force bool) (*api.OutboxOwner, error)
	LiftTokenDemand func(ctx context.Context, tenant, user string) (*api.LiftedTokenDemand, error)
	// APIKeys lists the API keys with their last use. If it is nil, that operation is unsupported.
	APIKeys func(ctx context.Context) *api.APIKeys
	// Tenants provides this node's copy of the tenants. If it is nil, changes to tenants are
	// committed without waiting for the nodes, and no usage is reported.
	Tenants Tenants
	// Settings manages the stored settings. If it is nil, those operations are unsupported.
	Settings Settings
	// Regions manages the links to other regions. It is nil if region.name is not set.
	Regions Regions
	// Backups writes and restores backups. If it is nil, those operations are unsupported.
	Backups Backups
	// Tickets manages the shared TLS session ticket keys. It is nil if each node uses its
	// own keys.
	Tickets Tickets
	// Enrollment provides the files for machines that join. It is nil if this node has no
	// certificate authority.
	Enrollment Enrollment
	// Servers manages the embedded NATS servers. If it is nil, responses do not include the
	// NATS status.
	Servers Servers
	// Restart drains and stops this node, so that the process supervisor starts it again. A
	// dry run only checks whether a restart is possible. Errors are of type *api.Error. If
	// the field is nil, restarts are unsupported.
	Restart func(dry bool) error
	// Incarnation returns the incarnation number of this process. After a restart, the ring still
	// has the previous number until the node registers. If the field is nil, the ring's number is used.
	Incarnation func() uint64
	// Upgrader replaces this node's binary. If it is nil, upgrades are unsupported.
	Upgrader Upgrader
	// Forward sends requests to the admin API of other nodes. It presents this node's
	// certificate, if there is one. The default is a direct.Transport.
	Forward http.RoundTripper
	// Logger receives audit records and errors. By default they are discarded.
	Logger *slog.Logger
	// Conditions rate-limits the log messages about repeatedly rejected requests. The
	// default writes to Logger.
	Conditions *conditions.Log
	// Now returns the current time, for events and deadlines. The default is time.Now.
	Now func() time.Time
	// Random is the source of IDs and secrets. The default is crypto/rand.
	Random io.Reader
}
