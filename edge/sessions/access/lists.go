package access

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/actors"
	"hawser/proto/support/steady"
	"hawser/proto/support/ticks"
)

// A new entry is sent to all nodes immediately. If a node misses the entry, it catches up
// the next time it syncs its lists with another node.
const (
	// syncInterval is how often a node syncs its lists with a randomly chosen peer.
	syncInterval = 20 * time.Second
	// maxSyncAttempts is the maximum number of nodes that Sync asks.
	maxSyncAttempts = 5
)

// Nodes use these topics to exchange their lists. Each topic is appended to the NATS
// subject node.<id>.
const (
	// Exchanges blocked users and revocations; the request is a BlocksAsk and the response is a BlocksAnswer.
	BlocksTopic = "node.*.blocks"
	// Exchanges kicked sessions; the request is a BlocksAsk with a digest, and the response is a BlocksAnswer.
	KicksTopic = "node.*.kicks"
)

// Peers sends requests to the other nodes of the cluster.
type Peers interface {
	// OtherNodes returns the IDs of the other nodes that may host sessions.
	OtherNodes() []string
	// Request returns a node's response, or an error if the node does not respond in time.
	Request(ctx context.Context, node, topic string, request proto.Message) ([]byte, error)
}

// Deps holds the components of the node that Lists uses.
type Deps struct {
	Node    string // ID of this node
	DataDir string // directory for the list files
	System  *actors.System
	Grants  *Grants // if it is nil, only blocks are kept
	Logger  *slog.Logger
	// ClearDecisions discards the backend's cached authorization decisions for a user or an
	// anonymous session, or for the whole tenant if both are empty.
	ClearDecisions func(tenant, user, session string)
	// BlockCutoff returns the time in Unix milliseconds before which the blocks under a name were
	// made by a removed tenant. The result is math.MaxInt64 while the name is removed. The function
	// must not block, and it may be nil.
	BlockCutoff func(tenant string) int64
	// IsSettled reports whether all linked regions have had time to fetch the blocked users. It
	// must not block. It is nil unless the node is in a named region.
	IsSettled func() bool
	// IsCurrent reports whether the lists contain every removal that has succeeded. BehindSince returns the
	// earliest time of one that the node has missed during an absence, or zero. Neither may block, and both may be nil.
	IsCurrent   func() bool
	BehindSince func() time.Time
	// IsServing reports whether the node serves its clients. It must not block. If it is nil, IsCurrent is used.
	IsServing func() bool
	// IsDiskStalled reports whether the other nodes continue without this one because of its disk. It may be nil.
	IsDiskStalled func() bool
}

// Lists holds this node's copy of the access lists and enforces them on its sessions. Its
// methods are safe for concurrent use.
type Lists struct {
	Deps
	Gate Gate // while it is closed, Sync and Run do not store the entries of other nodes

	blocks   *buserKeys
	blocking sync.Mutex // held while user blocks are applied to the actor system, to keep them in order
	// applying is held while fetched entries are enforced. A concurrent fetch would find nothing new, and end too early.
	applying sync.Mutex

	saveErrors        atomic.Uint64
	saveErrorLoggedAt atomic.Int64 // when the last write error was logged, from steady.Nanos
}

// New returns empty lists. Call Load to read the stored entries.
func New(d Deps) *Lists {
	blocks := newBuserKeys(d.DataDir, defaultBlockLimits)
	blocks.cutoff, blocks.isSettled = d.BlockCutoff, d.IsSettled
	if d.IsCurrent == nil {
		d.IsCurrent = func() bool { return true }
	}
	if d.IsServing == nil {
		d.IsServing = d.IsCurrent
	}
	if d.IsDiskStalled == nil {
		d.IsDiskStalled = func() bool { return false }
	}
	if d.BehindSince == nil {
		d.BehindSince = func() time.Time { return time.Time{} }
	}
	if d.Grants != nil {
		d.Grants.lockouts.log = d.Logger
	}
	return &Lists{Deps: d, blocks: blocks}
}

// activeLists returns the lists that are in use on this node.
func (a *Lists) activeLists() []*blockList {
	if a.Grants == nil {
		return []*blockList{&a.blocks.blockList}
	}
	return []*blockList{
		&a.blocks.blockList, &a.Grants.revoked.blockList, &a.Grants.kicked.blockList, &a.Grants.tokens.blockList,
		&a.Grants.removals.blockList, &a.Grants.lifetimes.blockList,
	}
}

// Load reads the blocked users, revoked subscriptions and kicked sessions from the data
// directory. If a file cannot be read, Load logs a warning but does not prevent the node
// from starting.
func (a *Lists) Load() {
	now := time.Now()
	check := func(path string, err error) {
		if err != nil {
			a.Logger.Warn("cannot read part of a stored access list; the missing entries will be restored only if another node has a copy",
				"path", path, "err", err)
		}
	}
	blocks, err := a.blocks.load(now)
	check(a.blocks.file.path, err)
	a.blocking.Lock()
	a.enforceBlocks(blocks)
	a.blocking.Unlock()
	if g := a.Grants; g != nil {
		check(g.revoked.file.path, g.revoked.load(now))
		check(g.kicked.file.path, g.kicked.load(now))
		check(g.tokens.file.path, g.tokens.load(now))
		check(g.removals.file.path, g.removals.load(now))
		check(g.lifetimes.file.path, g.lifetimes.load(now))
		check(a.snapshotPath(), a.loadKickSnapshot(now))
	}
}

// saveList writes a list's new entries to disk. If the write fails or the disk has stalled, the
// entries stay in effect and Run retries later.
func (a *Lists) saveList(l *blockList) {
	a.logOverflow(l)
	if !a.IsDiskStalled() {
		a.checkSaved(l.file.path, l.save())
	}
}

func (a *Lists) checkSaved(path string, err error) {
	if err == nil {
		return
	}
	a.saveErrors.Add(1)
	now, last := steady.Nanos(time.Now()), a.saveErrorLoggedAt.Load()
	if time.Duration(now-last) < time.Minute {
		return
	}
	if a.saveErrorLoggedAt.CompareAndSwap(last, now) {
		a.Logger.Warn("cannot save an access list to disk; recent blocks, revocations and kicks may be lost if the node restarts",
			"path", path, "err", err)
	}
}

func (a *Lists) logOverflow(l *blockList) {
	tenant := l.takeOverflow(time.Now())
	switch {
	case tenant == "":
	case l == &a.blocks.blockList:
		a.Logger.Warn("the list of blocked users is full; rejecting new blocks", "tenant", tenant)
	case l == &a.Grants.tokens.blockList:
		a.Logger.Warn("the list of revoked tokens is full; rejecting new token demands", "tenant", tenant)
	default:
		a.Logger.Warn("a revocation list is full; this tenant's older tokens, grants or resume tokens will be rejected even if they were not revoked",
			"list", l.name, "tenant", tenant)
	}
}

// Run expires entries, extends revocations and syncs the lists with other nodes until ctx
// is done. It compacts the files before it returns.
func (a *Lists) Run(ctx context.Context, peers Peers) {
	for now := range ticks.Each(ctx, syncInterval) {
		a.expireBlocks(now)
		if a.Grants != nil {
			a.Grants.extendRevocations(a.System, now)
			a.Grants.expireRemovals(now)
			a.Grants.lifetimes.expire(now)
			a.Grants.replaceOldEntries(now)
		}
		if others := peers.OtherNodes(); len(others) > 0 {
			_, _ = a.Fetch(ctx, peers, others[rand.IntN(len(others))]) // the next tick tries another node
		}
		a.Save()
	}
	for _, l := range a.activeLists() {
		a.checkSaved(l.file.path, l.compact())
	}
}

// Save writes the new entries of all lists to disk.
func (a *Lists) Save() {
	for _, l := range a.activeLists() {
		a.saveList(l)
	}
}

// Stats describes the access lists of one node.
type Stats struct {
	// Number of entries in the list of blocked users, including blocks that have been lifted.
	Blocks int `metric:"hawser_node_blocks"`
	// Number of entries in the list of subscriptions revoked by the backend.
	Revocations int `metric:"hawser_node_revocations"`
	// Number of entries in the list of kicked sessions.
	Kicks int `metric:"hawser_node_kicks"`
	// Number of entries in the list of users from whom the backend has demanded a new token.
	RevokedTokens int `metric:"hawser_node_token_revocations"`
	// Number of entries in the list of disconnects that are kept for nodes that are marked as down.
	Removals int `metric:"hawser_node_removals"`
	// Number of times that a user could not be blocked because too many users were already blocked.
	BlocksRejected uint64 `metric:"hawser_node_blocks_rejected_total"`
	// Number of entries that did not fit in the list of revoked subscriptions, revoked tokens, kicked sessions or
	// removals. A full list refuses a new token demand. In all other cases, the node drops the oldest entry, and
	// instead rejects all of the tenant's older grants, tokens or resume tokens. A dropped entry is counted only if
	// it is less than 24 hours old.
	RevocationsReplaced uint64 `metric:"hawser_node_revocations_overflow_total"`
	// Number of failed attempts to save the lists of blocked users, revoked subscriptions and kicked sessions to the
	// data directory.
	SaveErrors uint64 `metric:"hawser_node_list_save_errors_total"`
}

// Stats returns the current sizes and counters.
func (a *Lists) Stats() Stats {
	s := Stats{SaveErrors: a.saveErrors.Load()}
	s.Blocks, s.BlocksRejected = a.blocks.entryCounts()
	if a.Grants != nil {
		var revocations, kicks, tokens, removals uint64
		s.Revocations, revocations = a.Grants.revoked.entryCounts()
		s.Kicks, kicks = a.Grants.kicked.entryCounts()
		s.RevokedTokens, tokens = a.Grants.tokens.entryCounts()
		s.Removals, removals = a.Grants.removals.entryCounts()
		s.RevocationsReplaced = revocations + kicks + tokens + removals
	}
	return s
}
