package ring

import (
	"bytes"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
)

// HaltError indicates that a log entry requires a newer version of hawser. Apply panics
// with this error. The node must stop, because its ring could otherwise silently diverge
// from the ring of the other voters.
type HaltError struct {
	Index  uint64 // index of the Raft log entry
	Reason string
}

// Error describes the unsupported entry and tells the operator to upgrade the node.
func (e *HaltError) Error() string {
	return fmt.Sprintf("ring: log entry %d: %s; start a newer hawser version on this node (the node's data is preserved)", e.Index, e.Reason)
}

// Known reports whether this version of hawser supports c. The leader calls it before
// proposing a command, because Apply halts on unknown commands.
func Known(c *clusterv1.Command) bool {
	return c.GetCommandSet() <= CommandSet && handlerFor(c) != nil
}

// Apply applies command c to state s. It returns the new state and the result for the
// command's sender. Apply is a pure function and modifies neither s nor c. A nil s
// represents the state before the first command. The index and term come from the log entry
// and must never decrease.
//
// A rejected command leaves the state unchanged, except that the command's result is cached
// under its idempotency key. The new state shares unchanged data with s, so the caller must
// not modify either state.
//
// Apply panics with a *HaltError if the cluster's command set allows c but this version
// does not support c.
func Apply(s *clusterv1.State, index, term uint64, c *clusterv1.Command) (*clusterv1.State, *clusterv1.Result) {
	if s == nil {
		s = &clusterv1.State{}
	}
	if o := checkEnvelope(s, c); !o.ok() {
		return s, o.result(s)
	}
	key := c.GetIdempotencyKey()
	if first := cachedResult(s, key); first != nil {
		return s, first
	}
	after, o := applyCommand(s, index, term, c)
	r := o.result(after)
	return cacheResult(after, key, r), r
}

// checkEnvelope rejects malformed commands and commands for another cluster. These
// rejections are not cached under an idempotency key.
func checkEnvelope(s *clusterv1.State, c *clusterv1.Command) outcome {
	requested := c.GetClusterId()
	if requested != "" && s.GetClusterId() != "" && requested != s.GetClusterId() {
		return forbiddenOutcome("wrong cluster: this is cluster %s, but the command is for cluster %s; check that you are using the right address", s.GetClusterId(), quote(requested))
	}
	if n := len(c.GetIdempotencyKey()); n > MaxIdempotencyKeyBytes {
		return invalidOutcome("idempotency key is too long: %d bytes (maximum %d)", n, MaxIdempotencyKeyBytes)
	}
	if s.GetClusterId() == "" && c.GetBootstrap() == nil {
		return conflictOutcome("the cluster has not been bootstrapped yet")
	}
	return done
}

// applyCommand applies c to a copy of s.
func applyCommand(s *clusterv1.State, index, term uint64, c *clusterv1.Command) (*clusterv1.State, outcome) {
	if s.GetClusterId() != "" && c.GetCommandSet() > s.GetCommandSet() {
		// Check the command set before examining the body, so that old and new versions
		// reject the command in the same way.
		return s, unsupportedOutcome("the command requires command set %d, but the cluster uses %d; upgrade every voter, then raise the command set", c.GetCommandSet(), s.GetCommandSet())
	}
	apply := handlerFor(c)
	if apply == nil || c.GetCommandSet() > CommandSet {
		panic(&HaltError{index, fmt.Sprintf("unsupported command from command set %d (this version supports up to %d)", c.GetCommandSet(), CommandSet)})
	}
	if o := checkPrecondition(s, c); !o.ok() {
		return s, o
	}
	ch := newChange(s, index, term, c)
	if o := apply(ch); !o.ok() {
		return s, o
	}
	if o := ch.checkPointLimit(); !o.ok() {
		return s, o
	}
	return ch.commit(), done
}

// handlerFor returns the function that applies c, or nil if this version does not support
// c.
func handlerFor(c *clusterv1.Command) func(*change) outcome {
	switch b := c.GetBody().(type) {
	case *clusterv1.Command_Bootstrap:
		return func(ch *change) outcome { return ch.bootstrap(b.Bootstrap) }
	case *clusterv1.Command_RegisterNode:
		return func(ch *change) outcome { return ch.registerNode(b.RegisterNode) }
	case *clusterv1.Command_SetNodeState:
		return func(ch *change) outcome { return ch.setNodeState(b.SetNodeState) }
	case *clusterv1.Command_SetWeight:
		return func(ch *change) outcome { return ch.setWeight(b.SetWeight) }
	case *clusterv1.Command_SetHealth:
		return func(ch *change) outcome { return ch.setHealth(b.SetHealth) }
	case *clusterv1.Command_RemoveNode:
		return func(ch *change) outcome { return ch.removeNode(b.RemoveNode) }
	case *clusterv1.Command_StartDrain:
		return func(ch *change) outcome { return ch.startDrain(b.StartDrain) }
	case *clusterv1.Command_CancelDrain:
		return func(ch *change) outcome { return ch.cancelDrain(b.CancelDrain) }
	case *clusterv1.Command_SetPin:
		return func(ch *change) outcome { return ch.setPin(b.SetPin.GetPin()) }
	case *clusterv1.Command_SetRingConfig:
		return func(ch *change) outcome { return ch.setRingConfig(b.SetRingConfig.GetConfig()) }
	case *clusterv1.Command_SetHealthPolicy:
		return func(ch *change) outcome { return ch.setHealthPolicy(b.SetHealthPolicy.GetHealth()) }
	case *clusterv1.Command_Freeze:
		return func(ch *change) outcome { return ch.freeze(b.Freeze) }
	case *clusterv1.Command_SetCommandSet:
		return func(ch *change) outcome { return ch.setCommandSet(b.SetCommandSet.GetCommandSet()) }
	case *clusterv1.Command_PutJoinToken:
		return func(ch *change) outcome { return ch.putJoinToken(b.PutJoinToken.GetToken()) }
	case *clusterv1.Command_DeleteJoinToken:
		return func(ch *change) outcome { return ch.deleteJoinToken(b.DeleteJoinToken.GetId()) }
	case *clusterv1.Command_StartRebalance:
		return func(ch *change) outcome { return ch.startRebalance(b.StartRebalance.GetRebalance()) }
	case *clusterv1.Command_SetRebalance:
		return func(ch *change) outcome { return ch.setRebalance(b.SetRebalance) }
	case *clusterv1.Command_ReportRebalance:
		return func(ch *change) outcome { return ch.reportRebalance(b.ReportRebalance) }
	case *clusterv1.Command_SetTicketKeys:
		return func(ch *change) outcome { return ch.setTicketKeys(b.SetTicketKeys.GetTicketKeys()) }
	case *clusterv1.Command_SetRegions:
		return func(ch *change) outcome { return ch.setRegions(b.SetRegions.GetRegions()) }
	case *clusterv1.Command_PutTenant:
		return func(ch *change) outcome { return ch.putTenant(b.PutTenant) }
	case *clusterv1.Command_RemoveTenant:
		return func(ch *change) outcome { return ch.removeTenant(b.RemoveTenant) }
	case *clusterv1.Command_ImportTenants:
		return func(ch *change) outcome { return ch.importTenants(b.ImportTenants.GetTenants()) }
	case *clusterv1.Command_ChangeSettings:
		return func(ch *change) outcome { return ch.changeSettings(b.ChangeSettings) }
	case *clusterv1.Command_SetCore:
		return func(ch *change) outcome { return ch.setCore(b.SetCore.GetCore()) }
	case *clusterv1.Command_SetNatsClient:
		return func(ch *change) outcome { return ch.setNATSClient(b.SetNatsClient) }
	}
	return nil
}

// TargetNode returns the ID of the node that c applies to, or "" if c applies to the whole
// cluster state. The command's if_modify_index is compared with that node's modify_index.
func TargetNode(c *clusterv1.Command) string {
	switch b := c.GetBody().(type) {
	case *clusterv1.Command_RegisterNode:
		return b.RegisterNode.GetNode().GetId()
	case *clusterv1.Command_SetNodeState:
		return b.SetNodeState.GetId()
	case *clusterv1.Command_SetWeight:
		return b.SetWeight.GetId()
	case *clusterv1.Command_RemoveNode:
		return b.RemoveNode.GetId()
	case *clusterv1.Command_StartDrain:
		return b.StartDrain.GetId()
	case *clusterv1.Command_CancelDrain:
		return b.CancelDrain.GetId()
	case *clusterv1.Command_SetNatsClient:
		return b.SetNatsClient.GetId()
	}
	return ""
}

// checkPrecondition checks the command's if_modify_index, which implements compare-and-set.
func checkPrecondition(s *clusterv1.State, c *clusterv1.Command) outcome {
	want := c.GetIfModifyIndex()
	if want == 0 {
		return done
	}
	if name := TargetTenant(c); name != "" {
		return checkTenantPrecondition(s, name, want)
	}
	subject := TargetNode(c)
	if subject == "" {
		if got := s.GetModifyIndex(); got != want {
			return conflictOutcome("the cluster state has changed: modify_index is %d, expected %d; read the current state and retry", got, want)
		}
		return done
	}
	n := nodeOf(s, subject)
	if n == nil {
		return conflictOutcome("node %s does not exist, but the command expects it to have modify_index %d", quote(subject), want)
	}
	if got := n.GetModifyIndex(); got != want {
		return conflictOutcome("node %s has changed: modify_index is %d, expected %d; read the current state and retry", subject, got, want)
	}
	return done
}

// cachedResult returns the result that is cached under an idempotency key, or nil.
func cachedResult(s *clusterv1.State, key []byte) *clusterv1.Result {
	if len(key) == 0 {
		return nil
	}
	all := s.GetAnswered()
	i := slices.IndexFunc(all, func(a *clusterv1.Answered) bool { return bytes.Equal(a.GetKey(), key) })
	if i < 0 {
		return nil
	}
	return proto.CloneOf(all[i].GetResult()) // return a copy, because the caller may modify the result
}

// cacheResult stores r under an idempotency key and evicts the oldest result if the cache
// is full. Rejections are cached too, so that a retry always returns the same result as the
// first attempt.
func cacheResult(s *clusterv1.State, key []byte, r *clusterv1.Result) *clusterv1.State {
	if len(key) == 0 {
		return s
	}
	after := shallowCopy(s)
	kept := s.GetAnswered()
	kept = kept[max(0, len(kept)-(MaxAnswers-1)):]
	answer := &clusterv1.Answered{Key: bytes.Clone(key), Result: proto.CloneOf(r)}
	after.Answered = append(slices.Clone(kept), answer)
	return after
}
