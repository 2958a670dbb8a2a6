package admin

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"io"

	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// headerCluster optionally carries the ID of the cluster that a command is intended for.
// Any other cluster rejects the command.
const headerCluster = "Hawser-Cluster"

// submitCommand proposes cmd to the Raft log. In a dry run, it only returns the effect that cmd
// would have. An If-Match header overrides the modify_index condition in cmd.
func (c *call) submitCommand(cmd *clusterv1.Command) (*api.Outcome, error) {
	cmd.CommandSet = max(cmd.CommandSet, 1)
	cmd.Actor = c.actor.Name
	cmd.ClusterId = c.r.Header.Get(headerCluster)
	index, err := c.ifMatch()
	if err != nil {
		return nil, err
	}
	if index != 0 {
		cmd.IfModifyIndex = index
	}
	if c.dryRun() {
		return c.dryRunCommand(cmd)
	}
	if cmd.IdempotencyKey, err = c.idempotencyKey(c.actor.Name); err != nil {
		return nil, err
	}
	result, err := c.propose(c.r.Context(), cmd)
	if err != nil {
		return nil, err
	}
	return c.toOutcome(cmd, result)
}

// prepare applies a command that the request's own command depends on, and updates the request's
// view. In a dry run, it changes only that view.
func (c *call) prepare(cmd *clusterv1.Command) error {
	cmd.Actor, cmd.ClusterId = c.actor.Name, c.r.Header.Get(headerCluster)
	state, result, err := c.applyToState(c.view.State, cmd)
	if err == nil && !c.dryRun() {
		result, err = c.propose(c.r.Context(), cmd)
	}
	if err == nil {
		_, err = c.toOutcome(cmd, result)
		c.result = nil
	}
	if err == nil {
		c.view = c.view.Next(state)
	}
	return err
}

// propose submits cmd to the Raft group. It fails if this node is not the leader.
func (c *call) propose(ctx context.Context, cmd *clusterv1.Command) (*clusterv1.Result, error) {
	v := c.s.voterIfLeader()
	if v == nil {
		return nil, errNotLeader
	}
	return v.Group.Propose(ctx, cmd)
}

// dryRunCommand applies cmd to a copy of the leader's state and returns the effect.
func (c *call) dryRunCommand(cmd *clusterv1.Command) (*api.Outcome, error) {
	state, result, err := c.applyToState(c.view.State, cmd)
	if err != nil {
		return nil, err
	}
	outcome, err := c.toOutcome(cmd, result)
	if err != nil {
		return nil, err
	}
	outcome.DryRun = true
	effect := effectOf(c.view, c.view.Next(state))
	outcome.Effect = &effect
	return outcome, nil
}

// applyToState calls ring.Apply as if cmd were the next entry in the Raft log.
func (c *call) applyToState(s *clusterv1.State, cmd *clusterv1.Command) (after *clusterv1.State, result *clusterv1.Result, err error) {
	defer func() {
		var halt *ring.HaltError
		switch what := recover().(type) {
		case nil:
		case error:
			if !errors.As(what, &halt) {
				panic(what)
			}
			err = api.Errorf(api.ReasonUnsupported, "%s", halt.Reason)
		default:
			panic(what)
		}
	}()
	cmd.TimeMs = c.s.deps.Now().UnixMilli()
	after, result = ring.Apply(s, s.GetModifyIndex()+1, s.GetTerm(), cmd)
	return after, result, nil
}

// outcomeReasons maps the result codes of Raft commands to API error reasons.
var outcomeReasons = map[clusterv1.Code]api.Reason{
	clusterv1.Code_CODE_INVALID:     api.ReasonInvalid,
	clusterv1.Code_CODE_NOT_FOUND:   api.ReasonNotFound,
	clusterv1.Code_CODE_CONFLICT:    api.ReasonConflict,
	clusterv1.Code_CODE_FORBIDDEN:   api.ReasonRefused,
	clusterv1.Code_CODE_UNSUPPORTED: api.ReasonUnsupported,
}

// toOutcome converts the result of a Raft command to an API response or error.
func (c *call) toOutcome(cmd *clusterv1.Command, r *clusterv1.Result) (*api.Outcome, error) {
	word := "ok"
	switch r.GetCode() {
	case clusterv1.Code_CODE_OK:
	case clusterv1.Code_CODE_UNCHANGED:
		word = "unchanged"
	default:
		reason, known := outcomeReasons[r.GetCode()]
		if !known {
			reason = api.ReasonUnsupported
		}
		if reason == api.ReasonConflict && c.ifMatchFailed(cmd) {
			reason = api.ReasonPreconditionFailed
		}
		return nil, api.Errorf(reason, "%s", r.GetMessage())
	}
	c.result = &api.Outcome{Outcome: word, Message: r.GetMessage(), ModifyIndex: r.GetModifyIndex(), Version: r.GetVersion()}
	return c.result, nil
}

// okOutcome returns the outcome of a successful request that needs no command.
func (c *call) okOutcome() *api.Outcome {
	state := c.view.State
	return &api.Outcome{
		Outcome:     "ok",
		ModifyIndex: state.GetModifyIndex(),
		Version:     state.GetVersion(),
		DryRun:      c.dryRun(),
	}
}

// ifMatchFailed reports whether a conflict was caused by the command's modify_index
// condition. It compares the expected index with the cluster state at two times: when the
// request arrived and now. It returns true if either comparison fails.
func (c *call) ifMatchFailed(cmd *clusterv1.Command) bool {
	if cmd.GetIfModifyIndex() == 0 {
		return false
	}
	differs := func(v *ring.View) bool {
		index := v.State.GetModifyIndex()
		if subject := ring.TargetNode(cmd); subject != "" {
			index = v.Node(subject).GetModifyIndex()
		}
		return index != cmd.GetIfModifyIndex()
	}
	if name := ring.TargetTenant(cmd); name != "" {
		return ring.FindTenant(c.view.State.GetTenants(), name).GetModifyIndex() != cmd.GetIfModifyIndex()
	}
	return differs(c.view) || differs(c.s.deps.Feed.View())
}

// idempotencyKey returns a SHA-256 hash of the Idempotency-Key header, the actor and the
// request. As a result, reusing a key for a different request or as a different caller
// never returns the earlier response. If the header is absent, the result is nil, and the
// Raft group generates a key for its own retries.
func (c *call) idempotencyKey(actor string) ([]byte, error) {
	key := c.r.Header.Get("Idempotency-Key")
	if key == "" {
		return nil, nil
	}
	if len(key) > maxIdempotencyKey {
		return nil, api.Errorf(api.ReasonBadRequest, "Idempotency-Key is %d bytes long, but the maximum is %d", len(key), maxIdempotencyKey)
	}
	input, err := json.Marshal(c.detail)
	if err != nil {
		return nil, err
	}
	h := sha256.New()
	for _, part := range []string{key, actor, c.r.Method, c.r.URL.Path, c.r.URL.RawQuery, string(input)} {
		_, _ = io.WriteString(h, part) // writes to a hash never fail
		_, _ = h.Write([]byte{0})
	}
	return h.Sum(nil), nil
}

// maxIdempotencyKey is the maximum length of an Idempotency-Key header. The limit leaves
// ample room for a UUID with a prefix.
const maxIdempotencyKey = 255 // bytes

// effectOf returns the difference between two rings.
func effectOf(before, after *ring.View) api.Effect {
	e := api.Effect{Moves: []api.Move{}, Shares: []api.Share{}}
	for _, m := range ring.Diff(before.Ring, after.Ring) {
		e.Moves = append(e.Moves, api.Move{From: m.From, To: m.To, Percent: sharePercent(m.Share)})
		e.MovedPercent += sharePercent(m.Share)
	}
	for _, id := range ring.NodeIDs(before, after) {
		e.Shares = append(e.Shares, api.Share{Node: id, BeforePercent: sharePercent(before.Ring.Share(id)), AfterPercent: sharePercent(after.Ring.Share(id))})
	}
	return e
}
