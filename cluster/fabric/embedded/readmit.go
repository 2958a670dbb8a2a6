package embedded

import (
	"slices"
	"time"
)

// readmitDelay is how long a node must be a member of the hawser cluster, and its server
// absent from JetStream, before the server is added again. The delay covers the time that the
// node's removal takes to reach every copy of the ring.
const readmitDelay = 2 * time.Second

// A Readmitter adds the server of a node to JetStream if the node has been removed and has then
// joined again under the same ID. By itself, nats-server ignores such a server for five minutes.
// The zero value is ready to use. A Readmitter is not safe for concurrent use.
type Readmitter struct {
	seen map[string]*formerPeer // by peer ID; every server that is or recently was in JetStream
	// pausedSince is when Readmit first found that this node is in the placement ring while its
	// server is removed from JetStream. It is zero at all other times.
	pausedSince time.Time
}

type formerPeer struct {
	lastMember time.Time // when the server was last a member of JetStream
	backSince  time.Time // when its node appeared again; zero if it has not
}

// removalMemory is how long nats-server remembers a removed server (peerRemoveTimeout).
const removalMemory = 5 * time.Minute

// Readmit must be called regularly with the same Readmitter and the IDs of the hawser cluster's
// members. The server that leads JetStream adds the removed servers again, and a removed server
// restarts its own JetStream.
//
// It is not a method of Readmitter, because the holders of one would then compile the generic code
// of nats-server again (go.dev/issue/56718).
func (e *Server) Readmit(r *Readmitter, nodes []string, now time.Time) {
	if e == nil || !e.clustered || !e.running.Load() {
		return
	}
	e.endRemovedPause(r, nodes, now)
	meta := raftGroups(e.server)[metaGroup]
	if meta == nil {
		return
	}
	if r.seen == nil {
		r.seen = make(map[string]*formerPeer)
	}
	members := meta.PeerNames()
	for _, peer := range members {
		r.seen[peer] = &formerPeer{lastMember: now}
	}
	// A server can join and be removed between two calls. If another node has removed it, NATS adds it after removalMemory.
	if peer := e.lastRemoved.Swap(nil); peer != nil {
		r.seen[*peer] = &formerPeer{lastMember: now}
	}
	for peer, former := range r.seen {
		isRunningPeer := func(id string) bool {
			up, _ := e.servers.IsUp(id)
			return up && PeerID(id) == peer
		}
		switch {
		case slices.Contains(members, peer):
		case now.Sub(former.lastMember) > removalMemory:
			delete(r.seen, peer)
		case !slices.ContainsFunc(nodes, isRunningPeer):
			former.backSince = time.Time{}
		case former.backSince.IsZero():
			former.backSince = now
		case now.Sub(former.backSince) >= readmitDelay:
			_ = meta.ProposeAddPeer(peer) // fails on a follower; the next call repeats a proposal that was lost
		}
	}
}

// endRemovedPause lets diskLoop restart JetStream early on a node that has rejoined the cluster.
// If a node stops right after it is removed, its server may not process the Raft entry for the
// removal until the next start. That entry disables JetStream, even though the node has rejoined.
func (e *Server) endRemovedPause(r *Readmitter, nodes []string, now time.Time) {
	switch {
	case !e.disk.removed.Load() || !slices.Contains(nodes, e.cfg.NodeID):
		r.pausedSince = time.Time{}
	case r.pausedSince.IsZero():
		r.pausedSince = now
	case now.Sub(r.pausedSince) >= readmitDelay:
		e.disk.removed.Store(false)
	}
}
