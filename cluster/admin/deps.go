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

// Feed is the last ring that this node knows. Calls answer from memory.
type Feed interface {
	// View is never nil; before the first ring it is empty.
	View() *ring.View
	// Changed is closed by the next change. Take it before View.
	Changed() <-chan struct{}
}

// Group is the consensus group, on its members.
type Group interface {
	// Propose has the group agree on a command. A refusal by the rules is a
	// Result; errors are those of placement.Group.
	Propose(ctx context.Context, c *clusterv1.Command) (*clusterv1.Result, error)
	// Read is the state with the given freshness; errors as of Propose.
	Read(ctx context.Context, c placement.Consistency) (*ring.View, placement.ReadInfo, error)
	// Leader is the leader that this member follows.
	Leader() (id string, ok bool)
}

// Members changes the members of the Raft group. Only the leader can. prevIndex is that
// of the configuration the change is meant for; 0 is any.
type Members interface {
	// Servers is the configuration with its index.
	Servers() (servers []placement.Server, index uint64, err error)
	// AddVoter adds a voter, or makes a member one.
	AddVoter(ctx context.Context, id, addr string, prevIndex uint64) error
	// AddNonvoter adds a member that follows.
	AddNonvoter(ctx context.Context, id, addr string, prevIndex uint64) error
	// Demote makes a voter a member that follows.
	Demote(ctx context.Context, id string, prevIndex uint64) error
	// Remove takes a member out.
	Remove(ctx context.Context, id string, prevIndex uint64) error
}

// Inner returns the state of this node's Raft.
type Inner interface {
	// Stats are figures for people.
	Stats() map[string]string
	// Autopilot is what the leader thinks of the members; empty elsewhere.
	Autopilot() placement.Autopilot
	// TransferLeadership gives leadership to a voter; "" picks one.
	TransferLeadership(ctx context.Context, to string) error
	// HandOver makes another node the leader, giving it a vote if necessary, and returns
	// its id. A dry run only chooses the node. See placement.Group.HandOver.
	HandOver(ctx context.Context, dry bool) (leader string, err error)
}

// Snapshots of the state.
type Snapshots interface {
	// Snapshot makes one on this node's disk.
	Snapshot(ctx context.Context) error
	// OpenSnapshot makes one and reads it.
	OpenSnapshot(ctx context.Context) (io.ReadCloser, error)
	// Restore replaces the state of the whole cluster.
	Restore(ctx context.Context, r io.Reader) error
}

// Voter is what members of the consensus group have. All fields are set.
type Voter struct {
	Group     Group     // commands and reads
	Members   Members   // its members
	Inner     Inner     // figures, and leadership
	Snapshots Snapshots // the state as a file
}

// Sessions are those of all nodes, and the journal of their connections. The
// errors are *api.Error, or become internal ones.
type Sessions interface {
	// List is a page of what the nodes have.
	List(ctx context.Context, q api.SessionQuery) (*api.Sessions, error)
	// Get is one that has a connection.
	Get(ctx context.Context, tenant, session string) (*api.Session, error)
	// Kick ends one for good.
	Kick(ctx context.Context, tenant, session string) (*api.Kicked, error)
	// Autopsy and Audit read the whole journal.
	Autopsy(ctx context.Context, tenant, session string) (*api.Autopsy, error)
	Audit(ctx context.Context) (*api.Audit, error)
	// Losses reads what was lost of late.
	Losses(ctx context.Context, since time.Duration) (*api.Losses, error)
}

// Overview has what all nodes carry, and how they are linked. The errors are *api.Error, or
// become internal ones.
type Overview interface {
	// Traffic has the steps of a length, 5 s or 5 min, that began after a Unix time.
	Traffic(ctx context.Context, step time.Duration, after int64) (*api.Traffic, error)
	// Busiest has the channels with the most publications, of one tenant or with "" of all.
	Busiest(ctx context.Context, tenant string, limit int) (*api.Channels, error)
	// Topology is how the parts are linked now.
	Topology(ctx context.Context) (*api.Topology, error)
}

// Servers are the NATS servers inside the nodes, and the copies of streams.
type Servers interface {
	// State is what this node knows of them. It sends no request.
	State() *api.NATS
	// Counts reports whether the server of a node counts, by the node's id or the
	// server's in NATS.
	Counts(node string) bool
	// Free has the server of a node that is about to be removed give its streams away,
	// until ctx ends; a dry run only returns whether it may go. Abandon gives up what
	// no other server has. The errors are *api.Error.
	Free(ctx context.Context, node string, abandon, dry bool) error
	// Expel takes the server of a node that was removed out, until ctx ends.
	// pending is why it is not out by then: this node goes on trying.
	Expel(ctx context.Context, node string, abandon bool) (pending string)
}

// Tickets makes the keys of TLS session tickets that the nodes share.
type Tickets interface {
	// Rotated has another key seal tickets soon, and Revoked has no ticket be good that
	// was given out. Neither changes anything by itself.
	Rotated(s *clusterv1.State) (*clusterv1.Command, error)
	Revoked(s *clusterv1.State) *clusterv1.Command
	// Behind are the nodes that do not go by the keys of s yet.
	Behind(s *clusterv1.State) []string
}

// Deps are what a Server works with. Feed and Logger are required.
type Deps struct {
	// Feed is the ring of this node.
	Feed Feed
	// Voter is this node's part of the consensus group, or nil while it has none;
	// a node may become a member at any time. nil: it never does.
	Voter func() *Voter
	// Leader returns the leader as a node outside the group knows it, for forwarding.
	// nil: there is never one.
	Leader func() (id string, ok bool)
	// Fleet is what the voters know of each node: control.Control.Fleet. It answers
	// from memory; nil results where no heartbeats are heard. nil: nowhere.
	Fleet func() []health.Status
	// Home returns the node where a session lives, "" when it is unknown. nil: it
	// always is.
	Home func(ctx context.Context, tenant, session string) string
	// Sessions are those of all nodes. nil: the endpoint knows of none.
	Sessions Sessions
	// Channels are those of all nodes. nil: the endpoint knows of none.
	Channels Channels
	// Messages are the publications of channels. nil: the endpoint knows of none.
	Messages Messages
	// Tracer says what happens to clients and publications. nil: the endpoint cannot.
	Tracer Tracer
	// Overview has what the nodes carry. nil: the endpoint does not know.
	Overview Overview
	// Webhooks are the receivers of events. nil: the endpoint knows of none.
	Webhooks Webhooks
	// Tickets are nil where each node has keys of TLS session tickets of its own.
	Tickets Tickets
	// Servers are the NATS servers inside the nodes. nil: the endpoint knows of none.
	Servers Servers
	// Restart has this node drain and end, for its supervisor to start it again; a dry
	// run only returns whether it may. The errors are *api.Error. nil: it never may.
	Restart func(dry bool) error
	// Forward reaches the admin endpoints of other nodes, with this node's
	// certificate where there is one. nil: http.DefaultTransport.
	Forward http.RoundTripper
	// Logger takes the audit log and what goes wrong.
	Logger *slog.Logger
	// Conditions bounds what the log gets of requests that are refused again and
	// again. Default: one on Logger.
	Conditions *conditions.Log
	// Now stamps events and deadlines. nil: time.Now.
	Now func() time.Time
	// Random makes ids and secrets. nil: crypto/rand.
	Random io.Reader
}
