package admintest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/admin"
	"hawser/cluster/health"
	"hawser/cluster/placement"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// Cluster is an in-memory cluster. Create one with New.
type Cluster struct {
	mu           sync.Mutex // guards the fields below; never held while waiting
	view         *ring.View
	index        uint64 // index of the last log entry
	changed      chan struct{}
	leader       string
	voters       []placement.Server
	config       uint64 // index of the Raft configuration
	sessions     map[string]uint32
	done         map[string]uint64 // sessions moved by each node's drain
	troubles     map[string][]*clusterv1.Trouble
	settings     map[string]*clusterv1.Settings
	jitter       map[string]string // each node's report of jitter caused by its software release
	upgrades     map[string]upgrade
	crashed      []string // the nodes whose failure nobody has noticed yet
	now          func() time.Time
	loseResponse bool // whether to apply the next command but discard its response

	clients clients // has its own mutex
}

// New returns a cluster in which every node is a voter and has 1000 sessions. The first
// node is the leader. Use SetAdminURL to give a node a working admin URL.
func New(ids ...string) *Cluster {
	c := &Cluster{
		view:     ring.NewView(nil),
		changed:  make(chan struct{}),
		leader:   ids[0],
		config:   1,
		sessions: map[string]uint32{},
		done:     map[string]uint64{},
		troubles: map[string][]*clusterv1.Trouble{},
		jitter:   map[string]string{},
		upgrades: map[string]upgrade{},
		now:      time.Now,
	}
	c.mustApply(&clusterv1.Command{
		Body: &clusterv1.Command_Bootstrap{Bootstrap: &clusterv1.Bootstrap{ClusterId: "c1"}},
	})
	state := proto.CloneOf(c.view.State)
	state.CommandSet = ring.OldestCommandSet // a real leader raises it before it takes office
	c.view = c.view.Next(state)
	for _, id := range ids {
		c.mustApply(&clusterv1.Command{
			Body: &clusterv1.Command_RegisterNode{
				RegisterNode: &clusterv1.RegisterNode{Node: newNodeRecord(id, "http://"+id+".invalid:8090")},
			},
		})
		c.voters = append(c.voters, placement.Server{ID: id, Addr: id, Voter: true})
		c.sessions[id] = 1000
	}
	return c
}

func newNodeRecord(id, adminURL string) *clusterv1.Node {
	return &clusterv1.Node{
		Id:            id,
		Incarnation:   1,
		PublicUrl:     "ws://" + id + ".invalid:8080",
		PeerAddr:      id + ".invalid:7946",
		AdminUrl:      adminURL,
		Zone:          "zone-" + id,
		Program:       "test",
		Weight:        100,
		CommandSet:    ring.CommandSet,
		VoterEligible: true,
	}
}

// mustApply applies a command and panics if it fails.
func (c *Cluster) mustApply(cmd *clusterv1.Command) {
	if r := c.Apply(cmd); r.GetCode() != clusterv1.Code_CODE_OK && r.GetCode() != clusterv1.Code_CODE_UNCHANGED {
		panic(fmt.Sprintf("admintest: %v", r))
	}
}

// Apply applies a command, even if the cluster has no leader.
func (c *Cluster) Apply(cmd *clusterv1.Command) *clusterv1.Result {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.apply(cmd)
}

func (c *Cluster) apply(cmd *clusterv1.Command) *clusterv1.Result {
	c.index++
	cmd.CommandSet, cmd.TimeMs = max(cmd.CommandSet, 1), c.now().UnixMilli()
	state, result := ring.Apply(c.view.State, c.index, 1, cmd)
	if state != c.view.State {
		c.resetDrainCount(cmd.GetStartDrain().GetId(), state)
		c.setView(c.view.Next(state))
	}
	return result
}

// resetDrainCount resets a node's count of moved sessions if the given state contains a new
// drain for that node.
func (c *Cluster) resetDrainCount(id string, state *clusterv1.State) {
	i := slices.IndexFunc(state.GetNodes(), func(n *clusterv1.Node) bool { return n.GetId() == id })
	if i >= 0 && state.GetNodes()[i].GetDrain().GetId() != c.view.Node(id).GetDrain().GetId() {
		delete(c.done, id)
	}
}

// setView publishes v to every member.
func (c *Cluster) setView(v *ring.View) {
	c.view = v
	close(c.changed)
	c.changed = make(chan struct{})
}

// SetAdminURL sets the URL of a node's admin API.
func (c *Cluster) SetAdminURL(id, url string) {
	n := newNodeRecord(id, url)
	c.mustApply(&clusterv1.Command{
		Body: &clusterv1.Command_RegisterNode{RegisterNode: &clusterv1.RegisterNode{Node: n}},
	})
}

// SetLeader sets the leader. An empty id leaves the cluster without a leader.
func (c *Cluster) SetLeader(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leader = id
}

// SetSessions sets how many sessions a node reports.
func (c *Cluster) SetSessions(id string, n uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sessions[id] = n
}

// SetTroubles sets the problems that a node reports.
func (c *Cluster) SetTroubles(id string, all ...*clusterv1.Trouble) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.troubles[id] = all
}

// SetSettings sets the summary of its configuration that a node reports.
func (c *Cluster) SetSettings(id string, s *clusterv1.Settings) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.settings == nil {
		c.settings = map[string]*clusterv1.Settings{}
	}
	c.settings[id] = s
}

// SetJitter makes a node report that its release causes jitter in client round-trip times.
// The report lasts until the node restarts.
func (c *Cluster) SetJitter(id, why string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.jitter[id] = why
}

// restart simulates a restart of the node with a newer version.
func (m *Member) restart(dry bool) error {
	if !dry {
		n := proto.CloneOf(m.View().Node(m.id))
		n.Incarnation, n.Program = n.GetIncarnation()+1, "newer"
		m.cluster.SetJitter(m.id, "")
		m.cluster.mustApply(&clusterv1.Command{
			Body: &clusterv1.Command_RegisterNode{RegisterNode: &clusterv1.RegisterNode{Node: n}},
		})
	}
	return nil
}

// LoseAnswer causes the next command to be applied but its response to be lost, as if the
// leader had crashed.
func (c *Cluster) LoseAnswer() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.loseResponse = true
}

// View returns the state that every member sees.
func (c *Cluster) View() *ring.View {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.view
}

// Member is one node of a Cluster. It implements the dependencies of package admin.
type Member struct {
	cluster *Cluster
	id      string
	votes   bool
}

// Member returns a handle for the given node, which acts as a Raft voter.
func (c *Cluster) Member(id string) *Member { return &Member{c, id, true} }

// Follower returns a handle for the given node, which acts as if it were outside the Raft
// group.
func (c *Cluster) Follower(id string) *Member { return &Member{c, id, false} }

// Deps returns the dependencies for the member's admin server.
func (m *Member) Deps() admin.Deps {
	deps := admin.Deps{
		Feed:     m,
		Leader:   m.Leader,
		Restart:  m.restart,
		Upgrader: m,
		Overview: m,
		Forecast: exampleForecast,
	}
	deps.Servers = natsServers{m.cluster}
	clients := &m.cluster.clients
	deps.Sessions, deps.Channels, deps.Messages, deps.Tracer = clients, clients, clients, clients
	if m.votes {
		deps.Fleet = m.Fleet
		deps.Voter = func() *admin.Voter { return &admin.Voter{Group: m, Members: m, RaftNode: m, Snapshots: m} }
	}
	return deps
}

// View implements admin.Feed.
func (m *Member) View() *ring.View { return m.cluster.View() }

// Changed implements admin.Feed.
func (m *Member) Changed() <-chan struct{} {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	return m.cluster.changed
}

// checkLeader returns an error unless this member is the leader. The caller must hold the
// cluster's mutex.
func (m *Member) checkLeader() error {
	switch m.cluster.leader {
	case m.id:
		return nil
	case "":
		return placement.ErrNoLeader
	}
	return &placement.NotLeaderError{Leader: m.cluster.leader}
}

// Propose implements admin.Group.
func (m *Member) Propose(_ context.Context, cmd *clusterv1.Command) (*clusterv1.Result, error) {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	if err := m.checkLeader(); err != nil {
		return nil, err
	}
	result := m.cluster.apply(cmd)
	if m.cluster.loseResponse {
		m.cluster.loseResponse = false
		return nil, placement.ErrUnknownOutcome
	}
	return result, nil
}

// Read implements admin.Group.
func (m *Member) Read(_ context.Context, consistency placement.Consistency) (*ring.View, placement.ReadInfo, error) {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	if consistency == placement.Stale {
		return m.cluster.view, placement.ReadInfo{Age: 5 * time.Millisecond}, nil
	}
	return m.cluster.view, placement.ReadInfo{}, m.checkLeader()
}

// Leader implements admin.Group.
func (m *Member) Leader() (string, bool) {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	return m.cluster.leader, m.cluster.leader != ""
}

// Servers implements admin.Members.
func (m *Member) Servers() ([]placement.Server, uint64, error) {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	return slices.Clone(m.cluster.voters), m.cluster.config, nil
}

// putMember adds or replaces a member of the Raft group.
func (m *Member) putMember(member placement.Server) error {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	if err := m.checkLeader(); err != nil {
		return err
	}
	voters := slices.DeleteFunc(slices.Clone(m.cluster.voters), func(o placement.Server) bool {
		return o.ID == member.ID
	})
	m.cluster.voters = append(voters, member)
	m.cluster.config++
	return nil
}

// AddVoter implements admin.Members.
func (m *Member) AddVoter(_ context.Context, id, addr string, _ uint64) error {
	return m.putMember(placement.Server{ID: id, Addr: addr, Voter: true})
}

// AddNonvoter implements admin.Members.
func (m *Member) AddNonvoter(_ context.Context, id, addr string, _ uint64) error {
	return m.putMember(placement.Server{ID: id, Addr: addr})
}

// Demote implements admin.Members.
func (m *Member) Demote(_ context.Context, id string, _ uint64) error {
	return m.putMember(placement.Server{ID: id, Addr: id})
}

// Remove implements admin.Members.
func (m *Member) Remove(_ context.Context, id string, _ uint64) error {
	if err := m.putMember(placement.Server{ID: id}); err != nil {
		return err
	}
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	m.cluster.voters = m.cluster.voters[:len(m.cluster.voters)-1]
	return nil
}

// BeginRemoval implements admin.Members. It has nothing to wait for, because the fake nodes never register again.
func (m *Member) BeginRemoval(context.Context) (end func(), err error) { return func() {}, nil }

// Stats implements admin.RaftNode.
func (m *Member) Stats() map[string]string {
	return map[string]string{"state": "Leader", "term": "1"}
}

// PendingVoterChange implements admin.RaftNode. The fake has no autopilot that would change the voters.
func (m *Member) PendingVoterChange() string { return "" }

// Autopilot implements admin.RaftNode.
func (m *Member) Autopilot() placement.Autopilot {
	servers, _, _ := m.Servers()
	pilot := placement.Autopilot{Healthy: true, Tolerance: (len(servers) - 1) / 2}
	for _, s := range servers {
		isHealthy := m.View().Node(s.ID).GetState() != clusterv1.NodeState_NODE_STATE_DOWN
		pilot.Members = append(pilot.Members, placement.MemberHealth{ID: s.ID, Voter: s.Voter, Healthy: isHealthy})
	}
	return pilot
}

// Crash makes a node stop responding to probes. Its record and the report of autopilot do not change.
func (c *Cluster) Crash(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.crashed = append(c.crashed, id)
}

// Probe implements admin.RaftNode.
func (m *Member) Probe(_ context.Context, ids []string) map[string]string {
	c, problems := m.cluster, map[string]string{}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range ids {
		if c.view.Node(id).GetState() == clusterv1.NodeState_NODE_STATE_DOWN || slices.Contains(c.crashed, id) {
			problems[id] = "the node does not respond"
		}
	}
	return problems
}

// TransferLeadership implements admin.RaftNode.
func (m *Member) TransferLeadership(_ context.Context, to string) error {
	servers, _, _ := m.Servers()
	for _, s := range servers {
		isWanted := to == "" || to == s.ID
		if s.Voter && s.ID != m.id && isWanted {
			m.cluster.SetLeader(s.ID)
			return nil
		}
	}
	return fmt.Errorf("no voter %q", to)
}

// HandOver implements admin.RaftNode.
func (m *Member) HandOver(_ context.Context, dry bool) (string, error) {
	servers, _, _ := m.Servers()
	for _, s := range servers {
		if s.Voter && s.ID != m.id {
			if !dry {
				m.cluster.SetLeader(s.ID)
			}
			return s.ID, nil
		}
	}
	return "", placement.ErrNoSuccessor
}

// Snapshot implements admin.Snapshots.
func (m *Member) Snapshot(context.Context) error { return nil }

// OpenSnapshot implements admin.Snapshots.
func (m *Member) OpenSnapshot(context.Context) (io.ReadCloser, error) {
	var b bytes.Buffer
	err := ring.WriteSnapshot(&b, m.View().State)
	return io.NopCloser(&b), err
}

// Restore implements admin.Snapshots.
func (m *Member) Restore(_ context.Context, r io.Reader) error {
	state, err := ring.ReadSnapshot(r)
	if err != nil {
		return err
	}
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	m.cluster.index++
	m.cluster.setView(m.cluster.view.Next(state))
	return nil
}

// Fleet returns the simulated health status of each node.
func (m *Member) Fleet() []health.Status {
	c := m.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	var all []health.Status
	for _, id := range slices.Sorted(maps.Keys(c.sessions)) {
		n := c.view.Node(id)
		if n == nil {
			continue
		}
		h := &clusterv1.Heartbeat{
			ClusterId:   "c1",
			Node:        id,
			Incarnation: n.GetIncarnation(),
			Version:     c.view.State.GetVersion(),
			RingHash:    c.view.Ring.Hash(),
			Sessions:    c.sessions[id],
			Connections: c.sessions[id] + 3,
			CpuPermille: 120,
			LoopLagUs:   300,
			Ready:       true,
			MovesDone:   c.done[id],
			Reports:     true,
			Troubles:    c.troubles[id],
			Settings:    c.settings[id],
		}
		if n.GetDrain() != nil {
			h.MovesPending = c.sessions[id]
		}
		all = append(all, health.Status{
			Node:          id,
			Incarnation:   n.GetIncarnation(),
			Silence:       200 * time.Millisecond,
			Score:         float64(n.GetHealthPermille()) / 1000,
			Heartbeat:     h,
			Release:       n.GetProgram(),
			ReleaseJitter: c.jitter[id],
		})
	}
	return all
}
