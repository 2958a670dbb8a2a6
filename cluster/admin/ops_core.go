package admin

import (
	"fmt"

	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

const coreFeature = "core nodes"

func (s *Server) setCore(c *call) (any, error) {
	var input api.Core
	if err := c.decode(&input); err != nil {
		return nil, err
	}
	cmd := setCoreCommand(input)
	if err := c.checkBeforeRaise(cmd); err != nil {
		return nil, err
	}
	raised, err := c.raiseCommandSet(ring.CoreSet, coreFeature)
	if err != nil {
		return nil, err
	}
	outcome, err := c.submitCommand(cmd)
	if err == nil && raised {
		outcome.Message = fmt.Sprintf("core nodes enable Raft command set %d, so nodes cannot be downgraded to a release without them", ring.CoreSet)
	}
	return outcome, err
}

// checkBeforeRaise returns the error with which cmd would fail even with its command set. An invalid
// request must not raise the command set, because that cannot be undone.
func (c *call) checkBeforeRaise(cmd *clusterv1.Command) error {
	raised := ring.Public(c.view.State)
	raised.CommandSet = max(raised.CommandSet, cmd.GetCommandSet())
	_, result, err := c.applyToState(raised, cmd)
	if err == nil {
		_, err = c.toOutcome(cmd, result)
	}
	c.result = nil // the result was only simulated
	return err
}

// enableCoreForJoin switches a cluster with three NATS servers to core nodes when a fourth node joins.
func (c *call) enableCoreForJoin(input *api.Join) error {
	state := c.view.State
	if input.NATSRole == "" || state.GetCore() != nil {
		return nil
	}
	if input.NATSRole != api.RoleClient && !ring.JoinsAsClient(state, input.Node.ID) {
		return nil
	}
	if _, err := c.raiseCommandSet(ring.CoreSet, coreFeature); err != nil {
		return err
	}
	return c.prepare(setCoreCommand(api.Core{Size: ring.DefaultCoreSize}))
}

func setCoreCommand(core api.Core) *clusterv1.Command {
	return &clusterv1.Command{
		CommandSet: ring.CoreSet,
		Body:       &clusterv1.Command_SetCore{SetCore: &clusterv1.SetCore{Core: &clusterv1.Core{Size: core.Size, Preferred: core.Preferred}}},
	}
}

func coreOf(state *clusterv1.State) *api.Core {
	if state.GetCore() == nil {
		return nil
	}
	return &api.Core{Size: state.GetCore().GetSize(), Preferred: state.GetCore().GetPreferred()}
}

func natsRoleOf(n *clusterv1.Node) string {
	switch {
	case ring.IsCore(n):
		return api.RoleCore
	case n.GetNatsClient():
		return api.RoleClient
	}
	return ""
}
