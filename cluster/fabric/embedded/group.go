package embedded

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// Group lists the embedded servers that count toward the JetStream quorum, whether or not
// they are running.
type Group struct {
	Leader  string        // node whose server is the leader, or "" if unknown
	Quorum  int           // number of servers that must be up
	Servers []GroupServer // sorted by node ID; includes this node
}

// GroupServer describes one server in the JetStream cluster.
type GroupServer struct {
	Node string // node ID; empty if the member has been down ever since this server started
	Peer string // NATS peer ID
	Up   bool
	Ours bool // true if the server sent a recent peer heartbeat and is not in another hawser cluster
}

// Up returns the number of servers that are up.
func (g *Group) Up() (n int) {
	for _, s := range g.Servers {
		if s.Up {
			n++
		}
	}
	return n
}

// Spare returns the number of servers that can fail before the quorum is lost.
func (g *Group) Spare() int { return max(0, g.Up()-g.Quorum) }

// findServer returns the server with the given peer ID, or nil.
func (g *Group) findServer(peer string) *GroupServer {
	i := slices.IndexFunc(g.Servers, func(s GroupServer) bool { return s.Peer == peer })
	if i < 0 {
		return nil
	}
	return &g.Servers[i]
}

// Group returns the members of the JetStream cluster as seen by this server. It does not
// send a request. It returns nil if NATS is external, standalone or not started yet.
//
// The caller must pass the IDs of all nodes that may be members, because NATS identifies an
// offline server only by a hash of its name.
func (e *Server) Group(nodes []string) *Group {
	meta := e.describeMeta()
	if meta == nil {
		return nil
	}
	names := map[string]string{PeerID(e.cfg.NodeID): e.cfg.NodeID}
	for _, node := range nodes {
		names[PeerID(node)] = node
	}
	g := &Group{Leader: meta.Peers[meta.Leader].Name, Quorum: meta.Size/2 + 1}
	if meta.Leader == meta.ID {
		g.Leader = e.cfg.name()
	}
	now := time.Now()
	for peer, r := range meta.Peers {
		node := names[peer]
		if node == "" && PeerID(r.Name) == peer {
			node = r.Name
		}
		// Peer heartbeats and routes reveal a failure in seconds, whereas NATS takes minutes.
		up, known := e.servers.isUp(node, now)
		if !known {
			up = e.canReach(peer)
		}
		g.Servers = append(g.Servers, GroupServer{Node: node, Peer: peer, Up: up, Ours: e.servers.isOurs(node)})
	}
	if own := PeerID(e.cfg.NodeID); g.findServer(own) == nil && len(g.Servers) < meta.Size { // a server does not list itself
		g.Servers = append(g.Servers, GroupServer{Node: e.cfg.NodeID, Peer: own, Up: true, Ours: true})
	}
	slices.SortFunc(g.Servers, func(a, b GroupServer) int {
		return cmp.Or(strings.Compare(a.Node, b.Node), strings.Compare(a.Peer, b.Peer))
	})
	return g
}

// describeMeta returns the state of the group that decides which streams exist, or nil. The result must not be modified.
// A stalled disk can hold the group's lock, so the last state is returned while a probe is late. Server.Jsz would
// also take the lock of every stream.
func (e *Server) describeMeta() *server.RaftzGroup {
	if e == nil || !e.clustered || !e.running.Load() || !e.server.JetStreamEnabled() {
		return nil
	}
	if last := e.lastMeta.Load(); last != nil && (e.disk.probe.State().IsLate || e.disk.suspension.isActive.Load()) {
		return last
	}
	meta := e.describeGroup(metaGroup)
	if meta != nil {
		e.lastMeta.Store(meta)
	}
	return meta
}

// describeGroup returns the state of one of the server's Raft groups, or nil. It takes the group's lock.
func (e *Server) describeGroup(name string) *server.RaftzGroup {
	account := server.DEFAULT_GLOBAL_ACCOUNT
	if name == metaGroup {
		account = server.DEFAULT_SYSTEM_ACCOUNT
	}
	groups := e.server.Raftz(&server.RaftzOptions{AccountFilter: account, GroupFilter: name})
	if groups == nil {
		return nil
	}
	group, exists := (*groups)[account][name]
	if !exists {
		return nil
	}
	return &group
}

// canReach reports whether the given peer ID is that of this server, or of a server that it has a route to.
func (e *Server) canReach(peer string) bool {
	for name := range e.connectedServers() {
		if PeerID(name) == peer {
			return true
		}
	}
	return peer == PeerID(e.cfg.name())
}

// Count returns the number of servers. It returns 0 if g is nil or has no leader.
func (g *Group) Count() int {
	if g != nil && g.Leader != "" {
		return len(g.Servers)
	}
	return 0
}

// WithNames returns a copy of g in which the servers of the given nodes have their names. It returns nil if g is nil.
func (g *Group) WithNames(nodes []string) *Group {
	if g == nil {
		return nil
	}
	named := &Group{Leader: g.Leader, Quorum: g.Quorum, Servers: slices.Clone(g.Servers)}
	for _, node := range nodes {
		if s := named.findServer(PeerID(node)); s != nil {
			s.Node = node
		}
	}
	return named
}

// PeerID returns the ID of the named server in JetStream's Raft groups. It replicates
// getHash in events.go of nats-server 2.15.2.
func PeerID(server string) string {
	const digits = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	sum := sha256.Sum256([]byte(server))
	id := make([]byte, 8)
	for i := range id {
		id[i] = digits[int(sum[i])%len(digits)]
	}
	return string(id)
}
