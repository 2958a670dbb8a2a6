package detector

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/health"
	clusterv1 "hawser/proto/cluster/v1"
)

// A vote is three probes, so that one lost packet or one long pause of the
// suspect does not decide.
const (
	voteProbes  = 3
	voteSpacing = 300 * time.Millisecond // also the timeout of each
)

// maxVotes is how many votes a voter works on at a time: as many as a leader
// asks for, see health.
const maxVotes = 16

// errBusy is returned while a command of the same sort is under way.
var errBusy = errors.New("control: another command is under way")

// confirm asks all voters about a suspect, and evicts it when a majority
// cannot reach it.
func (c *Control) confirm(p Placement, e health.Confirm) {
	outcome, down, voters := c.poll(p, e)
	if outcome == health.Dead {
		outcome = c.evict(p, e, down, voters)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.detector != nil {
		c.detector.Outcome(time.Now(), e.Node, e.Incarnation, outcome)
	}
}

// poll collects the votes until they decide, or ConfirmTimeout. One voter that
// reaches the suspect saves it, unless a majority does not. down counts those.
func (c *Control) poll(p Placement, e health.Confirm) (outcome health.Outcome, down, voters int) {
	ctx, cancel := context.WithTimeout(c.ctx, c.cfg.ConfirmTimeout)
	defer cancel()
	ids := p.Voters()
	votes := make(chan *clusterv1.Confirmed, len(ids))
	question := &clusterv1.Confirm{
		ClusterId: c.deps.View().State.GetClusterId(), Suspect: e.Node, Incarnation: e.Incarnation, PeerAddr: e.Addr,
	}
	for _, id := range ids {
		c.task(func() { votes <- c.ask(ctx, id, question) }) // has room for all
	}
	majority, up := len(ids)/2+1, 0
	for range ids {
		select {
		case v := <-votes:
			switch {
			case v == nil: // no answer
			case v.GetReachable():
				up++
			default:
				down++
			}
		case <-ctx.Done():
			// Votes that are under way end with ctx, and into their channel.
		}
		if down >= majority || up > len(ids)-majority {
			break
		}
	}
	switch {
	case down >= majority:
		return health.Dead, down, len(ids)
	case up > 0:
		return health.Alive, down, len(ids)
	}
	return health.Unsure, down, len(ids)
}

// ask is one voter's vote, or nil.
func (c *Control) ask(ctx context.Context, voter string, question *clusterv1.Confirm) *clusterv1.Confirmed {
	if voter == c.cfg.NodeID {
		return c.vote(ctx, question)
	}
	data, err := proto.Marshal(question)
	if err != nil {
		return nil
	}
	answer, err := c.deps.Gossip.Ask(ctx, "confirm."+voter, data)
	if err != nil {
		return nil
	}
	vote := new(clusterv1.Confirmed)
	if proto.Unmarshal(answer, vote) != nil || vote.GetVoter() != voter {
		return nil
	}
	return vote
}

// evict proposes that the node is down.
func (c *Control) evict(p Placement, e health.Confirm, down, voters int) health.Outcome {
	c.mu.Lock()
	may := c.detector != nil && c.detector.MayEvict(time.Now(), e.Node, e.Incarnation)
	c.mu.Unlock()
	if !may || !p.IsLeader() {
		return health.Unsure
	}
	reason := fmt.Sprintf("%d of %d voters cannot reach it; %s", down, voters, e.Why)
	err := c.propose(p, &clusterv1.Command{Body: &clusterv1.Command_SetNodeState{SetNodeState: &clusterv1.SetNodeState{
		Id: e.Node, Incarnation: e.Incarnation, State: clusterv1.NodeState_NODE_STATE_DOWN, Reason: reason,
	}}})
	if err != nil {
		return health.Unsure
	}
	c.count.evictions.Add(1)
	c.emit(Down, e.Node, reason)
	return health.Dead
}

// takeConfirm is the voters' handler of the leader's question.
func (c *Control) takeConfirm(_ string, data []byte, reply func([]byte)) {
	question := new(clusterv1.Confirm)
	if proto.Unmarshal(data, question) != nil || question.GetClusterId() != c.deps.View().State.GetClusterId() {
		return
	}
	select {
	case c.votes <- struct{}{}:
	default:
		c.count.votesFull.Add(1)
		return
	}
	c.task(func() {
		defer func() { <-c.votes }()
		ctx, cancel := context.WithTimeout(c.ctx, c.cfg.ConfirmTimeout)
		defer cancel()
		if vote := c.vote(ctx, question); vote != nil {
			answer(vote, reply)
		}
	})
}

func answer(vote *clusterv1.Confirmed, reply func([]byte)) {
	if data, err := proto.Marshal(vote); err == nil {
		reply(data)
	}
}

// vote finds out whether this voter reaches a suspect: one of three probes is
// answered, or at the end of them its heartbeats still come. Not at the
// beginning: on the fast path the last one of a dead node is still fresh then.
// It is nil when ctx ends first.
func (c *Control) vote(ctx context.Context, question *clusterv1.Confirm) *clusterv1.Confirmed {
	t := target{question.GetSuspect(), question.GetPeerAddr(), question.GetIncarnation()}
	vote := &clusterv1.Confirmed{Voter: c.cfg.NodeID, Incarnation: t.incarnation}
	c.count.votes.Add(1)
	for range voteProbes {
		next := time.Now().Add(voteSpacing)
		result, _ := c.probe(ctx, t, voteSpacing)
		if result.Reachable {
			vote.Reachable = true
			return vote
		}
		if !sleep(ctx, next) {
			return nil
		}
	}
	vote.Reachable = c.hears(t)
	return vote
}

// hears reports whether a heartbeat of t came just now.
func (c *Control) hears(t target) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.detector != nil && c.detector.Hears(time.Now(), t.node, t.incarnation)
}
