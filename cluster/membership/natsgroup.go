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
	"hawser/proto/support/ticks"
	"hawser/proto/textfile"
)

// NATSGroup keeps the NATS servers inside the nodes the same as the members of
// the ring: the node that leads takes out those of others. Each server that
// counts without a member uses up a failure that the cluster could survive.
type NATSGroup struct {
	// Immutable after NewNATSGroup.
	member  *Member
	fabric  *fabric.Fabric
	streams func() []Stream
	file    string // of former

	// Owned by Run.
	before []string // members at the last look

	mu      sync.Mutex
	former  map[string]bool    // guarded by mu; nodes that the ring forgot, and whose servers count; on disk for another start
	leaving map[string]*leaver // guarded by mu; by id in NATS; empty while another node leads
}

// Stream is one of hawser's own, with its copies.
type Stream struct {
	Name   string
	Copies streams.Copies
	Err    error // why it cannot be used
}

// leaver is a server that counts, and whose node is no member.
type leaver struct {
	since   time.Time // as this node knows
	asked   bool      // an operator removed the node: there is nothing to wait for
	ours    bool      // it was heard, and is of no other cluster
	abandon bool
	reason  string // why it still counts
}

// NewNATSGroup makes the group of a member; streams answers from memory.
func NewNATSGroup(m *Member, streams func() []Stream) *NATSGroup {
	g := &NATSGroup{member: m, fabric: m.fabric, streams: streams, file: filepath.Join(m.cfg.DataDir, "ring", "removed.json"),
		before: ring.NodeIDs(m.View()), former: make(map[string]bool), leaving: make(map[string]*leaver)}
	var former []string
	if text, err := os.ReadFile(g.file); err == nil && json.Unmarshal(text, &former) == nil { // without it an operator has to help
		for _, id := range former {
			g.former[id] = true
		}
	}
	return g
}

// Times of Run.
const (
	expelLook = 2 * time.Second
	// formerFor is how long a server counts after the ring forgot its node: a
	// backup that is restored forgets nodes for a moment.
	formerFor = 15 * time.Second
	// silentFor and livingFor are how long a server may count whose node never was
	// a member: silentFor when it is down, livingFor when it is up, as its node may
	// be about to join. Only an older program with a wrong join token gets there:
	// newer ones keep their server off until they have joined.
	silentFor = 30 * time.Second
	livingFor = 2 * time.Minute
)

// Run remembers the nodes that the ring forgets, and takes their servers
// out while this node leads, until ctx ends.
func (g *NATSGroup) Run(ctx context.Context) {
	for now := range ticks.Each(ctx, expelLook) {
		g.fabric.BelongTo(g.member.ClusterID())
		ids := ring.NodeIDs(g.member.View())
		g.remember(ids)
		if !g.member.leader.IsHere() {
			g.forget()
			continue
		}
		for _, s := range g.due(ids, now) {
			g.expel(ctx, s)
		}
	}
}

// forget leaves all to another leader, which looks for itself.
func (g *NATSGroup) forget() {
	g.mu.Lock()
	defer g.mu.Unlock()
	clear(g.leaving)
}

// remember keeps the nodes that the ring has forgotten since the last look,
// until their servers do not count any more. Each node does, as any may lead
// next.
func (g *NATSGroup) remember(ids []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	gone := slices.DeleteFunc(append(slices.Collect(maps.Keys(g.former)), g.before...), func(id string) bool { return slices.Contains(ids, id) })
	former := make(map[string]bool)
	if len(gone) > 0 { // mostly none is, and NATS need not be asked
		group := g.fabric.Group(gone)
		if group == nil {
			return
		}
		for _, id := range gone {
			if group.Leader == "" || slices.ContainsFunc(group.Servers, func(s embedded.GroupServer) bool { return s.Peer == embedded.PeerID(id) }) {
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
		g.member.log.Warn("removed nodes cannot be written down; should all nodes restart now, remove them once more", "nodes", former, "err", err)
	}
}

// due are the servers that are to go now. Those of other clusters, and those
// without a known node, are left alone.
func (g *NATSGroup) due(ids []string, now time.Time) (due []embedded.GroupServer) {
	if len(ids) == 0 {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	group := g.fabric.Group(slices.Concat(ids, slices.Collect(maps.Keys(g.former))))
	if group == nil {
		return nil
	}
	still := make(map[string]*leaver)
	for _, s := range group.Servers {
		if slices.Contains(ids, s.Node) {
			continue
		}
		l := g.leaving[s.Peer]
		if l == nil {
			l = &leaver{since: now, reason: "its node is no member"}
		}
		l.ours = l.ours || s.Ours
		still[s.Peer] = l
		if l.asked || now.Sub(l.since) >= g.patience(l, s) {
			due = append(due, s)
		}
	}
	g.leaving = still
	return due
}

// never is for servers that an operator has to judge.
const never = time.Duration(math.MaxInt64)

// patience is how long a server may count without a member behind it. mu is held.
func (g *NATSGroup) patience(l *leaver, s embedded.GroupServer) time.Duration {
	switch {
	case g.former[s.Node]:
		return formerFor
	case !l.ours:
		return never
	case s.Up:
		return livingFor
	}
	return silentFor
}

// expelTry bounds one try to take a server out.
const expelTry = 20 * time.Second

func (g *NATSGroup) expel(ctx context.Context, s embedded.GroupServer) {
	ctx, cancel := context.WithTimeout(ctx, expelTry)
	defer cancel()
	if !g.isGone(ctx, s.Node) {
		return
	}
	g.mu.Lock()
	l := g.leaving[s.Peer]
	abandon := l != nil && l.abandon
	g.mu.Unlock()
	g.logExpulsion(s, g.fabric.Expel(ctx, s.Node, embedded.Expulsion{Peer: s.Peer, Abandon: abandon}))
}

// isGone asks the voters once more: this node may have been replaced as their
// leader, and not know that the node has joined.
func (g *NATSGroup) isGone(ctx context.Context, id string) bool {
	if g.member.Group == nil {
		return false
	}
	view, _, err := g.member.Group.Read(ctx, placement.Linearizable)
	return err == nil && view.Node(id) == nil
}

// logExpulsion logs what became of a server, once for each reason.
func (g *NATSGroup) logExpulsion(s embedded.GroupServer, err error) {
	name := cmp.Or(s.Node, s.Peer)
	g.mu.Lock()
	defer g.mu.Unlock()
	l := g.leaving[s.Peer]
	if err == nil {
		delete(g.leaving, s.Peer)
		g.member.log.Info("the NATS server of a node that is no member does not count any more", "node", name)
		return
	}
	if l != nil && l.reason != err.Error() {
		l.reason = err.Error()
		g.member.log.Warn("the NATS server of a node that is no member still counts; trying on", "node", name, "err", err)
	}
}

// State implements admin.Servers.
func (g *NATSGroup) State() *api.NATS {
	ids := ring.NodeIDs(g.member.View())
	g.mu.Lock()
	former := slices.Collect(maps.Keys(g.former))
	g.mu.Unlock()
	state := &api.NATS{Servers: []api.NATSServer{}, Streams: []api.NATSStream{}}
	spare := -1 // not known
	if group := g.fabric.Group(slices.Concat(ids, former)); group != nil {
		state.Leader, state.Quorum, spare = group.Leader, group.Quorum, group.Spare()
		for _, s := range group.Servers {
			state.Servers = append(state.Servers, g.server(s, ids))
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

func (g *NATSGroup) server(s embedded.GroupServer, ids []string) api.NATSServer {
	server := api.NATSServer{Node: cmp.Or(s.Node, s.Peer), Up: s.Up, Member: slices.Contains(ids, s.Node)}
	if !server.Member {
		g.mu.Lock()
		defer g.mu.Unlock()
		if l := g.leaving[s.Peer]; l != nil {
			server.Reason = l.reason
		}
	}
	return server
}

// peer is the id in NATS of a server that counts, by that or by its node; "" none
// does. After a restart NATS does not know the names of servers that are down.
func (g *NATSGroup) peer(node string) string {
	if group := g.fabric.Group([]string{node}); group != nil {
		for _, s := range group.Servers {
			if s.Peer == node || s.Peer == embedded.PeerID(node) {
				return s.Peer
			}
		}
	}
	return ""
}

// Counts implements admin.Servers.
func (g *NATSGroup) Counts(node string) bool { return g.peer(node) != "" }

// Free implements admin.Servers.
func (g *NATSGroup) Free(ctx context.Context, node string, abandon, dry bool) error {
	how := embedded.Expulsion{Abandon: abandon, DryRun: dry, Prepare: true}
	err := g.tryExpel(ctx, node, how)
	stays := new(embedded.StayError)
	switch {
	case err == nil:
		return nil
	case errors.As(err, &stays) && stays.Loses:
		return api.Errorf(api.ReasonConflict, "%v; or say that they may be lost (abandon)", err)
	case errors.As(err, &stays) && !stays.Soon:
		return api.Errorf(api.ReasonConflict, "%v", err)
	case dry:
		return nil
	}
	return api.Errorf(api.ReasonUnavailable, "nothing was removed yet: %v: ask again in a moment", err)
}

// Expel implements admin.Servers.
func (g *NATSGroup) Expel(ctx context.Context, node string, abandon bool) (pending string) {
	g.due(ring.NodeIDs(g.member.View()), time.Now()) // it is no member from now on
	peer := g.peer(node)
	g.mu.Lock()
	if l := g.leaving[peer]; l != nil {
		l.asked, l.abandon = true, l.abandon || abandon
	}
	g.mu.Unlock()
	if err := g.tryExpel(ctx, node, embedded.Expulsion{Abandon: abandon, Peer: peer}); err != nil {
		return err.Error()
	}
	return ""
}

// tryExpel has the fabric try until it is done, cannot be done soon, or ctx ends. It
// returns why it is not done.
func (g *NATSGroup) tryExpel(ctx context.Context, node string, how embedded.Expulsion) error {
	const pause = 300 * time.Millisecond
	var last error
	for {
		err := g.fabric.Expel(ctx, node, how)
		stays := new(embedded.StayError)
		if err == nil || how.DryRun || errors.As(err, &stays) && !stays.Soon {
			return err
		}
		if ctx.Err() == nil || last == nil { // else it says that the time is over
			last = err
		}
		if !ticks.Sleep(ctx, pause) {
			return last
		}
	}
}

// nodeOf is the node of a server that NATS names by its id, as it does those that
// have not run since the stream's leader started.
func nodeOf(server string, ids []string) string {
	for _, id := range ids {
		if strings.Contains(server, "(peerID: "+embedded.PeerID(id)+")") {
			return id
		}
	}
	return server
}

func streamOf(s Stream, ids []string) api.NATSStream {
	out := api.NATSStream{Name: s.Name, Replicas: s.Copies.Want, Missing: s.Copies.Missing(), Leader: s.Copies.Leader, Copies: []api.StreamCopy{}}
	if s.Err != nil {
		out.Reason = s.Err.Error()
	}
	for _, r := range s.Copies.Replicas {
		out.Copies = append(out.Copies, api.StreamCopy{Server: nodeOf(r.Server, ids), Up: r.Up, Whole: r.Whole, Lag: r.Lag})
	}
	slices.SortFunc(out.Copies, func(a, b api.StreamCopy) int { return strings.Compare(a.Server, b.Server) })
	return out
}
