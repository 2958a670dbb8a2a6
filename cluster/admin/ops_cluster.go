package admin

import (
	"math"
	"net/http"
	"sync"
	"time"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	"hawser/cluster/zones"
	clusterv1 "hawser/proto/cluster/v1"
)

var clusterOperations = []operation{
	{
		id:      "getCluster",
		method:  http.MethodGet,
		path:    "/v1/cluster",
		role:    access.Viewer,
		place:   reading,
		tag:     "cluster",
		summary: "Get a summary of the cluster.",
		output:  api.Cluster{},
		serve:   (*Server).getCluster,
	},
	{
		id:      "getCheckup",
		method:  http.MethodGet,
		path:    "/v1/checkup",
		role:    access.Viewer,
		place:   reading,
		tag:     "cluster",
		summary: "List the problems in the cluster, as reported by \"hawser doctor\".",
		output:  api.Checkup{},
		serve:   (*Server).getCheckup,
	},
	{
		id:     "getReachability",
		method: http.MethodGet,
		path:   "/v1/reachability",
		role:   access.Viewer,
		place:  here,
		tag:    "cluster",
		summary: "Have the nodes probe each other on their peer ports, and get the results. " +
			"The request needs neither NATS nor a leader.",
		output: api.Reachability{},
		serve:  (*Server).getReachability,
	},
	{
		id:     "getTraffic",
		method: http.MethodGet,
		path:   "/v1/traffic",
		role:   access.Viewer,
		place:  reading,
		tag:    "cluster",
		summary: "Get cluster-wide time series of connections, messages, bytes, close causes and latency. " +
			"The voters keep this data in memory.",
		query: []parameter{
			{
				name: "step",
				kind: "string",
				enum: []string{"5s", "5m"},
				text: "The sample interval. With 5s (the default), samples cover the last 15 minutes. " +
					"With 5m, they cover the last 24 hours.",
			},
			{
				name: "after",
				kind: "integer",
				text: "Return only samples that started after this Unix time, in seconds. " +
					"By default, all samples are returned.",
			},
		},
		output: api.Traffic{},
		serve:  (*Server).getTraffic,
	},
	{
		id:     "getForecast",
		method: http.MethodGet,
		path:   "/v1/forecast",
		role:   access.Viewer,
		place:  here,
		tag:    "cluster",
		summary: "Get the expected connections and traffic, the time at which the cluster without one node will be " +
			"full, and the past error of the forecast.",
		output: api.Forecast{},
		serve:  (*Server).getForecast,
	},
	{
		id:     "getTopology",
		method: http.MethodGet,
		path:   "/v1/topology",
		role:   access.Viewer,
		place:  here,
		tag:    "cluster",
		summary: "Get a map of the connections between clients, load balancers, nodes, NATS and backends. " +
			"Queries every node.",
		output: api.Topology{},
		serve:  (*Server).getTopology,
	},
	{
		id:     "freeze",
		method: http.MethodPost,
		path:   "/v1/freeze",
		role:   access.Operator,
		place:  onLeader,
		tag:    "cluster",
		summary: "Freeze the ring. While the ring is frozen, the cluster does not evict nodes or adjust their health " +
			"automatically, but operators can still make changes.",
		input:   api.Note{},
		output:  api.Outcome{},
		command: true,
		serve:   (*Server).freeze,
	},
	{
		id:      "unfreeze",
		method:  http.MethodPost,
		path:    "/v1/unfreeze",
		role:    access.Operator,
		place:   onLeader,
		tag:     "cluster",
		summary: "Unfreeze the ring, so that automatic evictions and health adjustments resume.",
		input:   api.Note{},
		output:  api.Outcome{},
		command: true,
		serve:   (*Server).unfreeze,
	},
	{
		id:     "setRingConfig",
		method: http.MethodPut,
		path:   "/v1/config/ring",
		role:   access.Admin,
		place:  onLeader,
		tag:    "cluster",
		summary: "Replace the ring configuration. A change to the \"points_per_weight_100\" field reassigns sessions " +
			"on every node, so preview the effect with dry_run=1.",
		input:   api.RingConfig{},
		output:  api.Outcome{},
		command: true,
		serve:   (*Server).setRingConfig,
	},
	{
		id:      "setHealthPolicy",
		method:  http.MethodPut,
		path:    "/v1/config/health",
		role:    access.Admin,
		place:   onLeader,
		tag:     "cluster",
		summary: "Replace the failure detection and health policy. A field that is set to 0 uses its default value.",
		input:   api.HealthPolicy{},
		output:  api.Outcome{},
		command: true,
		serve:   (*Server).setHealthPolicy,
	},
	{
		id:     "setCommandSet",
		method: http.MethodPut,
		path:   "/v1/cluster/command-set",
		role:   access.Admin,
		place:  onLeader,
		tag:    "cluster",
		summary: "Enable a newer version of the set of Raft commands, which cannot be undone. " +
			"The leader enables the version that this release needs by itself.",
		input:   api.CommandSet{},
		output:  api.Outcome{},
		command: true,
		serve:   (*Server).setCommandSet,
	},
	{
		id:      "getCore",
		method:  http.MethodGet,
		path:    "/v1/cluster/core",
		role:    access.Viewer,
		place:   reading,
		tag:     "cluster",
		summary: "Get the core nodes, and the next step of a change to them that is not complete.",
		output:  api.CoreStatus{},
		serve:   (*Server).getCore,
	},
	{
		id:     "setCore",
		method: http.MethodPut,
		path:   "/v1/cluster/core",
		role:   access.Admin,
		place:  onLeader,
		tag:    "cluster",
		summary: "Set the number of core nodes, and optionally choose them. " +
			"A cluster in which every node runs a NATS server is converted if \"convert\" is true, " +
			"which cannot be undone.",
		input:   api.Core{},
		output:  api.Outcome{},
		command: true,
		serve:   (*Server).setCore,
	},
	{
		id:      "getTicketKeys",
		method:  http.MethodGet,
		path:    "/v1/tls/tickets",
		role:    access.Viewer,
		place:   reading,
		tag:     "cluster",
		summary: "List the shared TLS session ticket keys. The key material is not included.",
		output:  api.TicketKeys{},
		serve:   (*Server).getTicketKeys,
	},
	{
		id:     "rotateTicketKeys",
		method: http.MethodPost,
		path:   "/v1/tls/tickets/rotate",
		role:   access.Operator,
		place:  onLeader,
		tag:    "cluster",
		summary: "Rotate the TLS session ticket key. The new key takes effect once all nodes have received it. " +
			"Existing tickets remain valid.",
		input:   api.Note{},
		output:  api.Outcome{},
		command: true,
		serve:   (*Server).rotateTicketKeys,
	},
	{
		id:     "revokeTicketKeys",
		method: http.MethodPost,
		path:   "/v1/tls/tickets/revoke",
		role:   access.Operator,
		place:  onLeader,
		tag:    "cluster",
		summary: "Replace all TLS session ticket keys, for example after a leak. " +
			"Each client performs a full handshake on its next connection.",
		input:   api.Note{},
		output:  api.Outcome{},
		command: true,
		serve:   (*Server).revokeTicketKeys,
	},
}

func (s *Server) getCluster(c *call) (any, error) {
	state := c.view.State
	out := api.Cluster{
		ClusterID:    state.GetClusterId(),
		Leader:       s.leaderID(),
		Term:         state.GetTerm(),
		Version:      state.GetVersion(),
		ModifyIndex:  state.GetModifyIndex(),
		RingHash:     hex16(state.GetRingHash()),
		CommandSet:   state.GetCommandSet(),
		Frozen:       state.GetFrozen(),
		FrozenReason: state.GetFrozenReason(),
		Nodes:        map[string]int{},
		Source:       c.source,
	}
	out.Core = coreOf(state)
	statuses := s.statusByNode()
	for _, n := range state.GetNodes() {
		out.Nodes[ring.StateName(n.GetState())]++
		out.Sessions += uint64(statuses[n.GetId()].Heartbeat.GetSessions())
		if ring.IsPaused(n, s.deps.Now()) {
			out.Paused = append(out.Paused, n.GetId())
		}
	}
	if s.deps.Servers != nil {
		out.NATS = s.deps.Servers.State()
	}
	out.Survives = s.failureTolerance(out.NATS)
	if v := s.voterIfLeader(); v != nil {
		out.Zones = zones.Assess(c.view, v.RaftNode.Autopilot().Members, out.NATS)
	}
	return out, nil
}

// failureTolerance returns the number of node failures that the cluster can survive. It
// returns nil unless this node is the leader, because only the leader tracks voter health.
func (s *Server) failureTolerance(nats *api.NATS) *int {
	v := s.voterIfLeader()
	if v == nil {
		return nil
	}
	least := min(v.RaftNode.Autopilot().Tolerance, spareNodes(s.deps.Feed.View()))
	if nats != nil && nats.Survives != nil {
		least = min(least, *nats.Survives)
	}
	return &least
}

// spareNodes returns the number of nodes that can fail while at least one node still
// accepts sessions. Nodes outside the ring are not counted, because they cannot take over
// clients, although they may still vote and store replicas.
func spareNodes(v *ring.View) int {
	serving := 0
	for _, n := range v.State.GetNodes() {
		if n.GetState() == clusterv1.NodeState_NODE_STATE_ACTIVE && n.GetWeight() > 0 {
			serving++
		}
	}
	return max(0, serving-1)
}

func (s *Server) getTraffic(c *call) (any, error) {
	if s.deps.Overview == nil {
		return nil, errNoOverview
	}
	step := 5 * time.Second
	if c.r.URL.Query().Get("step") == "5m" {
		step = 5 * time.Minute
	}
	return s.deps.Overview.Traffic(c.r.Context(), step, int64(min(c.uintParam("after"), math.MaxInt64)))
}

func (s *Server) getForecast(*call) (any, error) {
	if s.deps.Forecast == nil {
		return &api.Forecast{
			State:  api.ForecastOff,
			Notice: "The forecast is disabled because forecast.enabled is false on this node.",
		}, nil
	}
	return s.deps.Forecast(), nil
}

func (s *Server) getTopology(c *call) (any, error) {
	if s.deps.Overview == nil {
		return nil, errNoOverview
	}
	var reports *api.Reachability
	var probing sync.WaitGroup
	probing.Go(func() { reports = s.probeNodes(c) })
	topology, err := s.deps.Overview.Topology(c.r.Context())
	probing.Wait()
	if err == nil {
		addNodeLinks(topology, reports)
	}
	return topology, err
}

var errNoOverview = api.Errorf(api.ReasonUnsupported, "traffic and topology data are not available on this node")

func (s *Server) freeze(c *call) (any, error)   { return c.setFrozen(true) }
func (s *Server) unfreeze(c *call) (any, error) { return c.setFrozen(false) }

func (c *call) setFrozen(on bool) (any, error) {
	var note api.Note
	if err := c.decode(&note); err != nil {
		return nil, err
	}
	return c.submitCommand(&clusterv1.Command{
		Body: &clusterv1.Command_Freeze{Freeze: &clusterv1.Freeze{On: on, Reason: note.Reason}},
	})
}

func (s *Server) setRingConfig(c *call) (any, error) {
	var config api.RingConfig
	if err := c.decode(&config); err != nil {
		return nil, err
	}
	return c.submitCommand(setRingConfig(config))
}

func setRingConfig(config api.RingConfig) *clusterv1.Command {
	return &clusterv1.Command{
		Body: &clusterv1.Command_SetRingConfig{SetRingConfig: &clusterv1.SetRingConfig{Config: ringConfigTo(config)}},
	}
}

func (s *Server) setHealthPolicy(c *call) (any, error) {
	policy := api.HealthPolicy{Jitter: true}
	if err := c.decode(&policy); err != nil {
		return nil, err
	}
	return c.submitCommand(&clusterv1.Command{
		Body: &clusterv1.Command_SetHealthPolicy{SetHealthPolicy: &clusterv1.SetHealthPolicy{Health: healthTo(policy)}},
	})
}

func (s *Server) setCommandSet(c *call) (any, error) {
	var set api.CommandSet
	if err := c.decode(&set); err != nil {
		return nil, err
	}
	if set.CommandSet > ring.CommandSet {
		// A voter that does not support the command set would halt. See ring.HaltError.
		return nil, api.Errorf(api.ReasonUnsupported,
			"this node supports only command set %d; upgrade every node before you enable command set %d",
			ring.CommandSet, set.CommandSet)
	}
	return c.submitCommand(&clusterv1.Command{
		Body: &clusterv1.Command_SetCommandSet{SetCommandSet: &clusterv1.SetCommandSet{CommandSet: set.CommandSet}},
	})
}

var errNoTickets = api.Errorf(api.ReasonUnsupported,
	"TLS session ticket keys are not shared between nodes; see edge.tls_tickets")

func (s *Server) getTicketKeys(c *call) (any, error) {
	if s.deps.Tickets == nil {
		return nil, errNoTickets
	}
	return ticketKeysOf(c.view.State, s.deps.Tickets.Behind(c.view.State), c.source), nil
}

func (s *Server) rotateTicketKeys(c *call) (any, error) {
	return c.setTicketKeys(func(t Tickets) (*clusterv1.Command, error) { return t.RotateCommand(c.view.State) })
}

func (s *Server) revokeTicketKeys(c *call) (any, error) {
	return c.setTicketKeys(func(t Tickets) (*clusterv1.Command, error) { return t.RevokeCommand(c.view.State), nil })
}

func (c *call) setTicketKeys(make func(Tickets) (*clusterv1.Command, error)) (any, error) {
	var note api.Note
	if err := c.decode(&note); err != nil {
		return nil, err
	}
	if c.s.deps.Tickets == nil {
		return nil, errNoTickets
	}
	command, err := make(c.s.deps.Tickets)
	if err != nil {
		return nil, api.Errorf(api.ReasonConflict, "%v", err)
	}
	return c.submitCommand(command)
}
