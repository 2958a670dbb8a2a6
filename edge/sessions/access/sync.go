package access

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
)

// closeTimeout limits how long a fetched entry waits for its connections to close.
const closeTimeout = time.Second

var errGateClosed = errors.New("access: the sessions cannot be changed during an upgrade")

// Sync fetches the entries that this node missed while it was not in the placement ring.
func (a *Lists) Sync(ctx context.Context, peers Peers) {
	defer a.Save()
	others := peers.OtherNodes()
	others = others[:min(len(others), maxSyncAttempts)]
	for _, node := range others {
		if _, err := a.Fetch(ctx, peers, node); err == nil || errors.Is(err, errGateClosed) {
			return
		}
	}
	if len(others) > 0 {
		a.Logger.Info("cannot fetch blocks, revocations and kicks because no other node responded; will retry",
			"asked", others)
	}
}

// A download describes how one list is fetched.
type download struct {
	topic string
	ask   *clusterv1.BlocksAsk
	apply func(context.Context, []*clusterv1.Block)
}

// Standing describes a node throughout a fetch of its lists. See Deps.IsCurrent and Deps.IsServing.
type Standing struct{ IsCurrent, IsServing bool }

func (s Standing) intersect(other Standing) Standing {
	return Standing{s.IsCurrent && other.IsCurrent, s.IsServing && other.IsServing}
}

// Fetch merges the lists of the given node and enforces the new entries, but does not write them to disk.
// Deliveries may be waiting, so the lists are requested in parallel.
func (a *Lists) Fetch(ctx context.Context, peers Peers, node string) (Standing, error) {
	series := [][]download{{{BlocksTopic, &clusterv1.BlocksAsk{Digest: a.blocks.digest()}, a.applyMissedBlocks}}}
	if g := a.Grants; g != nil {
		series = append(series, [][]download{
			{{BlocksTopic, &clusterv1.BlocksAsk{Channels: true, Digest: g.revoked.digest()}, a.applyMissedRevocations}},
			{{BlocksTopic, &clusterv1.BlocksAsk{Tokens: true, Digest: g.tokens.digest()}, a.applyMissedTokens}},
			{{BlocksTopic, &clusterv1.BlocksAsk{LifetimesDigest: g.lifetimes.digest()}, a.applyLifetimes}},
			{ // a removal may have the close code for a kick
				{BlocksTopic, &clusterv1.BlocksAsk{RemovalsDigest: g.removals.digest()}, a.applyMissedRemovals},
				{KicksTopic, &clusterv1.BlocksAsk{Digest: g.kicked.digest()}, a.applyMissedKicks},
			},
		}...)
	}
	errs, standings := make([]error, len(series)), slices.Repeat([]Standing{{true, true}}, len(series))
	var fetching sync.WaitGroup
	for i, lists := range series {
		fetching.Go(func() {
			for _, d := range lists {
				standing, err := a.fetchList(ctx, peers, node, d)
				errs[i], standings[i] = err, standings[i].intersect(standing)
				if err != nil {
					return
				}
			}
		})
	}
	fetching.Wait()
	all := standings[0]
	for _, standing := range standings {
		all = all.intersect(standing)
	}
	return all, cmp.Or(errs...)
}

// fetchList fetches one list from another node, page by page. The other node does not send
// any entries if its list matches the digest in the request.
func (a *Lists) fetchList(ctx context.Context, peers Peers, node string, d download) (Standing, error) {
	for standing := (Standing{true, true}); ; {
		askedAt, answer := time.Now(), new(clusterv1.BlocksAnswer)
		data, err := peers.Request(ctx, node, d.topic, d.ask)
		if err == nil {
			err = proto.Unmarshal(data, answer)
		}
		if err != nil {
			return Standing{}, err
		}
		blocks := answer.GetBlocks()
		standing = standing.intersect(Standing{answer.GetIsCurrent(), answer.GetIsServing()})
		// The time of the request makes a removal appear too early rather than too late, which spares later logins.
		convertTimes(blocks, answer.GetSentMs(), askedAt)
		a.applying.Lock()
		isApplied := len(blocks) == 0 || a.Gate.Run(func() { d.apply(ctx, blocks) })
		a.applying.Unlock()
		if !isApplied {
			return Standing{}, errGateClosed
		}
		if !answer.GetMore() || len(blocks) == 0 {
			return standing, nil
		}
		d.ask.After = keyOfBlock(blocks[len(blocks)-1])
	}
}

// handleSync returns a page of a list if the requesting node's digest differs from the
// local digest.
func (a *Lists) handleSync(l *blockList, digest []byte, after string) *clusterv1.BlocksAnswer {
	answer := &clusterv1.BlocksAnswer{IsCurrent: a.IsCurrent(), IsServing: a.IsServing(), SentMs: time.Now().UnixMilli()}
	if len(digest) > 0 && !bytes.Equal(digest, l.digest()) {
		answer.Blocks, answer.More = l.page(after)
	}
	return answer
}

// clearDecisionsOf discards the cached approvals of an entry's user or session.
func (a *Lists) clearDecisionsOf(b *clusterv1.Block) {
	user := b.GetUser()
	if user == "" {
		user = a.System.UserOf(b.GetTenant(), b.GetSession())
	}
	a.ClearDecisions(b.GetTenant(), user, b.GetSession())
}

// awaitActors waits until the connections that an entry has closed accept no more messages.
func (a *Lists) awaitActors(ctx context.Context, b *clusterv1.Block) {
	if !a.System.HasRecipient(b.GetTenant(), b.GetUser(), b.GetSession()) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	a.System.AwaitActors(ctx, b.GetTenant(), b.GetUser(), b.GetSession())
}
