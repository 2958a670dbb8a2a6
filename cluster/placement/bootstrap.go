package placement

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/hashicorp/raft"

	"hawser/cluster/ring"
)

// MaxVoters is the maximum number of voters. More voters would slow down commits for little
// gain in safety.
const MaxVoters = 5

// Bootstrap creates a new cluster. Every initial voter must call Bootstrap with the same
// list of all initial voters. Bootstrap waits until every voter in the list reports the
// same list. The elected leader then generates the cluster ID, unless Config.ClusterID is
// set. Bootstrap returns when the cluster has an ID or ctx is done.
//
// If this node already has a Raft log, Bootstrap returns ErrHasState. That error is
// expected after a restart. If this node lost its disk but the cluster still exists,
// Bootstrap waits for the leader to replicate the log. If a peer has a different list,
// Bootstrap returns an error that identifies the peer.
func (g *Group) Bootstrap(ctx context.Context, peers []Voter) error {
	voters, err := g.checkPeers(peers)
	if err != nil {
		return err
	}
	for _, v := range voters {
		g.AddHint(v.ID, v.Addr)
	}
	g.bootstrapDigest.Store(voterListDigest(voters))
	has, err := raft.HasExistingState(g.store, g.store, g.snaps)
	if err != nil {
		return fmt.Errorf("placement: check for an existing Raft log: %w", err)
	}
	if has {
		return ErrHasState
	}
	exists, err := g.awaitAgreement(ctx, voters)
	if err != nil {
		return err
	}
	if !exists {
		if err := g.writeInitialConfig(voters); err != nil {
			return err
		}
	}
	return g.fsm.waitUntil(ctx, func(v *ring.View) bool { return v.State.GetClusterId() != "" })
}

// writeInitialConfig writes the first Raft configuration to the log.
func (g *Group) writeInitialConfig(voters []Voter) error {
	var configuration raft.Configuration
	for _, v := range voters {
		configuration.Servers = append(configuration.Servers, raftServer(v.ID))
	}
	err := g.raft.BootstrapCluster(configuration).Error()
	if errors.Is(err, raft.ErrCantBootstrap) {
		return nil // the leader has already replicated its log to this node
	}
	if err != nil {
		return fmt.Errorf("placement: bootstrap: %w", err)
	}
	g.log.Info("cluster bootstrapped with its initial voters", "voters", len(voters))
	return nil
}

func raftServer(id string) raft.Server {
	return raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(id), Address: raft.ServerAddress(id)}
}

// checkPeers validates the list of initial voters and returns it sorted by ID.
func (g *Group) checkPeers(peers []Voter) ([]Voter, error) {
	voters := slices.Clone(peers)
	slices.SortFunc(voters, func(a, b Voter) int { return strings.Compare(a.ID, b.ID) })
	if want := g.cfg.BootstrapExpect; want > 0 && len(voters) != want {
		return nil, fmt.Errorf("placement: cannot bootstrap with %d voters: BootstrapExpect is %d", len(voters), want)
	}
	if len(voters) < 1 || len(voters) > MaxVoters {
		return nil, fmt.Errorf("placement: cannot bootstrap with %d voters: the number of voters must be between 1 and %d", len(voters), MaxVoters)
	}
	self, addrs := false, map[string]string{}
	for i, v := range voters {
		if err := checkVoter(v); err != nil {
			return nil, err
		}
		if i > 0 && voters[i-1].ID == v.ID {
			return nil, fmt.Errorf("placement: cannot bootstrap: voter %s is listed twice", v.ID)
		}
		if other, taken := addrs[v.Addr]; taken {
			return nil, fmt.Errorf("placement: cannot bootstrap: voters %s and %s have the same address %s", other, v.ID, v.Addr)
		}
		addrs[v.Addr] = v.ID
		self = self || v.ID == g.cfg.NodeID
	}
	if !self {
		return nil, fmt.Errorf("placement: cannot bootstrap: the list of voters must include this node (%s)", g.cfg.NodeID)
	}
	return voters, nil
}

// voterListDigest returns a nonzero hash of the voter IDs. Peers compare this hash during
// bootstrap. Addresses are excluded because a node may be reachable at more than one
// address.
func voterListDigest(voters []Voter) uint64 {
	sum := xxhash.New()
	for _, v := range voters {
		_, _ = sum.WriteString(v.ID + "\n") // writing to a hash never fails
	}
	return sum.Sum64() | 1
}

// awaitAgreement polls the other voters until they all report the same list of voters. It
// returns early if one of them reports that the cluster already exists.
// Voters with different lists would write different entries at index 1 of term 1, which Raft would treat as
// identical.
func (g *Group) awaitAgreement(ctx context.Context, voters []Voter) (exists bool, err error) {
	var others []string
	for _, v := range voters {
		if v.ID != g.cfg.NodeID {
			others = append(others, v.ID)
		}
	}
	ticker := time.NewTicker(min(g.cfg.HeartbeatTimeout, electEvery)) // HeartbeatTimeout alone could be many seconds, which is too slow for polling
	defer ticker.Stop()
	for {
		answers := g.requestStatuses(ctx, others, g.cfg.TransportTimeout)
		exists, ready, err := evaluateAgreement(g.bootstrapDigest.Load(), others, answers)
		if err != nil || exists || ready {
			return exists, err
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return false, fmt.Errorf("placement: cannot bootstrap: only %d of %d other voters responded: %w", len(answers), len(others), context.Cause(ctx))
		case <-g.ctx.Done():
			return false, ErrClosed
		}
	}
}

// evaluateAgreement examines one round of status responses. It reports whether the cluster
// already exists and whether all voters are ready to create it.
func evaluateAgreement(birth uint64, others []string, answers map[string]status) (exists, ready bool, err error) {
	ready = true
	for _, id := range others {
		answer, responded := answers[id]
		switch {
		case responded && answer.Named:
			exists = true
		case !responded || answer.Birth == 0:
			ready = false
		case answer.Birth != birth:
			return false, false, fmt.Errorf("placement: cannot bootstrap: voter %s has a different list of voters; all voters must use the same list", id)
		}
	}
	return exists, ready && !exists, nil
}
