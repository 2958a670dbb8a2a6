package operate

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
)

// batchDivisor limits a batch to a fifth of its pool's weight. The other nodes then carry 125% of
// their usual load, which is the default limit for the placement of sessions.
const batchDivisor = 5

// batchLimits decides which nodes restart together.
type batchLimits struct {
	size           int    // value of --batch; 0 selects the size by weight
	freezePermille uint32 // from the cluster's health policy
	entry          string // the only node through which the command can reach the cluster, if any
}

// fetchBatchLimits completes x.limits.
func (x *restart) fetchBatchLimits(ctx context.Context, state *clusterReport) error {
	if !hasClientNodes(state.Nodes) {
		return nil
	}
	return x.remote.Call(ctx, func(ctx context.Context, c *adminclient.Client) error {
		local, err := c.Ring(ctx, 0, 0, adminclient.Consistency("stale"))
		if err != nil {
			return err
		}
		if local.State != nil {
			x.limits.freezePermille = local.State.Health.FreezePermille
		}
		if len(x.remote.Addresses()) == 1 {
			x.limits.entry = local.Source.Node
		}
		return nil
	})
}

// mayShareBatch reports whether a node may restart together with others. That requires a client node
// that is known not to be a voter.
func (l batchLimits) mayShareBatch(s *clusterReport, id string) bool {
	n, voters := s.node(id), s.Voters.Servers
	isVoter := len(voters) == 0 || slices.ContainsFunc(voters, func(v api.RaftServer) bool { return v.ID == id && v.Voter })
	return n != nil && isClientNode(*n) && !n.Leader && !isVoter && id != l.entry
}

// sort puts the nodes that restart alone first, so that a faulty release stops at a single node. The
// leader comes last.
func (l batchLimits) sort(s *clusterReport, ids []string) {
	rank := func(id string) int {
		switch {
		case s.node(id).Leader:
			return 2
		case l.mayShareBatch(s, id):
			return 1
		}
		return 0
	}
	slices.SortStableFunc(ids, func(a, b string) int { return rank(a) - rank(b) })
}

// nextBatch returns the first of the given nodes, and any others that may restart together with it.
func (l batchLimits) nextBatch(s *clusterReport, left []string) []string {
	batch := []string{left[0]}
	if !l.mayShareBatch(s, left[0]) || s.PendingRoleChange() != "" { // any client node may be promoted next
		return batch
	}
	most := ring.MaxAbsent(len(slices.DeleteFunc(slices.Clone(s.Nodes.Nodes), s.HasDeparted)), l.freezePermille)
	if l.size > 0 {
		most = min(most, l.size)
	}
	for _, id := range left[1:] {
		if len(batch) < most && l.mayShareBatch(s, id) && l.canAbsorb(s, s.node(id).Pool, append(batch, id)) {
			batch = append(batch, id)
		}
	}
	return batch
}

// canAbsorb reports whether the other nodes of a pool can take the sessions of the given nodes.
func (l batchLimits) canAbsorb(s *clusterReport, pool string, batch []string) bool {
	var leaving, staying, sessions, capacity uint64
	members, isUnlimited := 0, false
	for _, n := range s.Nodes.Nodes {
		if n.Pool != pool {
			continue
		}
		if n.Status != nil {
			sessions += uint64(n.Status.Sessions)
		}
		switch {
		case slices.Contains(batch, n.ID):
			leaving, members = leaving+uint64(n.Weight), members+1
		case acceptsSessions(n):
			staying += uint64(n.Weight)
			capacity += uint64(n.MaxSessions)
			isUnlimited = isUnlimited || n.MaxSessions == 0
		}
	}
	if members == 1 {
		return true // the pool loses no more than in a restart of one node at a time
	}
	return (isUnlimited || capacity >= sessions) && staying > 0 && (l.size > 0 || leaving*batchDivisor <= leaving+staying)
}

func acceptsSessions(n api.Node) bool {
	return n.State == "active" && n.Weight > 0 && n.HealthPermille > 0
}

// formatOrder formats the expected order of the restart, such as "n2, n3, n4 + n5, n1".
func (l batchLimits) formatOrder(s *clusterReport, left []string) string {
	var steps []string
	for len(left) > 0 {
		batch := l.nextBatch(s, left)
		steps, left = append(steps, strings.Join(batch, " + ")), without(left, batch)
	}
	return strings.Join(steps, ", ")
}

func without(ids, removed []string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return slices.Contains(removed, id) })
}

// runForEach calls f for all nodes at the same time, and returns the first node's error after all calls
// have ended. In a batch, the error names its node.
func runForEach(batch []api.Node, f func(i int, n api.Node) error) error {
	errs := make([]error, len(batch))
	var calls sync.WaitGroup
	for i, n := range batch {
		calls.Go(func() { errs[i] = f(i, n) })
	}
	calls.Wait()
	i := slices.IndexFunc(errs, func(err error) bool { return err != nil })
	switch {
	case i < 0:
		return nil
	case len(batch) == 1:
		return errs[i]
	}
	return fmt.Errorf("%s: %w", batch[i].ID, errs[i])
}

// sharedWriter lets the nodes of a batch print their progress concurrently.
type sharedWriter struct {
	mu sync.Mutex
	w  io.Writer
}

func (s *sharedWriter) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.w.Write(p)
}
