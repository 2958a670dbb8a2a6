package access

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/textfile"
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
		a.Grants.kicked.merge([]*clusterv1.Block{newKick(ask.GetTenant(), ask.GetSession(), cmp.Or(ask.GetTimeMs(), now.UnixMilli()))}, now)
		defer a.saveList(&a.Grants.kicked.blockList)
	}
	return &clusterv1.KickAnswer{Node: a.Node, Had: a.System.KickSession(ask.GetTenant(), ask.GetSession())}
}

// HandleKicks responds to a request on KicksTopic.
func (a *Lists) HandleKicks(ask *clusterv1.BlocksAsk) *clusterv1.BlocksAnswer {
	if a.Grants == nil {
		return &clusterv1.BlocksAnswer{}
	}
	return a.Grants.kicked.handleSync(ask)
}

// applyMissedKicks merges another node's list of kicked sessions. It ends those sessions,
// which this node may have kept or resumed in the meantime.
func (a *Lists) applyMissedKicks(blocks []*clusterv1.Block) {
	if a.Grants == nil {
		return
	}
	for _, b := range a.Grants.kicked.merge(blocks, time.Now()) {
		if a.System.HasRecentSession(b.GetTenant(), b.GetSession()) {
			a.System.KickSession(b.GetTenant(), b.GetSession())
		}
	}
}

// Earlier releases store and exchange a snapshot of the most recently kicked sessions,
// encoded as a JSON array. To support upgrades and downgrades, this release still reads and
// writes that snapshot.
const (
	snapshotFile = "kicked.json" // in node.data_dir
	// maxSnapshotKicks limits the number of kicked sessions in a snapshot, so that it stays
	// below the NATS message size limit.
	maxSnapshotKicks = 5000
)

// kickedRecord is one kicked session in a snapshot.
type kickedRecord struct {
	Tenant  string `json:"tenant"`
	Session string `json:"session"`
	TimeMs  int64  `json:"time_ms"`
}

func (a *Lists) snapshotPath() string { return filepath.Join(a.DataDir, snapshotFile) }

// KickSnapshot returns the sessions that were most recently kicked within the resume
// window, in the JSON format of earlier releases. The node sends this snapshot in response
// to a request on SnapshotTopic.
func (a *Lists) KickSnapshot() []byte {
	records := []kickedRecord{}
	if g := a.Grants; g != nil {
		from := time.Now().Add(-g.currentWindow()).UnixMilli()
		for _, b := range g.kicked.findIf(func(e entry) bool { return e.since >= from }) {
			records = append(records, kickedRecord{b.GetTenant(), b.GetSession(), b.GetSinceMs()})
		}
	}
	slices.SortFunc(records, func(x, y kickedRecord) int { return cmp.Compare(x.TimeMs, y.TimeMs) })
	text, err := json.Marshal(records[max(0, len(records)-maxSnapshotKicks):])
	if err != nil {
		panic("access: cannot encode kicked sessions: " + err.Error()) // encoding strings and numbers cannot fail
	}
	return append(text, '\n')
}

func parseKickSnapshot(text []byte) (kicks []*clusterv1.Block, err error) {
	var records []kickedRecord
	if err := json.Unmarshal(text, &records); err != nil {
		return nil, err
	}
	for _, k := range records {
		kicks = append(kicks, newKick(k.Tenant, k.Session, k.TimeMs))
	}
	return kicks, nil
}

func (a *Lists) loadKickSnapshot() error {
	text, err := os.ReadFile(a.snapshotPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	kicks, err := parseKickSnapshot(text)
	a.Grants.kicked.merge(kicks, time.Now())
	return err
}

func (a *Lists) saveKickSnapshot() error {
	if a.Stats().Kicks == 0 {
		return nil
	}
	return textfile.Replace(a.snapshotPath(), a.KickSnapshot())
}

// fetchKickSnapshots merges the snapshots of the given nodes, and reports whether any node
// responded.
func (a *Lists) fetchKickSnapshots(ctx context.Context, peers Peers, nodes []string) (responded bool) {
	for _, snapshot := range peers.Request(ctx, nodes, SnapshotTopic, nil) {
		if kicks, err := parseKickSnapshot(snapshot); err == nil {
			a.Gate.Run(func() { a.applyMissedKicks(kicks) })
			responded = true
		}
	}
	return responded
}
