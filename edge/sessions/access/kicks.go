package access

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

const (
	kicksFile = "kicked.jsonl" // in node.data_dir
	// kickMargin allows for clock skew between nodes. The timestamp in a session's last
	// resume token may be up to this much later than the time when the session was kicked.
	kickMargin = 5 * time.Second
)

// newKick returns the list entry for a kicked session. The atMs argument is the time of the
// kick in Unix milliseconds.
func newKick(tenant, session string, atMs int64) *clusterv1.Block {
	return &clusterv1.Block{Tenant: tenant, Session: session, SinceMs: atMs, UntilMs: atMs + kickMargin.Milliseconds()}
}

// HandleKick records a kick and closes the session if it is connected to this node. The
// kick is written to disk before HandleKick returns.
func (a *Lists) HandleKick(ask *clusterv1.KickAsk) *clusterv1.KickAnswer {
	if a.Grants != nil {
		now := time.Now()
		a.Grants.kicked.merge([]*clusterv1.Block{
			newKick(ask.GetTenant(), ask.GetSession(), cmp.Or(ask.GetTimeMs(), now.UnixMilli())),
		}, now)
		defer a.saveList(&a.Grants.kicked.blockList)
	}
	return &clusterv1.KickAnswer{Node: a.Node, Had: a.System.KickSession(ask.GetTenant(), ask.GetSession())}
}

// HandleKicks responds to a request on KicksTopic.
func (a *Lists) HandleKicks(ask *clusterv1.BlocksAsk) *clusterv1.BlocksAnswer {
	if a.Grants == nil {
		return &clusterv1.BlocksAnswer{}
	}
	return a.handleSync(&a.Grants.kicked.blockList, ask.GetDigest(), ask.GetAfter())
}

// applyMissedKicks merges another node's list of kicked sessions. It ends those sessions,
// which this node may have kept or resumed in the meantime.
func (a *Lists) applyMissedKicks(ctx context.Context, blocks []*clusterv1.Block) {
	if a.Grants == nil {
		return
	}
	for _, b := range a.Grants.kicked.merge(blocks, time.Now()) {
		if a.System.HasRecentSession(b.GetTenant(), b.GetSession()) {
			a.clearDecisionsOf(b)
			a.System.KickSession(b.GetTenant(), b.GetSession())
			a.awaitActors(ctx, b)
		}
	}
}

// snapshotFile holds kicked sessions in the first stored format, a JSON array. A node reads the
// file, but never writes it.
const snapshotFile = "kicked.json" // in node.data_dir

func (a *Lists) snapshotPath() string { return filepath.Join(a.DataDir, snapshotFile) }

// loadKickSnapshot adds the sessions in snapshotFile to the list of kicked sessions.
func (a *Lists) loadKickSnapshot(now time.Time) error {
	text, err := os.ReadFile(a.snapshotPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var records []struct {
		Tenant  string `json:"tenant"`
		Session string `json:"session"`
		TimeMs  int64  `json:"time_ms"`
	}
	if err := json.Unmarshal(text, &records); err != nil {
		return err
	}
	var kicks []*clusterv1.Block
	for _, k := range records {
		kicks = append(kicks, newKick(k.Tenant, k.Session, k.TimeMs))
	}
	a.Grants.kicked.merge(kicks, now)
	return nil
}
