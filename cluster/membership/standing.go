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
	"sync"
	"time"

	"hawser/cluster/ring"
	"hawser/proto/support/ticks"
)

// A machine that was removed from its cluster may be switched on again. All that
// it needs to come back is on its disk, so it asks the others before it opens
// anything: a NATS server with routes to theirs would count at once.

// ErrRemoved is why a node that was removed from its cluster does not run.
var ErrRemoved = errors.New("this node was removed from its cluster: to take it back, put a new token of hawser token join into cluster.join_token and start it again; else leave it off")

// Standing is what a node is to its cluster when it starts.
type Standing struct {
	Last    *ring.View    // the ring that this node last knew; empty without one
	Outside bool          // the node has yet to join: its NATS server is to wait
	removed bool          // it is outside, and its disk is that of a member
	earlier *earlierStart // as the others know it; nil: they know none
}

// standingWait bounds asking the others.
const standingWait = 1500 * time.Millisecond

// AskStanding asks the other nodes whether this one is a member. It counts as one
// when no node can answer. ErrRemoved: it is none, and has no token to join with.
func AskStanding(ctx context.Context, cfg Config, web *http.Client) (*Standing, error) {
	follower, err := openFollower(cfg, nil)
	if err != nil {
		return nil, err
	}
	s := &Standing{Last: follower.View()}
	follower.Close()
	cluster, self := s.Last.State.GetClusterId(), cfg.Record.GetId()
	if cluster == "" && (cfg.hasLog() || cfg.founds()) {
		return s, nil // the log has it, or it founds the cluster
	}
	ctx, cancel := context.WithTimeout(ctx, standingWait)
	defer cancel()
	answers := askOthers(ctx, cfg, web, s.Last)
	found := false // a cluster
	for _, h := range answers {
		found = found || h.Cluster != ""
		if h.Cluster == cluster && h.You != nil {
			s.earlier = h.You
		}
	}
	if cluster == "" {
		s.Outside = cfg.BootstrapExpect <= 1 || found // else it is one of those that found it together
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
		return nil, fmt.Errorf("node %s: cluster.join_token has the token that it joined with before: %w", self, ErrRemoved)
	}
	return s, nil
}

// hasLog reports whether the node has been a voter.
func (c Config) hasLog() bool {
	_, err := os.Stat(filepath.Join(c.DataDir, RaftDir))
	return !errors.Is(err, fs.ErrNotExist)
}

// askOthers asks the nodes of cluster.join and those of a ring what they know
// of this one.
func askOthers(ctx context.Context, cfg Config, web *http.Client, last *ring.View) (answers []hello) {
	self := cfg.Record.GetId()
	urls := map[string]bool{}
	for _, url := range append(adminURLs(last, self), cfg.Join...) {
		urls[url] = true
	}
	ctx, cancel := context.WithCancel(ctx)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()
	came := make(chan *hello, len(urls)) // has room for all
	for url := range urls {
		asking.Go(func() {
			h, err := askHello(ctx, web, url, self)
			if err != nil || h.Node == self {
				came <- nil
				return
			}
			came <- &h
		})
	}
	for range urls {
		h := <-came
		if h == nil {
			continue
		}
		answers = append(answers, *h)
		if h.Cluster != "" && h.You != nil {
			break // one that knows this node will do
		}
	}
	return answers
}

// digest stands for a text that is secret or long, such as a join token on the disk.
func digest(text string) string {
	if text == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}

const (
	// removedLook is how often a running node checks that it still is a member.
	removedLook = time.Second
	// removedFor is how long a node must be missing from the ring before it
	// stops: a backup that an older leader restores lacks nodes for a moment.
	removedFor = 10 * time.Second
)

// AwaitRemoval returns ErrRemoved once the node was removed while it runs, or is not
// let in again; nil when ctx ends.
func (m *Member) AwaitRemoval(ctx context.Context) error {
	var since time.Time
	for now := range ticks.Each(ctx, removedLook) {
		switch {
		case !m.IsRemoved():
			since = time.Time{}
		case since.IsZero():
			since = now
			m.log.Warn("the ring does not have this node any more; it stops unless that changes", "node", m.Self)
		case now.Sub(since) >= removedFor:
			return ErrRemoved
		}
	}
	return nil
}

// IsRemoved reports whether the ring had this node and does not any more, the cluster has
// refused to let it in again, or another machine has joined under its id since.
func (m *Member) IsRemoved() bool {
	if m.barred.Load() {
		return true
	}
	view := m.View()
	return m.registered.Load() && view.State.GetModifyIndex() >= m.registeredAt.Load() && (view.Node(m.Self) == nil || m.isNameReused())
}

// isNameReused reports whether the record with this node's id belongs to a machine that
// joined after this node was removed.
func (m *Member) isNameReused() bool {
	return isSuccessor(startOf(m.View().Node(m.Self)), m.joinedMs.Load(), m.record.GetPeerAddr())
}
