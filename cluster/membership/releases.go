package membership

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	"hawser/cluster/rollout"
	clusterv1 "hawser/proto/cluster/v1"
)

// A node refuses to enter a cluster in which an outdated release is running (see ring.IsOutdated),
// and the leader refuses to register an outdated node. Only the node that arrives is refused. A node
// that has already run this release always starts, so a stray old process cannot keep a cluster down.

// releaseCheckTimeout is long enough for a busy node to respond. A machine that is switched off
// delays only the first start with this release by that time.
const releaseCheckTimeout = 10 * time.Second

// checkRunningReleases returns an error if a node in the last ring or in cluster.join is running an
// outdated release. It asks the processes themselves, because the ring still lists the old release for a
// node that has been upgraded while this node was stopped. It does not write to the data directory.
func checkRunningReleases(ctx context.Context, cfg Config, web *http.Client, last *ring.View) error {
	if cfg.Continues {
		return nil // CheckStoredReleases has run before the pause
	}
	self := cfg.Record.GetId()
	if id, err := loadIdentity(cfg.DataDir); err == nil && id.CheckedVersion >= ring.OldestMinorVersion {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, releaseCheckTimeout)
	defer cancel()
	urls := otherURLs(cfg, last)
	errs := make([]error, len(urls))
	var requests sync.WaitGroup
	for i, url := range urls {
		requests.Go(func() {
			h, err := requestHello(ctx, web, url, self)
			if err != nil || h.Node == self {
				return
			}
			ours := last.State.GetClusterId()
			isForeign := ours != "" && h.Cluster != "" && h.Cluster != ours
			if !isForeign && rollout.IsOutdated(ctx, web, url) {
				errs[i] = fmt.Errorf("%w; this node's data is unchanged, so its previous binary can be started again",
					ring.OutdatedError(h.Node))
			}
		})
	}
	requests.Wait()
	return cmp.Or(errs...)
}

// checkMemberReleases returns an error if the cluster that has accepted a dry run of the join has an
// outdated member, which need not be one of the seed nodes. If the leader cannot be reached, the
// following steps of the join report that.
func (m *Member) checkMemberReleases(ctx context.Context, joined *api.Joined) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for _, v := range joined.Voters {
		m.hintPeer(v.ID, v.PeerAddr)
	}
	update, err := m.requestRing(ctx, joined.Leader, 0, 0)
	if err != nil {
		return nil
	}
	return ring.CheckReleases(update.GetState())
}

// refuseOutdated returns the response to the registration of an outdated node. It also marks the node's
// previous incarnation as down, because a restarted node serves clients while the ring lists that as active.
func (m *Member) refuseOutdated(ctx context.Context, record *clusterv1.Node, actor string) *clusterv1.Result {
	reason := ring.OutdatedError(record.GetId()).Error()
	m.log.Warn("refusing a node whose release is not supported", "node", m.Self, "err", reason)
	previous := m.View().Node(record.GetId())
	hasRestarted := previous.GetPeerAddr() == record.GetPeerAddr() &&
		previous.GetIncarnation() < record.GetIncarnation()
	if hasRestarted && ring.IsUp(previous) {
		down := &clusterv1.SetNodeState{
			Id:          previous.GetId(),
			Incarnation: previous.GetIncarnation(),
			State:       clusterv1.NodeState_NODE_STATE_DOWN,
			Reason:      reason,
		}
		// The node repeats its registration every second, which also repeats a failed proposal.
		_, _ = m.Group.Propose(ctx, &clusterv1.Command{
			Actor: actor,
			Body:  &clusterv1.Command_SetNodeState{SetNodeState: down},
		})
	}
	return &clusterv1.Result{Code: clusterv1.Code_CODE_UNSUPPORTED, Message: reason}
}

// CheckStoredReleases returns an error if the node that is running with the data directory dir, or
// another running member, has an outdated release.
func CheckStoredReleases(dir string) error { return ring.CheckReleases(storedState(dir)) }
