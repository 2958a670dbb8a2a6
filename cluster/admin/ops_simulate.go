package admin

import (
	"fmt"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

const (
	// maxChanges limits the number of ring changes in one simulation, because a new ring
	// has to be built for each change.
	maxChanges = 100
	// maxSimulatedPoints limits the total number of ring points in one simulation. It
	// equals the size of the largest allowed ring, which takes a second or two to build.
	maxSimulatedPoints = ring.MaxPointsLimit
)

// simulate computes the effect of a list of changes. Because any viewer can request a
// simulation, both the number of concurrent simulations and the size of the simulated rings
// are limited.
func (s *Server) simulate(c *call) (any, error) {
	var input api.Simulate
	if err := c.decode(&input); err != nil {
		return nil, err
	}
	if err := checkSimulation(c.view.State, input.Changes); err != nil {
		return nil, err
	}
	leave, err := s.simulations.enter()
	if err != nil {
		return nil, err
	}
	defer leave()
	after := c.view.State
	for i, change := range input.Changes {
		if err := c.r.Context().Err(); err != nil {
			return nil, err
		}
		next, err := c.simulateOne(after, change)
		if err != nil {
			e := *c.errorOf(err)
			e.Message = fmt.Sprintf("changes[%d]: %s", i, e.Message)
			return nil, &e
		}
		after = next
	}
	view := c.view.Next(after)
	return api.Simulation{Version: c.view.State.GetVersion(), Effect: effectOf(c.view, view), Points: view.Ring.Len(), Source: c.source}, nil
}

// checkSimulation rejects a simulation that would be too expensive.
func checkSimulation(s *clusterv1.State, changes []api.Change) error {
	if len(changes) == 0 || len(changes) > maxChanges {
		return api.Errorf(api.ReasonInvalid, "the simulation has %d changes, but must have between 1 and %d", len(changes), maxChanges)
	}
	points := maxPointsAfter(s, changes)
	if total := points * len(changes); total > maxSimulatedPoints {
		return api.Errorf(api.ReasonInvalid, "the simulation is too large: %d changes to a ring of up to %d points require computing %d points in total, but the limit is %d; simulate fewer changes at a time, or use smaller weights", len(changes), points, total, maxSimulatedPoints)
	}
	return nil
}

// maxPointsAfter returns an upper bound on the number of ring points after any of the
// changes.
func maxPointsAfter(s *clusterv1.State, changes []api.Change) int {
	per100 := s.GetConfig().GetPointsPerWeight_100()
	if per100 == 0 {
		per100 = ring.DefaultPointsPerWeight100
	}
	var weights []uint32
	for _, n := range s.GetNodes() {
		weights = append(weights, n.GetWeight())
	}
	for _, change := range changes {
		if change.Config != nil {
			per100 = max(per100, min(change.Config.PointsPerWeight100, ring.MaxPointsPerWeight100))
		}
		if change.Weight != nil {
			weights = append(weights, min(*change.Weight, ring.MaxWeight))
		} else if change.Op == "add" {
			weights = append(weights, ring.NominalWeight)
		}
	}
	total := 0
	for _, weight := range weights {
		total += ring.PointsOf(per100, weight, ring.HealthyPermille)
	}
	return total
}

// simulateOne returns the state after one change. It does not compute the ring's points,
// because they are needed only after the last change.
func (c *call) simulateOne(s *clusterv1.State, change api.Change) (*clusterv1.State, error) {
	v := &ring.View{State: s}
	cmd, err := commandOf(v, change)
	if err != nil {
		return nil, err
	}
	cmd.CommandSet = 1
	after, result, err := c.applyToState(s, cmd)
	if err != nil {
		return nil, err
	}
	if _, err := c.toOutcome(cmd, result); err != nil {
		return nil, err
	}
	if change.Op == "add" && change.Weight != nil && v.Node(change.Node) != nil { // a node that registers again would otherwise keep its old weight
		return c.simulateOne(after, api.Change{Op: "weight", Node: change.Node, Weight: change.Weight})
	}
	return after, nil
}

// commandOf converts a simulated change to a Raft command, so that simulations follow the
// same rules as real changes.
func commandOf(v *ring.View, change api.Change) (*clusterv1.Command, error) {
	switch change.Op {
	case "add":
		return &clusterv1.Command{Body: &clusterv1.Command_RegisterNode{RegisterNode: &clusterv1.RegisterNode{Node: simulatedNode(v, change)}}}, nil
	case "remove":
		return &clusterv1.Command{Body: &clusterv1.Command_RemoveNode{RemoveNode: &clusterv1.RemoveNode{Id: change.Node, Force: true}}}, nil
	case "drain":
		return &clusterv1.Command{Body: &clusterv1.Command_StartDrain{StartDrain: &clusterv1.StartDrain{Id: change.Node, Drain: &clusterv1.Drain{Id: "simulated"}}}}, nil
	case "weight":
		if change.Weight == nil {
			return nil, api.Errorf(api.ReasonInvalid, "the \"weight\" field is required")
		}
		return setWeight(change.Node, *change.Weight), nil
	case "health":
		return simulatedHealth(v, change)
	case "config":
		if change.Config == nil {
			return nil, api.Errorf(api.ReasonInvalid, "the \"config\" field is required")
		}
		return setRingConfig(*change.Config), nil
	}
	return nil, api.Errorf(api.ReasonInvalid, "the \"op\" field is %q, but must be add, remove, weight, health, drain or config", access.Clip(change.Op))
}

func simulatedNode(v *ring.View, change api.Change) *clusterv1.Node {
	weight := uint32(ring.NominalWeight)
	if change.Weight != nil {
		weight = *change.Weight
	}
	return &clusterv1.Node{Id: change.Node, Incarnation: v.Node(change.Node).GetIncarnation() + 1, Weight: weight, CommandSet: v.State.GetCommandSet(),
		PublicUrl: "ws://simulated.invalid:1", PeerAddr: "simulated.invalid:1", AdminUrl: "http://simulated.invalid:1"}
}

func simulatedHealth(v *ring.View, change api.Change) (*clusterv1.Command, error) {
	if change.HealthPermille == nil {
		return nil, api.Errorf(api.ReasonInvalid, "the \"health_permille\" field is required")
	}
	n := v.Node(change.Node)
	if n == nil {
		return nil, api.Errorf(api.ReasonNotFound, "node %q not found", access.Clip(change.Node))
	}
	health := &clusterv1.NodeHealth{Id: change.Node, Incarnation: n.GetIncarnation(), HealthPermille: *change.HealthPermille}
	return &clusterv1.Command{Body: &clusterv1.Command_SetHealth{SetHealth: &clusterv1.SetHealth{Nodes: []*clusterv1.NodeHealth{health}}}}, nil
}
