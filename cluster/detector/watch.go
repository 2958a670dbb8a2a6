package detector

import (
	"context"
	"fmt"
	"time"

	"hawser/cluster/health"
	"hawser/cluster/nodecall"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/lateness"
	"hawser/proto/support/ticks"
)

// tick is how often the health detector runs. It is therefore also the maximum delay that
// polling adds to failure detection. A gap of several ticks indicates that this process was
// paused.
const tick = 200 * time.Millisecond

// proposeTimeout is the timeout for committing one Raft command.
const proposeTimeout = 3 * time.Second

// role is the state that watchLoop retains between ticks.
type role struct {
	voter   bool
	stops   []func() // functions that stop the voter's subscriptions
	leading time.Time
	loads   time.Time // when the last load report was sent
	self    selfWatch
}

// watchLoop performs this node's duties as a member, voter or leader until Close is called.
func (c *Monitor) watchLoop() {
	var r role
	defer func() { c.stopVoting(&r) }()
	ticker := ticks.New(tick)
	defer ticker.Stop()
	for {
		c.runChecks(&r, time.Now())
		select {
		case <-c.ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

func (c *Monitor) runChecks(r *role, now time.Time) {
	c.watchSelf(&r.self, now)
	p := c.deps.Placement()
	if p == nil {
		c.stopVoting(r)
		return
	}
	if !r.voter && !c.becomeVoter(r, now) {
		return
	}
	switch leads := p.IsLeader(); {
	case !leads:
		r.leading = time.Time{}
	case r.leading.IsZero():
		r.leading = now
		c.setMedianOffset(nil) // discard any offset computed while this node was the leader
	}
	for _, e := range c.tickDetector(now, r.leading) {
		c.executeEffect(p, e)
	}
	if !r.leading.IsZero() && now.Sub(r.loads) >= c.cfg.LoadsInterval {
		r.loads = now
		fleet := c.Fleet()
		c.setMedianOffset(c.medianClockOffset(fleet))
		c.broadcastLoads(p, fleet)
	}
}

// becomeVoter creates the health detector and subscribes to heartbeats and vote requests.
// It reports whether it succeeded.
func (c *Monitor) becomeVoter(r *role, now time.Time) bool {
	c.mu.Lock()
	c.detector = health.NewDetector(now)
	c.mu.Unlock()
	r.voter = true
	for subject, fn := range map[string]func(string, []byte, func([]byte)){
		"hb.*": c.handleHeartbeat,
		nodecall.Subject(confirmCall.Name, c.cfg.NodeID): c.handleConfirm,
	} {
		stop, err := c.deps.Gossip.Listen(subject, "", fn)
		if err != nil {
			c.log.Error("failure detector cannot subscribe; retrying", "subject", subject, "err", err)
			c.stopVoting(r)
			return false
		}
		r.stops = append(r.stops, stop)
	}
	return true
}

// stopVoting removes the voter's subscriptions and discards the health detector.
func (c *Monitor) stopVoting(r *role) {
	for _, stop := range r.stops {
		stop()
	}
	r.voter, r.stops, r.leading = false, nil, time.Time{}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.detector = nil
}

// isConnected returns false even after a disconnect that began and ended between two ticks. Otherwise, the
// heartbeats that were lost on a hung NATS server would make this voter suspect all nodes.
func (c *Monitor) isConnected(now time.Time) bool {
	hasJustBroken := c.deps.BrokeAt != nil && now.Sub(c.deps.BrokeAt()) < 2*tick
	return c.deps.Gossip.Connected() && !hasJustBroken
}

// tickDetector advances the health detector and returns the actions (effects) that it
// requests.
func (c *Monitor) tickDetector(now, leading time.Time) []health.Effect {
	state := c.deps.View().State
	s := health.TickInput{
		VoterStatus: health.VoterStatus{Connected: c.isConnected(now), Leading: !leading.IsZero(), LeadingSince: leading},
		IsLate:      c.deps.Lateness.IsLate(),
		Record:      state.GetNodes(),
		Policy:      health.PolicyOf(state.GetHealth()),
	}
	if state.GetFrozen() {
		s.Frozen = state.GetFrozenReason()
		if s.Frozen == "" {
			s.Frozen = "by an operator"
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.detector.Tick(now, s)
}

// isOverloadShared reports whether this node is a voter that finds much of the cluster late.
func (c *Monitor) isOverloadShared() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.detector != nil && c.detector.IsOverloadShared()
}

// extend lengthens a timeout while an overload can explain a missing response.
func (c *Monitor) extend(timeout time.Duration) time.Duration {
	return lateness.Extend(timeout, c.deps.Lateness.IsLate() || c.isOverloadShared())
}

// executeEffect starts an action that the health detector has requested.
func (c *Monitor) executeEffect(p Placement, e health.Effect) {
	switch e := e.(type) {
	case health.Notice:
		c.emit(Kind(e.Kind), e.Node, e.Why)
	case health.ProbeRequest:
		c.startTask(func() {
			result, _ := c.probe(c.ctx, target{e.Node, e.Addr, e.Incarnation}, c.cfg.ProbeTimeout)
			result.Requested = true
			c.recordProbe(result)
		})
	case health.Confirm:
		c.startTask(func() { c.confirmSuspect(p, e) })
	case health.SetHealth:
		c.proposeHealth(p, e)
	case health.SetFrozen:
		c.proposeFrozen(p, e)
	}
}

func (c *Monitor) proposeHealth(p Placement, e health.SetHealth) {
	command := &clusterv1.Command{Body: &clusterv1.Command_SetHealth{SetHealth: &clusterv1.SetHealth{Nodes: e.Nodes}}}
	c.proposeOne(p, command, func(failed error) {
		if failed != nil {
			c.refundBudget(e)
			return
		}
		for _, n := range e.Nodes {
			c.emit(Health, n.GetId(), fmt.Sprintf("effective weight is now %d%% because of %s", n.GetHealthPermille()/10, n.GetReason()))
		}
	})
}

// refundBudget is called when a health change fails. It tells the health detector not to
// count that change against the limit on weight reductions.
func (c *Monitor) refundBudget(e health.SetHealth) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.detector != nil {
		c.detector.Refund(e)
	}
}

func (c *Monitor) proposeFrozen(p Placement, e health.SetFrozen) {
	command := &clusterv1.Command{Body: &clusterv1.Command_Freeze{Freeze: &clusterv1.Freeze{On: e.On, Reason: e.Reason}}}
	c.proposeOne(p, command, func(failed error) {
		if failed != nil {
			return
		}
		kind := Thawed
		if e.On {
			kind = Frozen
		}
		c.emit(kind, "", e.Reason)
	})
}

// proposeOne proposes a command in the background and passes the result to the "done"
// callback. If another proposal is in progress, the result is errBusy, and the health
// detector requests the change again later.
func (c *Monitor) proposeOne(p Placement, command *clusterv1.Command, done func(failed error)) {
	c.mu.Lock()
	busy := c.proposing
	c.proposing = true
	c.mu.Unlock()
	if busy {
		done(errBusy)
		return
	}
	c.startTask(func() {
		err := c.propose(p, command)
		c.mu.Lock()
		c.proposing = false
		c.mu.Unlock()
		done(err)
	})
}

// propose proposes an automatic command. It returns nil if the command was applied or if no
// change was necessary.
func (c *Monitor) propose(p Placement, command *clusterv1.Command) error {
	ctx, cancel := context.WithTimeout(c.ctx, proposeTimeout)
	defer cancel()
	command.Actor, command.Automatic = "control", true
	command.ClusterId = c.deps.View().State.GetClusterId()
	result, err := p.Propose(ctx, command)
	if err == nil && !ring.IsDone(result) {
		err = fmt.Errorf("%v: %s", result.GetCode(), result.GetMessage())
	}
	if err != nil && c.ctx.Err() == nil {
		c.count.proposalsFailed.Add(1)
		c.proposalFailure.Report(err)
	}
	return err
}
