package registry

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
	kicksFile  = "kicked.jsonl" // in data_dir
	kicksTopic = ".kicks"       // BlocksAsk with a digest, answered with a BlocksAnswer
	// kickMargin is how much later than a kick the session's last resume token may be
	// dated, because the clocks of nodes differ.
	kickMargin = 5 * time.Second
)

// newKick returns the list entry for a session that was kicked at a Unix time in milliseconds.
func newKick(tenant, session string, atMs int64) *clusterv1.Block {
	return &clusterv1.Block{Tenant: tenant, Session: session, SinceMs: atMs, UntilMs: atMs + kickMargin.Milliseconds()}
}

// kickOwn closes a session if it is connected to this node. The kick is on disk before
// kickOwn returns.
func (r *Registry) kickOwn(ask *clusterv1.KickAsk) *clusterv1.KickAnswer {
	if r.Grants != nil {
		now := time.Now()
		r.Grants.kicked.merge([]*clusterv1.Block{newKick(ask.GetTenant(), ask.GetSession(), cmp.Or(ask.GetTimeMs(), now.UnixMilli()))}, now)
		defer r.saveList(&r.Grants.kicked.blockList)
	}
	return &clusterv1.KickAnswer{Node: r.Node, Had: r.System.KickSession(ask.GetTenant(), ask.GetSession())}
}

// ownKicks handles a request on kicksTopic.
func (r *Registry) ownKicks(ask *clusterv1.BlocksAsk) *clusterv1.BlocksAnswer {
	if r.Grants == nil {
		return &clusterv1.BlocksAnswer{}
	}
	return r.Grants.kicked.answerComparison(ask)
}

// applyMissedKicks merges kicks from the list of another node, and ends the sessions that
// this node has kept or resumed in the meantime.
func (r *Registry) applyMissedKicks(blocks []*clusterv1.Block) {
	if r.Grants == nil {
		return
	}
	for _, b := range r.Grants.kicked.merge(blocks, time.Now()) {
		if r.System.Knows(b.GetTenant(), b.GetSession()) {
			r.System.KickSession(b.GetTenant(), b.GetSession())
		}
	}
}

// Earlier releases store and exchange kicks as a snapshot: a JSON array of the newest
// kicks. This release reads and writes the snapshot for upgrades and downgrades.
const (
	snapshotFile  = "kicked.json" // in data_dir
	snapshotTopic = ".kicked"     // an empty request, answered with a snapshot
	// maxSnapshotKicks keeps a snapshot below the message size limit of NATS.
	maxSnapshotKicks = 5000
)

// kickedRecord is one session in a snapshot.
type kickedRecord struct {
	Tenant  string `json:"tenant"`
	Session string `json:"session"`
	TimeMs  int64  `json:"time_ms"`
}

func (r *Registry) snapshotPath() string { return filepath.Join(r.DataDir, snapshotFile) }

// kickSnapshot returns the newest kicks within the resume window.
func (r *Registry) kickSnapshot() []byte {
	records := []kickedRecord{}
	if g := r.Grants; g != nil {
		from := time.Now().Add(-g.window).UnixMilli()
		for _, b := range g.kicked.findIf(func(e entry) bool { return e.since >= from }) {
			records = append(records, kickedRecord{b.GetTenant(), b.GetSession(), b.GetSinceMs()})
		}
	}
	slices.SortFunc(records, func(a, b kickedRecord) int { return cmp.Compare(a.TimeMs, b.TimeMs) })
	text, err := json.Marshal(records[max(0, len(records)-maxSnapshotKicks):])
	if err != nil {
		panic("registry: kicked sessions: " + err.Error()) // strings and numbers always marshal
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

func (r *Registry) loadKickSnapshot() error {
	text, err := os.ReadFile(r.snapshotPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	kicks, err := parseKickSnapshot(text)
	r.Grants.kicked.merge(kicks, time.Now())
	return err
}

func (r *Registry) saveKickSnapshot() error {
	if r.Stats().Kicks == 0 {
		return nil
	}
	return textfile.Replace(r.snapshotPath(), r.kickSnapshot())
}

// learnKickSnapshots merges the snapshots of some nodes, and reports whether any responded.
func (r *Registry) learnKickSnapshots(ctx context.Context, nodes []string) bool {
	answers, _ := askAll(ctx, r, nodes, snapshotTopic, nil, parseKickSnapshot)
	for _, kicks := range answers {
		r.applyMissedKicks(kicks)
	}
	return len(answers) > 0
}
