package detector

import (
	"context"
	"fmt"
	"time"

	"hawser/cluster/health"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

// tick is how often the detector looks. It bounds by how much later than
// possible something is found; a gap of several is a pause of this process.
const tick = 200 * time.Millisecond

// proposeTimeout bounds one command of the leader.
const proposeTimeout = 3 * time.Second

// role is what watchLoop remembers between two ticks.
type role struct {
	voter   bool
	stops   []func() // of the voter's listeners
	leading time.Time
	loads   time.Time // when they were last sent
	self    selfWatch
}

// watchLoop plays the roles of this node until Close.
func (c *Control) watchLoop() {
	var r role
	defer func() { c.resign(&r) }()
	ticker := ticks.New(tick)
	defer ticker.Stop()
	for {
		c.watch(&r, time.Now())
		select {
		case <-c.ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

func (c *Control) watch(r *role, now time.Time) {
	c.watchSelf(&r.self, now)
	p := c.deps.Placement()
	if p == nil {
		c.resign(r)
		return
	}
	if !r.voter && !c.begin(r, now) {
		return
	}
	switch leads := p.IsLeader(); {
	case !leads:
		r.leading = time.Time{}
	case r.leading.IsZero():
		r.leading = now
		c.setMiddle(nil) // of when it led before
	}
	for _, e := range c.tick(now, r.leading) {
		c.carryOut(p, e)
	}
	if !r.leading.IsZero() && now.Sub(r.loads) >= c.cfg.LoadsInterval {
		r.loads = now
		fleet := c.Fleet()
		c.setMiddle(c.middleClock(fleet))
		c.tellLoads(p, fleet)
	}
}

// begin makes this node listen as a voter.
func (c *Control) begin(r *role, now time.Time) bool {
	c.mu.Lock()
	c.detector = health.NewDetector(now)
	c.mu.Unlock()
	r.voter = true
	for subject, fn := range map[string]func(string, []byte, func([]byte)){
		"hb.*":                    c.takeBeat,
		"confirm." + c.cfg.NodeID: c.takeConfirm,
	} {
		stop, err := c.deps.Gossip.Listen(subject, "", fn)
		if err != nil {
			c.log.Error("voter cannot listen: it will try again", "subject", subject, "err", err)
			c.resign(r)
			return false
		}
		r.stops = append(r.stops, stop)
	}
	return true
}

// resign ends the role of a voter.
func (c *Control) resign(r *role) {
	for _, stop := range r.stops {
		stop()
	}
	r.voter, r.stops, r.leading = false, nil, time.Time{}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.detector = nil
}

// tick asks the detector what to do.
func (c *Control) tick(now, leading time.Time) []health.Effect {
	state := c.deps.View().State
	s := health.Situation{
		Standing: health.Standing{Connected: c.deps.Gossip.Connected(), Leading: !leading.IsZero(), LeadingSince: leading},
		Record:   state.GetNodes(),
		Policy:   health.PolicyOf(state.GetHealth()),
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

// carryOut starts what an effect wants.
func (c *Control) carryOut(p Placement, e health.Effect) {
	switch e := e.(type) {
	case health.Notice:
		c.emit(Kind(e.Kind), e.Node, e.Why)
	case health.Ask:
		c.task(func() {
			result, _ := c.probe(c.ctx, target{e.Node, e.Addr, e.Incarnation}, c.cfg.ProbeTimeout)
			result.Asked = true
			c.probed(result)
		})
	case health.Confirm:
		c.task(func() { c.confirm(p, e) })
	case health.SetHealth:
		c.proposeHealth(p, e)
	case health.SetFrozen:
		c.proposeFrozen(p, e)
	}
}

func (c *Control) proposeHealth(p Placement, e health.SetHealth) {
	command := &clusterv1.Command{Body: &clusterv1.Command_SetHealth{SetHealth: &clusterv1.SetHealth{Nodes: e.Nodes}}}
	c.proposeOne(p, command, func(failed error) {
		if failed != nil {
			c.refund(e)
			return
		}
		for _, n := range e.Nodes {
			c.emit(Health, n.GetId(), fmt.Sprintf("%d %% of its weight counts because of %s", n.GetHealthPermille()/10, n.GetReason()))
		}
	})
}

// refund gives the detector back what a change that failed would have cost.
func (c *Control) refund(e health.SetHealth) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.detector != nil {
		c.detector.Refund(e)
	}
}

func (c *Control) proposeFrozen(p Placement, e health.SetFrozen) {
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

// proposeOne proposes a command unless another one is under way: the detector asks
// again. done is called with the result.
func (c *Control) proposeOne(p Placement, command *clusterv1.Command, done func(failed error)) {
	c.mu.Lock()
	busy := c.proposing
	c.proposing = true
	c.mu.Unlock()
	if busy {
		done(errBusy)
		return
	}
	c.task(func() {
		err := c.propose(p, command)
		c.mu.Lock()
		c.proposing = false
		c.mu.Unlock()
		done(err)
	})
}

// propose proposes a command as the leader's own. Nil: it is done, or was.
func (c *Control) propose(p Placement, command *clusterv1.Command) error {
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
		c.refused.Report(err)
	}
	return err
}
