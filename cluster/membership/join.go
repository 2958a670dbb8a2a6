package membership

import (
	"cmp"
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
	"hawser/proto/support/backoff"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

// RetryEvery is the delay between attempts to bootstrap, join or register.
const RetryEvery = time.Second

// unauthorizedBackoff replaces RetryEvery after an authentication failure.
var unauthorizedBackoff = backoff.Policy{First: RetryEvery, Max: 30 * time.Second}

// locateBackoff spaces the rounds of locateVoters. A voter that starts later finds this node by itself.
var locateBackoff = backoff.Policy{First: RetryEvery, Max: 30 * time.Second}

// Enter adds the node to its cluster and keeps the node in the ring until ctx is done.
// Depending on the node's state, Enter bootstraps a cluster, joins a cluster or registers a
// new incarnation. Failed attempts are retried until one succeeds.
func (m *Member) Enter(ctx context.Context) {
	if !m.enterRing(ctx) {
		return
	}
	var checking sync.WaitGroup
	defer checking.Wait()
	checking.Go(func() { m.awaitNATSVerified(ctx) })
	m.keepRegistered(ctx)
}

// enterRing retries until the node is in the ring. It returns false if ctx is done first.
func (m *Member) enterRing(ctx context.Context) bool {
	m.entering.Lock()
	defer m.entering.Unlock()
	var locating sync.WaitGroup
	defer locating.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	locating.Go(func() { m.locateVoters(ctx) })
	outside := m.log.New(conditions.Kind{
		Began: "not in the cluster yet; retrying",
		Over:  "node is now in the cluster",
		Grace: conditions.DefaultGrace,
	},
		"node", m.Self)
	for wait := RetryEvery; ; {
		err := m.tryToEnter(ctx)
		if ctx.Err() != nil {
			return false
		}
		if err == nil {
			break
		}
		why := err // copy err, because other goroutines read it through the pointer
		m.joinErr.Store(&why)
		wait = nextWait(wait, err)
		if IsPermanent(err) {
			err = conditions.Permanent(err)
		}
		outside.Report(err)
		if !ticks.Sleep(ctx, wait) {
			return false
		}
	}
	m.joinErr.Store(nil)
	outside.Report(nil)
	return true
}

// locateVoters tells Raft the current addresses of the nodes in cluster.join, until ctx is done. If all voters
// have restarted at new addresses, there is no quorum that could update the addresses in the ring.
func (m *Member) locateVoters(ctx context.Context) {
	if m.Group == nil || m.View().State.GetClusterId() == "" {
		return
	}
	for attempt := 0; ticks.Sleep(ctx, locateBackoff.Delay(attempt)); attempt++ {
		for _, seed := range m.cfg.Join {
			if h, err := m.requestHello(ctx, seed); err == nil && h.Cluster == m.ClusterID() {
				m.Group.AddHint(h.Node, h.PeerAddr)
			}
		}
	}
}

// nextWait returns the delay before the next attempt. The delay grows after authentication
// failures, because the seed nodes log every rejected token or certificate.
func nextWait(last time.Duration, err error) time.Duration {
	if refused := new(api.Error); errors.As(err, &refused) && refused.Code == http.StatusUnauthorized {
		return unauthorizedBackoff.Next(last)
	}
	return RetryEvery
}

// IsPermanent reports whether err is an error that retrying cannot fix, such as a rejection
// of this node by the cluster or an invalid certificate.
func IsPermanent(err error) bool {
	refused, alert := new(api.Error), tls.AlertError(0)
	certificate := new(tls.CertificateVerificationError)
	if errors.As(err, &refused) && !refused.Temporary {
		return true
	}
	return errors.As(err, &alert) || errors.As(err, &certificate)
}

func (m *Member) tryToEnter(ctx context.Context) error {
	var err error
	switch {
	case m.rejoins:
		err = m.join(ctx)
		m.rejoins = err != nil
	case m.View().State.GetClusterId() == "":
		err = m.bootstrapOrJoin(ctx)
	}
	if err != nil {
		return err
	}
	if err := m.checkNATSWithRing(ctx); err != nil {
		return err
	}
	if err := m.register(ctx); err != nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.rejoins = errors.Is(err, ErrRemoved) && m.isNewToken()
		return err
	}
	if err := m.fabric.Role().Admit(ctx, NATSRoutes(m.View(), m.Self)...); err != nil {
		return err
	}
	if m.deps.OnEntered != nil {
		m.deps.OnEntered(ctx)
	}
	return nil
}

// bootstrapOrJoin bootstraps a new cluster or joins an existing one, depending on the
// configuration.
func (m *Member) bootstrapOrJoin(ctx context.Context) error {
	switch {
	case m.cfg.bootstrapsAlone():
		return m.bootstrap(ctx, []placement.Voter{m.voter()})
	case m.cfg.BootstrapExpect > 1:
		return m.bootstrapTogether(ctx)
	}
	return m.join(ctx)
}

func (m *Member) bootstrap(ctx context.Context, voters []placement.Voter) error {
	if m.Group == nil {
		return errors.New("node: cluster.bootstrap_expect requires cluster.voter, " +
			"because a node that bootstraps a cluster must be a voter")
	}
	err := m.Group.Bootstrap(ctx, voters)
	if errors.Is(err, placement.ErrHasState) {
		return nil // the node has restarted and already has a Raft log, so it must not bootstrap again
	}
	return err
}

// bootstrapTogether bootstraps a cluster with the nodes listed in cluster.join once all of
// them are reachable. If any of those nodes already belongs to a cluster, this node joins
// that cluster instead.
func (m *Member) bootstrapTogether(ctx context.Context) error {
	voters, expect := []placement.Voter{m.voter()}, m.cfg.BootstrapExpect
	var routes []string
	for _, seed := range m.cfg.Join {
		h, err := m.requestHello(ctx, seed)
		if err != nil {
			return fmt.Errorf("node: waiting for %d nodes to bootstrap the cluster: %w", expect, err)
		}
		if h.Cluster != "" {
			return m.join(ctx)
		}
		if h.Expect != expect {
			return fmt.Errorf("node: cluster.bootstrap_expect differs: node %s is configured with %d, "+
				"but this node is configured with %d; use the same value on all nodes", h.Node, h.Expect, expect)
		}
		if h.NATSRoute != "" {
			routes = append(routes, "nats://"+h.NATSRoute)
		}
		if h.Node != m.Self {
			voters = append(voters, placement.Voter{ID: h.Node, Addr: h.PeerAddr})
		}
	}
	if len(voters) != expect {
		return fmt.Errorf("node: cluster.join lists %d nodes (counting this node), "+
			"but cluster.bootstrap_expect is %d; the two numbers must match", len(voters), expect)
	}
	ctx, cancel := context.WithTimeout(ctx, 10*RetryEvery)
	defer cancel()
	if err := m.fabric.Role().Admit(ctx, routes...); err != nil {
		return err
	}
	return m.bootstrap(ctx, voters)
}

// skipKnownIncarnations asks the seed nodes for this node's earlier incarnations and
// switches to a higher incarnation number. This is necessary because a node with a new disk
// has no record of its earlier incarnations.
func (m *Member) skipKnownIncarnations(ctx context.Context) error {
	for _, seed := range m.seedURLs() {
		// Ignore errors here, because another seed may respond. If none of the seeds
		// responds, the join request reports the error.
		if h, err := m.requestHello(ctx, seed); err == nil && h.Cluster != "" && h.Node != m.Self {
			return m.skipEarlierStart(h.You)
		}
	}
	return nil
}

// seedURLs returns the admin URLs in cluster.join. If that list is empty, it returns the
// URLs of the other nodes in the last ring. The list can be empty on a removed node that
// originally bootstrapped the cluster.
func (m *Member) seedURLs() []string {
	if len(m.cfg.Join) > 0 {
		return m.cfg.Join
	}
	return adminURLs(m.View(), m.Self)
}

// join asks the seed nodes to add this node to the cluster. It first performs a dry run of
// the join, then starts the embedded NATS server, and then runs the NATS check. The node
// actually joins only if all of these steps succeed.
func (m *Member) join(ctx context.Context) error {
	if err := m.skipKnownIncarnations(ctx); err != nil {
		return err
	}
	seeds, err := adminclient.New(adminclient.Config{URLs: m.seedURLs(), HTTP: m.deps.Web})
	if err != nil {
		return err
	}
	accepted, err := m.requestJoin(ctx, seeds, adminclient.DryRun())
	if err != nil {
		return err
	}
	if err := m.checkMemberReleases(ctx, accepted); err != nil {
		return err
	}
	if m.fabric.Role().Held() || m.fabric.Role().IsClient() {
		// A client node repeats this, because the core nodes may have changed.
		if err := m.startNATS(ctx); err != nil {
			return err
		}
	}
	if err := m.checkNATSWithSeed(ctx); err != nil {
		return err // fail now, before the node enters the ring and is assigned sessions
	}
	incarnation := m.Incarnation()
	m.proposed.Store(incarnation)
	joined, err := m.requestJoin(ctx, seeds)
	if err != nil {
		return err
	}
	m.accepted.Store(incarnation)
	// The node is joining as a new member, so keepRegistered will read the new join time from the ring.
	m.joinedMs.Store(0)
	m.log.Info("joined", "node", m.Self, "cluster", joined.ClusterID, "leader", joined.Leader)
	m.rejectedAsRemoved.Store(false)
	return m.fetchFirstRing(ctx, joined)
}

func (m *Member) requestJoin(
	ctx context.Context,
	client *adminclient.Client,
	how ...adminclient.Option,
) (*api.Joined, error) {
	record, seeds := m.Record(), m.seedURLs()
	weight := record.GetWeight()
	// Allow extra time, because some seed nodes may be unreachable.
	ctx, cancel := context.WithTimeout(ctx, time.Duration(1+len(seeds))*requestTimeout)
	defer cancel()
	joined, err := client.Join(ctx, api.Join{
		Token:    m.cfg.JoinToken,
		Voter:    record.GetVoterEligible(),
		Cluster:  m.cfg.Peer.ClusterID,
		NATSRole: m.joinRole(),
		Node: api.JoinNode{
			ID:          record.GetId(),
			Incarnation: record.GetIncarnation(),
			PublicURL:   record.GetPublicUrl(),
			PeerAddr:    record.GetPeerAddr(),
			AdminURL:    record.GetAdminUrl(),
			Zone:        record.GetZone(),
			Pool:        record.GetPool(),
			Program:     record.GetProgram(),
			Weight:      &weight,
			MaxSessions: record.GetMaxSessions(),
			CommandSet:  record.GetCommandSet(),
			NATSRoute:   record.GetNatsRoute(),
		},
	}, how...)
	if err != nil {
		return nil, fmt.Errorf("node: cannot join the cluster through %s: %w", strings.Join(seeds, ", "), err)
	}
	return joined, nil
}

// joinRole returns the value of api.Join.NATSRole. It is empty if the cluster is to remain a full mesh.
func (m *Member) joinRole() string {
	switch {
	case m.fabric.Role().IsClient():
		return api.RoleClient
	case m.hasCoreSupport.Load():
		return api.RoleCore
	}
	return ""
}

// startNATS connects this node to the NATS servers of the cluster, in the role that a seed node names. It
// waits until this node is connected, because the NATS check runs immediately afterward.
func (m *Member) startNATS(ctx context.Context) error {
	var seed hello
	for _, url := range m.seedURLs() {
		h, err := m.requestHello(ctx, url)
		if err != nil || h.Node == m.Self {
			continue
		}
		if h.NATSRoute != "" || len(h.Cores) > 0 {
			seed = h
			if h.Cluster != "" {
				break
			}
		}
	}
	if seed.IsForming && !m.cfg.HasNATSRoutes { // the role depends on the number of core nodes
		return errors.New("node: waiting for the nodes that are creating the cluster")
	}
	ctx, cancel := context.WithTimeout(ctx, 2*requestTimeout)
	defer cancel()
	// An operator who lists nats.routes has asked for a full mesh.
	allowsCores := seed.HasCore || !m.cfg.HasNATSRoutes
	m.hasCoreSupport.Store(len(seed.Cores) > 0 && m.record.GetNatsRoute() != "" && allowsCores)
	joinsAsClient := m.hasCoreSupport.Load() && seed.JoinsAsClient
	var err error
	if m.fabric.Role().IsClient() || joinsAsClient {
		err = m.useCoresOf(ctx, seed)
	} else {
		err = m.joinServerOf(ctx, seed)
	}
	if err == nil && ticks.Await(ctx, 10*time.Millisecond, m.fabric.Connected) != nil {
		err = fmt.Errorf("node: cannot connect to the cluster's NATS servers: %w",
			cmp.Or(m.fabric.Ready(), context.Cause(ctx)))
	}
	return err
}

// joinServerOf starts the embedded NATS server with a route to the server of a seed node, or to that of a core
// node if the seed node has none. One route is enough, because NATS discovers the other servers through it.
func (m *Member) joinServerOf(ctx context.Context, seed hello) error {
	member, route := seed.Node, seed.NATSRoute
	if route == "" && len(seed.Cores) > 0 {
		member, route = seed.Cores[0].Node, seed.Cores[0].NATSRoute
	}
	if route == "" {
		return m.fabric.Role().Admit(ctx)
	}
	// A seed without JetStream may be waiting for a node with routes to form the JetStream cluster.
	if seed.HasJetStream || !m.cfg.HasNATSRoutes {
		if err := m.fabric.Role().Follow(member); err != nil {
			return err
		}
	}
	return m.fabric.Role().Admit(ctx, "nats://"+route)
}

// fetchFirstRing records the ID of the cluster that accepted this node. It then fetches the
// ring from one of the cluster's voters.
func (m *Member) fetchFirstRing(ctx context.Context, joined *api.Joined) error {
	m.joined.Store(&joined.ClusterID)
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var all []error
	for _, v := range joined.Voters {
		m.hintPeer(v.ID, v.PeerAddr)
		update, err := m.requestRing(ctx, v.ID, 0, 0)
		if err == nil {
			m.offerUpdate(update)
			return nil
		}
		all = append(all, err)
	}
	return fmt.Errorf("node: joined the cluster, but cannot fetch the ring from any voter: %w", errors.Join(all...))
}
