package membership

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"hawser/cluster/ring"
	"hawser/proto/support/ticks"
)

// A machine that was removed from its cluster may be started again with its old data
// directory. Every node therefore asks the other nodes about its membership before it opens
// any port. Otherwise a removed node's NATS server would reconnect to the other servers and
// immediately count toward the JetStream quorum.

// ErrRemoved is returned if the node cannot run because it was removed from its cluster.
var ErrRemoved = errors.New("this node was removed from its cluster; to add it again, " +
	"run hawser token join on a member, and run the printed hawser cluster join command on this machine. " +
	"If no such command is printed, set cluster.join_token to the new token and cluster.join to a member's admin " +
	"URL, and restart the node")

// StartupStatus describes a node's cluster membership at startup.
type StartupStatus struct {
	Last        *ring.View    // the last ring that the node saved; empty if there is none
	Outside     bool          // the node must join the cluster before it starts its NATS server
	HasSettings bool          // the last ring or another node shows that the cluster has stored settings
	removed     bool          // the node was a member but has been removed
	isClient    bool          // the newest known ring shows the node as a client node
	earlier     *earlierStart // the node's previous incarnation according to other nodes; nil if unknown
}

// membershipCheckTimeout limits how long CheckMembership waits for other nodes.
const membershipCheckTimeout = 1500 * time.Millisecond

// CheckMembership asks the other nodes whether this node is still a member. If none of them
// responds, CheckMembership assumes that it is. CheckMembership returns ErrRemoved if this
// node was removed and has not been given a new join token. It also fails if the node is being
// upgraded while another node runs an outdated release.
func CheckMembership(ctx context.Context, cfg Config, web *http.Client) (*StartupStatus, error) {
	follower, err := openFollower(cfg, nil)
	if err != nil {
		return nil, err
	}
	s := &StartupStatus{Last: follower.View()}
	follower.Close()
	s.HasSettings = s.Last.State.GetSettingsHash() != 0
	cluster, self := s.Last.State.GetClusterId(), cfg.Record.GetId()
	s.isClient = s.Last.Node(self).GetNatsClient()
	if cfg.Continues {
		return s, nil // the previous process was a member a moment ago
	}
	if cluster == "" {
		if cfg.hasLog() || cfg.bootstrapsAlone() {
			return s, nil // the node has a Raft log or is about to bootstrap the cluster
		}
	}
	if err := checkRunningReleases(ctx, cfg, web, s.Last); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, membershipCheckTimeout)
	defer cancel()
	answers := collectHellos(ctx, cfg, web, s.Last)
	found := false // whether any other node belongs to a cluster
	for _, h := range answers {
		found = found || h.Cluster != ""
		s.HasSettings = s.HasSettings || h.HasSettings
		if h.Cluster == cluster && h.You != nil {
			s.earlier = h.You
			if h.ModifyIndex > s.Last.State.GetModifyIndex() {
				s.isClient = h.JoinsAsClient
			}
		}
	}
	if cluster == "" {
		s.Outside = cfg.BootstrapExpect <= 1 || found // if Outside is false, the node helps to bootstrap the cluster
		return s, nil
	}
	if !isRemoved(answers, s.Last, self, cmp.Or(cfg.Record.GetPeerAddr(), cfg.Peer.Listen)) {
		return s, nil
	}
	s.Outside, s.removed = true, true
	id, err := readIdentity(cfg.DataDir, self)
	switch {
	case err != nil:
		return nil, err
	case cfg.JoinToken == "":
		return nil, fmt.Errorf("node %s: %w", self, ErrRemoved)
	case digest(cfg.JoinToken) == id.Token:
		return nil, fmt.Errorf("node %s: this node has already used the token in cluster.join_token: %w",
			self, ErrRemoved)
	}
	return s, nil
}

// hasLog reports whether the node has a Raft directory from an earlier run. The directory of a node whose
// join token has never been accepted does not count, because each attempt to join creates an empty one.
func (c Config) hasLog() bool {
	if id, err := loadIdentity(c.DataDir); err == nil && c.JoinToken != "" && id.Token == "" {
		return false
	}
	_, err := os.Stat(filepath.Join(c.DataDir, RaftDir))
	return !errors.Is(err, fs.ErrNotExist)
}

// otherURLs returns the admin URLs in cluster.join and those of the other nodes in the last ring.
func otherURLs(cfg Config, last *ring.View) []string {
	urls := append(adminURLs(last, cfg.Record.GetId()), cfg.Join...)
	slices.Sort(urls)
	return slices.Compact(urls)
}

// collectHellos requests /v1/hello from every node that is listed in cluster.join or in the
// last ring. It returns the responses.
func collectHellos(ctx context.Context, cfg Config, web *http.Client, last *ring.View) (answers []hello) {
	self := cfg.Record.GetId()
	urls := otherURLs(cfg, last)
	ctx, cancel := context.WithCancel(ctx)
	var requests sync.WaitGroup
	defer requests.Wait()
	defer cancel()
	responses := make(chan *hello, len(urls)) // buffered so that no sender blocks
	for _, url := range urls {
		requests.Go(func() {
			h, err := requestHello(ctx, web, url, self)
			if err != nil || h.Node == self {
				responses <- nil
				return
			}
			responses <- &h
		})
	}
	for range urls {
		h := <-responses
		if h == nil {
			continue
		}
		answers = append(answers, *h)
		if h.Cluster != "" && h.You != nil {
			break // a single response with this node's record is enough
		}
	}
	return answers
}

// digest returns a short hash to use in place of a secret or a long text. For example, a
// join token is stored on disk as a digest.
func digest(text string) string {
	if text == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}

const (
	// removalCheckInterval is how often a running node checks that it is still a member.
	removalCheckInterval = time.Second
	// removalGrace is how long a node must be missing from the ring before the node stops.
	// A node that is missing only briefly therefore keeps its clients.
	removalGrace = 10 * time.Second
)

// AwaitRemoval blocks until the node is removed from the cluster and then returns
// ErrRemoved. It returns nil if ctx is done first.
func (m *Member) AwaitRemoval(ctx context.Context) error {
	var since time.Time
	for now := range ticks.Each(ctx, removalCheckInterval) {
		switch {
		case !m.IsRemoved():
			since = time.Time{}
		case since.IsZero():
			since = now
			m.log.Warn("this node is no longer in the ring; it will stop unless it is added again", "node", m.Self)
		case now.Sub(since) >= removalGrace:
			return ErrRemoved
		}
	}
	return nil
}

// IsRemoved reports whether this node has been removed from the cluster. That is the case
// if its record has disappeared, its registration was rejected, or another machine has
// joined under its ID.
func (m *Member) IsRemoved() bool {
	if m.rejectedAsRemoved.Load() {
		return true
	}
	view := m.View()
	if !m.hasRegisteredAsOf(view) {
		return false
	}
	return view.Node(m.Self) == nil || m.isNameReused()
}

// hasRegisteredAsOf reports whether this process has registered and the view is recent enough
// to reflect that.
func (m *Member) hasRegisteredAsOf(view *ring.View) bool {
	return m.registered.Load() && view.State.GetModifyIndex() >= m.registeredAt.Load()
}

// isNameReused reports whether the record with this node's ID belongs to a machine that
// joined after this node was removed.
func (m *Member) isNameReused() bool {
	return isSuccessor(startOf(m.View().Node(m.Self)), m.joinedMs.Load(), m.record.GetPeerAddr())
}
