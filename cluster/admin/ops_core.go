package admin

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

func (s *Server) getCore(c *call) (any, error) {
	state, err := s.checkupState(c)
	if err != nil {
		return nil, err
	}
	out := api.CoreStatus{Requested: state.Cluster.Core, Pending: state.PendingCoreChange(), Source: c.source}
	for _, n := range state.CoreNodes() {
		out.Nodes = append(out.Nodes, n.ID)
	}
	return out, nil
}

func (s *Server) setCore(c *call) (any, error) {
	var input api.Core
	if err := c.decode(&input); err != nil {
		return nil, err
	}
	cmd := setCoreCommand(withCoreSize(input, c.view.State))
	isConfirmed := c.dryRun() || input.Convert != nil && *input.Convert
	if c.view.State.GetCore() == nil && !isConfirmed {
		// The caller should learn of any other obstacle first.
		return nil, cmp.Or(c.checkCommands(cmd), errUnconfirmedConversion)
	}
	return c.submitCommand(cmd)
}

var errUnconfirmedConversion error = api.Errorf(api.ReasonInvalid,
	`the switch to core nodes cannot be undone; set "convert" to true to confirm it`)

// withCoreSize completes a request without a size. The number of core nodes grows if more nodes are preferred.
func withCoreSize(core api.Core, state *clusterv1.State) api.Core {
	if core.Size != 0 {
		return core
	}
	core.Size = max(state.GetCore().GetSize(), ring.DefaultCoreSize)
	if len(slices.Compact(slices.Sorted(slices.Values(core.Preferred)))) > ring.DefaultCoreSize {
		core.Size = ring.LargeCoreSize
	}
	return core
}

// checkCommands returns the error of the first command that would fail if they were applied in order.
func (c *call) checkCommands(commands ...*clusterv1.Command) error {
	state := c.view.State
	for _, cmd := range commands {
		next, result, err := c.applyToState(state, proto.CloneOf(cmd))
		if err == nil {
			_, err = c.toOutcome(cmd, result)
		}
		c.result = nil // the result was only simulated
		if err != nil {
			return err
		}
		state = next
	}
	return nil
}

// enableCoreForJoin switches a cluster with three NATS servers to core nodes when a fourth node joins.
// The register parameter is the command that will add the node.
func (c *call) enableCoreForJoin(input *api.Join, register *clusterv1.Command) error {
	state := c.view.State
	if input.NATSRole == "" || state.GetCore() != nil {
		return nil
	}
	if input.NATSRole != api.RoleClient && !ring.JoinsAsClient(state, input.Node.ID) {
		return nil
	}
	cmd := setCoreCommand(api.Core{Size: ring.DefaultCoreSize})
	// A refused join must not cause the switch, because that cannot be undone.
	if err := c.checkCommands(cmd, register); err != nil {
		return err
	}
	return c.prepare(cmd)
}

func setCoreCommand(core api.Core) *clusterv1.Command {
	return &clusterv1.Command{
		CommandSet: ring.CoreSet,
		Body: &clusterv1.Command_SetCore{
			SetCore: &clusterv1.SetCore{Core: &clusterv1.Core{Size: core.Size, Preferred: core.Preferred}},
		},
	}
}

// recordVoterChoice stores a promotion or demotion that is contrary to the node's role, because autopilot
// would otherwise undo it. It returns a note for the operator.
func (c *call) recordVoterChoice(id string, isVoter bool) (note string, err error) {
	n := c.view.Node(id)
	if n == nil || !ring.HasCoreNodes(c.view.State) {
		return "", nil
	}
	core := proto.CloneOf(c.view.State.GetCore())
	isNode := func(other string) bool { return other == id }
	wasChosen := slices.ContainsFunc(slices.Concat(core.Voters, core.NonVoters), isNode)
	core.Voters, core.NonVoters = slices.DeleteFunc(core.Voters, isNode), slices.DeleteFunc(core.NonVoters, isNode)
	const kept = "the leader keeps this choice until you run hawser cluster core with arguments"
	switch {
	case isVoter && !ring.IsCore(n):
		core.Voters = append(core.Voters, id)
		note = "the node is not a core node, and takes the vote of one if there are enough voters; " + kept
	case !isVoter && ring.IsCore(n):
		core.NonVoters, note = append(core.NonVoters, id), "the node is a core node; "+kept
	case !wasChosen:
		return "", nil
	}
	return note, c.prepare(&clusterv1.Command{
		CommandSet: ring.VoterChoiceSet,
		Body:       &clusterv1.Command_SetCore{SetCore: &clusterv1.SetCore{Core: core}},
	})
}

func coreOf(state *clusterv1.State) *api.Core {
	if !ring.HasCoreNodes(state) {
		return nil
	}
	return &api.Core{Size: state.GetCore().GetSize(), Preferred: state.GetCore().GetPreferred()}
}

func natsRoleOf(state *clusterv1.State, n *clusterv1.Node) string {
	switch {
	case ring.IsCore(n):
		return api.RoleCore
	case n.GetNatsClient() && ring.HasCoreNodes(state):
		return api.RoleClient
	}
	return ""
}

// openRouteOf returns the address of a node's NATS route port, or "" if the node does not open one.
func openRouteOf(n *clusterv1.Node) string {
	if !ring.IsCore(n) {
		return ""
	}
	return n.GetNatsRoute()
}
