package membership

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/placement"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

// RetryEvery is the pause between two tries to found, join or register, and
// retryMost the longest one after a refusal.
const (
	RetryEvery = time.Second
	retryMost  = 30 * time.Second
)

// Enter brings the node into its cluster and keeps it in the ring until ctx ends. It
// founds a cluster, joins one, or registers this start with the existing cluster, and
// retries until that succeeds.
func (m *Member) Enter(ctx context.Context) {
	if !m.enterRing(ctx) {
		return
	}
	var witnessing sync.WaitGroup
	defer witnessing.Wait()
	witnessing.Go(func() { m.awaitHeard(ctx) })
	m.keepRegistered(ctx)
}

// enterRing tries until the node is in the ring. It returns false when ctx ends first.
func (m *Member) enterRing(ctx context.Context) bool {
	m.entering.Lock()
	defer m.entering.Unlock()
	outside := m.log.New(conditions.Kind{Began: "not yet in the cluster, trying on", Over: "in the cluster", Grace: conditions.DefaultGrace}, "node", m.Self)
	for wait := RetryEvery; ; {
		err := m.tryToEnter(ctx)
		if ctx.Err() != nil {
			return false
		}
		if err == nil {
			break
		}
		why := err // of its own: others read it
		m.outside.Store(&why)
		wait = nextWait(wait, err)
		if IsFinal(err) {
			err = conditions.Permanent(err)
		}
		outside.Report(err)
		if !ticks.Sleep(ctx, wait) {
			return false
		}
	}
	m.outside.Store(nil)
	outside.Report(nil)
	return true
}

// nextWait is how long to wait after an error. The nodes that are asked refuse a
// token or a certificate as often as it comes, and write that down each time.
func nextWait(last time.Duration, err error) time.Duration {
	if refused := new(api.Error); errors.As(err, &refused) && refused.Code == http.StatusUnauthorized {
		return min(2*last, retryMost)
	}
	return RetryEvery
}

// IsFinal reports whether waiting is of no use: the cluster refuses this node, or
// its certificates are not good.
func IsFinal(err error) bool {
	refused, alert := new(api.Error), tls.AlertError(0)
	certificate := new(tls.CertificateVerificationError)
	return errors.As(err, &refused) && !refused.Temporary || errors.As(err, &alert) || errors.As(err, &certificate)
}

func (m *Member) tryToEnter(ctx context.Context) error {
	var err error
	switch {
	case m.rejoins:
		err = m.join(ctx)
		m.rejoins = err != nil
	case m.View().State.GetClusterId() == "":
		err = m.findCluster(ctx)
	}
	if err != nil {
		return err
	}
	if err := m.checkHeardByRing(ctx); err != nil {
		return err
	}
	if err := m.register(ctx); err != nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.rejoins = errors.Is(err, ErrRemoved) && m.isNewToken()
		return err
	}
	if err := m.fabric.Admit(ctx); err != nil {
		return err
	}
	if m.deps.OnEntered != nil {
		m.deps.OnEntered(ctx)
	}
	return nil
}

// findCluster founds a cluster or joins one.
func (m *Member) findCluster(ctx context.Context) error {
	switch {
	case m.cfg.founds():
		return m.found(ctx, []placement.Voter{m.voter()})
	case m.cfg.BootstrapExpect > 1:
		return m.foundTogether(ctx)
	}
	return m.join(ctx)
}

func (m *Member) found(ctx context.Context, voters []placement.Voter) error {
	if m.Group == nil {
		return errors.New("node: cluster.bootstrap_expect without cluster.voter: a node that founds a cluster votes")
	}
	err := m.Group.Bootstrap(ctx, voters)
	if errors.Is(err, placement.ErrHasState) {
		return nil // a restart: the log has it
	}
	return err
}

// foundTogether founds a cluster with the nodes of cluster.join once all of
// them are there. One that has a cluster already is joined instead.
func (m *Member) foundTogether(ctx context.Context) error {
	voters, expect := []placement.Voter{m.voter()}, m.cfg.BootstrapExpect
	for _, seed := range m.cfg.Join {
		h, err := m.askHello(ctx, seed)
		if err != nil {
			return fmt.Errorf("node: waiting for %d nodes to found the cluster: %w", expect, err)
		}
		if h.Cluster != "" {
			return m.join(ctx)
		}
		if h.Expect != expect {
			return fmt.Errorf("node: %s has cluster.bootstrap_expect %d and this node %d: want the same on all", h.Node, h.Expect, expect)
		}
		if h.Node != m.Self {
			voters = append(voters, placement.Voter{ID: h.Node, Addr: h.PeerAddr})
		}
	}
	if len(voters) != expect {
		return fmt.Errorf("node: cluster.join names %d nodes with this one, cluster.bootstrap_expect is %d: want all of them in both", len(voters), expect)
	}
	ctx, cancel := context.WithTimeout(ctx, 10*RetryEvery)
	defer cancel()
	return m.found(ctx, voters)
}

// recallStarts asks the seeds for earlier starts of this node, which a new disk does not
// know, and moves past them.
func (m *Member) recallStarts(ctx context.Context) error {
	for _, seed := range m.seeds() {
		// If this seed does not know, another may, or the join reports the error.
		if h, err := m.askHello(ctx, seed); err == nil && h.Cluster != "" && h.Node != m.Self {
			return m.skipEarlierStart(h.You)
		}
	}
	return nil
}

// seeds are the admin URLs of cluster.join; without any, as on a node that founded
// the cluster and was removed, those of the other nodes that the last ring has.
func (m *Member) seeds() []string {
	if len(m.cfg.Join) > 0 {
		return m.cfg.Join
	}
	return adminURLs(m.View(), m.Self)
}

// join asks the seeds to let this node in. Its NATS server begins to count when
// they would, and the ring gets the node when others hear it.
func (m *Member) join(ctx context.Context) error {
	if err := m.recallStarts(ctx); err != nil {
		return err
	}
	seeds, err := adminclient.New(adminclient.Config{URLs: m.seeds(), HTTP: m.deps.Web})
	if err != nil {
		return err
	}
	if m.fabric.Held() {
		if _, err := m.askToJoin(ctx, seeds, adminclient.DryRun()); err != nil {
			return err
		}
		if err := m.startNATS(ctx); err != nil {
			return err
		}
	}
	if err := m.checkHeardBySeed(ctx); err != nil {
		return err // before it is in the ring, where it would get sessions
	}
	incarnation := m.Incarnation()
	m.proposed.Store(incarnation)
	joined, err := m.askToJoin(ctx, seeds)
	if err != nil {
		return err
	}
	m.accepted.Store(incarnation)
	m.joinedMs.Store(0) // this is a new membership; keepRegistered reads its time from the ring
	m.log.Info("joined", "node", m.Self, "cluster", joined.ClusterID, "leader", joined.Leader)
	m.barred.Store(false)
	return m.fetchFirstRing(ctx, joined)
}

func (m *Member) askToJoin(ctx context.Context, client *adminclient.Client, how ...adminclient.Option) (*api.Joined, error) {
	record, seeds := m.Record(), m.seeds()
	weight := record.GetWeight()
	ctx, cancel := context.WithTimeout(ctx, time.Duration(1+len(seeds))*askTimeout) // hosts may have vanished
	defer cancel()
	joined, err := client.Join(ctx, api.Join{Token: m.cfg.JoinToken, Voter: record.GetVoterEligible(), Cluster: m.cfg.Peer.ClusterID, Node: api.JoinNode{
		ID: record.GetId(), Incarnation: record.GetIncarnation(), PublicURL: record.GetPublicUrl(), PeerAddr: record.GetPeerAddr(),
		AdminURL: record.GetAdminUrl(), Zone: record.GetZone(), Program: record.GetProgram(), Weight: &weight,
		MaxSessions: record.GetMaxSessions(), CommandSet: record.GetCommandSet(), NATSRoute: record.GetNatsRoute(),
	}}, how...)
	if err != nil {
		return nil, fmt.Errorf("node: %s did not let this node in: %w", strings.Join(seeds, ", "), err)
	}
	return joined, nil
}

// startNATS starts the NATS server inside, with a route to that of a seed, and waits
// until the node is on it: others are about to be asked whether they hear it.
func (m *Member) startNATS(ctx context.Context) error {
	var routes []string
	for _, seed := range m.seeds() {
		if h, err := m.askHello(ctx, seed); err == nil && h.NATSRoute != "" {
			routes = append(routes, "nats://"+h.NATSRoute)
			break // that one knows the others
		}
	}
	ctx, cancel := context.WithTimeout(ctx, 2*askTimeout)
	defer cancel()
	if err := m.fabric.Admit(ctx, routes...); err != nil {
		return err
	}
	return ticks.Await(ctx, 10*time.Millisecond, m.fabric.Connected)
}

// fetchFirstRing makes the node one of a cluster that let it in, and fetches its
// ring.
func (m *Member) fetchFirstRing(ctx context.Context, joined *api.Joined) error {
	m.joined.Store(&joined.ClusterID)
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var all []error
	for _, v := range joined.Voters {
		m.hintPeer(v.ID, v.PeerAddr)
		update, err := m.askRing(ctx, v.ID, 0, 0)
		if err == nil {
			m.offerUpdate(update)
			return nil
		}
		all = append(all, err)
	}
	return fmt.Errorf("node: joined, but no voter sent the ring: %w", errors.Join(all...))
}
