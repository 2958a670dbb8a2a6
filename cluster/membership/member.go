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

// Member manages this node's membership in its cluster. It owns the peer port and the
// node's copy of the ring. If the node is eligible to vote, the Member also owns the node's
// Raft member. The Member must be opened before any component that places sessions, and
// it must be closed after those components.
type Member struct {
	// Immutable after Open.
	Self     string // this node's ID
	Port     *peer.Port
	Follower *placement.Follower
	Group    *placement.Group // nil if the node is not eligible to vote
	cfg      Config
	deps     Deps
	fabric   *fabric.Fabric
	log      *conditions.Log
	leader   *Leader
	record   *clusterv1.Node // this node's record for the ring, without the incarnation number
	peers    *http.Client    // client for the peer ports of other nodes
	server   *http.Server    // server on this node's peer port
	serving  sync.WaitGroup  // tracks the server's goroutine
	behind   chan struct{}   // capacity 1; signals that another node has a newer ring; never closed

	entering sync.Mutex // held by Enter until the node is in the ring
	rejoins  bool       // guarded by the "entering" mutex; true if the node was removed and has a new join token

	natsVerified atomic.Bool // another node has reached this process over NATS
	// The cluster ID; set once a seed node has accepted this node's join request.
	joined       atomic.Pointer[string]
	registered   atomic.Bool   // the node's current incarnation is registered in the ring
	registeredAt atomic.Uint64 // the ring's modify_index when the current incarnation was registered
	proposed     atomic.Uint64 // the last incarnation that this process tried to register
	accepted     atomic.Uint64 // the last incarnation that this process registered successfully
	// When this node joined the cluster with its current data directory (see joinTime); 0 if unknown.
	joinedMs   atomic.Int64
	pausedAtMs atomic.Int64 // when this process announced a pause; 0 if it has not
	// Another node reported this node's previous incarnation as DOWN or LEFT; cleared on registration.
	wasGone           atomic.Bool
	rejectedAsRemoved atomic.Bool // the cluster rejected the registration because the node was removed
	abandoned         atomic.Bool // all nodes are stopping together, so Close does not wait for the other nodes
	left              atomic.Bool // the node has left the cluster and has stopped sending heartbeats
	// Why the node is not in the cluster yet; nil if it has joined or no attempt has failed.
	joinErr atomic.Pointer[error]
	// Why this node appears to use a different NATS deployment from the other nodes; nil if it does not.
	natsCheckErr   atomic.Pointer[error]
	cores          atomic.Pointer[rankedCores]    // see Cores
	hasCoreSupport atomic.Bool                    // a seed node has reported that this node may be given a role
	lastStats      atomic.Pointer[HeartbeatStats] // of the latest heartbeat; nil while the node sends none
	usage          usage
	probes         probeRound

	mu      sync.Mutex
	id      Identity          // guarded by mu
	attempt string            // guarded by mu; see currentAttempt
	hints   map[string]string // guarded by mu; peer addresses of voters, used until the ring arrives
}

// Open creates the Member from the state in the node's data directory. On failure, it
// releases everything that it opened.
func Open(ctx context.Context, cfg Config, s *StartupStatus, deps Deps) (m *Member, err error) {
	m = &Member{
		Self:    cfg.Record.GetId(),
		cfg:     cfg,
		deps:    deps,
		fabric:  deps.Fabric,
		log:     deps.Log,
		leader:  deps.Leader,
		rejoins: s.removed,
		record:  proto.CloneOf(cfg.Record),
		behind:  make(chan struct{}, 1),
		hints:   make(map[string]string),
	}
	identify := NextIncarnation
	if cfg.Continues {
		identify, m.cfg.Peer.Listen = readIdentity, keepPort(cfg.Peer.Listen, s.Last.Node(m.Self))
	}
	if m.id, err = identify(cfg.DataDir, m.Self); err != nil {
		return nil, err
	}
	if m.id, err = m.id.markChecked(cfg.DataDir); err != nil {
		return nil, err
	}
	var opened []func() // cleanup functions to run if a later step fails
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
	if cfg.Continues {
		m.continueIncarnation()
		m.openPeerAPI()
		m.attachFabric(ctx)
		return m, nil
	}
	m.wasGone.Store(s.earlier != nil && s.earlier.Gone)
	if err := m.skipEarlierStart(s.earlier); err != nil {
		return nil, err
	}
	if len(m.Others()) > 0 {
		m.natsCheckErr.Store(&ErrNATSUnverified) // reported until Enter has run the NATS check
	}
	m.openPeerAPI()
	m.attachFabric(ctx)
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

// openFollower opens the Follower with the last ring that the node saved.
func openFollower(cfg Config, log *conditions.Log) (*placement.Follower, error) {
	return placement.OpenFollower(placement.FollowerConfig{
		Path:       filepath.Join(cfg.DataDir, ringFile),
		NodeID:     cfg.Record.GetId(),
		Conditions: log,
	})
}

// openGroup starts the node's Raft member from the data on disk. The first ring view
// arrives before the group is stored in Leader, so that view is not broadcast.
func (m *Member) openGroup(ctx context.Context) error {
	c, timeout := placement.DefaultConfig(), m.cfg.LeaderTimeout
	c.NodeID, c.DataDir, c.BootstrapExpect = m.Self, filepath.Join(m.cfg.DataDir, RaftDir), m.cfg.BootstrapExpect
	c.Autopilot.Voters = m.cfg.Voters
	c.Peers = m.lastVoters()
	c.HeartbeatTimeout, c.ElectionTimeout = timeout, timeout
	// Followers usually learn of a commit immediately through the ring broadcast. Raft's
	// own commit notifications are needed only while NATS is down, so use a long interval
	// to reduce idle traffic.
	c.CommitTimeout = min(timeout, placement.DefaultHeartbeatTimeout)
	// The leader's lease must expire before the followers elect a new leader. The lease
	// also determines the interval between the leader's Raft heartbeats.
	c.LeaseTimeout = timeout * 4 / 5
	c.Autopilot.MaxSilence = max(c.Autopilot.MaxSilence, timeout)
	group, err := placement.Open(ctx, c, placement.Deps{
		Layer: m.Port.Layer(peer.Raft), Conditions: m.log, OnView: m.handleView,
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
	m.handleView(group.View())
	return nil
}

// lastVoters returns this node and the eligible voters in the last saved ring. Their
// addresses may not be in this node's Raft log yet.
func (m *Member) lastVoters() []placement.Voter {
	voters := []placement.Voter{m.voter()}
	for _, n := range m.View().State.GetNodes() {
		if n.GetId() != m.Self && n.GetVoterEligible() && n.GetPeerAddr() != "" {
			voters = append(voters, placement.Voter{ID: n.GetId(), Addr: n.GetPeerAddr()})
		}
	}
	return voters
}

// voter returns this node's ID and peer address as a placement.Voter.
func (m *Member) voter() placement.Voter {
	return placement.Voter{ID: m.Self, Addr: m.record.GetPeerAddr()}
}

// View returns this node's current ring.
func (m *Member) View() *ring.View { return m.Follower.View() }

// Changed returns a channel that is closed the next time the ring changes. To avoid missing
// a change, call Changed before View.
func (m *Member) Changed() <-chan struct{} { return m.Follower.Changed() }

// Others returns the IDs of all other nodes in the ring.
func (m *Member) Others() []string {
	return slices.DeleteFunc(ring.NodeIDs(m.View()), func(id string) bool { return id == m.Self })
}

// ClusterID returns the cluster ID, or "" if the node has not joined a cluster yet.
func (m *Member) ClusterID() string {
	if id := m.View().State.GetClusterId(); id != "" {
		return id
	}
	if id := m.joined.Load(); id != nil {
		return *id
	}
	return ""
}

// JoinError returns the reason why the node is not in the cluster yet. It returns nil if the
// node is in the cluster or no attempt has failed.
func (m *Member) JoinError() error { return loadError(&m.joinErr) }

// NATSCheckError returns an error if this node appears not to share a NATS system with the
// other nodes. It also returns an error if the NATS check has not run yet.
func (m *Member) NATSCheckError() error { return loadError(&m.natsCheckErr) }

func loadError(p *atomic.Pointer[error]) error {
	if err := p.Load(); err != nil {
		return *err
	}
	return nil
}

// IsRegistered reports whether the registration of this incarnation has been confirmed.
func (m *Member) IsRegistered() bool { return m.registered.Load() }

// isInRing reports whether this incarnation is in the ring. The response to a registration
// can be lost, for example if the leader fails. If the registration has not been confirmed,
// isInRing therefore checks the ring itself. Without that check, the node would not send
// heartbeats, would mistake its own record for that of another process, and would stop.
func (m *Member) isInRing() bool {
	if m.registered.Load() {
		// If another machine now has this node's ID, heartbeats would be credited to that machine.
		return !m.isNameReused()
	}
	own, ours := m.View().Node(m.Self), m.Record()
	if m.proposed.Load() != ours.GetIncarnation() || !isRecordOf(own, ours) ||
		own.GetAdminUrl() != ours.GetAdminUrl() ||
		own.GetState() != clusterv1.NodeState_NODE_STATE_ACTIVE {
		return false
	}
	m.log.Info("the response to this node's registration was lost, but the ring shows that the registration succeeded",
		"node", m.Self, "incarnation", own.GetIncarnation())
	m.registered.Store(true)
	return true
}

// IsEvicted reports whether the ring marks this incarnation as down. The result becomes
// false once the node registers again.
func (m *Member) IsEvicted() bool { return IsDown(m.View().Node(m.Self), m.Incarnation()) }

// Record returns a copy of this node's record with the current incarnation.
func (m *Member) Record() *clusterv1.Node {
	record := proto.CloneOf(m.record)
	record.Incarnation, record.PausedAtMs = m.Incarnation(), m.pausedAtMs.Load()
	return record
}

// Incarnation returns the node's current incarnation.
func (m *Member) Incarnation() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.id.Incarnation
}

// beginIncarnation assigns this process a new incarnation number that is greater than the
// "last" argument. It is called after the cluster evicts the current incarnation. It is
// also called if the cluster has recorded an incarnation from before the node lost its
// disk.
func (m *Member) beginIncarnation(last uint64) error {
	m.mu.Lock()
	id, err := m.id.Next(m.cfg.DataDir, last)
	if err == nil {
		m.id = id
		m.Port.SetIncarnation(id.Incarnation) // the peer port must answer probes with the new incarnation number
		m.registered.Store(false)
	}
	m.mu.Unlock()
	if err == nil && m.deps.OnIncarnation != nil {
		m.deps.OnIncarnation(id.Incarnation)
	}
	return err
}

// markTokenUsed saves a digest of the join token after the node has registered.
func (m *Member) markTokenUsed() error {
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

// isNewToken reports whether the configured join token differs from the one used for the
// node's last registration. It returns false if no token is configured. The caller must
// hold mu.
func (m *Member) isNewToken() bool {
	return m.cfg.JoinToken != "" && digest(m.cfg.JoinToken) != m.id.Token
}

// Timeouts for the steps of Close. Each step has a separate timeout, so a step that blocks
// for lack of a quorum cannot use up the time of later steps.
const (
	handOverWait = 1500 * time.Millisecond
	callsWait    = 1500 * time.Millisecond
	abandonWait  = 50 * time.Millisecond
)

// Abandon prevents Close from waiting for other nodes. Call it when all nodes are stopping
// together.
func (m *Member) Abandon() { m.abandoned.Store(true) }

// Close shuts down the Raft member, the Follower and the peer port. If this node is the
// leader, it first transfers leadership so that the other voters do not have to wait for an
// election timeout.
func (m *Member) Close(ctx context.Context) error {
	wait := callsWait
	if m.abandoned.Load() {
		wait = abandonWait
	} else if m.leader.IsLocal() {
		handOver, cancel := context.WithTimeout(ctx, handOverWait)
		if err := m.Group.TransferLeadership(handOver, ""); err != nil {
			m.log.Info("cannot transfer leadership before shutdown", "node", m.Self, "err", err)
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
