package embedded

import (
	"fmt"
	"sync"
	"time"
)

// serverExpiry is how long a server may go without sending a peer heartbeat before it is no
// longer counted. By then, JetStream's own information about its leader is reliable.
const serverExpiry = 10 * time.Minute

// Servers tracks the peer heartbeats of the embedded servers in a NATS cluster.
//
// During a network partition, a node on the minority side still receives its own canary
// messages. JetStream takes 10s to detect the partition (lostQuorumInterval in
// nats-server). The heartbeats let such a node report sooner that it is not ready.
//
// The majority is computed from the servers that have sent peer heartbeats, not from
// Cluster.Routes. NATS servers outside hawser do not send heartbeats, and one route may
// lead to many servers. As in JetStream, one server out of two is not a majority.
type Servers struct {
	// Immutable after NewServers.
	self    string
	timeout time.Duration // how long a server is considered up after its last peer heartbeat

	mu            sync.Mutex
	cluster       string               // ID of this node's hawser cluster, if known; guarded by mu
	lastHeartbeat map[string]time.Time // last peer heartbeat of each other node; guarded by mu
	foreign       map[string]bool      // nodes in a different hawser cluster; guarded by mu
}

// NewServers returns a tracker for the given node. A server is up for timeout after each peer heartbeat.
func NewServers(self string, timeout time.Duration) *Servers {
	return &Servers{self: self, timeout: timeout, lastHeartbeat: make(map[string]time.Time), foreign: make(map[string]bool)}
}

// Cluster returns the ID of this node's hawser cluster.
func (s *Servers) Cluster() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cluster
}

// SetCluster sets the ID of this node's hawser cluster.
func (s *Servers) SetCluster(cluster string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cluster = cluster
}

// isOurs reports whether a node has sent a recent peer heartbeat and does not belong to another
// hawser cluster.
func (s *Servers) isOurs(node string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, heard := s.lastHeartbeat[node]
	return heard && !s.foreign[node]
}

// checkMajority returns nil if a majority of the servers are sending peer heartbeats. Servers
// that have been removed from the JetStream cluster are not counted.
func (e *Server) checkMajority(now time.Time) error {
	if e == nil {
		return nil
	}
	err := e.servers.checkMajority(now)
	if err == nil || e.lastLeader.Load() == nil { // the list of JetStream members may be incomplete until a leader has been elected
		return err
	}
	if group := e.Group(nil); group != nil {
		e.servers.pruneRemoved(group, now)
	}
	return e.servers.checkMajority(now)
}

// IsUp reports whether a node's server is sending peer heartbeats. The second result is false if
// the server has not sent a heartbeat within serverExpiry, and if s is nil.
func (s *Servers) IsUp(node string) (up, known bool) { return s.isUp(node, time.Now()) }

// Forget stops tracking a node that no longer runs a server.
func (s *Servers) Forget(node string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.lastHeartbeat, node)
	delete(s.foreign, node)
}

// pruneRemoved discards the servers that have stopped sending peer heartbeats and are not
// members of the given group.
func (s *Servers) pruneRemoved(group *Group, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for node, at := range s.lastHeartbeat {
		if now.Sub(at) > s.timeout && group.findServer(PeerID(node)) == nil {
			delete(s.lastHeartbeat, node)
			delete(s.foreign, node)
		}
	}
}

// RecordHeartbeat records a peer heartbeat from a node. The cluster parameter is the ID of the
// node's hawser cluster, or "" if the node has not joined a cluster yet. The result is true
// if the node was unreachable until now. Publications from that node may then have been
// missed.
func (s *Servers) RecordHeartbeat(node, cluster string, now time.Time) (back bool) {
	if node == s.self {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	before, known := s.lastHeartbeat[node]
	s.lastHeartbeat[node] = now
	if cluster != "" && s.cluster != "" && cluster != s.cluster {
		s.foreign[node] = true
	} else {
		delete(s.foreign, node)
	}
	return known && now.Sub(before) > s.timeout
}

// checkMajority returns nil if a majority of the servers are sending peer heartbeats. The local server
// counts toward the majority.
func (s *Servers) checkMajority(now time.Time) error {
	if s == nil {
		return nil
	}
	there, all := s.Count(now)
	if 2*there > all {
		return nil
	}
	return fmt.Errorf("embedded NATS: only %d of %d servers in the cluster are reachable (including this server), so messages cannot be delivered to the remaining servers; check the other nodes and the network", there, all)
}

// isUp implements IsUp.
func (s *Servers) isUp(node string, now time.Time) (up, known bool) {
	if s == nil || node == "" {
		return false, false
	}
	if node == s.self {
		return true, true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	at, known := s.lastHeartbeat[node]
	return known && now.Sub(at) <= s.timeout, known
}

// Count returns the number of servers that are sending peer heartbeats and the total number of
// known servers.
func (s *Servers) Count(now time.Time) (there, all int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	there, all = 1, 1
	for node, at := range s.lastHeartbeat {
		age := now.Sub(at)
		switch {
		case age > serverExpiry:
			delete(s.lastHeartbeat, node)
			delete(s.foreign, node)
			continue
		case age <= s.timeout:
			there++
		}
		all++
	}
	return there, all
}
