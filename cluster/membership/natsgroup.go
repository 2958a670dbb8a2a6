package membership

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/fabric"
	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/streams"
	"hawser/cluster/placement"
	"hawser/cluster/ring"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
	"hawser/proto/textfile"
)

// NATSGroup keeps the set of embedded NATS servers consistent with the members of the ring.
// The leader expels every server whose node is not a cluster member. Until it is expelled,
// such a server counts toward the JetStream quorum and reduces the number of failures that
// the cluster can tolerate.
type NATSGroup struct {
	// Immutable after NewNATSGroup.
	member  *Member
	fabric  *fabric.Fabric
	streams func() []Stream
	file    string // path of the file that stores the list of removed nodes

	// Owned by Run.
	before     []string // IDs of the cluster members when the ring was last checked
	readmitter embedded.Readmitter

	mu sync.Mutex
	// Guarded by mu; removed nodes whose NATS servers are still in the JetStream group; saved to disk.
	former  map[string]bool
	orphans map[string]*orphanServer // guarded by mu; keyed by NATS peer ID; empty unless this node is the leader
}

// Stream describes one of hawser's JetStream streams and its replicas.
type Stream struct {
	Name   string
	Copies streams.ReplicaSet
	Err    error // why the stream is unavailable; nil if it is available
}

// orphanServer is a NATS server that is in the JetStream group although its node is not a
// cluster member.
type orphanServer struct {
	since             time.Time // when this node first noticed the server
	removedByOperator bool      // an operator removed the node, so its NATS server is expelled without a grace period
	ours              bool      // the server has been seen running and does not belong to another cluster
	abandon           bool
	reason            string // why the server has not been expelled yet
}

// NewNATSGroup returns the NATSGroup of a member. The streams function must not block.
func NewNATSGroup(m *Member, streams func() []Stream) *NATSGroup {
	g := &NATSGroup{
		member:  m,
		fabric:  m.fabric,
		streams: streams,
		file:    filepath.Join(m.cfg.DataDir, "ring", "removed.json"),
		before:  ring.NodeIDs(m.View()),
		former:  make(map[string]bool),
		orphans: make(map[string]*orphanServer),
	}
	var former []string
	// If the file is unreadable, an operator must repeat the removal of each node in it.
	if text, err := os.ReadFile(g.file); err == nil && json.Unmarshal(text, &former) == nil {
		for _, id := range former {
			g.former[id] = true
		}
	}
	return g
}

// Intervals and grace periods of Run.
const (
	expelInterval = 2 * time.Second
	// removedGrace is how long a NATS server stays in the JetStream group after its node
	// disappears from the ring. Restoring a backup can make nodes disappear briefly.
	removedGrace = 15 * time.Second
	// downGrace and upGrace are the grace periods for a NATS server whose node was never a
	// member. downGrace applies if the server is down, and upGrace applies if it is
	// running. A running server is given more time, because its node may be about to join.
	// Such a server exists only if an older version of hawser was started with an invalid
	// join token. Newer versions start the server only after the cluster has accepted the
	// token.
	downGrace = 30 * time.Second
	upGrace   = 2 * time.Minute
)

// Run tracks the nodes that are removed from the ring. While this node is the leader, Run
// also expels the NATS servers of those nodes, and changes the roles of the nodes. It returns when
// ctx is done.
func (g *NATSGroup) Run(ctx context.Context) {
	stuck := g.member.log.New(conditions.Kind{
		Began: "the leader is waiting to change the set of core nodes",
		Over:  "the change of the core nodes is no longer blocked",
		Grace: time.Minute,
	})
	began := time.Now()
	for now := range ticks.Each(ctx, expelInterval) {
		g.fabric.Role().SetClusterID(g.member.ClusterID())
		ids := ring.NodeIDs(g.member.View())
		g.trackRemoved(ids)
		g.fabric.Role().Readmit(&g.readmitter, slices.DeleteFunc(slices.Clone(ids), g.isClient), now)
		if !g.member.leader.IsLocal() {
			g.clearOrphans()
			stuck.Report(nil)
			continue
		}
		for _, s := range g.dueForExpulsion(ids, now) {
			g.removeServer(ctx, s)
		}
		stuck.Report(g.adjustCore(ctx, now))
		g.member.forgetDeparted(ctx, now, now.Sub(began))
	}
}

func (g *NATSGroup) isClient(node string) bool { return g.member.View().Node(node).GetNatsClient() }

// clearOrphans stops tracking the NATS servers of non-members, because only the leader
// expels those servers.
func (g *NATSGroup) clearOrphans() {
	g.mu.Lock()
	defer g.mu.Unlock()
	clear(g.orphans)
}

// trackRemoved records the nodes that have been removed from the ring. Each entry is
// retained until the node's NATS server has left the group. Every node maintains this list,
// because any node may become the leader.
func (g *NATSGroup) trackRemoved(ids []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	gone := slices.DeleteFunc(append(slices.Collect(maps.Keys(g.former)), g.before...), func(id string) bool {
		return slices.Contains(ids, id)
	})
	former := make(map[string]bool)
	if len(gone) > 0 { // query NATS only if nodes have been removed, which is rare
		group := g.fabric.Role().Group(gone)
		if group == nil {
			return
		}
		for _, id := range gone {
			isNodeServer := func(s embedded.GroupServer) bool { return s.Peer == embedded.PeerID(id) }
			if group.Leader == "" || slices.ContainsFunc(group.Servers, isNodeServer) {
				former[id] = true
			}
		}
	}
	g.before = ids
	if maps.Equal(former, g.former) {
		return
	}
	g.former = former
	text, err := json.Marshal(slices.Sorted(maps.Keys(former)))
	if err == nil {
		err = textfile.Replace(g.file, text)
	}
	if err != nil {
		g.member.log.Warn("cannot save the list of removed nodes; if the whole cluster restarts now, you will have to remove these nodes again",
			"nodes", former, "err", err)
	}
}

// dueForExpulsion returns the NATS servers that should be removed from the JetStream group
// now. It skips servers that belong to another cluster or cannot be identified.
func (g *NATSGroup) dueForExpulsion(ids []string, now time.Time) (due []embedded.GroupServer) {
	if len(ids) == 0 {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	group := g.fabric.Role().Group(slices.Concat(ids, slices.Collect(maps.Keys(g.former))))
	if group == nil {
		return nil
	}
	still := make(map[string]*orphanServer)
	for _, s := range group.Servers {
		if slices.Contains(ids, s.Node) {
			continue
		}
		l := g.orphans[s.Peer]
		if l == nil {
			l = &orphanServer{since: now, reason: "its node is not a cluster member"}
		}
		l.ours = l.ours || s.Ours
		still[s.Peer] = l
		if l.removedByOperator || now.Sub(l.since) >= g.gracePeriod(l, s) {
			due = append(due, s)
		}
	}
	g.orphans = still
	return due
}

// The constant "never" is the grace period of a NATS server that is not expelled
// automatically. Only an operator can expel such a server.
const never = time.Duration(math.MaxInt64)

// gracePeriod returns how long a NATS server whose node is not a cluster member may remain
// in the group. The caller must hold mu.
func (g *NATSGroup) gracePeriod(l *orphanServer, s embedded.GroupServer) time.Duration {
	switch {
	case g.former[s.Node]:
		return removedGrace
	case !l.ours:
		return never
	case s.Up:
		return upGrace
	}
	return downGrace
}

// expelTimeout limits one attempt to remove a NATS server from the JetStream group.
const expelTimeout = 20 * time.Second

func (g *NATSGroup) removeServer(ctx context.Context, s embedded.GroupServer) {
	ctx, cancel := context.WithTimeout(ctx, expelTimeout)
	defer cancel()
	if !g.isGone(ctx, s.Node) {
		return
	}
	g.mu.Lock()
	l := g.orphans[s.Peer]
	abandon := l != nil && l.abandon
	g.mu.Unlock()
	g.logExpulsion(s, g.fabric.Role().RemoveServer(ctx, s.Node, embedded.RemovalOptions{
		Peer:    s.Peer,
		Abandon: abandon,
	}))
}

// isGone uses a linearizable read to confirm that the given node is not a member. The read
// is needed because the local node may no longer be the leader. Its copy of the ring could
// then be missing a node that has just joined.
func (g *NATSGroup) isGone(ctx context.Context, id string) bool {
	if g.member.Group == nil {
		return false
	}
	view, _, err := g.member.Group.Read(ctx, placement.Linearizable)
	return err == nil && view.Node(id) == nil
}

// logExpulsion logs the result of an attempt to expel a server. A failure is not logged
// again if its error has not changed.
func (g *NATSGroup) logExpulsion(s embedded.GroupServer, err error) {
	name := cmp.Or(s.Node, s.Peer)
	g.mu.Lock()
	defer g.mu.Unlock()
	l := g.orphans[s.Peer]
	if err == nil {
		delete(g.orphans, s.Peer)
		g.member.log.Info("expelled the NATS server of a node that is not a cluster member", "node", name)
		return
	}
	if l != nil && l.reason != err.Error() {
		l.reason = err.Error()
		g.member.log.Warn("cannot expel the NATS server of a node that is not a cluster member; retrying",
			"node", name, "err", err)
	}
}

// State implements admin.Servers.
func (g *NATSGroup) State() *api.NATS {
	ids := ring.NodeIDs(g.member.View())
	g.mu.Lock()
	former := slices.Collect(maps.Keys(g.former))
	g.mu.Unlock()
	state := &api.NATS{Servers: []api.NATSServer{}, Streams: []api.NATSStream{}}
	spare := -1 // -1 means unknown
	if group := g.fabric.Role().Group(slices.Concat(ids, former)); group != nil {
		state.Leader, state.Quorum, spare = group.Leader, group.Quorum, group.Spare()
		for _, s := range group.Servers {
			state.Servers = append(state.Servers, g.describeServer(s, ids))
		}
	}
	for _, s := range g.streams() {
		state.Streams = append(state.Streams, streamOf(s, slices.Concat(ids, former)))
		if left := s.Copies.Spare(); spare < 0 || left < spare {
			spare = left
		}
	}
	if len(state.Servers)+len(state.Streams) == 0 {
		return nil
	}
	state.Survives = &spare
	return state
}

func (g *NATSGroup) describeServer(s embedded.GroupServer, ids []string) api.NATSServer {
	server := api.NATSServer{Node: cmp.Or(s.Node, s.Peer), Up: s.Up, Member: slices.Contains(ids, s.Node)}
	if !server.Member {
		g.mu.Lock()
		defer g.mu.Unlock()
		if l := g.orphans[s.Peer]; l != nil {
			server.Reason = l.reason
		}
	}
	return server
}

// peerID returns the NATS peer ID of a server in the group, or "" if there is no such
// server. The node parameter may be a node ID or a peer ID. Peer IDs are accepted because,
// after a restart, a NATS cluster cannot report the names of servers that are down.
func (g *NATSGroup) peerID(node string) string {
	if group := g.fabric.Role().Group([]string{node}); group != nil {
		for _, s := range group.Servers {
			if s.Peer == node || s.Peer == embedded.PeerID(node) {
				return s.Peer
			}
		}
	}
	return ""
}

// Counts implements admin.Servers.
func (g *NATSGroup) Counts(node string) bool { return g.peerID(node) != "" }

// Free implements admin.Servers.
func (g *NATSGroup) Free(ctx context.Context, node string, abandon, dry bool) error {
	how := embedded.RemovalOptions{Abandon: abandon, DryRun: dry, Prepare: true}
	err := g.tryExpel(ctx, node, how)
	stays := new(embedded.RemovalBlockedError)
	switch {
	case err == nil:
		return nil
	case errors.As(err, &stays) && stays.LosesData:
		return api.Errorf(api.ReasonConflict,
			"%v; to proceed anyway and accept the data loss, use the \"abandon\" option", err)
	case errors.As(err, &stays) && stays.Unresponsive:
		return api.Errorf(api.ReasonUnavailable,
			"nothing has been removed: %v; retry shortly in case the stream is electing a leader, "+
				"start the nodes that are down, or use the \"abandon\" option to accept the loss of the stream's data",
			err)
	case errors.As(err, &stays) && !stays.InProgress:
		return api.Errorf(api.ReasonConflict, "%v", err)
	case dry:
		return nil
	}
	return api.Errorf(api.ReasonUnavailable, "nothing has been removed yet: %v; retry shortly", err)
}

// Expel implements admin.Servers.
func (g *NATSGroup) Expel(ctx context.Context, node string, abandon bool) (pending string) {
	g.dueForExpulsion(ring.NodeIDs(g.member.View()), time.Now()) // start tracking the removed node's NATS server
	peer := g.peerID(node)
	g.mu.Lock()
	if l := g.orphans[peer]; l != nil {
		l.removedByOperator, l.abandon = true, l.abandon || abandon
	}
	g.mu.Unlock()
	if err := g.tryExpel(ctx, node, embedded.RemovalOptions{Abandon: abandon, Peer: peer}); err != nil {
		return err.Error()
	}
	return ""
}

// tryExpel tries to remove a node's NATS server from the JetStream group until it succeeds,
// the error is permanent or ctx is done. It returns the last error.
func (g *NATSGroup) tryExpel(ctx context.Context, node string, how embedded.RemovalOptions) error {
	const pause = 300 * time.Millisecond
	var last error
	for {
		err := g.fabric.Role().RemoveServer(ctx, node, how)
		stays := new(embedded.RemovalBlockedError)
		isPermanent := errors.As(err, &stays) && !stays.InProgress
		if err == nil || how.DryRun || isPermanent {
			return err
		}
		if ctx.Err() == nil || last == nil { // prefer the earlier error to a context error
			last = err
		}
		if !ticks.Sleep(ctx, pause) {
			return last
		}
	}
}

// nodeOf returns the node ID for a server name reported by NATS. If a server has not run
// since the JetStream stream's leader started, NATS reports its peer ID instead of its
// name.
func nodeOf(server string, ids []string) string {
	for _, id := range ids {
		if strings.Contains(server, "(peerID: "+embedded.PeerID(id)+")") {
			return id
		}
	}
	return server
}

func streamOf(s Stream, ids []string) api.NATSStream {
	out := api.NATSStream{
		Name:     s.Name,
		Replicas: s.Copies.Want,
		Missing:  s.Copies.Missing(),
		Leader:   s.Copies.Leader,
		Copies:   []api.StreamCopy{},
	}
	if s.Err != nil {
		out.Reason = s.Err.Error()
	}
	for _, r := range s.Copies.Replicas {
		out.Copies = append(out.Copies, api.StreamCopy{
			Server: nodeOf(r.Server, ids),
			Up:     r.Up,
			Whole:  r.Current,
			Lag:    r.Lag,
		})
	}
	slices.SortFunc(out.Copies, func(a, b api.StreamCopy) int { return strings.Compare(a.Server, b.Server) })
	return out
}
