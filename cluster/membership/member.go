package membership

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/fabric"
	"hawser/cluster/peer"
	"hawser/cluster/placement"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
)

// Member is this node's part in its cluster: the peer port, the ring that it
// knows, and the voters' group where it may be one of them. It is opened before
// anything that asks where a session belongs, and closed after it.
type Member struct {
	// Immutable after Open.
	Self     string // its id
	Port     *peer.Port
	Follower *placement.Follower
	Group    *placement.Group // nil on a node that is no voter
	cfg      Config
	deps     Deps
	fabric   *fabric.Fabric
	log      *conditions.Log
	leader   *Leader
	record   *clusterv1.Node // but for its incarnation
	peers    *http.Client    // to the peer ports of other nodes
	server   *http.Server    // of this one
	serving  sync.WaitGroup  // server
	behind   chan struct{}   // of capacity 1, never closed: another node has a newer ring

	entering sync.Mutex // held by Enter until the node is in the ring
	rejoins  bool       // guarded by entering: the node was removed, and has a new token

	heard        atomic.Bool            // another node hears this start over NATS
	joined       atomic.Pointer[string] // cluster id, once a seed let the node in
	registered   atomic.Bool            // this start is in the ring
	registeredAt atomic.Uint64          // modify_index of the ring since then
	proposed     atomic.Uint64          // the last incarnation that this process has asked the ring for
	accepted     atomic.Uint64          // the last incarnation that the ring has accepted from this process
	joinedMs     atomic.Int64           // when this data directory became a member, as in joinTime; 0 if unknown
	wasGone      atomic.Bool            // another node reported the previous start as down or left, and this one is not registered yet
	barred       atomic.Bool            // the cluster does not let this node in again: it was removed
	abandoned    atomic.Bool            // all nodes stop together
	left         atomic.Bool            // the node has said goodbye: no more heartbeats
	outside      atomic.Pointer[error]  // why the node is not in its cluster yet; nil: it is, or the reason is not known
	apart        atomic.Pointer[error]  // why this start is taken to be on another NATS than the others; nil: it is not
	usage        usage

	mu      sync.Mutex
	id      Identity          // guarded by mu
	attempt string            // guarded by mu: see currentAttempt
	hints   map[string]string // guarded by mu: peer addresses of voters while there is no ring yet
}

// Open opens the node's part in the cluster with what is on its disk. What fails
// leaves nothing open.
func Open(ctx context.Context, cfg Config, s *Standing, deps Deps) (m *Member, err error) {
	m = &Member{Self: cfg.Record.GetId(), cfg: cfg, deps: deps, fabric: deps.Fabric, log: deps.Log, leader: deps.Leader, rejoins: s.removed,
		record: proto.CloneOf(cfg.Record), behind: make(chan struct{}, 1), hints: make(map[string]string)}
	if m.id, err = BeginStart(cfg.DataDir, m.Self); err != nil {
		return nil, err
	}
	var opened []func() // to be undone when a later step fails
	defer func() {
		if err != nil {
			for _, undo := range slices.Backward(opened) {
				undo()
			}
		}
	}()
	port, err := m.openPort()
	if err != nil {
		return nil, fmt.Errorf("cluster.listen: %w", err)
	}
	m.Port = port
	opened = append(opened, func() { _ = port.Close(ctx) })
	if m.record.PeerAddr == "" {
		m.record.PeerAddr = port.Addr()
	}
	follower, err := openFollower(cfg, deps.Log)
	if err != nil {
		return nil, err
	}
	m.Follower = follower
	opened = append(opened, follower.Close)
	if m.record.GetVoterEligible() {
		if err := m.openGroup(ctx); err != nil {
			return nil, err
		}
		opened = append(opened, func() { _ = m.Group.Close(ctx) })
	}
	m.joinedMs.Store(joinTime(s.Last, m.Self))
	m.wasGone.Store(s.earlier != nil && s.earlier.Gone)
	if err := m.skipEarlierStart(s.earlier); err != nil {
		return nil, err
	}
	if len(m.Others()) > 0 {
		m.apart.Store(&ErrUnheard) // until Enter has asked them
	}
	m.openPeerAPI()
	return m, nil
}

func (m *Member) openPort() (*peer.Port, error) {
	deps := peer.Deps{Conditions: m.log, Dial: m.deps.Dial}
	if m.deps.Listen != nil {
		var err error
		if deps.Listener, err = m.deps.Listen("tcp", m.cfg.Peer.Listen); err != nil {
			return nil, err
		}
	}
	c := m.cfg.Peer
	c.Incarnation = m.id.Incarnation
	return peer.Open(c, deps)
}

// openFollower opens the ring that the node last knew, to be followed.
func openFollower(cfg Config, log *conditions.Log) (*placement.Follower, error) {
	return placement.OpenFollower(placement.FollowerConfig{Path: filepath.Join(cfg.DataDir, "ring", "last.pb"), NodeID: cfg.Record.GetId(), Conditions: log})
}

// openGroup starts this voter with what is on its disk. Its first view comes
// before Leader knows the group, so that view is not broadcast.
func (m *Member) openGroup(ctx context.Context) error {
	c, timeout := placement.DefaultConfig(), m.cfg.LeaderTimeout
	c.NodeID, c.DataDir, c.BootstrapExpect = m.Self, filepath.Join(m.cfg.DataDir, RaftDir), m.cfg.BootstrapExpect
	c.Autopilot.Voters = m.cfg.Voters
	c.Peers = m.lastVoters()
	c.HeartbeatTimeout, c.ElectionTimeout = timeout, timeout
	// Followers learn of a commit from the broadcast ring, mostly at once: raft's own
	// way is for when NATS is away, and costs messages all day.
	c.CommitTimeout = min(timeout, placement.DefaultHeartbeatTimeout)
	// Shorter than others wait before they elect another leader. It also says how
	// far apart the leader's heartbeats may be.
	c.LeaseTimeout = timeout * 4 / 5
	c.Autopilot.MaxSilence = max(c.Autopilot.MaxSilence, timeout)
	group, err := placement.Open(ctx, c, placement.Deps{
		Layer: m.Port.Layer(peer.Raft), Conditions: m.log, OnView: m.takeView,
		OnLeader: func(leading bool, leader string) {
			if m.deps.OnLeader != nil {
				m.deps.OnLeader(leader)
			}
			if leading {
				m.broadcastRing(m.Follower.Update(0))
			}
		},
	})
	if err != nil {
		return err
	}
	m.Group = group
	m.leader.group.Store(group)
	m.takeView(group.View())
	return nil
}

// lastVoters are the voters that the log of this one may not have yet: this node,
// and the others as its last ring has them.
func (m *Member) lastVoters() []placement.Voter {
	voters := []placement.Voter{m.voter()}
	for _, n := range m.View().State.GetNodes() {
		if n.GetId() != m.Self && n.GetVoterEligible() && n.GetPeerAddr() != "" {
			voters = append(voters, placement.Voter{ID: n.GetId(), Addr: n.GetPeerAddr()})
		}
	}
	return voters
}

// voter is this node as one that votes.
func (m *Member) voter() placement.Voter {
	return placement.Voter{ID: m.Self, Addr: m.record.GetPeerAddr()}
}

// View is the ring that this node goes by.
func (m *Member) View() *ring.View { return m.Follower.View() }

// Changed is closed by the next change of the ring. Take it before View.
func (m *Member) Changed() <-chan struct{} { return m.Follower.Changed() }

// Others are the other nodes that the ring has.
func (m *Member) Others() []string {
	return slices.DeleteFunc(ring.NodeIDs(m.View()), func(id string) bool { return id == m.Self })
}

// ClusterID is the cluster's id, "" while the node has none.
func (m *Member) ClusterID() string {
	if id := m.View().State.GetClusterId(); id != "" {
		return id
	}
	if id := m.joined.Load(); id != nil {
		return *id
	}
	return ""
}

// Outside returns why the node is not in its cluster yet; nil: it is, or the reason
// is not known.
func (m *Member) Outside() error { return load(&m.outside) }

// Apart returns why this start is taken to be on another NATS than the others; nil:
// it is not.
func (m *Member) Apart() error { return load(&m.apart) }

func load(p *atomic.Pointer[error]) error {
	if err := p.Load(); err != nil {
		return *err
	}
	return nil
}

// IsRegistered reports whether this start is in the ring, as the answer to its
// registration said.
func (m *Member) IsRegistered() bool { return m.registered.Load() }

// isInRing reports whether this start is in the ring. The answer to its
// registration may be lost, as with the leader: then the ring shows it. A node that
// did not know would send no heartbeats, take itself for another process, and stop.
func (m *Member) isInRing() bool {
	if m.registered.Load() {
		return !m.isNameReused() // heartbeats would count for the node that has the id now
	}
	own, ours := m.View().Node(m.Self), m.Record()
	if m.proposed.Load() != ours.GetIncarnation() || !isRecordOf(own, ours) || own.GetAdminUrl() != ours.GetAdminUrl() ||
		own.GetState() != clusterv1.NodeState_NODE_STATE_ACTIVE {
		return false
	}
	m.log.Info("in the ring, as the ring says: the answer to the registration was lost", "node", m.Self, "incarnation", own.GetIncarnation())
	m.registered.Store(true)
	return true
}

// IsEvicted reports whether the ring has this start of the node as down, until
// it has registered anew.
func (m *Member) IsEvicted() bool { return IsDown(m.View().Node(m.Self), m.Incarnation()) }

// Record is what this node says of itself.
func (m *Member) Record() *clusterv1.Node {
	record := proto.CloneOf(m.record)
	record.Incarnation = m.Incarnation()
	return record
}

// Incarnation is the number of this start.
func (m *Member) Incarnation() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.id.Incarnation
}

// beginIncarnation counts another start of this process, behind last: the cluster
// has declared this one dead, or knows of last from a disk that is gone.
func (m *Member) beginIncarnation(last uint64) error {
	m.mu.Lock()
	id, err := m.id.Next(m.cfg.DataDir, last)
	if err == nil {
		m.id = id
		m.Port.SetIncarnation(id.Incarnation) // probes of the new record must find it
		m.registered.Store(false)
	}
	m.mu.Unlock()
	if err == nil && m.deps.OnIncarnation != nil {
		m.deps.OnIncarnation(id.Incarnation)
	}
	return err
}

// spendToken notes the join token of a start that is in the ring.
func (m *Member) spendToken() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.isNewToken() {
		return nil
	}
	id := m.id
	id.Token = digest(m.cfg.JoinToken)
	if err := id.Write(m.cfg.DataDir); err != nil {
		return err
	}
	m.id = id
	return nil
}

// isNewToken reports whether the join token is another one than the node was in
// the ring with. mu is held.
func (m *Member) isNewToken() bool {
	return m.cfg.JoinToken != "" && digest(m.cfg.JoinToken) != m.id.Token
}

// How long Close waits for the cluster. Each wait has a part of the time of Close, or the
// last one would have none where no quorum answers.
const (
	handOverWait = 1500 * time.Millisecond
	callsWait    = 1500 * time.Millisecond
	abandonWait  = 50 * time.Millisecond
)

// Abandon has Close wait for no other node, as all of them stop together.
func (m *Member) Abandon() { m.abandoned.Store(true) }

// Close ends the node's part in the cluster. A leader hands over first, so that
// the others need not miss it.
func (m *Member) Close(ctx context.Context) error {
	wait := callsWait
	if m.abandoned.Load() {
		wait = abandonWait
	} else if m.leader.IsHere() {
		handOver, cancel := context.WithTimeout(ctx, handOverWait)
		if err := m.Group.TransferLeadership(handOver, ""); err != nil {
			m.log.Info("leadership not handed over", "node", m.Self, "err", err)
		}
		cancel()
	}
	m.peers.CloseIdleConnections()
	err := m.server.Close()
	m.serving.Wait()
	if m.Group != nil {
		calls, cancel := context.WithTimeout(ctx, wait)
		err = errors.Join(err, m.Group.Close(calls))
		cancel()
	}
	m.Follower.Close()
	return errors.Join(err, m.Port.Close(ctx))
}
